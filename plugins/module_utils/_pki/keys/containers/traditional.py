# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Convert unencrypted traditional keys to PKCS#8: PKCS#1 (RFC 8017 A.1.2), SEC1 (RFC 5915) and OpenSSL's DSA."""

from __future__ import annotations

from ...._base.errors import FormatError
from .. import der, identity
from ..pkcs8 import PrivateKeyInfo, convert_to_named_curve


def parse(data: bytes) -> PrivateKeyInfo:
    """Return a DER PKCS#1, SEC1 or DSA private key as PKCS#8 fields; raise FormatError if it is malformed."""
    fields = der.read_sequence(data)
    if len(fields) > 1 and fields[1].tag == der.OCTET_STRING:
        return _convert_ec_key(data, fields)
    if len(fields) == 6:
        return _convert_dsa_key(fields)
    return PrivateKeyInfo(identity.RSA, der.read(der.write(der.NULL)), data)


def _convert_ec_key(data: bytes, fields: list[der.Element]) -> PrivateKeyInfo:
    """Convert a SEC1 EC private key, given as DER and as its parsed fields, to PKCS#8 fields."""
    named = [field for field in fields[2:] if field.tag == 0xA0]
    if not named:
        raise FormatError("the EC private key does not name its curve")
    return convert_to_named_curve(PrivateKeyInfo(identity.EC, der.read(named[0].body), data))


def _convert_dsa_key(fields: list[der.Element]) -> PrivateKeyInfo:
    """Convert OpenSSL's DSA private key (version, p, q, g, public, private) to PKCS#8 fields."""
    parameters = der.write(der.SEQUENCE, *(field.whole for field in fields[1:4]))
    return PrivateKeyInfo(identity.DSA, der.read(parameters), fields[5].whole)
