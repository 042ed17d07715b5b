# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the algorithms of password-based encryption that are refused, and state how to convert a file that has one."""

from __future__ import annotations

#: The key is encrypted in the intermediate file too.
CONVERT_PKCS12 = (
    "convert it with openssl pkcs12 -legacy -in FILE -out both.pem and openssl pkcs12 -export -in both.pem -out NEW, "
    "or export it from its program again with AES-256-CBC and SHA-256"
)

#: The names by OID. An OID also stands for all that are below it.
_NAMES = {
    "0.3.4401.5.3.1.9": "Camellia in a mode other than CBC",
    "1.2.156.10197.1.104": "SM4 in a mode other than CBC",
    "1.2.156.10197.1.401": "SM3",
    "1.2.410.200046.1.1": "ARIA",
    "1.2.643": "GOST",
    "1.2.840.113549.1.5.1": "PBES1 with MD2 and DES",
    "1.2.840.113549.1.5.4": "PBES1 with MD2 and RC2",
    "1.2.840.113549.2.2": "MD2",
    "1.2.840.113549.2.4": "MD4",
    "1.2.840.113549.3.4": "RC4",
    "1.3.6.1.4.1.42.2.19.1": "Java's PBEWithMD5AndTripleDES",
    "1.3.6.1.4.1.188.7.1.1.2": "IDEA",
    "1.3.6.1.4.1.1722.12.2": "BLAKE2",
    "1.3.14.3.2.6": "DES-ECB",
    "1.3.14.3.2.8": "DES-OFB",
    "1.3.14.3.2.9": "DES-CFB",
    "1.3.14.3.2.17": "two-key triple DES in ECB mode",
    "1.3.36.3.2.1": "RIPEMD-160",
    "2.16.840.1.101.3.4.1": "AES in a mode such as GCM or CCM",
}


def describe(oid: str) -> str:
    """Return a dotted OID, followed by the algorithm's name if that is known."""
    for known, name in _NAMES.items():
        if f"{oid}.".startswith(f"{known}."):
            return f"{oid} ({name})"
    return oid
