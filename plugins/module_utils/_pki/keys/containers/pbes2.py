# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypt and decrypt PKCS#8 EncryptedPrivateKeyInfo with PBES2 (RFC 8018 section 6.2).

Only one variant is written (docs/formats.md): PBKDF2 with HMAC-SHA-256 and 600,000 iterations, and AES-256-CBC. The
variants that OpenSSL, NSS and Java write are read. cryptography's loader is not used, because it drops the usage
attribute. CBC is not authenticated: a wrong passphrase is detected by the padding or the structure of the plaintext,
and only a full validation proves the key (key_validation.py).
"""

from __future__ import annotations

import hashlib
import secrets
from collections.abc import Callable

from ...._base import call_memory, fips
from ...._base.errors import FormatError, WrongPassphrase, record_missing_library
from .. import der
from . import pbe_ciphers, scheme_names
from .pbe_ciphers import BlockCipher, UnknownScheme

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
#: The hash function, by the OID of its HMAC.
HMAC_HASHES = {
    "1.2.840.113549.2.6": "md5",
    "1.2.840.113549.2.7": "sha1",
    "1.2.840.113549.2.8": "sha224",
    "1.2.840.113549.2.9": "sha256",
    "1.2.840.113549.2.10": "sha384",
    "1.2.840.113549.2.11": "sha512",
    "1.2.840.113549.2.12": "sha512_224",
    "1.2.840.113549.2.13": "sha512_256",
    "2.16.840.1.101.3.4.2.13": "sha3_224",
    "2.16.840.1.101.3.4.2.14": "sha3_256",
    "2.16.840.1.101.3.4.2.15": "sha3_384",
    "2.16.840.1.101.3.4.2.16": "sha3_512",
}
_SHA1 = "1.2.840.113549.2.7"
_SHA256 = "1.2.840.113549.2.9"
_AES256 = "2.16.840.1.101.3.4.1.42"
_RC2 = "1.2.840.113549.3.2"
#: The key size of RC2 in bytes, by the version in its parameters (RFC 8018 appendix B.2.3).
_RC2_KEY_SIZES = {160: 5, 120: 8, 58: 16}


def _index_aes_ciphers() -> dict[str, BlockCipher]:
    """Return the AES ciphers by OID. The last arc is the sum of a number for the key size and one for the mode."""
    ciphers = {}
    for size_arc, key_size in ((0, 16), (20, 24), (40, 32)):
        for mode_arc, mode in ((1, "ECB"), (2, "CBC"), (3, "OFB"), (4, "CFB"), (5, "KW"), (8, "KWP")):
            ciphers[f"2.16.840.1.101.3.4.1.{size_arc + mode_arc}"] = BlockCipher("AES", key_size, mode)
    return ciphers


_CIPHERS = {
    **_index_aes_ciphers(),
    "1.2.840.113549.3.7": BlockCipher("3DES", 24),
    "1.2.392.200011.61.1.1.1.2": BlockCipher("Camellia", 16),
    "1.2.392.200011.61.1.1.1.3": BlockCipher("Camellia", 24),
    "1.2.392.200011.61.1.1.1.4": BlockCipher("Camellia", 32),
    "1.2.410.200004.1.4": BlockCipher("SEED", 16),
    "1.2.156.10197.1.104.2": BlockCipher("SM4", 16),
    "1.3.14.3.2.7": BlockCipher("DES", 8),
    "1.3.6.1.4.1.3029.1.2": BlockCipher("Blowfish", 16),
    "1.2.840.113533.7.66.10": BlockCipher("CAST5", 16),
}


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
        raise error_class(f"the scheme {scheme_names.describe(scheme_oid)}")
    if passphrase is None:
        raise WrongPassphrase("the key is encrypted; give its passphrase in the option passphrase")

    kdf, encryption = _read_pair(parameters)
    cipher, iv = _read_cipher(encryption)
    derive_key = _read_kdf(kdf, cipher.key_size, limits)
    password = passphrase.encode("utf-8")
    kdf_name = "scrypt" if _read_algorithm(kdf)[0] == _SCRYPT else "PBKDF2 with this salt or passphrase"
    with fips.translate(kdf_name, fips.REENCRYPT, is_input_valid=True):
        key = derive_key(password)
    return pbe_ciphers.decrypt(cipher, key, iv, encrypted.expect(der.OCTET_STRING).body)


def _read_cipher(algorithm: der.Element) -> tuple[BlockCipher, bytes]:
    """Return the cipher and the IV in an AlgorithmIdentifier; raise UnknownScheme if the cipher is unsupported."""
    oid = der.read_oid(der.read_first(algorithm.expect(der.SEQUENCE).body))
    if oid == _RC2:
        version, iv = _read_pair(_read_algorithm(algorithm)[1])
        if version.integer() not in _RC2_KEY_SIZES:
            raise UnknownScheme("the cipher RC2 with a key of other than 40, 64 or 128 bits")
        return BlockCipher("RC2", _RC2_KEY_SIZES[version.integer()]), iv.expect(der.OCTET_STRING).body
    if oid not in _CIPHERS:
        raise UnknownScheme(f"the cipher {scheme_names.describe(oid)}")

    cipher = _CIPHERS[oid]
    if cipher.mode in (*pbe_ciphers.KEY_WRAP_MODES, "ECB"):
        # These have no parameters, but Dogtag writes an unused IV there, and OpenSSL 3.0 four bytes that are not DER.
        return cipher, b""
    return cipher, _read_algorithm(algorithm)[1].expect(der.OCTET_STRING).body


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
    raise UnknownScheme(f"the key derivation {scheme_names.describe(oid)}")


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

    if prf not in HMAC_HASHES:
        raise UnknownScheme(f"the key derivation PBKDF2 with {scheme_names.describe(prf)}")
    if not 1 <= iterations <= max_iterations:
        raise FormatError("the encrypted key asks for an unreasonable number of iterations")
    return lambda passphrase: call_memory.compute_once(
        hashlib.pbkdf2_hmac, HMAC_HASHES[prf], passphrase, salt, iterations, key_size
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
