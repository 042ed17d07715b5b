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
from typing import Any, NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import content_ciphers
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.ber_walk import Buffer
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

#: Each try costs a private key operation and a decryption of the whole content, so large messages get fewer tries.
MOST_TRIES = 64
_FEWEST_TRIES = 16
_MOST_BYTES_TRIED = 1 << 30

#: An encrypted content key, and a private key that may decrypt it.
Candidate = tuple[EncryptedKey, Decryptor]
#: A function that parses decrypted content, given with its content type. It raises DataNotOpened for random bytes.
ContentParser = Callable[[bytes, bytes], Any]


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
    pieces: Sequence[Buffer] = field(repr=False)
    tag: bytes = b""
    bound: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class Opened:
    """A decrypted message: its content, what type that is, whose key opened it, and what ``read_as`` made of it."""

    content: bytes = field(repr=False)
    content_type: bytes
    by: Decryptor
    made: Any = field(default=None, repr=False)


class _Plausibility(NamedTuple):
    """The evidence that a plaintext is the real content. A greater tuple is more plausible."""

    key_was_decrypted: bool
    padding_size: int


class Attempt:
    """Decrypts a message with key after key, and keeps what is likeliest its content.

    Without authentication, one of 256 wrong keys gives noise that ends like a padding. So a key counts for more when
    it really came out of the message (``Decryptor.tried``), and then when the padding is longer, as that of noise is
    hardly ever. Only the best is kept: a message may be large, and written so that very many keys open it.
    """

    def __init__(self, envelope: Envelope, parse_content: ContentParser | None) -> None:
        self._envelope = envelope
        self._read_as = parse_content
        self._size = sum(len(piece) for piece in envelope.pieces)
        self._best: Opened | None = None
        self._rank = _Plausibility(key_was_decrypted=False, padding_size=0)
        self._failure: KeyopsError | None = None
        self.is_sure = False

    def all(self, candidates: Sequence[Candidate], named: bool) -> None:
        """Try these; not further than needed."""
        cipher = self._envelope.cipher
        failure: KeyopsError | None = None
        for encrypted_key, key in candidates[: self._count_tries()]:
            try:
                self._try(encrypted_key, key)
            except (DataError, TokenError) as error:
                # Of named keys, report the first failure, unless a token fails later. Of other keys, report the last.
                if failure is None or not named or isinstance(error, TokenError):
                    failure = error

            is_conclusive = cipher.authenticated or (named and cipher.key_size and self._rank.key_was_decrypted)
            if self._best and is_conclusive:
                break

        if self._failure is None:
            self._failure = failure
        self.is_sure = self._best is not None and (cipher.authenticated or self._rank.key_was_decrypted)

    def guess(self, candidates: Sequence[Candidate]) -> None:
        """Try keys whose certificates the message does not name, the likeliest first.

        Only a key that really comes out of the message counts: whatever else happens says that it is for others.
        """
        compatible = [(encrypted_key, key) for encrypted_key, key in candidates if key.fits(encrypted_key)]
        compatible.sort(key=_has_other_serial)
        for encrypted_key, key in compatible[: self._count_tries()]:
            try:
                self._try(encrypted_key, key, guessed=True)
            except DataNotOpened:
                continue
            except DataError as error:
                if self._failure is None:
                    self._failure = error

            if self._best and self._rank.key_was_decrypted:
                self.is_sure = True
                return

    def _count_tries(self) -> int:
        affordable = _MOST_BYTES_TRIED // (self._size + 1)
        return max(_FEWEST_TRIES, min(MOST_TRIES, affordable))

    def _try(self, encrypted_key: EncryptedKey, key: Decryptor, guessed: bool = False) -> None:
        envelope = self._envelope
        content_key, key_was_decrypted = key.try_open(encrypted_key, envelope.cipher.key_size)
        if guessed and not key_was_decrypted:
            return

        content = content_ciphers.decrypt(envelope.cipher, content_key, envelope.pieces, envelope.tag, envelope.bound)
        parsed = None
        if self._read_as:
            parsed = self._read_as(content, envelope.content_type)

        plausibility = _Plausibility(key_was_decrypted, padding_size=self._size - len(content))
        if self._best is None or plausibility > self._rank:
            self._best = Opened(content, envelope.content_type, key, parsed)
            self._rank = plausibility

    def result(self) -> Opened:
        """The content.

        Raises:
            NoKeyForData, DataNotOpened, DataUnsupported, TokenError: see ``messages.decrypt``.
        """
        # If the token with the right key has failed, the doubtful result of another key must not hide that.
        token_failed = isinstance(self._failure, TokenError)
        if self._best is not None and (self.is_sure or not token_failed):
            return self._best
        if self._failure is not None:
            raise self._failure
        raise explain_recipients(self._envelope.keys, self._envelope.passed_over)


def _has_other_serial(candidate: Candidate) -> bool:
    """Return whether none of the candidate key's certificates has the serial number that the recipient names."""
    encrypted_key, key = candidate
    return not key.has_serial(encrypted_key.recipient.serial)


def explain_recipients(encrypted_keys: Sequence[EncryptedKey], unsupported_recipients: Sequence[str]) -> NoKeyForData:
    """The error of a message that is for others."""
    if not encrypted_keys:
        others = ", ".join(sorted(set(unsupported_recipients))) or "nobody"
        return NoKeyForData(f"it is encrypted to {others}, not to a public key")

    descriptions = {_name_recipient(encrypted_key.recipient) for encrypted_key in encrypted_keys}
    listed = "; ".join(sorted(descriptions)[:5])
    return NoKeyForData(
        f"it is encrypted to none of the given keys (recipients: {listed}): an older or newer key may be needed"
    )


def _name_recipient(recipient: RecipientId) -> str:
    if recipient.serial:
        serial = recipient.serial.hex().lstrip("0") or "0"
        return f"serial number {serial}"
    return f"key identifier {recipient.key_identifier.hex()}"
