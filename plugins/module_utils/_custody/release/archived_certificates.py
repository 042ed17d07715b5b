# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect all certificates that an archived key ever had, from all revisions of its record.

S/MIME messages and EFS files name the certificate, not the key, so decrypting them takes every certificate of the key.
A revision has the certificates that existed when it was created, so all revisions together have all of them.

Invariant: every returned certificate has exactly this public key. Nothing else about it is verified: an attacker who
can write records can add a certificate that no CA issued.
"""

from __future__ import annotations

from collections.abc import Iterable

from ..._base.errors import FormatError
from ..._base.formats import canonical
from ..._base.formats.record import Record
from ..._pki.keys import certificate_parts, identity, pem

_UTC_TIME = 0x17
_GENERALIZED_TIME = 0x18


def list_for_key(records: Iterable[Record], key_id: str) -> tuple[bytes, ...]:
    """Return the key's DER certificates from these archive records, newest first and without duplicates."""
    certificates = set()
    for record in records:
        for certificate in record.certificates:
            if _is_certificate_for_key(certificate, key_id):
                certificates.add(certificate)
    return sort_newest_first(certificates)


def sort_newest_first(certificates: Iterable[bytes]) -> tuple[bytes, ...]:
    """Sort DER certificates by notBefore and then by digest, in descending order."""

    def sort_key(certificate: bytes) -> tuple[bytes, str]:
        """Return a DER certificate's notBefore time and its digest, by which certificates are sorted."""
        return _read_not_before(certificate), canonical.hash_bytes(certificate)

    return tuple(sorted(certificates, key=sort_key, reverse=True))


def parse_certificate_file(content: bytes, key_id: str, path: str) -> tuple[bytes, ...]:
    """Return the DER certificates in a file that may contain only certificates of this key.

    Raises:
        FormatError: The file contains anything else, so it must not be overwritten.
    """
    # Imported here, because it is needed only if the file already exists.
    from ..._pki.usage import certificate_reading

    parsed = certificate_reading.parse(content, path)
    has_private_key = b"PRIVATE KEY-----" in content
    has_other_object = any(item.key_id != key_id or item.kind != certificate_parts.CERTIFICATE for item in parsed)
    if has_private_key or has_other_object:
        raise FormatError(f"{path}: it contains something other than certificates of the key {key_id[:16]}...")
    return tuple(certificate.der for certificate in parsed)


def encode_pem(certificates: Iterable[bytes]) -> bytes:
    """Encode DER certificates as consecutive PEM blocks."""
    return b"".join(pem.write("CERTIFICATE", certificate) for certificate in certificates)


def _is_certificate_for_key(certificate: bytes, key_id: str) -> bool:
    """Return whether the DER value is a certificate for the key with this ID."""
    try:
        parts = certificate_parts.read(certificate, tolerant=True)
        certified_id = identity.key_id(parts.public_key)
    except FormatError:
        return False
    return parts.kind == certificate_parts.CERTIFICATE and certified_id == key_id


def _read_not_before(certificate: bytes) -> bytes:
    """Return notBefore as ``YYYYMMDDhhmmssZ`` (RFC 5280 section 4.1.2.5) for sorting; empty if it is unreadable."""
    try:
        validity = certificate_parts.read(certificate, tolerant=True).fields[3]
        not_before = validity.children()[0]
    except (FormatError, IndexError):
        return b""

    if not_before.tag == _UTC_TIME:
        century = b"19" if not_before.body[:2] >= b"50" else b"20"
        return century + not_before.body
    if not_before.tag == _GENERALIZED_TIME:
        return not_before.body
    return b""
