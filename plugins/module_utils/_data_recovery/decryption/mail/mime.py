# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the headers of an email and locate its parts by byte offset (RFC 5322, RFC 2045).

Nothing is rewritten, so everything that the caller does not replace keeps every byte. The running time is linear in the
size of the email, and a malformed email is parsed as far as possible.
"""

from __future__ import annotations

import base64
import binascii
import re
import string
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from . import mime_parameters

#: A header field. The groups are its complete lines, its name and its value.
_FIELD = re.compile(rb"^(([!-9;-~]+)[ \t]*:((?:[^\n]*)(?:\n[ \t][^\n]*)*)\n?)", re.MULTILINE)
#: All bytes that are not base64 digits: those that a2b_base64 skips, and the padding.
NOT_BASE64 = bytes(set(range(256)) - set(string.ascii_letters.encode() + string.digits.encode() + b"+/"))
#: The control characters that do not occur at the start of a text.
_CONTROL_CHARACTERS = bytes(set(range(32)) - set(b"\t\n\r\f\x1b\x08")) + b"\x7f"
#: The UTF-8 byte-order mark. Some programs put it before an email, which invalidates the first header field.
BOM = b"\xef\xbb\xbf"
#: White space, and the bytes of a byte-order mark.
_BLANK = frozenset((b" ", b"\t", b"\r", b"\n", b"\xef", b"\xbb", b"\xbf"))
_MAX_LATE_HEADER_SIZE = 64 * 1024
#: The end of a header is not searched for beyond this many bytes.
_MAX_HEADER_SIZE = 1024 * 1024
_CR = 13
_LF = 10


class Field(NamedTuple):
    """A header field: its name in lower case, its raw value, and its complete lines."""

    name: bytes
    value: bytes
    lines: bytes


class Entity(NamedTuple):
    """The parsed header of an email or of one of its parts.

    Attributes:
        fields: The header fields.
        header: The bytes of the header, without the blank line.
        body_offset: The offset of the body in the bytes that were parsed.
        media_type: The media type in lower case; ``text/plain`` by default.
        parameters: The parameters of the media type, with names in lower case (``mime_parameters``).
    """

    fields: tuple[Field, ...]
    header: bytes
    body_offset: int
    media_type: bytes
    parameters: Mapping[bytes, bytes]

    def get_field_value(self, name: bytes) -> bytes:
        """Return the unfolded value of the first header field with this lower-case name, or empty bytes."""
        for field in self.fields:
            if field.name == name:
                return b" ".join(field.value.split())
        return b""


def parse_entity(data: bytes, start: int = 0, end: int | None = None) -> Entity:
    """Parse the header of the email or MIME part between two offsets."""
    if end is None:
        end = len(data)
    header_end, body_offset = _find_header_end(data, start, end)
    header = data[start:header_end]
    fields = tuple([Field(name.lower(), value, lines) for lines, name, value in _FIELD.findall(header)])

    media_type = b"text/plain"
    parameters: Mapping[bytes, bytes] = {}
    for field in fields:
        if field.name == b"content-type":
            media_type, parameters = mime_parameters.parse_field(field.value)
            break
    return Entity(fields, header, body_offset, media_type, parameters)


def looks_like_entity(data: bytes) -> bool:
    """Return whether the bytes start like a MIME entity: with a blank line, or a header with a Content-* field."""
    return data[:1] == b"\n" or data[:2] == b"\r\n" or has_content_header(parse_entity(data), data)


def has_content_header(entity: Entity, data: bytes) -> bool:
    """Return whether ``data``, which was parsed as ``entity``, starts with a complete header with a Content-* field."""
    lacks_blank_line = entity.body_offset == len(entity.header)
    if not entity.fields or lacks_blank_line:
        return False
    if not data.startswith(entity.fields[0].lines):
        return False
    return any(field.name.startswith(b"content-") for field in entity.fields)


def read_file_names(entity: Entity) -> Iterator[bytes]:
    """Yield the file names in the Content-Type and Content-Disposition of a MIME part, decoded and in lower case."""
    for name in mime_parameters.list_possible_values(entity.parameters, b"name"):
        yield mime_parameters.decode_encoded_words(name).strip().lower()

    for field in entity.fields:
        if field.name == b"content-disposition":
            _disposition, parameters = mime_parameters.parse_field(field.value)
            for name in mime_parameters.list_possible_values(parameters, b"filename"):
                yield mime_parameters.decode_encoded_words(name).strip().lower()


def find_late_header(entity: Entity, data: bytes, end: int) -> int:
    """Return the offset of an email's real header if a program has put a header of its own before it, or else -1.

    ``entity`` is the first header, parsed from ``data``, in which the email ends at ``end``. Only the real header has a
    Content-Type field. The mail fetcher getmail adds such a header if an email starts with a byte-order mark.
    """
    if any(field.name == b"content-type" for field in entity.fields):
        return -1

    start = entity.body_offset
    while start < end and data[start : start + 1] in _BLANK:
        start += 1
    header_end, body_offset = _find_header_end(data, start, min(end, start + _MAX_LATE_HEADER_SIZE))
    header = data[start:header_end]

    has_blank_line = body_offset > header_end
    if has_blank_line and _FIELD.match(header) and b"\ncontent-type:" in b"\n" + header.lower():
        return start
    return -1


def read_message_id(data: bytes, entity: Entity) -> str:
    """Return an email's Message-ID up to the first space, or "" if it has none.

    ``data`` is the email, and ``entity`` its parsed header. For privacy, reports quote nothing else from an email.
    """
    value = entity.get_field_value(b"message-id")
    if not value:
        real_header_offset = find_late_header(entity, data, len(data))
        if real_header_offset >= 0:
            value = parse_entity(data, real_header_offset).get_field_value(b"message-id")

    message_id, _space, _rest = value.partition(b" ")  # unfolding has turned all white space into single spaces
    return message_id[:250].decode("ascii", "replace")


def is_text(data: bytes) -> bool:
    """Return whether the first bytes of some content are text: UTF-8 or mostly ASCII, without control characters."""
    if data.translate(None, _CONTROL_CHARACTERS) != data:
        return False
    try:
        data[: max(len(data) - 3, 0)].decode("utf-8")
    except UnicodeDecodeError as error:
        if error.start < len(data) - 6:  # an error at the very end may only be a character that was cut in two
            ascii_count = sum(byte < 128 for byte in data)
            return ascii_count >= 0.75 * len(data)
    return True


def find_epilogue(data: bytes, start: int, end: int, boundary: bytes) -> int:
    """Return the offset after the closing delimiter of a multipart body, or ``end`` if that delimiter is missing."""
    for _line_start, next_line, is_closing in _find_delimiters(data, start, end, b"--" + boundary):
        if is_closing:
            return next_line
    return end


def find_parts(data: bytes, start: int, end: int, boundary: bytes) -> Iterator[tuple[int, int]]:
    """Yield the start and end offsets of each part of a multipart body (RFC 2046 section 5.1.1)."""
    part_start = -1
    for line_start, next_line, is_closing in _find_delimiters(data, start, end, b"--" + boundary):
        if part_start >= 0:
            part_end = _find_part_end(data, part_start, line_start)
            yield part_start, max(part_start, part_end)
        if is_closing:
            return
        part_start = next_line

    if part_start >= 0:  # the closing delimiter is missing, as in a truncated email
        yield part_start, end


def find_boundary(data: bytes, end: int, entity: Entity) -> bytes:
    """Return the boundary of a multipart entity that ends at the offset ``end`` of ``data``, or empty bytes.

    If the parameter ``boundary`` can be parsed in two ways, return the value that occurs as a delimiter in the body.
    """
    boundaries = mime_parameters.list_possible_values(entity.parameters, b"boundary")
    if len(boundaries) == 1:
        return boundaries[0]

    for boundary in boundaries:
        if not boundary:
            continue
        delimiters = _find_delimiters(data, entity.body_offset, end, b"--" + boundary)
        if next(delimiters, None) is not None:
            return boundary
    return b""


def get_transfer_encoding(entity: Entity) -> bytes:
    """Return the Content-Transfer-Encoding of a MIME entity, in lower case and without comments."""
    encoding = entity.get_field_value(b"content-transfer-encoding")
    if b"(" in encoding:
        encoding = mime_parameters.remove_comments(encoding).strip()
    return encoding.lower()


def encode(data: bytes, encoding: bytes, line_ending: bytes) -> bytes:
    """Encode a MIME body in base64 if that is the given transfer encoding, and otherwise as quoted-printable."""
    if encoding == b"base64":
        return base64.encodebytes(data).replace(b"\n", line_ending)
    return binascii.b2a_qp(data, istext=False).replace(b"=\n", b"=" + line_ending)


def decode(data: bytes, encoding: bytes) -> bytes:
    """Decode a MIME body from base64 or quoted-printable. With any other transfer encoding, return it unchanged.

    Raises:
        ValueError: The base64 is damaged.
    """
    if encoding == b"base64":
        return binascii.a2b_base64(data)
    if encoding == b"quoted-printable":
        return binascii.a2b_qp(data)
    return data


def decode_leniently(data: bytes, encoding: bytes) -> bytes:
    """Remove the transfer encoding of a MIME body. Of truncated or damaged base64, decode as much as possible."""
    if encoding != b"base64":
        return decode(data, encoding)

    digits = data.translate(None, NOT_BASE64)
    if len(digits) % 4 == 1:  # a single digit does not encode a whole byte
        digits = digits[:-1]
    padding = b"=" * (-len(digits) % 4)
    return binascii.a2b_base64(digits + padding)


def _find_header_end(data: bytes, start: int, end: int) -> tuple[int, int]:
    """Return the offsets of the blank line after a MIME header and of the body. Without that line, they are equal."""
    if data[start : start + 1] == b"\n":
        return start, start + 1
    if data[start : start + 2] == b"\r\n":
        return start, start + 2

    # The blank line nearly always has the same line ending as the first line. That kind is searched for first, and the
    # other kind only before it, so that the body is not scanned.
    limit = min(end, start + _MAX_HEADER_SIZE)
    first_newline = data.find(b"\n", start, limit)
    if first_newline > 0 and data[first_newline - 1] == _CR:
        before_crlf = data.find(b"\n\r\n", first_newline, limit)
        lf_limit = limit if before_crlf < 0 else before_crlf + 1
        before_lf = data.find(b"\n\n", first_newline, lf_limit)
    else:
        before_lf = data.find(b"\n\n", start, limit)
        crlf_limit = limit if before_lf < 0 else before_lf + 2
        before_crlf = data.find(b"\n\r\n", start, crlf_limit)

    if before_lf < 0 and before_crlf < 0:
        return limit, limit
    if before_crlf < 0 or 0 <= before_lf < before_crlf:
        return before_lf + 1, before_lf + 2
    return before_crlf + 1, before_crlf + 3


def _find_delimiters(data: bytes, start: int, end: int, delimiter: bytes) -> Iterator[tuple[int, int, bool]]:
    """Yield each delimiter line of a multipart body: its offset, the next line's offset, and whether it is the last."""
    offset = data.find(delimiter, start, end)
    while offset >= 0:
        after = offset + len(delimiter)
        if offset == start or data[offset - 1] == _LF:
            is_closing = data[after : after + 2] == b"--"
            line_end = data.find(b"\n", after, end)
            if line_end < 0:
                line_end = end

            rest_start = after + 2 if is_closing else after
            if not data[rest_start:line_end].strip(b" \t\r"):
                yield offset, min(line_end + 1, end), is_closing
                after = line_end
        offset = data.find(delimiter, after, end)


def _find_part_end(data: bytes, part_start: int, delimiter_offset: int) -> int:
    """Return the end offset of a MIME part, which excludes the line break before the next delimiter."""
    part_end = delimiter_offset
    if data[part_end - 1 : part_end] == b"\n":
        part_end -= 1
        if part_end > part_start and data[part_end - 1 : part_end] == b"\r":
            part_end -= 1
    return part_end
