# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Identify elliptic curves that are given by explicit parameters (``openssl ecparam -param_enc explicit``).

One key must have one key ID, so the parameters of a known curve are mapped to its name. Others are refused: an attacker
who chooses the parameters can construct another private key for a public key (CVE-2020-0601).

Source: SpecifiedECDomain, SEC 1 version 2.0 appendix C.2; the same as RFC 3279 section 2.3.5.
"""

from __future__ import annotations

import hashlib

from ..._base.errors import FormatError
from . import der

_UNKNOWN_CURVE_MESSAGE = "the key has explicit curve parameters that match no supported elliptic curve"

#: The curve's OID, by the SHA-256 of the concatenated DER INTEGERs prime, a, b and order.
_OID_BY_DIGEST = {
    "e9511ebd11ba01c76ab448688f759f55b2c601dc2c0284e41df18affe4aede84": "1.2.840.10045.3.1.7",
    "80feef5e9ee4ff0c47780e72cd83a69550327fe1464fc7c8f8718fecba6ee42d": "1.3.132.0.34",
    "86b14d897e48b058401b136320e5f0f46bde6f7fcdcd38f4c3ea1d8cbe0a7871": "1.3.132.0.35",
    "21e112f0b0af2bd95271efc9078d8864e76fe19315c206619cc718fe6f944af4": "1.2.840.10045.3.1.1",
    "0b581272ed3b8f89ac181098a42ec4e6f8a786dc5bd42a841268df8e417651a2": "1.3.132.0.33",
    "8e3d10b5b23e407772419a45edd4bb2825906d1e3d8bee4b256cf4d2d3e7dcb8": "1.3.132.0.10",
    "e50571279d9d022fc794c55c164f52f84ffa7a0aaa97f48658f3f061d2167364": "1.3.36.3.3.2.8.1.1.7",
    "c507322c92ac8dc685df00d4f5551d0cc28bda550e885851059305ce3df12f70": "1.3.36.3.3.2.8.1.1.11",
    "9eedb208ea67232862c373fc7471cb00fe3304c80aa3f15ee47f3bec99239890": "1.3.36.3.3.2.8.1.1.13",
}


def read(parameters: der.Element) -> tuple[str, bytes]:
    """Identify an elliptic curve by its explicit parameters; return its OID and their unchecked generator point.

    Raises:
        FormatError: The curve is unknown.
    """
    fields = parameters.expect(der.SEQUENCE).children()
    if _list_tags(fields[:5]) != [der.INTEGER, der.SEQUENCE, der.SEQUENCE, der.OCTET_STRING, der.INTEGER]:
        raise FormatError(_UNKNOWN_CURVE_MESSAGE)
    field = fields[1].children()
    coefficients = fields[2].children()[:2]
    if _list_tags([*field, *coefficients]) != [der.OID, der.INTEGER, der.OCTET_STRING, der.OCTET_STRING]:
        raise FormatError(_UNKNOWN_CURVE_MESSAGE)

    prime = field[1].integer()
    a = int.from_bytes(coefficients[0].body, "big")
    b = int.from_bytes(coefficients[1].body, "big")
    order = fields[4].integer()
    encoded = b"".join(der.write_integer(number) for number in (prime, a, b, order))
    digest = hashlib.sha256(encoded).hexdigest()
    if digest not in _OID_BY_DIGEST:
        raise FormatError(_UNKNOWN_CURVE_MESSAGE)
    return _OID_BY_DIGEST[digest], fields[3].body


def _list_tags(elements: list[der.Element]) -> list[int]:
    """Return the tag byte of each DER element."""
    return [element.tag for element in elements]
