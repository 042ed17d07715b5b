# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""S/MIME messages (RFC 8551) decrypted in place: the mail around what was encrypted stays, and so does all within.

1. Every encrypted part of a mail, however deep it lies (a mailing list's footer, a forwarded mail), is replaced by the
   entity that was encrypted, byte for byte. Signatures inside are kept as they are.
2. What was signed outside of the encryption cannot stay: that signature is of the ciphertext. The source has it.
   An opaque signature inside is taken off on request (``signers``).
3. The mail's own header stays, and so does what stands beside the encrypted message (``decrypted_entity``).
4. A part that cannot be decrypted stays as it was, and the mail counts as failed, with that reason; the other parts
   come out.
5. What may be encrypted is found by how it begins, and not only by what it calls itself (``encrypted_parts``). What of
   it does not open has a reason, and is never reported as kept.
6. A mail with odd line ends (CR alone, or two of them) is read once more as if it had those of others; the byte-order
   mark at its beginning goes with what is decrypted.
7. What comes out is looked at once more by its bytes alone (``encrypted_marks``).
8. Depth, parts, layers of encryption and the sum of what is decrypted are bounded.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import compression, encrypted_marks
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, messages, opaque_content
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.ber_walk import Buffer
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.item_outcomes import DECRYPTED, FAILED
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import (
    containers,
    decrypted_entity,
    encrypted_parts,
    message_body,
    mime,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail.mail_outcome import Mail
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataError,
    DataTooLarge,
    DataUnsupported,
    KeyopsError,
    NoKeyForData,
    TokenError,
)

_DEEPEST = 24
_MOST_PARTS = 10_000
_MOST_LAYERS = 8
_MOST_DECRYPTED = 512 << 20
#: A multipart body or attached email with a transfer encoding is decoded and searched a second time, so nesting could
#: multiply the work by 2^depth. The decoded bytes are limited in total, and to a multiple of the email's size.
_MOST_DECODED = 256 << 20
_MOST_TIMES = 16
#: Of a compressed attachment so much is looked at.
_MOST_LOOKED_AT = 16 << 20
_ENCODED = (b"base64", b"quoted-printable")
_LINE_ENDS = re.compile(rb"\r+\n|\r")
_BINARY_CMS_HEADER = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: binary\r\n\r\n"


class _Part(NamedTuple):
    """A part of a mail, or the mail itself: the bytes of ``data`` from ``start`` to ``end``, read as an entity.

    ``quote`` is done to everything that was decrypted in it (From_ lines, in an mbox).
    """

    data: bytes
    start: int
    end: int
    entity: mime.Entity
    depth: int = 0
    quote: Callable[[bytes], bytes] | None = None

    @property
    def header(self) -> bytes:
        return self.data[self.start : self.entity.body]

    @property
    def body(self) -> bytes:
        return self.data[self.entity.body : self.end]

    def within(self, start: int, end: int) -> _Part:
        """A part that lies in this one."""
        return _Part(self.data, start, end, mime.read(self.data, start, end), self.depth + 1, self.quote)

    def quoted(self, content: bytes) -> bytes:
        if self.quote is None:
            return content
        return self.quote(content)


def recover(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None = None) -> Mail:
    """Decrypt a mail.

    Args:
        data: the mail.
        keys: to decrypt with.
        quote: as of a part.
    """
    result = _recover(data.removeprefix(mime.BOM), keys, quote)
    retry_errors: tuple[KeyopsError, ...] = ()
    if result.content is None and _has_odd_line_ends(data):  # 6
        retry = _recover(_LINE_ENDS.sub(b"\n", data.removeprefix(mime.BOM)), keys, quote)
        retry_errors = retry.errors
        if retry.content is not None or isinstance(retry.error, NoKeyForData):
            result = retry
    if result.errors:
        return result

    output = data if result.content is None else result.content
    still_encrypted_error = encrypted_marks.find_leftovers(output)  # 7
    if still_encrypted_error:
        result.status = FAILED
        result.errors = retry_errors or (still_encrypted_error,)
    return result


def _has_odd_line_ends(data: bytes) -> bool:
    sample = data[:4096]
    if b"\r" not in sample:
        return False
    expected_count = sample.count(b"\r\n")
    if sample.endswith(b"\r"):  # its LF may follow the sample
        expected_count += 1
    return sample.count(b"\r") > expected_count


def _recover(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None) -> Mail:
    decryption = _Work(keys, len(data))
    result = Mail()
    try:
        entity = mime.read(data)
        result.message_id = mime.read_message_id(data, entity)
        with ber_walk.Bounded():
            result.content = decryption.decrypt(_Part(data, 0, len(data), entity, quote=quote))
    except DataError as error:
        decryption.errors.append(error)

    result.errors = tuple(decryption.errors)
    result.key_ids = tuple(dict.fromkeys(decryption.key_ids))  # without duplicates, in their order
    result.signers = tuple(dict.fromkeys(decryption.signers))
    if decryption.errors:
        result.status = FAILED
    elif result.content is not None:
        result.status = DECRYPTED
    return result


class _Work:
    """One mail's decryption: what was used and what went wrong."""

    def __init__(self, keys: Sequence[Decryptor], mail_size: int) -> None:
        self._keys = keys
        self.errors: list[KeyopsError] = []
        self.key_ids: list[str] = []
        self.signers: list[str] = []
        self._inside = 0  # how many encrypted messages enclose the current part
        self._parts = 0
        self._layers = 0
        self._decrypted = 0
        self._to_decode = min(_MOST_DECODED, _MOST_TIMES * mail_size)

    def decrypt(self, part: _Part) -> bytes | None:
        """The part with everything decrypted; None when nothing in it was."""
        self._parts += 1
        if part.depth > _DEEPEST or self._parts > _MOST_PARTS:  # 8
            raise DataTooLarge("the message is nested too deeply or has too many parts, and was only partly examined")

        try:
            if part.entity.kind.startswith(b"multipart/"):
                return self._decrypt_composite(self._decrypt_multipart, part)

            kind = encrypted_parts.classify(part.data, part.end, part.entity)  # 5
            if kind == encrypted_parts.MAIL:
                return self._decrypt_composite(self._decrypt_mail, part)
            if kind == encrypted_parts.LATE_HEADER:
                return self._decrypt_late_header(part)
            if kind == encrypted_parts.CONTAINER:
                return self._decrypt_container(part)
            if kind == encrypted_parts.MESSAGE:
                return self._decrypt_message(part)
            encrypted_parts.require_plain_text(part.body, mime.encoding_of(part.entity))
            return None
        except DataTooLarge:
            raise
        except (DataError, TokenError) as error:  # 4
            self.errors.append(error)
            return None

    def _decrypt_composite(self, decrypt_children: Callable[[_Part], bytes | None], part: _Part) -> bytes | None:
        """What is made of parts, as it stands or in a transfer encoding, which RFC 2045 forbids and programs read."""
        result = decrypt_children(part)
        encoding = mime.encoding_of(part.entity)
        if result is not None or encoding not in _ENCODED:
            return result

        self._to_decode -= part.end - part.entity.body
        if self._to_decode < 0:
            raise DataTooLarge("the nested encoded content of the message exceeds the size limit")
        decoded = mime.decode_leniently(part.body, encoding)
        entity_without_header = part.entity._replace(header=b"", body=0)
        result = decrypt_children(_Part(decoded, 0, len(decoded), entity_without_header, part.depth))
        if result is None or part.entity.kind == b"multipart/signed":  # 2
            return result

        line_ending = b"\r\n" if part.entity.header.endswith(b"\r\n") else b"\n"
        return part.header + part.quoted(mime.encode(result, encoding, line_ending))

    def _decrypt_mail(self, part: _Part) -> bytes | None:
        result = self.decrypt(part.within(part.entity.body, part.end))
        if result is None:
            return None
        return part.header + result

    def _decrypt_late_header(self, part: _Part) -> bytes | None:
        start = mime.find_late_header(part.entity, part.data, part.end)
        result = self.decrypt(part.within(start, part.end))
        if result is None:
            return None
        return decrypted_entity.join(part.entity, result)

    def _decrypt_multipart(self, part: _Part) -> bytes | None:
        if part.entity.kind == b"multipart/encrypted":
            containers.refuse(containers.OPENPGP)  # only OpenPGP uses this media type
        boundary = mime.boundary_of(part.data, part.end, part.entity)
        if not boundary:
            return None

        pieces = []
        copy_from = part.start
        for start, end in mime.find_parts(part.data, part.entity.body, part.end, boundary):
            result = self.decrypt(part.within(start, end))
            if result is None:
                continue
            if part.entity.kind == b"multipart/signed":  # 2
                return decrypted_entity.join(part.entity, result, _find_others(part, boundary, start))
            pieces += [part.data[copy_from:start], result]
            copy_from = end

        if not pieces:
            return None
        pieces.append(part.data[copy_from : part.end])
        return b"".join(pieces)

    def _decrypt_message(self, part: _Part) -> bytes | None:
        """A part that is a CMS message, or may be one."""
        message, extra_text = message_body.read(part.body, mime.encoding_of(part.entity))
        extra_parts = []
        if extra_text:  # 3
            extra_parts.append(decrypted_entity.wrap_text(extra_text))

        content_info = messages.read_content_info(message)
        message_type, _content = content_info  # the type that the MIME header declares is ignored
        if message_type in (messages.SIGNED_DATA, messages.COMPRESSED_DATA):
            result = self._decrypt_encapsulated(message, message_type, part)
            if result is None:
                return None
            return decrypted_entity.join(part.entity, part.quoted(result), extra_parts)  # 2
        if messages.is_plain(message_type):
            return None

        self._layers += 1
        if self._layers > _MOST_LAYERS:
            raise DataTooLarge("the message has too many layers of encryption")
        decrypted = messages.decrypt(message, self._keys, decrypted_entity.read_content, content_info)
        self._count(decrypted.content)
        content, entity = decrypted.made
        self.key_ids.append(decrypted.by.key_id)

        self._inside += 1
        result = self.decrypt(_Part(content, 0, len(content), entity, part.depth + 1))
        self._inside -= 1
        if result is None:
            return decrypted_entity.join(part.entity, part.quoted(content), extra_parts, entity)
        return decrypted_entity.join(part.entity, part.quoted(result), extra_parts)

    def _decrypt_encapsulated(self, message: Buffer, message_type: bytes, part: _Part) -> bytes | None:
        """Return the decrypted content of a SignedData or CompressedData message, or None to keep the message.

        If opaque signatures are to be removed, signed content is returned even if it has nothing left to decrypt.
        """
        content = opaque_content.content_of(message, message_type)
        if content is None:
            return None
        result = self._decrypt_content(content, part)
        if result is not None:
            return result

        if content and message_type == messages.SIGNED_DATA and self._unwraps(content):
            # Imported lazily, because it is rarely needed and takes a tenth of a second.
            from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import signers

            self.signers += signers.name_signers(message, content)
            return content
        return None

    def _unwraps(self, content: bytes) -> bool:
        return bool(self._inside) and opaque_content.are_unwrapped() and mime.looks_like_entity(content)

    def _decrypt_content(self, content: bytes, part: _Part) -> bytes | None:
        """What is encrypted inside of a signature, what is compressed, or a container; None leaves it as it is."""
        self._count(content)
        if encrypted_parts.is_message(content):
            content = _BINARY_CMS_HEADER + content
        elif not mime.looks_like_entity(content):
            return None
        return self.decrypt(_Part(content, 0, len(content), mime.read(content), part.depth + 1))

    def _decrypt_container(self, part: _Part) -> bytes | None:
        encoding = mime.encoding_of(part.entity)
        content = mime.decode_leniently(part.body, encoding).lstrip()
        container_format = containers.recognise(content)
        containers.refuse(container_format, content)
        if container_format in compression.KINDS:
            return self._decrypt_compressed(container_format, content, part)

        message = containers.read_inside(container_format, content)
        if message is None:
            return None
        result = self._decrypt_content(message, part)
        if result is None:
            return None
        return decrypted_entity.join(part.entity, part.quoted(result))

    def _decrypt_compressed(self, compression_format: str, content: bytes, part: _Part) -> bytes | None:
        """A mail in a compressed attachment, compressed again; of other files only whether something is encrypted."""
        try:
            decompressed, is_complete = compression.decompress(compression_format, content, _MOST_LOOKED_AT)
        except DataDamaged:  # its content is unknown, so it is treated as an ordinary attachment
            return None
        self._count(decompressed)

        if is_complete:
            entity = mime.read(decompressed)
            if mime.describes(entity, decompressed):
                result = self.decrypt(_Part(decompressed, 0, len(decompressed), entity, part.depth + 1))
                if result is not None:
                    return _replace_body(part, compression.compress(compression_format, result))

        if encrypted_marks.count_encrypted(decompressed):
            raise DataUnsupported(
                f"a compressed attachment ({compression_format}) has encrypted content: decompress it and use the "
                "result as the source"
            )
        return None

    def _count(self, content: bytes) -> None:
        self._decrypted += len(content)
        if self._decrypted > _MOST_DECRYPTED:
            raise DataTooLarge("the encrypted content of the message exceeds the size limit")


def _replace_body(part: _Part, body: bytes) -> bytes:
    """Return a MIME part with its own header and a new body, to which its transfer encoding is applied."""
    encoding = mime.encoding_of(part.entity)
    if encoding in _ENCODED:
        body = mime.encode(body, encoding, b"\n")
    return part.header + body


def _find_others(part: _Part, boundary: bytes, signed_part_start: int) -> list[bytes]:
    """What a signed mail has beside what was signed and the signature: more parts, and text behind the last."""
    extra_parts = []
    for start, end in mime.find_parts(part.data, part.entity.body, part.end, boundary):
        if start != signed_part_start and not encrypted_parts.is_signature(mime.read(part.data, start, end)):
            extra_parts.append(part.data[start:end])

    epilogue_start = mime.find_epilogue(part.data, part.entity.body, part.end, boundary)
    epilogue = part.data[epilogue_start : part.end].strip()
    if epilogue:
        extra_parts.append(decrypted_entity.wrap_text(epilogue))
    return extra_parts
