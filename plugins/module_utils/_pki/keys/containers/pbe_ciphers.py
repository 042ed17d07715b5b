# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt with the ciphers that password-based encryption uses, once the key is derived.

cryptography does the work where all its releases can. The other ciphers and modes require Cryptodome, which every host
that archives keys has. Only key wrap is authenticated, so the caller must check the structure of the plaintext.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ...._base import fips
from ...._base.errors import FormatError, WrongPassphrase, record_missing_library
from .. import der, legacy_ciphers

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import keywrap, padding
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    record_missing_library(error)

#: AES key wrap (RFC 3394), and AES key wrap with padding (RFC 5649).
KEY_WRAP_MODES = ("KW", "KWP")
_STREAM_MODES = ("CFB", "OFB")
_CRYPTODOME_CIPHERS = ("DES", "RC2", "Blowfish", "CAST5")
_SHORT_BLOCK_CIPHERS = ("3DES", *_CRYPTODOME_CIPHERS)
_DECRYPTION_FAILED_MESSAGE = "the passphrase does not decrypt the key, or the file is damaged"


class UnknownScheme(FormatError):
    """The encryption scheme is not supported here, but cryptography may support it. The message names the scheme."""


@dataclass(frozen=True)
class BlockCipher:
    """A block cipher, its key size in bytes, and its mode. All bits of an RC2 key are effective."""

    name: str
    key_size: int
    mode: str = "CBC"

    @property
    def block_size(self) -> int:
        """The size of a block in bytes."""
        return 8 if self.name in _SHORT_BLOCK_CIPHERS else 16


def decrypt(cipher: BlockCipher, key: bytes, iv: bytes, encrypted: bytes) -> bytes:
    """Decrypt, and remove the padding. Key wrap and ECB ignore ``iv``.

    Raises:
        WrongPassphrase: The padding or the integrity check is invalid.
        UnknownScheme, AlgorithmUnavailable: This host's cryptography lacks or refuses the cipher.
        FormatError: The IV is invalid, or Cryptodome is missing.
    """
    if cipher.mode not in (*KEY_WRAP_MODES, "ECB") and len(iv) != cipher.block_size:
        raise FormatError("the encrypted key's initialisation vector has the wrong size")
    try:
        if cipher.mode in KEY_WRAP_MODES:
            return _unwrap(cipher, key, encrypted)
        if cipher.name in _CRYPTODOME_CIPHERS or cipher.mode != "CBC":
            padded = _decrypt_with_cryptodome(cipher, key, iv, encrypted)
        else:
            padded = _decrypt_with_cryptography(cipher, key, iv, encrypted)
        if cipher.mode in _STREAM_MODES:
            return padded
        unpadder = padding.PKCS7(8 * cipher.block_size).unpadder()
        return unpadder.update(padded) + unpadder.finalize()
    except (ValueError, keywrap.InvalidUnwrap) as error:
        raise WrongPassphrase(_DECRYPTION_FAILED_MESSAGE) from error


def _unwrap(cipher: BlockCipher, key: bytes, wrapped: bytes) -> bytes:
    """Unwrap a DER element with AES key wrap."""
    if cipher.mode == "KWP":
        return keywrap.aes_key_unwrap_with_padding(key, wrapped)
    # RFC 3394 takes only whole blocks and defines no padding, so the element's own length decides.
    return der.read_first(keywrap.aes_key_unwrap(key, wrapped)).whole


def _decrypt_with_cryptography(cipher: BlockCipher, key: bytes, iv: bytes, encrypted: bytes) -> bytes:
    """Decrypt in CBC mode, keeping the padding."""
    try:
        with fips.translate(cipher.name, fips.REENCRYPT):
            decryptor = Cipher(_load_algorithm(cipher.name, key), modes.CBC(iv)).decryptor()
    except UnsupportedAlgorithm as error:
        raise UnknownScheme(f"the cipher {cipher.name}") from error
    return decryptor.update(encrypted) + decryptor.finalize()


def _load_algorithm(name: str, key: bytes) -> Any:
    if name == "AES":
        return algorithms.AES(key)
    if name == "3DES":
        return legacy_ciphers.load_triple_des(key)
    return legacy_ciphers.load_algorithm(name, key)


def _decrypt_with_cryptodome(cipher: BlockCipher, key: bytes, iv: bytes, encrypted: bytes) -> bytes:
    """Decrypt, keeping any padding."""
    try:
        from Cryptodome.Cipher import AES, ARC2, CAST, DES, Blowfish
    except ImportError as error:
        raise FormatError(
            f"{cipher.name}-{cipher.mode} requires pycryptodomex (role keyops.lifecycle.prepare)"
        ) from error

    modules: dict[str, Any] = {"AES": AES, "DES": DES, "RC2": ARC2, "Blowfish": Blowfish, "CAST5": CAST}
    module = modules[cipher.name]
    options: dict[str, Any] = {} if cipher.mode == "ECB" else {"iv": iv}
    if cipher.mode == "CFB":
        options["segment_size"] = 8 * cipher.block_size
    if cipher.name == "RC2":
        options["effective_keylen"] = 8 * cipher.key_size
    return bytes(module.new(key, getattr(module, f"MODE_{cipher.mode}"), **options).decrypt(encrypted))
