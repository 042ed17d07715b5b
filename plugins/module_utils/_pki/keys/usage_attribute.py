# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write the X.509 keyUsage attribute in a PKCS#8 key (docs/formats.md, "Key file").

Only the exact bytes that are written here bind a key. Other programs write the attribute too, but mean less by it:
Windows and ``openssl pkcs12 -keyex`` mark TLS server keys with dataEncipherment, and an ECDH key on Windows may also
sign. So a foreign attribute can show that a key signs, but never that it does not. The value that Windows writes for
unrestricted keys shows neither (docs/adr/0026-marks-that-allow-everything.md).

Any other attribute that mixes usages, is repeated or is malformed is read as ``CONFLICT``, never as absent, because a
declared usage could replace an absent one.
"""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.algorithms import NONSIGNING
from ..._base.errors import FormatError
from . import der

#: The result of ``read`` for an attribute that binds the key to no single usage.
CONFLICT = "conflict"

#: RFC 5280 section 4.2.1.3: names by bit number.
KEY_USAGE_BITS = (
    "digitalSignature",
    "nonRepudiation",
    "keyEncipherment",
    "dataEncipherment",
    "keyAgreement",
    "keyCertSign",
    "cRLSign",
    "encipherOnly",
    "decipherOnly",
)

#: The bits that a key of each usage carries. Certificates: see _pki/usage/usages.py.
USAGE_BITS = {
    "signature": frozenset({"digitalSignature", "nonRepudiation"}),
    "certificate_signing": frozenset({"keyCertSign", "cRLSign"}),
    "authentication": frozenset({"digitalSignature"}),
    "key_transport": frozenset({"keyEncipherment", "dataEncipherment"}),
    "key_agreement": frozenset({"keyAgreement"}),
}

_OID = der.oid("2.5.29.15")
#: 0x90, which Windows writes for a key that its key store does not restrict.
_WINDOWS_UNRESTRICTED = frozenset({"digitalSignature", "dataEncipherment"})


def encode(usage: str) -> bytes:
    """Return the DER keyUsage Attribute for a key's purpose, such as ``signature``."""
    return der.write(der.SEQUENCE, _OID, der.write(der.SET, _encode_key_usage(USAGE_BITS[usage])))


def is_usage_attribute(attribute: der.Element) -> bool:
    """Return whether an Attribute has the keyUsage OID; it may still be malformed."""
    return attribute.body.startswith(_OID)


def read(attributes: Sequence[der.Element]) -> str | None:
    """Return the purpose in a PKCS#8 key's keyUsage attribute: ``CONFLICT`` if ambiguous, None if none is binding."""
    stated = [attribute for attribute in attributes if is_usage_attribute(attribute)]
    if not stated:
        return None
    if len(stated) > 1:
        return CONFLICT

    for usage in USAGE_BITS:
        if stated[0].whole == encode(usage):
            return usage
    return _read_foreign_usage(stated[0])


def allows_everything(attributes: Sequence[der.Element]) -> bool:
    """Return whether the only keyUsage is digitalSignature and dataEncipherment: Windows's mark for "unrestricted"."""
    values = [_read_value(attribute) for attribute in attributes if is_usage_attribute(attribute)]
    return values == [_WINDOWS_UNRESTRICTED]


def _read_foreign_usage(attribute: der.Element) -> str | None:
    """Return the purpose in a keyUsage attribute that another program wrote, or ``CONFLICT`` if it is ambiguous.

    Return None if it says encryption or "unrestricted", because such a key may still sign.
    """
    usage = classify_bits(_read_value(attribute))
    if usage in NONSIGNING or allows_everything([attribute]):
        return None
    return usage


def _read_value(attribute: der.Element) -> frozenset[str]:
    """Return the names of the bits set in a keyUsage attribute, or an empty set if it is malformed."""
    try:
        _oid, values = attribute.expect(der.SEQUENCE).children()
        (value,) = values.expect(der.SET).children()
        return _decode_key_usage(value)
    except (FormatError, ValueError):
        return frozenset()


def classify_bits(bits: frozenset[str]) -> str:
    """Return the purpose, such as ``signature``, that these keyUsage bits stand for; ``CONFLICT`` if no single one."""
    for usage, exact in USAGE_BITS.items():
        if bits == exact:
            return usage
    if bits and bits <= USAGE_BITS["key_transport"]:
        return "key_transport"
    if "keyAgreement" in bits and bits <= {"keyAgreement", "encipherOnly", "decipherOnly"}:
        return "key_agreement"
    return CONFLICT


def _encode_key_usage(names: frozenset[str]) -> bytes:
    """Encode keyUsage bit names as a DER BIT STRING."""
    numbers = [KEY_USAGE_BITS.index(name) for name in names]
    size = max(numbers) + 1
    body = bytearray((size + 7) // 8)
    for number in numbers:
        body[number // 8] |= 0x80 >> number % 8
    unused_bits = -size % 8
    return der.write(der.BIT_STRING, bytes([unused_bits]), bytes(body))


def _decode_key_usage(value: der.Element) -> frozenset[str]:
    """Return the names of the bits set in a keyUsage BIT STRING."""
    body = value.expect(der.BIT_STRING).body
    if not body or body[0] > 7 or len(body) > 3:
        raise FormatError("DER: not a key usage")

    names = set()
    bit_count = 8 * (len(body) - 1) - body[0]
    for number in range(bit_count):
        if body[1 + number // 8] & (0x80 >> number % 8):
            if number >= len(KEY_USAGE_BITS):
                raise FormatError("DER: an unknown key usage bit")
            names.add(KEY_USAGE_BITS[number])
    return frozenset(names)
