# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt the S/MIME parts of an email (RFC 8551), preserving both the surrounding email and the decrypted content.

1. Every encrypted part, however deeply it is nested (by a mailing list's footer, or in a forwarded email), is replaced
   by the entity that was encrypted, byte for byte. Signatures inside the encryption are kept unchanged.
2. A signature outside the encryption is removed, because it covers the ciphertext. The source still has it. An opaque
   signature inside the encryption is removed on request (``signers``).
3. The email's own header is kept, and so is any text that accompanies the encrypted message (``decrypted_entity``).
4. A part that cannot be decrypted stays unchanged, and the email is reported as failed, with the reason. The other
   parts are still decrypted.
5. Parts that may be encrypted are recognized by their first bytes, not only by their declared type
   (``encrypted_parts``). If such a part is not decrypted, the reason is reported; it is never reported as kept.
6. An email with unusual line endings (a lone CR, or several) is parsed a second time with normal ones. A leading
   byte-order mark is dropped if anything is decrypted.
7. The raw bytes of the output are scanned once more for encrypted content (``encryption_markers``).
8. The nesting depth, the number of parts, the layers of encryption and the total decrypted size are limited.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Sequence
from typing import NamedTuple

from ...._base.errors import (
    DataDamaged,
    DataError,
    DataTooLarge,
    DataUnsupported,
    KeyopsError,
    NoKeyForData,
    TokenError,
)
from .. import compression, encryption_markers
from ..cms import ber_walk, messages, opaque_content
from ..cms.ber_walk import Buffer
from ..cms.decryptor import Decryptor
from ..item_outcomes import DECRYPTED, FAILED
from . import containers, decrypted_entity, encrypted_parts, message_body, mime
from .mail_outcome import MailResult

_MAX_DEPTH = 24
_MAX_PARTS = 10_000
_MAX_ENCRYPTION_LAYERS = 8
_MAX_DECRYPTED_BYTES = 512 << 20
#: A multipart body or attached email with a transfer encoding is decoded and searched a second time, so nesting could
#: multiply the work by 2^depth. The decoded bytes are limited in total, and to a multiple of the email's size.
_MAX_DECODED_BYTES = 256 << 20
_MAX_DECODED_FACTOR = 16
#: How many bytes of a compressed attachment are decompressed and examined.
_MAX_DECOMPRESSED_BYTES = 16 << 20
_TRANSFER_ENCODINGS = (b"base64", b"quoted-printable")
_CR_LINE_ENDINGS = re.compile(rb"\r+\n|\r")
_BINARY_CMS_HEADER = b"Content-Type: application/pkcs7-mime\r\nContent-Transfer-Encoding: binary\r\n\r\n"


class _Part(NamedTuple):
    """An email or one of its MIME parts: the bytes of ``data`` from ``start`` to ``end``, parsed as ``entity``.

    Attributes:
        depth: The nesting depth.
        quote: A function that is applied to all decrypted content, such as the quoting of From_ lines in an mbox.
    """

    data: bytes
    start: int
    end: int
    entity: mime.Entity
    depth: int = 0
    quote: Callable[[bytes], bytes] | None = None

    @property
    def header(self) -> bytes:
        """The bytes of the part's header, including the blank line."""
        return self.data[self.start : self.entity.body_offset]

    @property
    def body(self) -> bytes:
        """The bytes of the part's body, still in its transfer encoding."""
        return self.data[self.entity.body_offset : self.end]

    def parse_child(self, start: int, end: int) -> _Part:
        """Parse the nested MIME part between two offsets of the same data."""
        return _Part(self.data, start, end, mime.parse_entity(self.data, start, end), self.depth + 1, self.quote)

    def apply_quoting(self, content: bytes) -> bytes:
        """Return decrypted content with its ``From `` lines escaped if the email is in an mbox, or else unchanged."""
        if self.quote is None:
            return content
        return self.quote(content)


def recover(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None = None) -> MailResult:
    """Decrypt all S/MIME parts of an email. Errors are returned in the result, not raised.

    Args:
        quote: A function that is applied to all decrypted content, such as the quoting of From_ lines in an mbox.
    """
    result = _decrypt_once(data.removeprefix(mime.BOM), keys, quote)
    retry_errors: tuple[KeyopsError, ...] = ()
    if result.content is None and _has_bare_cr(data):  # 6
        retry = _decrypt_once(_CR_LINE_ENDINGS.sub(b"\n", data.removeprefix(mime.BOM)), keys, quote)
        retry_errors = retry.errors
        if retry.content is not None or isinstance(retry.error, NoKeyForData):
            result = retry
    if result.errors:
        return result

    output = data if result.content is None else result.content
    still_encrypted_error = encryption_markers.find_remaining_ciphertext(output)  # 7
    if still_encrypted_error:
        result.status = FAILED
        result.errors = retry_errors or (still_encrypted_error,)
    return result


def _has_bare_cr(data: bytes) -> bool:
    """Return whether the start of an email contains a CR that is not followed by LF."""
    sample = data[:4096]
    if b"\r" not in sample:
        return False
    expected_count = sample.count(b"\r\n")
    if sample.endswith(b"\r"):  # its LF may follow the sample
        expected_count += 1
    return sample.count(b"\r") > expected_count


def _decrypt_once(data: bytes, keys: Sequence[Decryptor], quote: Callable[[bytes], bytes] | None) -> MailResult:
    """Decrypt the S/MIME parts of an email, without retrying with other line endings, and return the result.

    It has the decrypted email, the errors, the IDs of the keys used, and the signers of any removed signatures.
    ``quote``, unless it is None, is applied to all decrypted content, such as to escape ``From `` lines in an mbox.
    """
    decryption = _MailDecryption(keys, len(data))
    result = MailResult()
    try:
        entity = mime.parse_entity(data)
        result.message_id = mime.read_message_id(data, entity)
        with ber_walk.ElementBudget():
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


class _MailDecryption:
    """The recursive decryption of one email, with its errors, the keys it has used, and its resource counters.

    Each method that decrypts returns the bytes that replace the part, or None if the part stays unchanged.
    """

    def __init__(self, keys: Sequence[Decryptor], mail_size: int) -> None:
        """Prepare to decrypt one email with these keys. Its size limits how much nested content may be decoded."""
        self._keys = keys
        self.errors: list[KeyopsError] = []
        self.key_ids: list[str] = []
        self.signers: list[str] = []
        self._encryption_depth = 0  # how many encrypted messages enclose the current part
        self._part_count = 0
        self._layer_count = 0
        self._decrypted_bytes = 0
        self._decodable_bytes_left = min(_MAX_DECODED_BYTES, _MAX_DECODED_FACTOR * mail_size)

    def decrypt(self, part: _Part) -> bytes | None:
        """Return a MIME part with its S/MIME content decrypted, or None if nothing in it was decrypted.

        Errors are collected, except DataTooLarge, which stops the processing of the email.
        """
        self._part_count += 1
        if part.depth > _MAX_DEPTH or self._part_count > _MAX_PARTS:  # 8
            raise DataTooLarge("the message is nested too deeply or has too many parts, and was only partly examined")

        try:
            if part.entity.media_type.startswith(b"multipart/"):
                return self._decrypt_composite(self._decrypt_multipart, part)

            kind = encrypted_parts.classify(part.data, part.end, part.entity)  # 5
            if kind == encrypted_parts.MAIL:
                return self._decrypt_composite(self._decrypt_attached_mail, part)
            if kind == encrypted_parts.LATE_HEADER:
                return self._decrypt_late_header(part)
            if kind == encrypted_parts.CONTAINER:
                return self._decrypt_container(part)
            if kind == encrypted_parts.MESSAGE:
                return self._decrypt_cms_part(part)
            encrypted_parts.reject_encrypted_text(part.body, mime.get_transfer_encoding(part.entity))
            return None
        except DataTooLarge:
            raise
        except (DataError, TokenError) as error:  # 4
            self.errors.append(error)
            return None

    def _decrypt_composite(self, decrypt_children: Callable[[_Part], bytes | None], part: _Part) -> bytes | None:
        """Decrypt a multipart body or an attached email with ``decrypt_children``; None if nothing was decrypted.

        If that finds nothing and the body is in base64 or quoted-printable, it is decoded and tried again. RFC 2045
        forbids these encodings for such media types, but mail programs accept them.
        """
        result = decrypt_children(part)
        encoding = mime.get_transfer_encoding(part.entity)
        if result is not None or encoding not in _TRANSFER_ENCODINGS:
            return result

        self._decodable_bytes_left -= part.end - part.entity.body_offset
        if self._decodable_bytes_left < 0:
            raise DataTooLarge("the nested encoded content of the message exceeds the size limit")
        decoded = mime.decode_leniently(part.body, encoding)
        entity_without_header = part.entity._replace(header=b"", body_offset=0)
        result = decrypt_children(_Part(decoded, 0, len(decoded), entity_without_header, part.depth))
        if result is None or part.entity.media_type == b"multipart/signed":  # 2
            return result

        line_ending = b"\r\n" if part.entity.header.endswith(b"\r\n") else b"\n"
        return part.header + part.apply_quoting(mime.encode(result, encoding, line_ending))

    def _decrypt_attached_mail(self, part: _Part) -> bytes | None:
        """Decrypt the email that is attached as the body of a MIME part. Return None if nothing was decrypted."""
        result = self.decrypt(part.parse_child(part.entity.body_offset, part.end))
        if result is None:
            return None
        return part.header + result

    def _decrypt_late_header(self, part: _Part) -> bytes | None:
        """Decrypt an email that has two headers, because a program has put its own before the real one.

        Return the email with the headers merged, or None if nothing was decrypted.
        """
        start = mime.find_late_header(part.entity, part.data, part.end)
        result = self.decrypt(part.parse_child(start, part.end))
        if result is None:
            return None
        return decrypted_entity.merge_with_outer_header(part.entity, result)

    def _decrypt_multipart(self, part: _Part) -> bytes | None:
        """Return a multipart MIME entity with its parts decrypted, or None if nothing was decrypted.

        If it is ``multipart/signed``, the signature is dropped, because it covers the ciphertext.
        """
        if part.entity.media_type == b"multipart/encrypted":
            containers.reject_unsupported(containers.OPENPGP)  # only OpenPGP uses this media type
        boundary = mime.find_boundary(part.data, part.end, part.entity)
        if not boundary:
            return None

        pieces = []
        copy_from = part.start
        for start, end in mime.find_parts(part.data, part.entity.body_offset, part.end, boundary):
            result = self.decrypt(part.parse_child(start, end))
            if result is None:
                continue
            if part.entity.media_type == b"multipart/signed":  # 2
                return decrypted_entity.merge_with_outer_header(
                    part.entity, result, _find_unsigned_parts(part, boundary, start)
                )
            pieces += [part.data[copy_from:start], result]
            copy_from = end

        if not pieces:
            return None
        pieces.append(part.data[copy_from : part.end])
        return b"".join(pieces)

    def _decrypt_cms_part(self, part: _Part) -> bytes | None:
        """Decrypt a MIME part whose body is a CMS message, and any nested encryption. Return None if there is none."""
        message, extra_text = message_body.extract_cms_message(part.body, mime.get_transfer_encoding(part.entity))
        extra_parts = []
        if extra_text:  # 3
            extra_parts.append(decrypted_entity.wrap_text(extra_text))

        content_info = messages.read_content_info(message)
        message_type, _content = content_info  # the type that the MIME header declares is ignored
        if message_type in (messages.SIGNED_DATA, messages.COMPRESSED_DATA):
            result = self._decrypt_encapsulated(message, message_type, part)
            if result is None:
                return None
            return decrypted_entity.merge_with_outer_header(part.entity, part.apply_quoting(result), extra_parts)  # 2
        if messages.is_unencrypted_type(message_type):
            return None

        self._layer_count += 1
        if self._layer_count > _MAX_ENCRYPTION_LAYERS:
            raise DataTooLarge("the message has too many layers of encryption")
        decrypted = messages.decrypt(message, self._keys, decrypted_entity.parse_plaintext, content_info)
        self._count_decrypted_bytes(decrypted.content)
        content, entity = decrypted.parsed
        self.key_ids.append(decrypted.decrypted_by.key_id)

        self._encryption_depth += 1
        result = self.decrypt(_Part(content, 0, len(content), entity, part.depth + 1))
        self._encryption_depth -= 1
        if result is None:
            return decrypted_entity.merge_with_outer_header(
                part.entity, part.apply_quoting(content), extra_parts, entity
            )
        return decrypted_entity.merge_with_outer_header(part.entity, part.apply_quoting(result), extra_parts)

    def _decrypt_encapsulated(self, message: Buffer, message_type: bytes, part: _Part) -> bytes | None:
        """Decrypt what is inside a CMS SignedData or CompressedData message, and return it without that wrapper.

        ``message_type`` is the message's DER-encoded OID, and ``part`` the MIME part that holds it. Return None if
        nothing inside was decrypted, unless the user wants the signatures within decrypted mail removed: then return
        the signed content.
        """
        content = opaque_content.extract_content(message, message_type)
        if content is None:
            return None
        result = self._decrypt_extracted_content(content, part)
        if result is not None:
            return result

        if content and message_type == messages.SIGNED_DATA and self._should_remove_signature(content):
            # Imported lazily, because it is rarely needed and takes a tenth of a second.
            from ..cms import signers

            self.signers += signers.describe_signers(message, content)
            return content
        return None

    def _should_remove_signature(self, content: bytes) -> bool:
        """Return whether to replace an opaque S/MIME signature by ``content``, the data that it signs.

        That is done only if the user has asked for it, the signature was inside an encrypted part, and the content
        is a MIME entity.
        """
        return (
            bool(self._encryption_depth)
            and opaque_content.is_signature_removal_enabled()
            and mime.looks_like_entity(content)
        )

    def _decrypt_extracted_content(self, content: bytes, part: _Part) -> bytes | None:
        """Decrypt a CMS message or MIME entity that was unpacked from ``part``, and return it as a MIME entity.

        ``part`` is signed or compressed, or is an Outlook attachment. Return None if ``content`` is neither CMS nor
        MIME, or if nothing in it was decrypted.
        """
        self._count_decrypted_bytes(content)
        if encrypted_parts.is_cms_message(content):
            content = _BINARY_CMS_HEADER + content
        elif not mime.looks_like_entity(content):
            return None
        return self.decrypt(_Part(content, 0, len(content), mime.parse_entity(content), part.depth + 1))

    def _decrypt_container(self, part: _Part) -> bytes | None:
        """Decrypt the email in an attached winmail.dat, .msg or compressed file. Return None if there is none."""
        encoding = mime.get_transfer_encoding(part.entity)
        content = mime.decode_leniently(part.body, encoding).lstrip()
        container_format = containers.detect_format(content)
        containers.reject_unsupported(container_format, content)
        if container_format in compression.KINDS:
            return self._decrypt_compressed(container_format, content, part)

        message = containers.extract_message(container_format, content)
        if message is None:
            return None
        result = self._decrypt_extracted_content(message, part)
        if result is None:
            return None
        return decrypted_entity.merge_with_outer_header(part.entity, part.apply_quoting(result))

    def _decrypt_compressed(self, compression_format: str, content: bytes, part: _Part) -> bytes | None:
        """Decrypt the email in a compressed attachment, and compress it again. Return None if nothing is encrypted.

        Raises:
            DataUnsupported: The attachment has encrypted content that was not decrypted.
        """
        try:
            decompressed, is_complete = compression.decompress(compression_format, content, _MAX_DECOMPRESSED_BYTES)
        except DataDamaged:  # its content is unknown, so it is treated as an ordinary attachment
            return None
        self._count_decrypted_bytes(decompressed)

        if is_complete:
            entity = mime.parse_entity(decompressed)
            if mime.has_content_header(entity, decompressed):
                result = self.decrypt(_Part(decompressed, 0, len(decompressed), entity, part.depth + 1))
                if result is not None:
                    return _replace_body(part, compression.compress(compression_format, result))

        if encryption_markers.count_encrypted(decompressed):
            raise DataUnsupported(
                f"a compressed attachment ({compression_format}) has encrypted content: decompress it and use the "
                "result as the source"
            )
        return None

    def _count_decrypted_bytes(self, content: bytes) -> None:
        """Add decrypted or unpacked content to the email's total size, and raise DataTooLarge above the limit."""
        self._decrypted_bytes += len(content)
        if self._decrypted_bytes > _MAX_DECRYPTED_BYTES:
            raise DataTooLarge("the encrypted content of the message exceeds the size limit")


def _replace_body(part: _Part, body: bytes) -> bytes:
    """Return a MIME part with its own header and a new body, to which its transfer encoding is applied."""
    encoding = mime.get_transfer_encoding(part.entity)
    if encoding in _TRANSFER_ENCODINGS:
        body = mime.encode(body, encoding, b"\n")
    return part.header + body


def _find_unsigned_parts(part: _Part, boundary: bytes, signed_part_start: int) -> list[bytes]:
    """Return what a ``multipart/signed`` entity contains besides its signed part and its signatures, as MIME parts.

    That includes any text after the last boundary. ``signed_part_start`` is the offset of the signed part.
    """
    extra_parts = []
    for start, end in mime.find_parts(part.data, part.entity.body_offset, part.end, boundary):
        if start != signed_part_start and not encrypted_parts.is_detached_signature(
            mime.parse_entity(part.data, start, end)
        ):
            extra_parts.append(part.data[start:end])

    epilogue_start = mime.find_epilogue(part.data, part.entity.body_offset, part.end, boundary)
    epilogue = part.data[epilogue_start : part.end].strip()
    if epilogue:
        extra_parts.append(decrypted_entity.wrap_text(epilogue))
    return extra_parts
