# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the key ID and usages from certificates (RFC 5280) and CSRs (PKCS#10, RFC 2986).

Invariants:

- The input is untrusted. A certificate can only make a key *less* archivable, or confirm the declared usage, so no
  signature or date is checked. A CSR's own signature is not evidence of signing: PKCS#10 requires it of every key as
  proof of possession.
- A file that the user names is read strictly: any unreadable block is an error. It is DER, or PEM with several blocks
  (a chain, a key with its certificate).
- If a search (embedded.py) finds a certificate with unreadable extensions, it counts as one without a key usage.
  Dropping it would let an attacker hide a certificate by breaking an extension.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import TypedDict

from ..._base.errors import FormatError
from ..keys import certificate_parts, der, identity, pem
from ..keys.usage_attribute import KEY_USAGE_BITS
from .key_evidence import CertificateFacts

_KEY_USAGE = "2.5.29.15"
_EXTENDED_KEY_USAGE = "2.5.29.37"
_BASIC_CONSTRAINTS = "2.5.29.19"
#: szOID_APPLICATION_CERT_POLICIES: Windows gives it precedence over the extended key usage.
APPLICATION_POLICIES = "1.3.6.1.4.1.311.21.10"
#: The standard defines only nine bits.
_MAX_KEY_USAGE_BYTES = 9
_BOOLEAN = 0x01


class _Usages(TypedDict):
    """The attributes of ``CertificateFacts`` that come from extensions."""

    key_usage: tuple[str, ...] | None
    extended_key_usage: tuple[str, ...] | None
    is_authority: bool


def parse(data: bytes, source: str) -> tuple[CertificateFacts, ...]:
    """Parse all certificates and CSRs in a file, in order.

    Args:
        data: DER, or PEM with any text and other blocks around it.
        source: The file's path, for the results and for messages.

    Raises:
        FormatError: There is no certificate or CSR, or one is invalid.
    """
    if _is_der(data) or (der.looks_like_sequence(data) and not pem.looks_like_pem(data)):
        blocks = [data]
    else:
        try:
            # The DER, not the label, determines a block's type.
            blocks = pem.read_contents(data, pem.CERTIFICATE + pem.CSR)
        except FormatError as error:
            raise FormatError(f"{source}: no certificate or CSR can be read from it: {error}") from error

    try:
        return tuple(_parse_certificate_or_csr(block, source, tolerant=False) for block in blocks)
    except FormatError as error:
        raise FormatError(f"{source}: invalid certificate or CSR: {error}") from error


def read_tolerantly(data: bytes, source: str) -> CertificateFacts:
    """Parse a DER certificate or CSR, and treat unreadable extensions as absent.

    Raises:
        FormatError: The data is neither a certificate nor a CSR, or its public key is unreadable.
    """
    return _parse_certificate_or_csr(data, source, tolerant=True)


def read_der(data: bytes, source: str) -> CertificateFacts:
    """Parse exactly one DER certificate or CSR; raise FormatError if it is invalid or has trailing bytes."""
    if data[:1] == b"\x30":
        facts = parse(data, source)[0]
        if facts.der == data:
            return facts
    raise FormatError(f"{source}: not exactly one DER certificate or CSR")


def _is_der(data: bytes) -> bool:
    """Return whether the data is one DER SEQUENCE. The tag is not enough, since it is also the character 0."""
    try:
        return der.read(data).tag == der.SEQUENCE
    except FormatError:
        return False


def _parse_certificate_or_csr(data: bytes, source: str, tolerant: bool) -> CertificateFacts:
    """Parse a DER certificate or CSR. With ``tolerant``, unreadable extensions count as absent."""
    parts = certificate_parts.read(data, tolerant)
    facts = CertificateFacts(
        source=source,
        kind=parts.kind,
        key_id=identity.key_id(parts.public_key),
        secret_id=identity.secret_id(parts.public_key),
        key_usage=None,
        extended_key_usage=None,
        der=parts.der,
    )
    try:
        return replace(facts, **_read_usages(parts.extensions or {}))
    except FormatError:
        if not tolerant:
            raise
        return facts


def _read_usages(extensions: Mapping[str, bytes]) -> _Usages:
    """Return the key usage, extended key usage and CA flag from DER extension values by OID."""
    key_usage = None
    if _KEY_USAGE in extensions:
        key_usage = _read_key_usage_bits(der.read(extensions[_KEY_USAGE]).expect(der.BIT_STRING).body)

    purposes = None
    if _EXTENDED_KEY_USAGE in extensions:
        purposes = tuple(der.read_oid(purpose) for purpose in der.read_sequence(extensions[_EXTENDED_KEY_USAGE]))
        if key_usage is None:  # only the purposes limit the key, so all of them count
            policies = _read_application_policies(extensions)
            purposes = tuple(dict.fromkeys([*purposes, *policies]))
    return {"key_usage": key_usage, "extended_key_usage": purposes, "is_authority": _is_ca(extensions)}


def _read_application_policies(extensions: Mapping[str, bytes]) -> list[str]:
    """Return the OIDs of Microsoft's application policies, encoded as certificatePolicies (RFC 5280 4.2.1.4)."""
    if APPLICATION_POLICIES not in extensions:
        return []
    policies = [
        policy.expect(der.SEQUENCE).children() for policy in der.read_sequence(extensions[APPLICATION_POLICIES])
    ]
    if not policies or not all(policies):
        raise FormatError("its application policies are malformed")
    return [der.read_oid(policy[0]) for policy in policies]


def _is_ca(extensions: Mapping[str, bytes]) -> bool:
    """Return the CA flag of basicConstraints. If it is unreadable, return True, which assumes that the key signs."""
    try:
        fields = der.read_sequence(extensions.get(_BASIC_CONSTRAINTS, b"\x30\x00"))
    except FormatError:
        return True
    return bool(fields) and fields[0].tag == _BOOLEAN and fields[0].body not in (b"", b"\x00")


def _read_key_usage_bits(body: bytes) -> tuple[str, ...]:
    """Return the names of the bits that are set in the body of a keyUsage BIT STRING."""
    if not 0 < len(body) <= _MAX_KEY_USAGE_BYTES or body[0] > 7 or (body[0] and len(body) == 1):
        raise FormatError("its key usage is not a bit string")

    unused_bits = body[0]
    names = []
    for bit in range(8 * (len(body) - 1) - unused_bits):
        if body[1 + bit // 8] & (0x80 >> bit % 8):
            # An undefined bit could mean anything. It is kept by its number, which is in no allow-list.
            names.append(KEY_USAGE_BITS[bit] if bit < len(KEY_USAGE_BITS) else f"bit{bit}")
    return tuple(names)
