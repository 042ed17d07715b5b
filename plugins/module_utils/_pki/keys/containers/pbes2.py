# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypt and decrypt PKCS#8 EncryptedPrivateKeyInfo with PBES2 (RFC 8018 section 6.2).

Only one variant is written (docs/formats.md): PBKDF2 with HMAC-SHA-256 and 600,000 iterations, and AES-256-CBC. The
variants that OpenSSL and others write today are read. cryptography's loader is not used, because it drops the usage
attribute. CBC is not authenticated: a wrong passphrase is detected by the padding or the structure of the plaintext,
and only a full validation proves the key (key_validation.py).
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable
from typing import Any

from ...._base import call_memory, fips
from ...._base.errors import FormatError, WrongPassphrase, record_missing_library
from .. import der, legacy_ciphers

try:
    from cryptography.hazmat.primitives import padding
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    record_missing_library(error)

ITERATIONS = 600_000
_SALT_SIZE = 16

#: Limits against denial of service: PBKDF2 iterations, scrypt memory in bytes, and scrypt parallelization.
LIMITS = (20_000_000, 1024 * 1024 * 1024, 64)

_PBES2 = "1.2.840.113549.1.5.13"
#: PBES1 (RFC 8018 appendix A.3) and the PKCS#12 schemes (RFC 7292 appendix C).
_LEGACY_OID_PREFIXES = ("1.2.840.113549.1.5.", "1.2.840.113549.1.12.1.")
_PBKDF2 = "1.2.840.113549.1.5.12"
_SCRYPT = "1.3.6.1.4.1.11591.4.11"
_HASHES = {
    "1.2.840.113549.2.7": "sha1",
    "1.2.840.113549.2.8": "sha224",
    "1.2.840.113549.2.9": "sha256",
    "1.2.840.113549.2.10": "sha384",
    "1.2.840.113549.2.11": "sha512",
}
_SHA1 = "1.2.840.113549.2.7"
_SHA256 = "1.2.840.113549.2.9"
_AES256 = "2.16.840.1.101.3.4.1.42"
_TRIPLE_DES = "1.2.840.113549.3.7"
#: The key size in bytes, by the OID of a CBC cipher.
_CIPHERS = {"2.16.840.1.101.3.4.1.2": 16, "2.16.840.1.101.3.4.1.22": 24, _AES256: 32, _TRIPLE_DES: 24}


class UnknownScheme(FormatError):
    """The encryption scheme is not supported here, but cryptography may support it. The message names the scheme."""


class OldScheme(UnknownScheme):
    """The encryption scheme is older than PBES2 (see key_decryption.py)."""


def encrypt(pkcs8: bytes, passphrase: str, iterations: int = ITERATIONS) -> bytes:
    """Encrypt a DER PrivateKeyInfo, and return the DER EncryptedPrivateKeyInfo."""
    salt = secrets.token_bytes(_SALT_SIZE)
    iv = secrets.token_bytes(16)
    key = call_memory.compute_once(hashlib.pbkdf2_hmac, "sha256", passphrase.encode("utf-8"), salt, iterations, 32)

    padder = padding.PKCS7(128).padder()
    encryptor = Cipher(algorithms.AES(key), modes.CBC(iv)).encryptor()
    padded = padder.update(pkcs8) + padder.finalize()
    encrypted = encryptor.update(padded) + encryptor.finalize()

    kdf_parameters = der.write(
        der.SEQUENCE,
        der.write(der.OCTET_STRING, salt),
        der.write_integer(iterations),
        _encode_algorithm(_SHA256, der.write(der.NULL)),
    )
    parameters = der.write(
        der.SEQUENCE,
        _encode_algorithm(_PBKDF2, kdf_parameters),
        _encode_algorithm(_AES256, der.write(der.OCTET_STRING, iv)),
    )
    return der.write(der.SEQUENCE, _encode_algorithm(_PBES2, parameters), der.write(der.OCTET_STRING, encrypted))


def decrypt(data: bytes, passphrase: str | None, limits: tuple[int, int, int] = LIMITS) -> bytes:
    """Return the plaintext of a DER EncryptedPrivateKeyInfo, without checking that it is a key.

    Args:
        limits: The maximum PBKDF2 iterations, scrypt memory in bytes, and scrypt parallelization.

    Raises:
        WrongPassphrase: The passphrase is missing or wrong.
        UnknownScheme: The encryption scheme is not supported.
        FormatError: The data is not a valid EncryptedPrivateKeyInfo.
    """
    scheme, encrypted = _read_pair(der.read(data))
    scheme_oid, parameters = _read_algorithm(scheme)
    if scheme_oid != _PBES2:
        error_class = OldScheme if scheme_oid.startswith(_LEGACY_OID_PREFIXES) else UnknownScheme
        raise error_class(f"the scheme {scheme_oid}")
    if passphrase is None:
        raise WrongPassphrase("the key is encrypted; give its passphrase in the option passphrase")

    kdf, cipher = _read_pair(parameters)
    cipher_oid, iv = _read_algorithm(cipher)
    if cipher_oid not in _CIPHERS:
        raise UnknownScheme(f"the cipher {cipher_oid}")

    derive_key = _read_kdf(kdf, _CIPHERS[cipher_oid], limits)
    password = passphrase.encode("utf-8")
    kdf_name = "scrypt" if _read_algorithm(kdf)[0] == _SCRYPT else "PBKDF2 with this salt or passphrase"
    with fips.translate(kdf_name, fips.REENCRYPT, is_input_valid=True):
        key = derive_key(password)
    algorithm = legacy_ciphers.load_triple_des(key) if cipher_oid == _TRIPLE_DES else algorithms.AES(key)
    return _decrypt_cbc(algorithm, iv.expect(der.OCTET_STRING).body, encrypted.expect(der.OCTET_STRING).body)


def _decrypt_cbc(algorithm: Any, iv: bytes, encrypted: bytes) -> bytes:
    """Decrypt in CBC mode and remove the PKCS#7 padding; raise WrongPassphrase if it is invalid."""
    if len(iv) * 8 != algorithm.block_size:
        raise FormatError("the encrypted key's initialisation vector has the wrong size")
    with fips.translate(algorithm.name, fips.REENCRYPT):
        decryptor = Cipher(algorithm, modes.CBC(iv)).decryptor()
    unpadder = padding.PKCS7(algorithm.block_size).unpadder()
    try:
        padded = decryptor.update(encrypted) + decryptor.finalize()
        return unpadder.update(padded) + unpadder.finalize()
    except ValueError as error:
        raise WrongPassphrase("the passphrase does not decrypt the key, or the file is damaged") from error


def _read_kdf(kdf: der.Element, key_size: int, limits: tuple[int, int, int]) -> Callable[[bytes], bytes]:
    """Parse a KDF's AlgorithmIdentifier, and return a function that derives the key from a passphrase.

    ``limits`` are the maximum PBKDF2 iterations, scrypt memory in bytes, and scrypt parallelization.
    """
    max_iterations, max_memory, max_parallel = limits
    oid, parameters = _read_algorithm(kdf)
    if oid == _PBKDF2:
        return _read_pbkdf2(parameters.expect(der.SEQUENCE).children(), key_size, max_iterations)
    if oid == _SCRYPT:
        return _read_scrypt(parameters.expect(der.SEQUENCE).children(), key_size, max_memory, max_parallel)
    raise UnknownScheme(f"the key derivation {oid}")


def _read_pbkdf2(fields: list[der.Element], key_size: int, max_iterations: int) -> Callable[[bytes], bytes]:
    """Return the key derivation function for PBKDF2 parameters (RFC 8018 appendix A.2)."""
    if len(fields) < 2:
        raise FormatError("not PBKDF2 parameters")
    salt = fields[0].expect(der.OCTET_STRING).body
    iterations = fields[1].integer()

    optional = fields[2:]
    if optional and optional[0].tag == der.INTEGER:
        key_length = optional.pop(0).integer()
        if key_length != key_size:
            raise FormatError("the size of the derived key does not match the cipher")
    prf = _SHA1
    if optional:
        prf = der.read_oid(optional[0].expect(der.SEQUENCE).children()[0])

    if prf not in _HASHES:
        raise UnknownScheme(f"the key derivation PBKDF2 with {prf}")
    if not 1 <= iterations <= max_iterations:
        raise FormatError("the encrypted key asks for an unreasonable number of iterations")
    return lambda passphrase: call_memory.compute_once(
        hashlib.pbkdf2_hmac, _HASHES[prf], passphrase, salt, iterations, key_size
    )


def _read_scrypt(
    fields: list[der.Element], key_size: int, max_memory: int, max_parallel: int
) -> Callable[[bytes], bytes]:
    """Return the key derivation function for scrypt parameters (RFC 7914 section 7.1)."""
    if not 4 <= len(fields) <= 5 or (len(fields) == 5 and fields[4].integer() != key_size):
        raise FormatError("not scrypt parameters")
    salt = fields[0].expect(der.OCTET_STRING).body
    cost = fields[1].integer()
    block_size = fields[2].integer()
    parallel = fields[3].integer()

    memory = 128 * block_size * (cost + parallel + 2)
    is_power_of_two = cost >= 2 and not cost & (cost - 1)
    if not is_power_of_two or not block_size or not 1 <= parallel <= max_parallel or memory > max_memory:
        raise FormatError("the encrypted key asks for an unreasonable amount of memory or work")
    return lambda passphrase: call_memory.compute_once(
        hashlib.scrypt,
        passphrase,
        salt=salt,
        n=cost,
        r=block_size,
        p=parallel,
        dklen=key_size,
        maxmem=memory + 1024 * 1024,
    )


def _encode_algorithm(oid: str, parameters: bytes) -> bytes:
    """Encode a DER AlgorithmIdentifier."""
    return der.write(der.SEQUENCE, der.oid(oid), parameters)


def _read_algorithm(element: der.Element) -> tuple[str, der.Element]:
    """Return the dotted OID and the parameters of an AlgorithmIdentifier."""
    oid, parameters = _read_pair(element)
    return der.read_oid(oid), parameters


def _read_pair(element: der.Element) -> list[der.Element]:
    """Return the two elements of a DER SEQUENCE; raise FormatError for any other count."""
    fields = element.expect(der.SEQUENCE).children()
    if len(fields) != 2:
        raise FormatError("not an encrypted private key")
    return fields
