# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The certificates that a recovered key ever had, from all revisions of its records.

S/MIME messages and EFS files name the certificate, not the key: to read them, a key needs every certificate it had. A
revision holds those that were seen when it was made, so all revisions together hold them all.

Invariant: what is returned is a certificate of exactly this key, because its public key says so. Nothing else about it
is vouched for: whoever can write records can add a certificate that nobody issued.
"""

from __future__ import annotations

from collections.abc import Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import certificate_parts, identity, pem

_UTC_TIME = 0x17
_GENERALIZED_TIME = 0x18


def list_of_key(records: Iterable[Record], key_id: str) -> tuple[bytes, ...]:
    """DER of all certificates of the key that any of these revisions has, newest first, each once."""
    certificates = set()
    for record in records:
        for certificate in record.certificates:
            if _is_of(certificate, key_id):
                certificates.add(certificate)
    return sort_newest_first(certificates)


def sort_newest_first(certificates: Iterable[bytes]) -> tuple[bytes, ...]:
    """DER certificates by when they became valid; equal ones by their digest."""

    def sort_key(certificate: bytes) -> tuple[bytes, str]:
        return _read_not_before(certificate), canonical.hash_bytes(certificate)

    return tuple(sorted(certificates, key=sort_key, reverse=True))


def in_file(content: bytes, key_id: str, path: str) -> tuple[bytes, ...]:
    """DER of the certificates in a file that is to hold this key's certificates and nothing else.

    Raises:
        FormatError: when it holds anything else, which must not be overwritten.
    """
    # Not at the top: only a file that existed before needs it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import certificate_reading

    parsed = certificate_reading.parse(content, path)
    has_private_key = b"PRIVATE KEY-----" in content
    has_other_object = any(item.key_id != key_id or item.kind != certificate_parts.CERTIFICATE for item in parsed)
    if has_private_key or has_other_object:
        raise FormatError(f"{path}: it contains something other than certificates of the key {key_id[:16]}...")
    return tuple(certificate.der for certificate in parsed)


def as_pem(certificates: Iterable[bytes]) -> bytes:
    """One PEM block after the other."""
    return b"".join(pem.write("CERTIFICATE", certificate) for certificate in certificates)


def _is_of(certificate: bytes, key_id: str) -> bool:
    try:
        parts = certificate_parts.read(certificate, tolerant=True)
        certified_id = identity.key_id(parts.public_key)
    except FormatError:
        return False
    return parts.kind == certificate_parts.CERTIFICATE and certified_id == key_id


def _read_not_before(certificate: bytes) -> bytes:
    """``YYYYMMDDhhmmssZ`` (RFC 5280 section 4.1.2.5), for sorting; empty where it cannot be read."""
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
