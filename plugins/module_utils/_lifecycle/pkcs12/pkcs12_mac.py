# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute and verify the MAC of a PKCS#12 file: the classic MAC (RFC 7292 section 5.1) or PBMAC1 (RFC 9879).

A file's iteration count is checked before any key is derived.
"""

from __future__ import annotations

import hashlib
import hmac
import secrets
from collections.abc import Iterable
from dataclasses import dataclass

from ..._base import call_memory, fips
from ..._base.errors import FormatError, WrongPassphrase
from ..._pki.keys import der
from ..._pki.keys.containers import pbes2, pkcs12_kdf, scheme_names

HMAC = "hmac"
PBMAC1 = "pbmac1"
#: Java's old default was 100,000, ours is 600,000.
MAX_ITERATIONS = 1_000_000

_SALT_SIZE = 16
_PBMAC1 = "1.2.840.113549.1.5.14"
_PBKDF2 = "1.2.840.113549.1.5.12"
_HASHES = {
    "1.2.840.113549.2.5": "md5",
    "1.3.14.3.2.26": "sha1",
    "2.16.840.1.101.3.4.2.4": "sha224",
    "2.16.840.1.101.3.4.2.1": "sha256",
    "2.16.840.1.101.3.4.2.2": "sha384",
    "2.16.840.1.101.3.4.2.3": "sha512",
    "2.16.840.1.101.3.4.2.5": "sha512_224",
    "2.16.840.1.101.3.4.2.6": "sha512_256",
    "2.16.840.1.101.3.4.2.7": "sha3_224",
    "2.16.840.1.101.3.4.2.8": "sha3_256",
    "2.16.840.1.101.3.4.2.9": "sha3_384",
    "2.16.840.1.101.3.4.2.10": "sha3_512",
}
_NULL = der.write(der.NULL)
_CONVERT_ELSEWHERE = f"on a machine that is not in FIPS mode, {scheme_names.CONVERT_PKCS12}"


@dataclass(frozen=True)
class Mac:
    """The parameters of a MAC; ``kind`` is ``hmac`` or ``pbmac1``."""

    kind: str
    hash: str
    iterations: int


def compute(content: bytes, password: str, mac: Mac) -> bytes:
    """Return the DER MacData for an AuthenticatedSafe."""
    salt = secrets.token_bytes(_SALT_SIZE)
    if mac.kind == PBMAC1:
        return _compute_pbmac1(content, password, mac, salt)
    derive = pkcs12_kdf.Derivation(password, salt, mac.iterations, mac.hash)
    key = derive(pkcs12_kdf.MAC, _get_digest_size(mac.hash))
    algorithm = _encode_sequence(der.oid(_get_oid(_HASHES, mac.hash)), _NULL)
    return _encode_mac_data(algorithm, hmac.digest(key, content, mac.hash), salt, mac.iterations)


def _compute_pbmac1(content: bytes, password: str, mac: Mac, salt: bytes) -> bytes:
    """Return the DER MacData with a PBMAC1 of the content; ``mac`` has the hash and iteration count."""
    hmac_algorithm = _encode_sequence(der.oid(_get_oid(pbes2.HMAC_HASHES, mac.hash)), _NULL)
    size = _get_digest_size(mac.hash)
    key = hashlib.pbkdf2_hmac(mac.hash, password.encode("utf-8"), salt, mac.iterations, size)

    parameters = _encode_sequence(
        der.write(der.OCTET_STRING, salt), der.write_integer(mac.iterations), der.write_integer(size), hmac_algorithm
    )
    derivation = _encode_sequence(der.oid(_PBKDF2), parameters)
    algorithm = _encode_sequence(der.oid(_PBMAC1), _encode_sequence(derivation, hmac_algorithm))
    # RFC 9879 section 4: the salt and iterations of MacData are ignored.
    return _encode_mac_data(algorithm, hmac.digest(key, content, mac.hash), b"NOT USED", 1)


def verify(mac_data: der.Element, content: bytes, password: str) -> Mac:
    """Verify the MacData of a PKCS#12 file, and return its parameters.

    Raises:
        WrongPassphrase: The password is wrong, or the file was altered.
        FormatError: The MacData is malformed, is unsupported, or has too many iterations.
    """
    fields = mac_data.expect(der.SEQUENCE).children()
    digest_info = fields[0].expect(der.SEQUENCE).children() if len(fields) in (2, 3) else []
    if len(digest_info) != 2:
        raise FormatError("the PKCS#12 file's MAC is malformed")

    algorithm = digest_info[0].expect(der.SEQUENCE).children()
    oid = der.read_oid(algorithm[0]) if algorithm else ""
    if oid == _PBMAC1:
        mac, keys = _read_pbmac1(algorithm, password)
    else:
        parameters = [parameter.whole for parameter in algorithm[1:]]
        if parameters not in ([], [_NULL]):
            raise FormatError("the PKCS#12 file's MAC is malformed")
        mac, keys = _read_classic(oid, fields, password)

    expected = _read_octet_string(digest_info[1])
    for key in keys:
        with fips.translate(f"a MAC with {mac.hash}", _CONVERT_ELSEWHERE, is_input_valid=True):
            actual = hmac.digest(key, content, mac.hash)
        if hmac.compare_digest(actual, expected):
            return mac
    raise WrongPassphrase("the password is wrong, or the file was altered")


def _read_classic(oid: str, fields: list[der.Element], password: str) -> tuple[Mac, Iterable[bytes]]:
    """Parse an RFC 7292 MacData; return its parameters, and lazily the MAC key for each encoding of the password."""
    if oid not in _HASHES:
        raise FormatError(
            f"its MAC algorithm {scheme_names.describe(oid)} is unsupported; {scheme_names.CONVERT_PKCS12}"
        )
    iterations = fields[2].integer() if len(fields) == 3 else 1
    mac = Mac(HMAC, _HASHES[oid], iterations)
    _check_iteration_count(iterations)

    salt = _read_octet_string(fields[1])
    size = _get_digest_size(mac.hash)
    keys = (
        pkcs12_kdf.Derivation(encoded, salt, iterations, mac.hash)(pkcs12_kdf.MAC, size)
        for encoded in pkcs12_kdf.list_encodings(password)
    )
    return mac, keys


def _read_pbmac1(algorithm: list[der.Element], password: str) -> tuple[Mac, Iterable[bytes]]:
    """Parse a PBMAC1 AlgorithmIdentifier; return its parameters, and a list with the key derived from the password."""
    parts = [part.expect(der.SEQUENCE).children() for part in algorithm[1].expect(der.SEQUENCE).children()]
    if len(parts) != 2:
        raise FormatError("the PKCS#12 file's MAC uses an unsupported key derivation")
    derivation, hmac_algorithm = parts
    if len(derivation) != 2 or not hmac_algorithm or der.read_oid(derivation[0]) != _PBKDF2:
        raise FormatError("the PKCS#12 file's MAC uses an unsupported key derivation")

    parameters = derivation[1].expect(der.SEQUENCE).children()
    hmac_oid = der.read_oid(hmac_algorithm[0])
    prf_oid = der.read_oid(parameters[-1].expect(der.SEQUENCE).children()[0])
    if len(parameters) != 4 or hmac_oid not in pbes2.HMAC_HASHES or prf_oid not in pbes2.HMAC_HASHES:
        raise FormatError("the PKCS#12 file's MAC uses an unsupported key derivation")

    salt = _read_octet_string(parameters[0])
    iterations = parameters[1].integer()
    size = parameters[2].integer()
    _check_iteration_count(iterations)
    if not 20 <= size <= 64:  # RFC 9879 section 9: shorter keys are weak
        raise FormatError("the PKCS#12 file's MAC has a key of an unreasonable size")
    key = call_memory.compute_once(
        hashlib.pbkdf2_hmac, pbes2.HMAC_HASHES[prf_oid], password.encode("utf-8"), salt, iterations, size
    )
    return Mac(PBMAC1, pbes2.HMAC_HASHES[hmac_oid], iterations), [key]


def _check_iteration_count(iterations: int) -> None:
    """Raise FormatError unless the MAC's iteration count is between 1 and a million."""
    if not 1 <= iterations <= MAX_ITERATIONS:
        raise FormatError(
            f"its MAC asks for an unreasonable number of iterations (limit: {MAX_ITERATIONS}); re-export it"
        )


def _encode_mac_data(algorithm: bytes, value: bytes, salt: bytes, iterations: int) -> bytes:
    """Return the DER MacData of a PKCS#12 file with the MAC ``value``."""
    digest_info = _encode_sequence(algorithm, der.write(der.OCTET_STRING, value))
    fields = [digest_info, der.write(der.OCTET_STRING, salt)]
    if iterations != 1:  # DER omits the default
        fields.append(der.write_integer(iterations))
    return _encode_sequence(*fields)


def _get_oid(names: dict[str, str], hash_name: str) -> str:
    """Return the OID that ``names`` maps to this hash name."""
    return next(oid for oid, name in names.items() if name == hash_name)


def _get_digest_size(name: str) -> int:
    return hashlib.new(name, usedforsecurity=False).digest_size


def _read_octet_string(element: der.Element) -> bytes:
    return element.expect(der.OCTET_STRING).body


def _encode_sequence(*parts: bytes) -> bytes:
    return der.write(der.SEQUENCE, *parts)
