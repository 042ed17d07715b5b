# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the schemes older than PBES2: those of PKCS#12 (RFC 7292 appendix C), and PBES1 (RFC 8018 section 6.1)."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator

from ...._base import call_memory
from ...._base.errors import FormatError, WrongPassphrase
from .. import ber, der
from . import pbe_ciphers, pkcs12_kdf
from .pbe_ciphers import BlockCipher

#: The cipher and its key size in bytes, by OID.
SCHEMES = {
    "1.2.840.113549.1.12.1.1": ("RC4", 16),
    "1.2.840.113549.1.12.1.2": ("RC4", 5),
    "1.2.840.113549.1.12.1.3": ("3DES", 24),
    "1.2.840.113549.1.12.1.4": ("3DES", 16),
    "1.2.840.113549.1.12.1.5": ("RC2", 16),
    "1.2.840.113549.1.12.1.6": ("RC2", 5),
    "1.2.840.113549.1.5.3": ("DES", 8),
    "1.2.840.113549.1.5.6": ("RC2", 8),
    "1.2.840.113549.1.5.10": ("DES", 8),
    "1.2.840.113549.1.5.11": ("RC2", 8),
}
#: The hash function of the PBES1 schemes among them.
_PBES1_HASHES = {
    "1.2.840.113549.1.5.3": "md5",
    "1.2.840.113549.1.5.6": "md5",
    "1.2.840.113549.1.5.10": "sha1",
    "1.2.840.113549.1.5.11": "sha1",
}
_BLOCK_SIZE = 8


def decrypt(oid: str, parameters: der.Element, encrypted: bytes, passphrase: str, max_iterations: int) -> bytes:
    """Decrypt an ASN.1 SEQUENCE that is encrypted with the scheme ``oid``, which is one of ``SCHEMES``.

    Raises:
        WrongPassphrase: No encoding of the passphrase decrypts the data.
        FormatError: The data is damaged or needs too many iterations, or this host lacks the cipher.
    """
    cipher, key_size = SCHEMES[oid]
    salt, rounds = parameters.expect(der.SEQUENCE).children()[:2]
    iterations = rounds.integer()
    if not 1 <= iterations <= max_iterations or (cipher != "RC4" and len(encrypted) % _BLOCK_SIZE):
        raise FormatError("the encrypted part is damaged, or asks for an unreasonable number of iterations")

    for key, iv in _derive_keys(oid, passphrase, salt.expect(der.OCTET_STRING).body, iterations):
        try:
            if cipher == "RC4":
                content = _decrypt_rc4(key, encrypted)
            else:
                content = pbe_ciphers.decrypt(BlockCipher(cipher, key_size), key, iv, encrypted)
        except WrongPassphrase:
            continue  # another encoding may be the right one
        # RC4 has no padding, and one in 256 wrong keys yields valid padding, so the structure decides.
        with contextlib.suppress(FormatError):
            der.read_sequence(ber.to_der(content))
            return content
    raise WrongPassphrase("the passphrase does not decrypt it, or the file is damaged")


def _derive_keys(oid: str, passphrase: str, salt: bytes, iterations: int) -> Iterator[tuple[bytes, bytes]]:
    """Yield the key and the IV of a scheme for each encoding of the passphrase that programs use."""
    cipher, key_size = SCHEMES[oid]
    encodings = pkcs12_kdf.list_encodings(passphrase)
    if oid in _PBES1_HASHES:
        # RFC 8018 has no rule for the encoding, so that of PKCS#12 is tried after UTF-8.
        for password in (passphrase.encode("utf-8"), encodings[0]):
            digest = call_memory.compute_once(
                pkcs12_kdf.hash_repeatedly, _PBES1_HASHES[oid], iterations, password + salt
            )
            yield digest[:key_size], digest[key_size : key_size + _BLOCK_SIZE]
            yield digest[:key_size], digest[-_BLOCK_SIZE:]  # NSS takes the IV from the end, which differs for SHA-1
        return
    for password in encodings:
        derive = pkcs12_kdf.Derivation(password, salt, iterations, "sha1")
        yield derive(pkcs12_kdf.KEY, key_size), b"" if cipher == "RC4" else derive(pkcs12_kdf.IV, _BLOCK_SIZE)


def _decrypt_rc4(key: bytes, encrypted: bytes) -> bytes:
    try:
        from Cryptodome.Cipher import ARC4
    except ImportError as error:
        raise FormatError("RC4 requires pycryptodomex (role keyops.lifecycle.prepare)") from error
    return ARC4.new(key).decrypt(encrypted)
