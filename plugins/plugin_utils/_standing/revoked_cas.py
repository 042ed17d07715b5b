# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certificates that are invalid because of their CA. They are treated like revoked ones.

A note leads from an authority key identifier to a CA's key that an incident may have affected (ca_notes.py). Like a
ban, it is unsigned and permanent. A CA without one costs no further read. A certificate of a noted CA is invalid if:

1. the CA's key is banned; or
2. the CA's key had no usable certificate yet when it was issued. One is usable unless it has expired, is revoked, is
   older than a revoked one, or is invalid by these rules itself. So a CA that is certified again can keep its key.
"""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._discovery import describe
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import (
    bans,
    key_notes,
    notes,
    reported_revocations,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing.key_notes import KnownCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_FORMAT = "keyops-affected-ca/1"
_KEY_ID = re.compile("[0-9a-f]{64}")


@dataclass(frozen=True)
class RevokedCas:
    """The noted CAs among those that were looked up.

    Attributes:
        usable_since: By key identifier, the notBefore of the CA's first usable certificate; None without one.
    """

    usable_since: Mapping[str, str | None] = field(default_factory=dict)

    def invalidates(self, ca_id: str, not_before: str) -> bool:
        """Return whether a certificate with this authority key identifier and notBefore is invalid."""
        if ca_id not in self.usable_since:
            return False
        since = self.usable_since[ca_id]
        return since is None or not_before < since


@dataclass(frozen=True)
class _Certificate:
    """The facts that the rules need. ``ca_id`` is empty for a self-signed certificate, which depends on no CA."""

    digest: str
    ca_id: str
    not_before: str
    not_after: str


def add(vault: Vault, key_ids: Mapping[str, str]) -> None:
    """Note CAs as affected. ``key_ids`` has the ID of each CA's key, by key identifier."""
    objects = {_build_path(ca_id): notes.dump(_FORMAT, key_id=key_id) for ca_id, key_id in key_ids.items()}
    vault.create(objects)


def read(vault: Vault, ca_ids: Iterable[str]) -> RevokedCas:
    """Look up the CAs with these key identifiers, given in hexadecimal."""
    return _read(vault, set(ca_ids), frozenset())


def find_invalid(vault: Vault | None, certificates: Iterable[bytes]) -> set[bytes]:
    """Return those of the DER certificates that are invalid because of their CA."""
    if vault is None:
        return set()
    ca_ids = {der: read_ca_id(der) for der in certificates}
    cas = read(vault, ca_ids.values())
    invalid = set()
    for der, ca_id in ca_ids.items():
        certificate = _parse(der) if ca_id in cas.usable_since else None
        if certificate and cas.invalidates(certificate.ca_id, certificate.not_before):
            invalid.add(der)
    return invalid


def read_ca_id(der: bytes) -> str:
    """Return a certificate's authority key identifier in hexadecimal, or "" if it has none or is malformed."""
    try:
        _own, identifier = certificate_parts.read_key_identifiers(der)
    except FormatError:
        return ""
    return identifier.hex()


def _read(vault: Vault, ca_ids: set[str], subordinate_ids: frozenset[str]) -> RevokedCas:
    """Look up CAs, except those on whose behalf this is done: two CAs may have certified each other."""
    key_ids = _read_notes(vault, ca_ids - subordinate_ids - {""})
    if not key_ids:
        return RevokedCas()

    banned = bans.find(vault, key_ids.values())
    usable_since: dict[str, str | None] = {}
    for ca_id, key_id in key_ids.items():
        if key_id in banned:  # 1
            usable_since[ca_id] = None
        else:  # 2
            known = key_notes.read_certificates(vault, [key_id])
            usable_since[ca_id] = _find_usable_since(vault, known, subordinate_ids | {ca_id})
    return RevokedCas(usable_since)


def _read_notes(vault: Vault, ca_ids: Collection[str]) -> dict[str, str]:
    """Return the key ID of each CA that has a valid note, by key identifier."""
    if not ca_ids:
        return {}
    ca_ids_by_path = {_build_path(ca_id): ca_id for ca_id in ca_ids}
    key_ids = {}
    for path, content in vault.read(ca_ids_by_path).items():
        note = notes.load(content, _FORMAT, ("key_id",))
        if note and _KEY_ID.fullmatch(note["key_id"]):
            key_ids[ca_ids_by_path[path]] = note["key_id"]
    return key_ids


def _find_usable_since(vault: Vault, known: Sequence[KnownCertificate], subordinate_ids: frozenset[str]) -> str | None:
    """Return the notBefore of the first usable one among the certificates of a CA's key, or None."""
    certificates = _parse_all(known)
    revoked = reported_revocations.find(vault, [certificate.digest for certificate in certificates])
    issuers = _read(vault, {certificate.ca_id for certificate in certificates}, subordinate_ids)

    # A revocation stores its certificate without a host. One that only a host has shown may be forged.
    verified = _parse_all([certificate for certificate in known if not certificate.host])
    last_revoked = max((item.not_before for item in verified if item.digest in revoked), default="")

    now = times.format_time(times.now())
    starts = []
    for certificate in certificates:
        if certificate.digest in revoked or certificate.not_after < now or certificate.not_before < last_revoked:
            continue
        if not issuers.invalidates(certificate.ca_id, certificate.not_before):
            starts.append(certificate.not_before)
    return min(starts, default=None)


def _parse_all(known: Iterable[KnownCertificate]) -> list[_Certificate]:
    parsed = [_parse(certificate.der) for certificate in known]
    return [certificate for certificate in parsed if certificate]


def _parse(der: bytes) -> _Certificate | None:
    """Return the facts about a DER certificate, or None if it is malformed."""
    try:
        description = describe.describe_certificate(certificate_reading.read_tolerantly(der, ""))
    except FormatError:
        return None
    return _Certificate(
        digest=canonical.hash_bytes(der),
        ca_id="" if description["self_signed"] else read_ca_id(der),
        not_before=description["not_before"] or "",
        not_after=description["not_after"] or "",
    )


def _build_path(ca_id: str) -> str:
    return paths.affected_ca(canonical.hash_bytes(ca_id.encode("utf-8", "surrogatepass")))
