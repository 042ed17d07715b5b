# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate the certificate of each successor key in a rotation (issued.py), however it got to ``*.next``.

It may allow more than its CSR requests, with a warning, so that a CA's fixed profile does not block a rotation.
The certificate of an archived key never allows more than encryption.
"""

from __future__ import annotations

import datetime
from dataclasses import dataclass, replace

from ...module_utils._base import remedies
from ...module_utils._base.errors import FormatError, Refusal, record_missing_library
from ...module_utils._base.formats import canonical, clocks, times
from ...module_utils._base.locations.location import build_successor_name
from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import Remedy
from ...module_utils._lifecycle.rotation.rotation_files import build_base_path
from ...module_utils._pki.ca import ca_replies
from ...module_utils._pki.discovery import describe
from ...module_utils._pki.keys.usage_attribute import USAGE_BITS
from ...module_utils._pki.usage import csr_profiles, usages
from ...module_utils._pki.usage.csr_profiles import Content
from ...module_utils._protocol.key_rotation import InspectionReply, InspectionRow, KeyItem, SuccessorCertificate
from .._ansible.host_reply import HostReply, explain_malformed_reply
from . import issued, replacements

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
except ImportError as error:
    record_missing_library(error)

_REPORTED_FILE_FIELDS = {
    "certificate": str,
    "request": str,
    "digest": str,
    "problem": str,
    "archived_usage": str,
    "unused": str,
    "in_use": str,
    "ordered": str,
    "order_count": int,
}


@dataclass(frozen=True)
class Verdict:
    """The result of validating the certificate file of a successor key.

    Attributes:
        digest: The digest of the file that was validated.
        problem: Why the certificate is refused, or None if it may be used.
        remedy: The steps that ``problem`` offers.
        needs_revocation: The certificate is refused, but it is for the successor and has not expired. No other is
            ordered until the operator removes the file.
        has_clock_conflict: The certificate is refused only because of the host's clock (clocks.py).
        not_before, not_after: The validity period of a certificate that may be used.
        delivered_chain: The DER certificates of the CAs, if it is a decryption key's certificate.
        candidate, in_use: What rotation/replacement_rows.py has yet to compare.
        is_less_usable: The certificate is refused only by that comparison.
        ordered, order_count: See ``SuccessorCertificate``.
    """

    digest: str
    problem: str | None
    advice: tuple[Message, ...] = ()
    der: bytes = b""
    needs_revocation: bool = False
    has_clock_conflict: bool = False
    not_before: str | None = None
    not_after: str | None = None
    delivered_chain: tuple[bytes, ...] = ()
    remedy: Remedy = remedies.NONE
    candidate: replacements.Candidate | None = None
    in_use: issued.IssuedCertificate | None = None
    is_less_usable: bool = False
    ordered: datetime.datetime | None = None
    order_count: int = 0


def validate(
    policy: object, reply: HostReply[InspectionReply, InspectionRow], item: KeyItem, row: InspectionRow
) -> Verdict:
    """Validate the certificate of the new key that is to replace an old one in a key rotation.

    A rejected certificate is reported in the result. Raise FormatError if the host has not sent the certificate.

    Args:
        policy: The user's key policy, or None.
        reply: The host's reply, which contains the certificate files of all new keys.
        item: The task's options for the key that is rotated.
        row: What the host has reported about that key and its replacement.
    """
    file = _get_reported_file(reply, item)
    if file["problem"]:
        return Verdict(file["digest"], file["problem"])

    path = build_successor_name(build_base_path(item, "certificate"))
    try:
        certificate = issued.read(file["certificate"])
    except Refusal as error:
        return Verdict(file["digest"], f"{path}: {error}")
    certificate = replace(certificate, unused_subjects=describe.escape_for_display(file["unused"]))

    usage = file["archived_usage"] or item["usage"] or row["usage"]
    if usage not in USAGE_BITS:
        usage = None
    key_id = row["next_key_id"] or row["key_id"] or ""  # without a successor, it was supplied for the key in use
    try:
        terms = _build_requirements(certificate, file, key_id, usage)
        advice = issued.validate(certificate, replace(terms, policy=policy), path)
    except Refusal as error:
        needs_revocation = _needs_revocation(certificate, key_id) and not _is_misdated_order(certificate, item, row)
        problem = f"{path}: {error}"
        remedy = error.remedy
        if needs_revocation:
            further = _offer_remedy(certificate, times.parse(row["now"]))
            problem = f"{problem}. {further.text}"
            remedy += further
        return Verdict(file["digest"], problem, needs_revocation=needs_revocation, remedy=Remedy(steps=remedy.steps))

    # With an issuer, the run goes on to replace such a successor. Without one, the services would be left with it.
    chain_end = ca_replies.find_chain_expiry(certificate.parts)
    if item["issuer_id"] is None and chain_end and times.parse(chain_end) <= times.now():
        return Verdict(file["digest"], f"{path}: a CA certificate in its chain has expired at {chain_end}")
    installed = clocks.parse_validity(row["not_before"], row["not_after"])
    conflict = clocks.find_conflict(certificate.validity, installed, times.parse(row["now"]))
    correction = clocks.offer_correction() if conflict else remedies.NONE
    description = certificate.description
    requested = _parse_csr_content(file["request"])
    candidate = replacements.Candidate(
        certificate,
        path=path,
        place=item["key"],
        requested=requested if requested and requested.key_id == key_id else None,
        usage=usage,
        issuer_id=row["next_issuer_id"],
        findings=tuple(advice),
    )
    return Verdict(
        file["digest"],
        remedies.format_line(f"{path}: {conflict}", correction) if conflict else None,
        tuple(replacements.list_advice(advice)),
        certificate.facts.der,
        has_clock_conflict=conflict is not None,
        not_before=description["not_before"],
        not_after=description["not_after"],
        delivered_chain=tuple(part.der for part in certificate.parts[1:]) if usage in usages.NONSIGNING else (),
        remedy=Remedy(steps=correction.steps),
        candidate=candidate,
        in_use=_read_certificate_in_use(file, row),
        ordered=times.parse(file["ordered"]) if file["ordered"] else None,
        order_count=file["order_count"],
    )


def _read_certificate_in_use(file: SuccessorCertificate, row: InspectionRow) -> issued.IssuedCertificate | None:
    """Return the certificate of the key in use with its chain; None if it has none that can be read."""
    if not (file["in_use"] and row["not_before"] and row["not_after"]):
        return None
    try:
        return issued.read(file["in_use"], row["key_id"])
    except Refusal:  # it then sets no standard for the new one
        return None


def _get_reported_file(reply: HostReply[InspectionReply, InspectionRow], item: KeyItem) -> SuccessorCertificate:
    """Return the certificate and CSR that the host has sent for the new key that is to replace the key in ``item``.

    The reply is untrusted, so its fields and their types are checked first.
    """
    with explain_malformed_reply("its certificates"):
        files: object = reply.relay.get("certificates") if isinstance(reply.relay, dict) else None
        if not isinstance(files, dict) or item["key"] not in files:
            raise FormatError("a successor's certificate is missing")
        file: SuccessorCertificate = files[item["key"]]
        canonical.check_fields(file, _REPORTED_FILE_FIELDS, "a certificate")
        if file["ordered"]:
            times.parse(file["ordered"])
    return file


def _needs_revocation(certificate: issued.IssuedCertificate, key_id: str) -> bool:
    """Return whether a rejected certificate must be revoked, because it is for this key and has not expired.

    Any other rejected certificate may simply be overwritten.
    """
    if certificate.facts.key_id != key_id:
        return False
    return (certificate.description["not_after"] or "") >= times.format_time(times.now())


def _is_misdated_order(certificate: issued.IssuedCertificate, item: KeyItem, row: InspectionRow) -> bool:
    """Return whether an earlier run has ordered a certificate that is not valid yet on either clock.

    That run has validated it, but its clock was ahead. So it allows nothing that was not requested, and is replaced.
    """
    not_before = certificate.description["not_before"]
    if not (not_before and item["issuer_id"] and row["next_issuer_id"]):
        return False
    return clocks.is_future(times.parse(not_before), times.now(), times.parse(row["now"]))


def _offer_remedy(certificate: issued.IssuedCertificate, host_time: datetime.datetime) -> Remedy:
    """Ask the operator to revoke a certificate that failed validation, unless a wrong clock may be the cause."""
    not_before = certificate.description["not_before"]
    if not_before:
        start = times.parse(not_before)
        if clocks.is_future(start, times.now()) and not clocks.is_future(start, host_time):
            return "Its validity has begun on the host's clock. " + clocks.offer_correction()
    serial = certificate.description["serial"]
    return Remedy(f"Have the serial number {serial} revoked, and remove the file to order another")


def _build_requirements(
    certificate: issued.IssuedCertificate, file: SuccessorCertificate, key_id: str, usage: str | None
) -> issued.Requirements:
    """Return the requirements that the certificate of the new key in a key rotation must meet.

    They come from the key's CSR in ``file``, or else from ``usage``, the key's purpose (None if it is unknown). If the
    private key is backed up for recovery, its certificate may allow only encryption; for other keys, additional key
    usages cause only a warning.
    """
    usage_bits = tuple(sorted(USAGE_BITS[usage])) if usage else ()
    requested = _parse_csr_content(file["request"])
    if requested is None or requested.key_id != key_id:
        _subject, alternative_names = certificate.names
        requested = Content(
            key_id=key_id,
            subject=certificate.chain[0].subject,
            alt_names=alternative_names,
            key_usage=(),
            purposes=(),
            certificate_authority=usage in (None, "certificate_signing"),
            extensions=frozenset(),
            signature_hash=None,
        )

    if file["archived_usage"]:
        return issued.Requirements(requested, usage, allowed_bits=tuple(sorted(usages.NONSIGNING_BITS)))
    return issued.Requirements(requested, usage, may_exceed=True, allowed_bits=requested.key_usage or usage_bits)


def _parse_csr_content(text: str) -> Content | None:
    """Return the subject and extensions that a PEM CSR requests, or None if it is missing, malformed or unsupported."""
    try:
        return csr_profiles.extract_content(x509.load_pem_x509_csr(text.encode()))
    except FormatError, ValueError, UnsupportedAlgorithm, x509.UnsupportedGeneralNameType, x509.DuplicateExtension:
        return None
