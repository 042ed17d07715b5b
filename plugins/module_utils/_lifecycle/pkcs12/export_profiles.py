# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The profiles of exported files: how keys and certificates are encrypted, and which MAC protects the file.

- ``modern``: PBES2, PBKDF2 with HMAC-SHA-256, 600,000 iterations, AES-256-CBC; MAC with SHA-256, the classic one of
  PKCS#12 or PBMAC1 (RFC 9879).
- ``windows``: The same algorithms with the classic MAC and fewer iterations, as Windows 10 (1709), Server 2019 and
  later write PKCS#12 ("AES256-SHA256").
- ``legacy``: PKCS#12 triple DES and a MAC with SHA-1, for programs that support nothing else. Never a default.
"""

from __future__ import annotations

from dataclasses import dataclass

from ..._base.errors import FormatError
from ..._pki.keys import der

PBES2 = "1.2.840.113549.1.5.13"
TRIPLE_DES = "1.2.840.113549.1.12.1.3"
_PBKDF2 = "1.2.840.113549.1.5.12"
_NAMES_BY_OID = {
    "2.16.840.1.101.3.4.1.2": "aes-128-cbc",
    "2.16.840.1.101.3.4.1.22": "aes-192-cbc",
    "2.16.840.1.101.3.4.1.42": "aes-256-cbc",
    "1.2.840.113549.2.7": "sha1",
    "1.2.840.113549.2.9": "sha256",
    "1.2.840.113549.2.10": "sha384",
    "1.2.840.113549.2.11": "sha512",
}
_PKCS12_CIPHERS = {
    "1.2.840.113549.1.12.1.": {"1": "rc4-128", "3": "3des", "4": "2-key-3des", "5": "rc2-128", "6": "rc2-40"}
}
#: RFC 8018 appendix A.2.
_DEFAULT_PRF = "sha1"


@dataclass(frozen=True)
class Profile:
    """The algorithms that protect an exported file.

    Attributes:
        scheme: The encryption scheme, as ``identify_scheme`` names it.
        iterations: For every key derivation, including the MAC's.
        has_weak_derivation: Whether guesses are so cheap that a given password must be longer.
    """

    name: str
    scheme: str
    iterations: int
    mac_hash: str
    has_weak_derivation: bool = False


PROFILES = {
    "modern": Profile("modern", "pbes2 aes-256-cbc sha256", 600_000, "sha256"),
    "windows": Profile("windows", "pbes2 aes-256-cbc sha256", 10_000, "sha256", has_weak_derivation=True),
    "legacy": Profile("legacy", "3des", 50_000, "sha1", has_weak_derivation=True),
}


@dataclass(frozen=True)
class Scheme:
    """The name of a password-based encryption scheme, and its iteration count (0 if unknown)."""

    name: str
    iterations: int = 0


def identify_scheme(algorithm: bytes) -> Scheme:
    """Return the password-based encryption scheme in a DER AlgorithmIdentifier; ``unknown`` if it is not recognized."""
    try:
        return _parse_encryption_scheme(der.read_sequence(algorithm))
    except (FormatError, IndexError, KeyError):
        return Scheme("unknown")


def _parse_encryption_scheme(fields: list[der.Element]) -> Scheme:
    """Return the name and iteration count of the password-based encryption in an AlgorithmIdentifier's fields."""
    oid = der.read_oid(fields[0])
    if oid == PBES2:
        derivation, cipher = (part.children() for part in fields[1].children())
        if der.read_oid(derivation[0]) != _PBKDF2:
            return Scheme("unknown")
        parameters = derivation[1].children()
        prfs = [part for part in parameters[2:] if part.tag == der.SEQUENCE]
        prf_name = _DEFAULT_PRF
        if prfs:
            prf_name = _NAMES_BY_OID[der.read_oid(prfs[0].children()[0])]
        cipher_name = _NAMES_BY_OID[der.read_oid(cipher[0])]
        return Scheme(f"pbes2 {cipher_name} {prf_name}", parameters[1].integer())

    for prefix, names in _PKCS12_CIPHERS.items():
        if oid.startswith(prefix):
            cipher_name = names[oid.removeprefix(prefix)]
            iterations = fields[1].children()[1].integer()
            return Scheme(cipher_name, iterations)
    return Scheme("unknown")


def identify_profile(schemes: list[Scheme], mac_hash: str | None) -> str:
    """Return the name of the algorithm preset (``modern``, ``windows``, ``legacy``) that a file uses, or ``other``.

    Args:
        schemes: The schemes of all encrypted parts of the file.
        mac_hash: None for a format without a MAC.
    """
    for profile in PROFILES.values():
        expected = Scheme(profile.scheme, profile.iterations)
        if set(schemes) == {expected} and mac_hash in (None, profile.mac_hash):
            return profile.name
    return "other"
