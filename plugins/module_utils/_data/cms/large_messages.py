# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypted files of any size (CMS, PKCS#7), decrypted as they are read: memory does not depend on the size.

- The beginning, with recipients and cipher, is in memory; the content passes through in pieces.
- What comes out has no name before the end of the message says that it is right: a padding, or a tag.
- Of several keys that may open it the likeliest are tried, few of them: each costs a pass over the file.
- The type of what is inside is kept as ``messages.wrap`` does it, with lengths that are not known beforehand.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import (
    ber_walk,
    content_ciphers,
    envelopes,
    messages,
    recipients,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor, EncryptedKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataNotOpened,
    DataTooLarge,
    FormatError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

_HEAD = 8 << 20
_CHUNK = 4 << 20
_MOST_TRIES = 4
_END = b"\x00\x00"
_LONGEST_HEADER = 10


class LargeMessage:
    """An encrypted message in an open file."""

    def __init__(self, file: int, size: int) -> None:
        """
        Raises:
            DataDamaged, DataUnsupported, DataTooLarge, NotEncrypted: as ``messages.decrypt``.
        """
        self._file = file
        self._size = size
        self._head = os.pread(file, _HEAD, 0)
        try:
            self._read()
        except FormatError as error:
            raise DataDamaged(f"the message cannot be read ({error})") from error
        except (IndexError, ValueError) as error:
            raise DataDamaged("the message cannot be read: a required element is missing") from error

    def _read(self) -> None:
        if self._head[:1] != b"\x30":
            raise DataTooLarge(
                "a file of this size must be DER, not text: convert it with openssl cms -cmsout -inform PEM -outform "
                "DER and use the result as the source"
            )
        place = self._enter(0, der.SEQUENCE)
        kind, place = self._take(place, der.OID)
        messages.require_enveloped(kind)
        self._authenticated = kind == messages.AUTH_ENVELOPED_DATA
        place = self._enter(self._enter(place, 0xA0), der.SEQUENCE)
        dummy, place = self._take(place, der.INTEGER)
        if self._head[place] == 0xA0:  # originatorInfo
            dummy, place = self._take(place, 0xA0)
        infos = ber_walk.read_element(self._head, place, len(self._head))
        self.keys, self.passed_over = recipients.read(self._head, infos)
        place = self._enter(infos[3], der.SEQUENCE)
        self.content_type, place = self._take(place, der.OID)
        algorithm, place = self._take(place, der.SEQUENCE)
        fields = recipients.as_der(algorithm).children()
        self.cipher = content_ciphers.read(fields[0].whole, fields[1] if len(fields) > 1 else None)
        self._content = place

    def _enter(self, place: int, tag: int) -> int:
        """Where the content of an element begins, whose end may be far behind."""
        found, start, dummy = ber_walk.read_header(self._head, place, len(self._head), self._size)
        if found != tag:
            raise DataDamaged("it is not an encrypted message")
        return start

    def _take(self, place: int, tag: int) -> tuple[bytes, int]:
        """A small element, whole, and the place behind it."""
        element = ber_walk.read_element(self._head, place, len(self._head))
        if element[0] != tag:
            raise DataDamaged("it is not an encrypted message")
        return self._head[place : element[3]], element[3]

    def walk_pieces(self) -> Iterator[bytes]:
        """The ciphertext; ``self._behind`` is then the place behind it."""
        tag, start, stop = self._read_header(self._content)
        if tag == 0x80 and stop is not None:
            for place in range(start, stop, _CHUNK):
                yield self._pread(place, min(_CHUNK, stop - place))
            self._behind = stop
        elif tag == 0xA0:
            yield from self._walk_strings(start, stop)
        else:
            raise DataDamaged("the message has no encrypted content: the content is detached or truncated")

    def _walk_strings(self, place: int, stop: int | None) -> Iterator[bytes]:
        """The octet strings that a content consists of, read many at once."""
        buffer = b""
        base = place
        while stop is None or place < stop:
            if len(buffer) - (place - base) < _LONGEST_HEADER:
                buffer = self._pread_up_to(place, _CHUNK)
                base = place
            begin = place - base
            if stop is None and buffer[begin : begin + 2] == _END:
                place += 2
                break
            tag, start, end = ber_walk.read_header(buffer, begin, len(buffer), self._size)
            if tag != der.OCTET_STRING or end is None:
                raise DataDamaged("a constructed octet string contains an element of another type")
            if end <= len(buffer):
                yield buffer[start:end]
            else:
                for part in range(base + start, base + end, _CHUNK):
                    yield self._pread(part, min(_CHUNK, base + end - part))
                buffer = b""
                base = base + end
                place = base
                continue
            place = base + end
        self._behind = place

    def read_authentication(self) -> tuple[bytes, bytes]:
        """The tag and what it protects beside the content, which stand behind the content."""
        for dummy in self.walk_pieces():
            pass
        rest = self._pread_up_to(self._behind, _CHUNK)
        place = 2 if rest[:2] == _END else 0  # of the encrypted content's info
        parts = []
        while place < len(rest) and rest[place : place + 2] != _END:
            element = ber_walk.read_element(rest, place, len(rest))
            parts.append((*element, place))
            place = element[3]
        return messages.read_authentication(rest, parts)

    def _read_header(self, place: int) -> tuple[int, int, int | None]:
        buffer = self._pread_up_to(place, _LONGEST_HEADER)
        tag, start, stop = ber_walk.read_header(buffer, 0, len(buffer), self._size)
        return tag, place + start, None if stop is None else place + stop

    def _pread_up_to(self, place: int, size: int) -> bytes:
        return os.pread(self._file, size, place)

    def _pread(self, place: int, size: int) -> bytes:
        content = os.pread(self._file, size, place)
        if len(content) != size:
            raise DataDamaged("the message is truncated")
        return content

    @property
    def is_authenticated(self) -> bool:
        """Whether the tag stands behind the message, and not at the end of its content."""
        return self._authenticated


def decrypt(file: int, size: int, keys: Sequence[Decryptor], output: Any) -> Decryptor:
    """Write the content of a message to an output; whose key opened it.

    Raises:
        DataError: it is not decrypted, and the output is empty again.
        TokenError: a token fails.
    """
    message = LargeMessage(file, size)
    chosen = _choose_keys(message, keys)
    if not chosen:
        raise envelopes.explain_recipients(message.keys, message.passed_over)
    tag, bound = message.read_authentication() if message.is_authenticated else (b"", b"")
    for content_key, key in chosen:
        try:
            stream = content_ciphers.open_stream(message.cipher, content_key, tag, bound)
            _write(message, stream, output)
            return key
        except DataNotOpened:
            output.restart()
    # With implicit rejection, a key that the message does not name sometimes yields noise of the right length.
    if all(key.serves(encrypted) is False for dummy, key in chosen for encrypted in message.keys):
        raise envelopes.explain_recipients(message.keys, message.passed_over)
    raise DataNotOpened(content_ciphers.NOT_OPENED)


def _write(message: LargeMessage, stream: Any, output: Any) -> None:
    is_plain = message.content_type == messages.DATA
    if not is_plain:
        output.write(b"\x30\x80" + message.content_type + b"\xa0\x80")
    for piece in message.walk_pieces():
        output.write(stream.update(piece))
    output.write(stream.finish())
    if not is_plain:
        output.write(2 * _END)


def _choose_keys(message: LargeMessage, keys: Sequence[Decryptor]) -> list[tuple[bytes, Decryptor]]:
    """The content keys to try, the likeliest first."""
    ranked: list[tuple[int, bytes, Decryptor]] = []
    pairs = [(encrypted, key) for encrypted in message.keys for key in keys if key.fits(encrypted)]
    for encrypted, key in pairs[: envelopes.MOST_TRIES]:
        content_key, came_out = key.try_open(encrypted, message.cipher.key_size)
        named = _rank(encrypted, key)
        if came_out or named < 2:  # of keys that are not named only what came out of the message counts
            ranked.append((named + 2 * (not came_out), content_key, key))
    ranked.sort(key=lambda row: row[0])
    return [(content_key, key) for dummy, content_key, key in ranked[:_MOST_TRIES]]


def _rank(encrypted: EncryptedKey, key: Decryptor) -> int:
    return {True: 0, None: 1, False: 2}[key.serves(encrypted)]
