# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validates the certificate of each successor (issued.py), however it got to ``*.next``.

It may allow more than its CSR requests, with a warning, so that a CA's fixed profile does not block a rotation.
The certificate of an archived key never allows more than encryption.
"""

from __future__ import annotations

from dataclasses import dataclass, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, Refusal, note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.usage_attribute import USAGE_BITS
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    KeyItem,
    LookReply,
    LookRow,
    SuccessorCertificate,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.rotation_files import aside, next_of
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import request_profiles, usages
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.request_profiles import Content
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply, checked_form
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import issued

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
except ImportError as error:
    note_missing_library(error)

_SEEN = dict.fromkeys(("certificate", "request", "digest", "problem", "archived_usage", "unused"), str)


@dataclass(frozen=True)
class Verdict:
    """About the file with this digest; ``problem`` is None if it may be used.

    Attributes:
        needs_revocation: The certificate is refused, but it is for the successor and has not expired. No other is
            ordered until the operator removes the file.
    """

    digest: str
    problem: str | None
    warnings: tuple[str, ...] = ()
    der: bytes = b""
    needs_revocation: bool = False


def validate(policy: object, reply: HostReply[LookReply, LookRow], item: KeyItem, row: LookRow) -> Verdict:
    """The verdict on the certificate of one successor; raises FormatError if the host has not sent it."""
    with checked_form("its certificates"):
        sent: object = reply.relay.get("certificates") if isinstance(reply.relay, dict) else None
        if not isinstance(sent, dict) or item["key"] not in sent:
            raise FormatError("a successor's certificate is missing")
        seen: SuccessorCertificate = sent[item["key"]]
        canonical.check_fields(seen, _SEEN, "a certificate")
    if seen["problem"]:
        return Verdict(seen["digest"], seen["problem"])
    path = next_of(aside(item, "certificate"))
    usage = seen["archived_usage"] or item["usage"] or row["usage"]
    try:
        certificate = replace(issued.read(seen["certificate"]), unused=describe.make_printable(seen["unused"]))
    except Refusal as error:
        return Verdict(seen["digest"], f"{path}: {error}")
    key_id = row["next_key_id"] or ""  # rotation_rows.py has checked that a successor has one
    try:
        terms = _make_terms(certificate, seen, key_id, usage if usage in USAGE_BITS else None)
        warnings = issued.validate(certificate, replace(terms, policy=policy), path)
    except Refusal as error:
        needs_revocation = _needs_revocation(certificate, key_id)
        remedy = _explain_kept(certificate) if needs_revocation else ""
        return Verdict(seen["digest"], f"{path}: {error}{remedy}", needs_revocation=needs_revocation)
    return Verdict(seen["digest"], None, tuple(warnings), certificate.facts.der)


def _needs_revocation(certificate: issued.Issued, key_id: str) -> bool:
    """Return whether a refused certificate is kept. One that has expired or is for another key may be overwritten."""
    if certificate.facts.key_id != key_id:
        return False
    return (certificate.shown["not_after"] or "") >= times.write_time(times.now())


def _explain_kept(certificate: issued.Issued) -> str:
    return f". Have the serial number {certificate.shown['serial']} revoked, and remove the file to order another"


def _make_terms(certificate: issued.Issued, seen: SuccessorCertificate, key_id: str, usage: str | None) -> issued.Terms:
    """Without a CSR of this key, the key's usage says what is requested."""
    bits = tuple(sorted(USAGE_BITS[usage])) if usage else ()
    asked = _read_request(seen["request"])
    if asked is None or asked.key_id != key_id:
        names = certificate.loaded[0].subject, certificate.names[1]
        asked = Content(key_id, *names, (), (), usage in (None, "certificate_signing"), frozenset(), None, ())
    if not seen["archived_usage"]:
        return issued.Terms(asked, usage, may_exceed=True, allowed_bits=asked.key_usage or bits)
    return issued.Terms(asked, usage, allowed_bits=tuple(sorted(usages.NONSIGNING_BITS)))


def _read_request(text: str) -> Content | None:
    """None if there is no CSR, or one of another program that requests more than can be compared."""
    try:
        return request_profiles.content_of(x509.load_pem_x509_csr(text.encode()))
    except (FormatError, ValueError, UnsupportedAlgorithm, x509.UnsupportedGeneralNameType, x509.DuplicateExtension):
        return None
