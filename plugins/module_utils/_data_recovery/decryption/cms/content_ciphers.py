# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The content encryption algorithms of CMS, implemented by whichever library on this host provides them.

Every decryption failure raises DataNotOpened with the same message, so that a wrong padding, a wrong authentication tag
and a wrong key cannot be distinguished.
"""

from __future__ import annotations

import hmac
from collections.abc import Iterable
from dataclasses import dataclass
from typing import Any

from ...._base import fips
from ...._base.errors import DataDamaged, DataNotOpened, DataTooLarge, DataUnsupported, record_missing_library
from ...._pki.keys import der, legacy_ciphers
from .ber_walk import Buffer

try:
    from cryptography.exceptions import InvalidTag, UnsupportedAlgorithm
    from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
except ImportError as error:
    record_missing_library(error)

#: The only message for a failed decryption; see the module's docstring.
DECRYPTION_FAILED = (
    "the content cannot be decrypted: it was altered, or is encrypted with a key other than the recipient's"
)
_AES_ARC = "2.16.840.1.101.3.4.1."
#: By OID, the cipher's name and its key size in bytes (0 if it is variable).
_CIPHERS: dict[bytes, tuple[str, int]] = {
    der.oid(f"{_AES_ARC}2"): ("aes-cbc", 16),
    der.oid(f"{_AES_ARC}22"): ("aes-cbc", 24),
    der.oid(f"{_AES_ARC}42"): ("aes-cbc", 32),
    der.oid(f"{_AES_ARC}6"): ("aes-gcm", 16),
    der.oid(f"{_AES_ARC}26"): ("aes-gcm", 24),
    der.oid(f"{_AES_ARC}46"): ("aes-gcm", 32),
    der.oid(f"{_AES_ARC}7"): ("aes-ccm", 16),
    der.oid(f"{_AES_ARC}27"): ("aes-ccm", 24),
    der.oid(f"{_AES_ARC}47"): ("aes-ccm", 32),
    der.oid("1.2.840.113549.1.9.16.3.18"): ("chacha20-poly1305", 32),
    der.oid("1.2.840.113549.3.7"): ("3des", 24),
    der.oid("1.2.840.113549.3.2"): ("rc2", 0),
    der.oid("1.3.14.3.2.7"): ("des", 8),
    der.oid("1.2.840.113533.7.66.10"): ("cast5", 0),
    der.oid("1.2.392.200011.61.1.1.1.2"): ("camellia", 16),
    der.oid("1.2.392.200011.61.1.1.1.3"): ("camellia", 24),
    der.oid("1.2.392.200011.61.1.1.1.4"): ("camellia", 32),
}
_AEAD_CIPHERS = ("aes-gcm", "aes-ccm", "chacha20-poly1305")
#: Block sizes in bytes. The other CBC ciphers have blocks of 8 bytes.
_BLOCK_SIZES = {"aes-cbc": 16, "camellia": 16}
#: By RC2 parameter version, the effective key length in bits (RFC 2268 section 6).
_RC2_BITS = {160: 40, 120: 64, 58: 128}


@dataclass(frozen=True)
class ContentCipher:
    """A content encryption algorithm with its parameters.

    Attributes:
        name: The cipher's name, such as ``aes-cbc``.
        key_size: The key size in bytes; 0 if it is variable.
        iv: The nonce or initialization vector.
        effective_key_bits: The effective key length of RC2.
        tag_size: The size of the authentication tag in bytes, as the message states it.
    """

    name: str
    key_size: int
    iv: bytes
    effective_key_bits: int = 0
    tag_size: int = 0

    @property
    def authenticated(self) -> bool:
        """Whether this is an AEAD cipher."""
        return self.name in _AEAD_CIPHERS


def parse_algorithm(oid: bytes, parameters: der.Element | None) -> ContentCipher:
    """Return the content cipher that the OID and parameters of an AlgorithmIdentifier describe.

    Raises:
        DataUnsupported: The cipher is not supported.
        DataDamaged: The parameters are missing or malformed.
    """
    if oid not in _CIPHERS:
        raise DataUnsupported(f"the content is encrypted with an unsupported cipher ({_format_oid(oid)})")
    name, key_size = _CIPHERS[oid]
    if parameters is None:
        raise DataDamaged("the content cipher has no parameters")

    if name in ("aes-gcm", "aes-ccm"):
        fields = parameters.expect(der.SEQUENCE).children()
        tag_size = fields[1].integer() if len(fields) > 1 else 12  # the default of RFC 5084 section 3.2
        nonce = fields[0].expect(der.OCTET_STRING).body
        return ContentCipher(name, key_size, nonce, tag_size=tag_size)
    if name == "chacha20-poly1305":
        nonce = parameters.expect(der.OCTET_STRING).body
        return ContentCipher(name, key_size, nonce, tag_size=16)
    if name == "rc2":
        fields = parameters.expect(der.SEQUENCE).children()
        version = fields[0].integer() if len(fields) > 1 else 32
        iv = fields[-1].expect(der.OCTET_STRING).body
        return ContentCipher(name, key_size, iv, _RC2_BITS.get(version, version))
    if name == "cast5":
        raise DataUnsupported("the content is encrypted with CAST5, which is unsupported")

    iv = parameters.expect(der.OCTET_STRING).body
    if len(iv) != _BLOCK_SIZES.get(name, 8):
        raise DataDamaged("the content's initialisation vector has the wrong size for the cipher")
    return ContentCipher(name, key_size, iv)


def decrypt(cipher: ContentCipher, key: bytes, pieces: Iterable[Buffer], tag: bytes = b"", aad: bytes = b"") -> bytes:
    """Decrypt the concatenated ciphertext pieces, check the padding or authentication tag, and return the plaintext.

    Args:
        key: The content encryption key, of the size that the cipher requires.
        tag: The authentication tag of an AEAD cipher.
        aad: The additional authenticated data of an AEAD cipher.

    Raises:
        DataNotOpened: The key is wrong, or the message was altered.
        DataUnsupported: The libraries on this host do not provide the cipher.
    """
    try:
        if cipher.name == "aes-gcm":
            return _decrypt_gcm(cipher, key, pieces, tag, aad)
        if cipher.authenticated:
            with fips.translate_for_data(cipher.name):
                return _decrypt_ccm_or_chacha20(cipher, key, b"".join(pieces), tag, aad)
        padded = _decrypt_cbc_pieces(cipher, key, pieces)
        return _remove_padding(padded, _BLOCK_SIZES.get(cipher.name, 8))
    except (ValueError, InvalidTag) as error:
        raise DataNotOpened(DECRYPTION_FAILED) from error
    except UnsupportedAlgorithm as error:
        raise DataUnsupported(
            f"the content is encrypted with {cipher.name}, which this host does not support"
        ) from error


class StreamDecryptor:
    """An incremental CBC or AES-GCM decryption. Its output must not be trusted until ``finish`` has succeeded."""

    def __init__(self, cipher: ContentCipher, key: bytes, tag: bytes, aad: bytes) -> None:
        """Start an incremental CBC or AES-GCM decryption.

        ``tag`` and ``aad`` are GCM's authentication tag and additional authenticated data. If ``tag`` is empty, the
        last 16 bytes of the ciphertext are taken as the tag.
        """
        self._tag = tag
        # The last bytes are held back. In CBC mode, they are plaintext that ends with the padding. In GCM mode without
        # a separate tag, they are the tag.
        self._held_back = b""
        self._decryptor: Any
        if cipher.authenticated:
            self._block_size = 0
            self._hold_back_size = 0 if tag else 16
            self._decryptor = Cipher(algorithms.AES(key), modes.GCM(cipher.iv, min_tag_length=12)).decryptor()
            self._decryptor.authenticate_additional_data(aad)
        else:
            self._block_size = _BLOCK_SIZES.get(cipher.name, 8)
            self._hold_back_size = self._block_size
            with fips.translate_for_data(cipher.name):
                self._decryptor = Cipher(_build_block_cipher(cipher.name, key), modes.CBC(cipher.iv)).decryptor()

    def update(self, piece: bytes) -> bytes:
        """Decrypt the next piece of ciphertext, and return the plaintext that is available so far."""
        if not self._hold_back_size:
            return bytes(self._decryptor.update(piece))

        if self._block_size:
            plaintext = self._held_back + self._decryptor.update(piece)
            cut = max(0, len(plaintext) - self._hold_back_size)
            self._held_back = plaintext[cut:]
            return plaintext[:cut]

        ciphertext = self._held_back + piece
        cut = max(0, len(ciphertext) - self._hold_back_size)
        self._held_back = ciphertext[cut:]
        return bytes(self._decryptor.update(ciphertext[:cut]))

    def finish(self) -> bytes:
        """Check the padding or authentication tag, and return the rest of the plaintext.

        Raises:
            DataNotOpened: The key is wrong, or the message was altered.
        """
        try:
            if self._block_size:
                return _remove_padding(self._held_back + self._decryptor.finalize(), self._block_size)
            return bytes(self._decryptor.finalize_with_tag(self._tag or self._held_back))
        except (ValueError, InvalidTag) as error:
            raise DataNotOpened(DECRYPTION_FAILED) from error


def start_stream_decryption(cipher: ContentCipher, key: bytes, tag: bytes, aad: bytes) -> StreamDecryptor:
    """Start the incremental decryption of content that is too large for memory.

    If ``tag`` is empty, the authentication tag of an AEAD cipher is expected at the end of the ciphertext.

    Raises:
        DataTooLarge: The cipher is not supported for incremental decryption.
    """
    if cipher.name not in ("aes-cbc", "aes-gcm", "3des", "camellia"):
        raise DataTooLarge(f"the file is too large to be decrypted with {cipher.name}: use openssl cms -decrypt")
    return StreamDecryptor(cipher, key, tag, aad)


def decrypt_cbc(cipher_name: str, key: bytes, iv: bytes, ciphertext: bytes) -> bytes:
    """Decrypt whole blocks in CBC mode, without checking or removing any padding."""
    return _decrypt_cbc_pieces(ContentCipher(cipher_name, len(key), iv), key, [ciphertext])


def _decrypt_gcm(cipher: ContentCipher, key: bytes, pieces: Iterable[Buffer], tag: bytes, aad: bytes) -> bytes:
    """Decrypt AES-GCM ciphertext, and return the plaintext only if the authentication tag verifies."""
    # A short tag could be forged by brute force. RFC 5084 allows 12 to 16 bytes.
    if not 12 <= len(tag) <= 16 or len(tag) != cipher.tag_size:
        raise ValueError("tag")

    mode = modes.GCM(cipher.iv, tag, min_tag_length=len(tag))
    decryptor = Cipher(algorithms.AES(key), mode).decryptor()
    decryptor.authenticate_additional_data(aad)
    plaintext_pieces = [decryptor.update(piece) for piece in pieces]
    decryptor.finalize()
    if len(plaintext_pieces) == 1:
        return plaintext_pieces[0]
    return b"".join(plaintext_pieces)


def _decrypt_ccm_or_chacha20(cipher: ContentCipher, key: bytes, ciphertext: bytes, tag: bytes, aad: bytes) -> bytes:
    """Decrypt and authenticate AES-CCM or ChaCha20-Poly1305 ciphertext."""
    # Imported lazily, because hardly any message uses these ciphers.
    from cryptography.hazmat.primitives.ciphers.aead import AESCCM, ChaCha20Poly1305

    if len(tag) != cipher.tag_size or len(tag) < 8:
        raise ValueError("tag")
    aead: Any = AESCCM(key, len(tag)) if cipher.name == "aes-ccm" else ChaCha20Poly1305(key)
    return aead.decrypt(cipher.iv, ciphertext + tag, aad or None)


def _decrypt_cbc_pieces(cipher: ContentCipher, key: bytes, pieces: Iterable[Buffer]) -> bytes:
    """Decrypt the concatenated ciphertext pieces in CBC mode, and return the plaintext with its padding."""
    if cipher.name in ("rc2", "des"):
        return _decrypt_des_or_rc2(cipher, key, b"".join(pieces))

    with fips.translate_for_data(cipher.name):
        decryptor = Cipher(_build_block_cipher(cipher.name, key), modes.CBC(cipher.iv)).decryptor()
    plaintext_pieces = [decryptor.update(piece) for piece in pieces]
    plaintext_pieces.append(decryptor.finalize())
    return b"".join(plaintext_pieces)


def _build_block_cipher(cipher_name: str, key: bytes) -> Any:
    """Return the cryptography library's AES, 3DES or Camellia algorithm object for a key."""
    if cipher_name == "aes-cbc":
        return algorithms.AES(key)
    loaders = {"3des": legacy_ciphers.load_triple_des, "camellia": legacy_ciphers.load_camellia}
    return loaders[cipher_name](key)


def _decrypt_des_or_rc2(cipher: ContentCipher, key: bytes, ciphertext: bytes) -> bytes:
    """Decrypt single DES or RC2 in CBC mode with the optional library PyCryptodome, and keep the padding."""
    try:
        from Cryptodome.Cipher import ARC2, DES
    except ImportError as error:
        raise DataUnsupported(
            f"the content is encrypted with {cipher.name.upper()}, which requires python3-pycryptodome: install it "
            "and run again"
        ) from error

    if cipher.name == "des":
        return DES.new(key, DES.MODE_CBC, iv=cipher.iv).decrypt(ciphertext)  # noqa: S304 - old mail
    if cipher.effective_key_bits not in range(40, 1025):
        raise DataUnsupported("the content is encrypted with RC2 of fewer than 40 bits, which is unsupported")
    rc2 = ARC2.new(key, ARC2.MODE_CBC, iv=cipher.iv, effective_keylen=cipher.effective_key_bits)  # noqa: S304
    return rc2.decrypt(ciphertext)


def _remove_padding(padded: bytes, block_size: int) -> bytes:
    """Check and remove PKCS#7 padding (RFC 5652 section 6.3).

    Raises:
        ValueError: The padding is invalid.
    """
    size = 0
    if padded and len(padded) % block_size == 0:
        size = padded[-1]
    if not 1 <= size <= block_size or not hmac.compare_digest(padded[-size:], bytes([size]) * size):
        raise ValueError("padding")
    return padded[:-size]


def _format_oid(oid: bytes) -> str:
    """Return a DER-encoded OID in dotted notation."""
    return der.read_oid(der.read(oid))
