# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt CMS and PKCS#7 files of any size while reading them, in a constant amount of memory.

- The beginning of the file, with the recipients and the cipher, is held in memory. The content is streamed.
- The output gets its file name only after the padding or authentication tag at the end of the message was verified.
- If several keys may decrypt the message, only the few most likely are tried, because each costs a pass over the file.
- Content that is not plain data is written in a ContentInfo, as by ``messages.wrap_in_content_info``, but with
  indefinite lengths.
"""

from __future__ import annotations

import os
from collections.abc import Iterator, Sequence

from ...._base.errors import DataDamaged, DataNotOpened, DataTooLarge, FormatError
from ...._pki.keys import der
from .. import streamed_output
from . import ber_walk, content_ciphers, envelopes, messages, recipients
from .decryptor import Decryptor, EncryptedKey

#: How many bytes at the beginning of the file are held in memory.
_HEAD_SIZE = 8 << 20
_CHUNK_SIZE = 4 << 20
_MAX_PASSES = 4
#: The marker that terminates a BER element of indefinite length.
_END_OF_CONTENTS = b"\x00\x00"
#: The maximum size of a BER element's tag and length.
_MAX_HEADER_SIZE = 10

#: The priorities of a private key; the lowest number is tried first.
_NAMED = 0
_WITHOUT_CERTIFICATES = 1
_NOT_NAMED = 2
#: Added to the priority if the content key could not be decrypted, and is a random substitute.
_RANDOM_KEY_PENALTY = 2


class LargeMessage:
    """A CMS enveloped message in an open file.

    Attributes:
        keys: The encrypted content key of each supported recipient.
        unsupported_recipients: A description of each unsupported recipient.
        content_type: The DER-encoded OID of the encrypted content's type.
        cipher: The content encryption algorithm.
    """

    def __init__(self, descriptor: int, size: int) -> None:
        """Parse the CMS enveloped message in an open file of ``size`` bytes, up to its encrypted content.

        Raises:
            DataDamaged, DataUnsupported, DataTooLarge: The message is malformed, is unsupported, or exceeds a limit.
            NotEncrypted: The message is of a type that is not encrypted.
        """
        self._descriptor = descriptor
        self._size = size
        self._head = os.pread(descriptor, _HEAD_SIZE, 0)
        try:
            self._parse_head()
        except FormatError as error:
            raise DataDamaged(f"the message cannot be read ({error})") from error
        except (IndexError, ValueError) as error:
            raise DataDamaged("the message cannot be read: a required element is missing") from error

    def _parse_head(self) -> None:
        """Parse the message type, the recipients and the cipher, and find the offset of the encrypted content."""
        if self._head[:1] != b"\x30":
            raise DataTooLarge(
                "a file of this size must be DER, not text: convert it with openssl cms -cmsout -inform PEM -outform "
                "DER and use the result as the source"
            )

        offset = self._enter_element(0, der.SEQUENCE)  # ContentInfo
        message_type, offset = self._take_element(offset, der.OID)
        messages.require_enveloped(message_type)
        self._authenticated = message_type == messages.AUTH_ENVELOPED_DATA
        offset = self._enter_element(offset, 0xA0)  # content

        offset = self._enter_element(offset, der.SEQUENCE)  # EnvelopedData or AuthEnvelopedData
        _version, offset = self._take_element(offset, der.INTEGER)
        if self._head[offset] == 0xA0:
            _originator_info, offset = self._take_element(offset, 0xA0)
        recipient_infos = ber_walk.read_element(self._head, offset, len(self._head))
        self.keys, self.unsupported_recipients = recipients.read_recipient_infos(self._head, recipient_infos)
        _tag, _start, _stop, offset = recipient_infos

        offset = self._enter_element(offset, der.SEQUENCE)  # EncryptedContentInfo
        self.content_type, offset = self._take_element(offset, der.OID)
        algorithm, offset = self._take_element(offset, der.SEQUENCE)
        self.cipher = messages.read_content_cipher(recipients.parse_as_der(algorithm))
        self._ciphertext_offset = offset

    def _enter_element(self, offset: int, expected_tag: int) -> int:
        """Check the tag of the BER element at ``offset``, and return the offset of its content, which may be huge."""
        tag, start, _stop = ber_walk.read_header(self._head, offset, len(self._head), self._size)
        if tag != expected_tag:
            raise DataDamaged("it is not an encrypted message")
        return start

    def _take_element(self, offset: int, expected_tag: int) -> tuple[bytes, int]:
        """Check the tag of the small BER element at ``offset``, and return its encoding and the offset after it."""
        tag, _start, _stop, end = ber_walk.read_element(self._head, offset, len(self._head))
        if tag != expected_tag:
            raise DataDamaged("it is not an encrypted message")
        return self._head[offset:end], end

    def walk_ciphertext(self) -> Iterator[bytes]:
        """Yield the CMS message's ciphertext from its file in pieces, and then remember the offset at which it ends."""
        tag, start, stop = self._read_header(self._ciphertext_offset)
        if tag == 0x80 and stop is not None:  # a primitive octet string
            for offset in range(start, stop, _CHUNK_SIZE):
                yield self._pread_exactly(offset, min(_CHUNK_SIZE, stop - offset))
            self._ciphertext_end = stop
        elif tag == 0xA0:  # a constructed octet string
            yield from self._walk_constructed_string(start, stop)
        else:
            raise DataDamaged("the message has no encrypted content: the content is detached or truncated")

    def _walk_constructed_string(self, offset: int, stop: int | None) -> Iterator[bytes]:
        """Yield the pieces of a constructed octet string, reading many at once, and record the file offset after it.

        Args:
            offset: The file offset of the first piece.
            stop: The file offset after the last piece; None if the length is indefinite.
        """
        buffer = b""
        buffer_offset = offset  # the file offset of the buffer's first byte
        while stop is None or offset < stop:
            if len(buffer) - (offset - buffer_offset) < _MAX_HEADER_SIZE:
                buffer = self._pread_up_to(offset, _CHUNK_SIZE)
                buffer_offset = offset
            position = offset - buffer_offset
            if stop is None and buffer[position : position + 2] == _END_OF_CONTENTS:
                offset += 2
                break

            tag, piece_start, piece_stop = ber_walk.read_header(buffer, position, len(buffer), self._size)
            if tag != der.OCTET_STRING or piece_stop is None:
                raise DataDamaged("a constructed octet string contains an element of another type")

            offset = buffer_offset + piece_stop
            if piece_stop <= len(buffer):
                yield buffer[piece_start:piece_stop]
            else:  # the piece extends beyond the buffer
                for chunk_offset in range(buffer_offset + piece_start, offset, _CHUNK_SIZE):
                    yield self._pread_exactly(chunk_offset, min(_CHUNK_SIZE, offset - chunk_offset))
                buffer = b""
                buffer_offset = offset
        self._ciphertext_end = offset

    def read_authentication(self) -> tuple[bytes, bytes]:
        """Return the authentication tag and the additional authenticated data, which follow the ciphertext."""
        for _piece in self.walk_ciphertext():
            pass  # only to find the end of the ciphertext
        trailer = self._pread_up_to(self._ciphertext_end, _CHUNK_SIZE)

        offset = 0
        if trailer[:2] == _END_OF_CONTENTS:  # it terminates the EncryptedContentInfo
            offset = 2
        fields = []
        while offset < len(trailer) and trailer[offset : offset + 2] != _END_OF_CONTENTS:
            tag, start, stop, end = ber_walk.read_element(trailer, offset, len(trailer))
            fields.append((tag, start, stop, end, offset))
            offset = end
        return messages.read_authentication(trailer, fields)

    def _read_header(self, offset: int) -> tuple[int, int, int | None]:
        """Return the tag of the BER element at a file offset, and the file offsets of its content's start and end.

        The end is None if the length is indefinite.
        """
        buffer = self._pread_up_to(offset, _MAX_HEADER_SIZE)
        tag, start, stop = ber_walk.read_header(buffer, 0, len(buffer), self._size)
        if stop is None:
            return tag, offset + start, None
        return tag, offset + start, offset + stop

    def _pread_up_to(self, offset: int, size: int) -> bytes:
        """Read ``size`` bytes at a file offset, or fewer at the end of the file."""
        return os.pread(self._descriptor, size, offset)

    def _pread_exactly(self, offset: int, size: int) -> bytes:
        """Read exactly ``size`` bytes at a file offset, or raise DataDamaged."""
        content = os.pread(self._descriptor, size, offset)
        if len(content) != size:
            raise DataDamaged("the message is truncated")
        return content

    @property
    def is_authenticated(self) -> bool:
        """Whether the message is AuthEnvelopedData, whose tag is a separate field and not part of the ciphertext."""
        return self._authenticated


def decrypt(descriptor: int, size: int, keys: Sequence[Decryptor], output: streamed_output.HashingOutput) -> Decryptor:
    """Decrypt the CMS message in an open file to ``output``, and return the private key that decrypted it.

    Raises:
        DataError: The message could not be decrypted. The output of each wrong key has been discarded.
        TokenError: A token failed.
    """
    message = LargeMessage(descriptor, size)
    chosen = _choose_content_keys(message, keys)
    if not chosen:
        raise envelopes.build_no_key_error(message.keys, message.unsupported_recipients)

    tag = b""
    aad = b""
    if message.is_authenticated:
        tag, aad = message.read_authentication()

    for content_key, key in chosen:
        if not content_key:  # it did not unwrap
            continue
        try:
            stream = content_ciphers.start_stream_decryption(message.cipher, content_key, tag, aad)
            _write_plaintext(message, stream, output)
            return key
        except DataNotOpened:
            output.restart()

    # With implicit rejection, a key that the message does not name sometimes yields random bytes of the right length.
    if not any(_may_be_recipient(key, message) for _content_key, key in chosen):
        raise envelopes.build_no_key_error(message.keys, message.unsupported_recipients)
    raise DataNotOpened(content_ciphers.DECRYPTION_FAILED)


def _may_be_recipient(key: Decryptor, message: LargeMessage) -> bool:
    """Return whether a CMS message lists this key as a recipient, or might, as the key has no known certificate."""
    return any(key.matches_recipient(encrypted_key) is not False for encrypted_key in message.keys)


def _write_plaintext(
    message: LargeMessage, stream: content_ciphers.StreamDecryptor, output: streamed_output.HashingOutput
) -> None:
    """Decrypt a CMS message's content with ``stream``, and write it to ``output``.

    Unless the content type is id-data, the content is wrapped in a ContentInfo.
    """
    needs_content_info = message.content_type != messages.DATA
    if needs_content_info:
        output.write(b"\x30\x80" + message.content_type + b"\xa0\x80")
    for piece in message.walk_ciphertext():
        output.write(stream.update(piece))
    output.write(stream.finish())
    if needs_content_info:
        output.write(2 * _END_OF_CONTENTS)


def _choose_content_keys(message: LargeMessage, keys: Sequence[Decryptor]) -> list[tuple[bytes, Decryptor]]:
    """Decrypt a CMS message's content key with the private keys, and return the few results most likely to be right.

    Each result is a content key with its private key. The most likely one comes first.
    """
    candidates: list[envelopes.Candidate] = []
    for encrypted_key in message.keys:
        for key in keys:
            if key.matches_type_and_size(encrypted_key):
                candidates.append((encrypted_key, key))

    ranked: list[tuple[int, bytes, Decryptor]] = []
    for encrypted_key, key in candidates[: envelopes.MAX_TRIES]:
        content_key, was_decrypted = key.try_decrypt_content_key(encrypted_key, message.cipher.key_size)
        priority = _compute_priority(encrypted_key, key)
        if was_decrypted:
            ranked.append((priority, content_key, key))
        elif priority != _NOT_NAMED:  # a key that is not named counts only if it really decrypts the content key
            ranked.append((priority + _RANDOM_KEY_PENALTY, content_key, key))

    ranked.sort(key=lambda row: row[0])
    return [(content_key, key) for _priority, content_key, key in ranked[:_MAX_PASSES]]


def _compute_priority(encrypted_key: EncryptedKey, key: Decryptor) -> int:
    """Return the order in which to try a private key on a CMS recipient's encrypted content key.

    It is 0 if the recipient identifier matches the key, 1 if the key has no certificate to compare, and otherwise 2.
    """
    is_recipient = key.matches_recipient(encrypted_key)
    if is_recipient is None:
        return _WITHOUT_CERTIFICATES
    if is_recipient:
        return _NAMED
    return _NOT_NAMED
