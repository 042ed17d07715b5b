# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An encrypted message taken apart, and which of several keys opens it.

What names a key may be wrong: nobody vouches for a certificate of a record, two issuers may bear one name, and keys
without certificates are only tried. So no key is the last word while there are others; tries are bounded.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import content_ciphers
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import (
    Decryptor,
    EncryptedKey,
    RecipientId,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataError,
    DataNotOpened,
    KeyopsError,
    NoKeyForData,
    TokenError,
)

#: Each costs an operation with the key, and decrypts the whole content: of large ones fewer are tried.
MOST_TRIES, _FEWEST_TRIES, _MOST_BYTES_TRIED = 64, 16, 1 << 30


@dataclass(frozen=True)
class Envelope:
    """An encrypted message.

    Attributes:
        keys: the content key for every recipient that a key could serve.
        passed_over: what the other recipients are.
        content_type: DER of the object identifier of what is inside.
        cipher: of the content.
        pieces: the ciphertext.
        tag, bound: of an authenticated one: its tag and what else it protects.
    """

    keys: tuple[EncryptedKey, ...]
    passed_over: tuple[str, ...]
    content_type: bytes
    cipher: content_ciphers.ContentCipher
    pieces: Sequence[Any] = field(repr=False)
    tag: bytes = b""
    bound: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class Opened:
    """A decrypted message: its content, what type that is, whose key opened it, and what ``read_as`` made of it."""

    content: bytes = field(repr=False)
    content_type: bytes
    by: Decryptor
    made: Any = field(default=None, repr=False)


class Attempt:
    """Decrypts a message with key after key, and keeps what is likeliest its content.

    Without authentication, one of 256 wrong keys gives noise that ends like a padding. So a key counts for more when
    it really came out of the message (``Decryptor.tried``), and then when the padding is longer, as that of noise is
    hardly ever. Only the best is kept: a message may be large, and written so that very many keys open it.
    """

    def __init__(self, envelope: Envelope, read_as: Callable[[bytes, bytes], Any] | None) -> None:
        self._envelope = envelope
        self._read_as = read_as
        self._size = sum(len(piece) for piece in envelope.pieces)
        self._best: Opened | None = None
        self._rank = (False, 0)
        self._failure: KeyopsError | None = None
        self.is_sure = False

    def all(self, pairs: Sequence[tuple[EncryptedKey, Decryptor]], named: bool) -> None:
        """Try these; not further than needed."""
        cipher = self._envelope.cipher
        before = self._failure
        failure: KeyopsError | None = None
        for encrypted, key in pairs[: self._count_tries()]:
            try:
                self._try(encrypted, key)
            except (DataError, TokenError) as error:
                # Of named keys the first failure counts, and most of all that of a token; of tried ones the last.
                failure = error if failure is None or not named or isinstance(error, TokenError) else failure
            if self._best and (cipher.authenticated or (named and cipher.key_size and self._rank[0])):
                break
        self._failure = before or failure
        self.is_sure = self._best is not None and (cipher.authenticated or self._rank[0])

    def guess(self, pairs: Sequence[tuple[EncryptedKey, Decryptor]]) -> None:
        """Try keys whose certificates the message does not name, the likeliest first.

        Only a key that really comes out of the message counts: whatever else happens says that it is for others.
        """
        able = [(encrypted, key) for encrypted, key in pairs if key.fits(encrypted)]
        able.sort(key=lambda pair: not pair[1].has_serial(pair[0].recipient.serial))
        for encrypted, key in able[: self._count_tries()]:
            try:
                self._try(encrypted, key, guessed=True)
            except DataNotOpened:
                continue
            except DataError as error:
                self._failure = self._failure or error
            if self._best and self._rank[0]:
                self.is_sure = True
                return

    def _count_tries(self) -> int:
        return max(_FEWEST_TRIES, min(MOST_TRIES, _MOST_BYTES_TRIED // (self._size + 1)))

    def _try(self, encrypted: EncryptedKey, key: Decryptor, guessed: bool = False) -> None:
        envelope = self._envelope
        content_key, came_out = key.try_open(encrypted, envelope.cipher.key_size)
        if guessed and not came_out:
            return
        content = content_ciphers.decrypt(envelope.cipher, content_key, envelope.pieces, envelope.tag, envelope.bound)
        made = self._read_as(content, envelope.content_type) if self._read_as else None
        rank = (came_out, self._size - len(content))
        if self._best is None or rank > self._rank:
            self._best = Opened(content, envelope.content_type, key, made)
            self._rank = rank

    def result(self) -> Opened:
        """The content.

        Raises:
            NoKeyForData, DataNotOpened, DataUnsupported, TokenError: see ``messages.decrypt``.
        """
        # When the token of the right key fails, noise of another key is no answer.
        if self._best is not None and (self.is_sure or not isinstance(self._failure, TokenError)):
            return self._best
        if self._failure is not None:
            raise self._failure
        raise explain_recipients(self._envelope.keys, self._envelope.passed_over)


def explain_recipients(keys: Sequence[EncryptedKey], passed_over: Sequence[str]) -> NoKeyForData:
    """The error of a message that is for others."""
    if not keys:
        others = ", ".join(sorted(set(passed_over))) or "nobody"
        return NoKeyForData(f"it is encrypted to {others}, not to a public key")
    named = "; ".join(sorted({_name_recipient(key.recipient) for key in keys})[:5])
    return NoKeyForData(
        f"it is encrypted to none of the given keys (recipients: {named}): an older or newer key may be needed"
    )


def _name_recipient(recipient: RecipientId) -> str:
    if recipient.serial:
        return f"serial number {recipient.serial.hex().lstrip('0') or '0'}"
    return f"key identifier {recipient.key_identifier.hex()}"
