# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A parsed CMS enveloped message, and the search for the private key that decrypts it.

A match by recipient identifier may be wrong: the certificates in an archive record are not verified, two issuers may
have the same name, and keys without certificates can only be tried. So the failure of one key is not final while other
keys remain. The number of tries is limited.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ...._base.errors import DataError, DataNotOpened, KeyopsError, NoKeyForData, TokenError
from ...._base.formats.names import join_first
from ...._base.formats.serial_numbers import SerialNumber
from . import content_ciphers
from .ber_walk import Buffer
from .decryptor import Decryptor, EncryptedKey, RecipientId

#: Each try costs a private key operation and a decryption of the whole content, so large messages get fewer tries.
MAX_TRIES = 64
_MIN_TRIES = 16
_MAX_BYTES_TRIED = 1 << 30

#: An encrypted content key, and a private key that may decrypt it.
Candidate = tuple[EncryptedKey, Decryptor]
#: A function that parses decrypted content, given with its content type. It raises DataNotOpened for random bytes.
ContentParser = Callable[[bytes, bytes], Any]


@dataclass(frozen=True)
class Envelope:
    """A parsed EnvelopedData or AuthEnvelopedData message.

    Attributes:
        keys: The encrypted content key of each supported recipient.
        unsupported_recipients: A description of each unsupported recipient.
        content_type: The DER-encoded OID of the encrypted content's type.
        cipher: The content encryption algorithm.
        pieces: The ciphertext.
        tag: The authentication tag of an AEAD cipher.
        aad: The additional authenticated data of an AEAD cipher.
    """

    keys: tuple[EncryptedKey, ...]
    unsupported_recipients: tuple[str, ...]
    content_type: bytes
    cipher: content_ciphers.ContentCipher
    pieces: Sequence[Buffer] = field(repr=False)
    tag: bytes = b""
    aad: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class DecryptedMessage:
    """A decrypted message.

    Attributes:
        content: The plaintext.
        content_type: The DER-encoded OID of the plaintext's type.
        decrypted_by: The private key that decrypted the message.
        parsed: The result of the caller's ``ContentParser``, if there was one.
    """

    content: bytes = field(repr=False)
    content_type: bytes
    decrypted_by: Decryptor
    parsed: Any = field(default=None, repr=False)


class _Plausibility(NamedTuple):
    """The evidence that a plaintext is the real content. A greater tuple is more plausible."""

    key_was_decrypted: bool
    padding_size: int


class KeySearch:
    """A search that decrypts a message with one key after another, and keeps the most plausible plaintext.

    Without authentication, one in 256 wrong keys yields random bytes with a valid padding. So a result ranks higher if
    its content key was really decrypted and is not a random substitute, and then if its padding is longer, which hardly
    ever happens by chance. Only the best result is kept: a message may be large, and crafted so that very many keys
    decrypt it.

    Attributes:
        is_certain: Whether the best result is certain enough to try no further group of keys.
    """

    def __init__(self, envelope: Envelope, parse_content: ContentParser | None) -> None:
        """Prepare to find the private key that decrypts a CMS message.

        ``parse_content`` is called with each plaintext, and rejects that of a wrong key by raising DataNotOpened.
        """
        self._envelope = envelope
        self._parse_content = parse_content
        self._ciphertext_size = sum(len(piece) for piece in envelope.pieces)
        self._best: DecryptedMessage | None = None
        self._best_plausibility = _Plausibility(key_was_decrypted=False, padding_size=0)
        self._failure: KeyopsError | None = None
        self.is_certain = False

    def try_keys(self, candidates: Sequence[Candidate], named: bool) -> None:
        """Try to decrypt the CMS message with each candidate private key, and keep the likeliest plaintext.

        A wrong key may yield random bytes with a valid padding, so the search stops early only once a key is certainly
        the right one.

        Args:
            candidates: Pairs of an encrypted content key and a private key that may decrypt it.
            named: Whether the message names these keys as its recipients.
        """
        cipher = self._envelope.cipher
        failure: KeyopsError | None = None
        for encrypted_key, key in candidates[: self._compute_max_tries()]:
            try:
                self._try_key(encrypted_key, key)
            except (DataError, TokenError) as error:
                # Of named keys, report the first failure, unless a token fails later. Of other keys, report the last.
                if failure is None or not named or isinstance(error, TokenError):
                    failure = error

            is_conclusive = cipher.authenticated or (
                named and cipher.key_size and self._best_plausibility.key_was_decrypted
            )
            if self._best and is_conclusive:
                break

        if self._failure is None:
            self._failure = failure
        self.is_certain = self._best is not None and (cipher.authenticated or self._best_plausibility.key_was_decrypted)

    def try_unnamed_keys(self, candidates: Sequence[Candidate]) -> None:
        """Try to decrypt the CMS message with private keys whose certificates are not among its recipients.

        Each candidate pairs a recipient's encrypted content key with a private key. Keys whose certificate has that
        recipient's serial number are tried first. A plaintext is kept, for ``get_best_result``, only if the content key
        decrypts without error. Any other outcome means that the message is for other keys.
        """
        compatible = [
            (encrypted_key, key) for encrypted_key, key in candidates if key.matches_type_and_size(encrypted_key)
        ]
        compatible.sort(key=_has_other_serial)
        for encrypted_key, key in compatible[: self._compute_max_tries()]:
            try:
                self._try_key(encrypted_key, key, guessed=True)
            except DataNotOpened:
                continue
            except DataError as error:
                if self._failure is None:
                    self._failure = error

            if self._best and self._best_plausibility.key_was_decrypted:
                self.is_certain = True
                return

    def _compute_max_tries(self) -> int:
        """Return how many private keys from one list of candidates may be tried; fewer for a larger CMS message."""
        affordable = _MAX_BYTES_TRIED // (self._ciphertext_size + 1)
        return max(_MIN_TRIES, min(MAX_TRIES, affordable))

    def _try_key(self, encrypted_key: EncryptedKey, key: Decryptor, guessed: bool = False) -> None:
        """Decrypt the CMS message with one private key, and keep the plaintext if it is the likeliest so far.

        A wrong key may yield random bytes with a valid padding. A plaintext ranks higher if its content key decrypted
        without error, and then if its padding is longer.

        Args:
            guessed: Whether the key is not among the message's recipients. The content is then decrypted only if the
                content key decrypts without error.
        """
        envelope = self._envelope
        content_key, key_was_decrypted = key.try_decrypt_content_key(encrypted_key, envelope.cipher.key_size)
        if guessed and not key_was_decrypted:
            return
        if not content_key:
            raise DataNotOpened(content_ciphers.DECRYPTION_FAILED)

        content = content_ciphers.decrypt(envelope.cipher, content_key, envelope.pieces, envelope.tag, envelope.aad)
        parsed = None
        if self._parse_content:
            parsed = self._parse_content(content, envelope.content_type)

        plausibility = _Plausibility(key_was_decrypted, padding_size=self._ciphertext_size - len(content))
        if self._best is None or plausibility > self._best_plausibility:
            self._best = DecryptedMessage(content, envelope.content_type, key, parsed)
            self._best_plausibility = plausibility

    def get_best_result(self) -> DecryptedMessage:
        """Return the CMS message's plaintext and the private key that decrypted it, or raise why no tried key did.

        If several keys seemed to decrypt the message, the result is the one least likely to be random bytes.

        Raises:
            NoKeyForData: None of the keys is a recipient.
            DataNotOpened: The key is wrong, or the message was altered.
            DataUnsupported, TokenError: An algorithm is unsupported, or a token failed.
        """
        # If the token with the right key has failed, the doubtful result of another key must not hide that.
        token_failed = isinstance(self._failure, TokenError)
        if self._best is not None and (self.is_certain or not token_failed):
            return self._best
        if self._failure is not None:
            raise self._failure
        raise build_no_key_error(self._envelope.keys, self._envelope.unsupported_recipients)


def _has_other_serial(candidate: Candidate) -> bool:
    """Return whether no certificate of a private key has the serial number that a CMS recipient entry names.

    ``candidate`` is the pair of that entry and the key.
    """
    encrypted_key, key = candidate
    return not key.has_serial(encrypted_key.recipient.serial)


def build_no_key_error(encrypted_keys: Sequence[EncryptedKey], unsupported_recipients: Sequence[str]) -> NoKeyForData:
    """Return the error for a message that is encrypted to none of the available keys, listing its recipients."""
    if not encrypted_keys:
        others = ", ".join(sorted(set(unsupported_recipients))) or "nobody"
        return NoKeyForData(f"it is encrypted to {others}, not to a public key in a supported way")

    descriptions = {_describe_recipient(encrypted_key.recipient) for encrypted_key in encrypted_keys}
    listed = join_first(sorted(descriptions), 5, "; ")
    return NoKeyForData(
        f"it is encrypted to none of the given keys (recipients: {listed}): an older or newer key may be needed"
    )


def _describe_recipient(recipient: RecipientId) -> str:
    """Return a recipient's serial number or key identifier as text for an error message."""
    if recipient.serial:
        return f"serial number {SerialNumber.decode(recipient.serial)}"
    return f"key identifier {recipient.key_identifier.hex()}"
