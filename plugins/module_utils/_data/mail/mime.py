# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The headers and parts of a mail (RFC 5322, RFC 2045), by their places in its bytes.

Nothing is rewritten: what is not looked for keeps every byte, whatever it is. All of it takes time in proportion to
the mail, and a mail that breaks the rules is read as far as it goes.
"""

from __future__ import annotations

import base64
import binascii
import re
import string
from collections.abc import Iterator, Mapping
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mime_parameters

#: A header field. The groups are its complete lines, its name and its value.
_FIELD = re.compile(rb"^(([!-9;-~]+)[ \t]*:((?:[^\n]*)(?:\n[ \t][^\n]*)*)\n?)", re.MULTILINE)
#: What a2b_base64 passes over, and the padding.
NOT_BASE64 = bytes(set(range(256)) - set(string.ascii_letters.encode() + string.digits.encode() + b"+/"))
#: In the first bytes of a text there is none of these.
_CONTROLS = bytes(set(range(32)) - set(b"\t\n\r\f\x1b\x08")) + b"\x7f"
#: Some programs put it in front of a mail; then its first field is no field.
BOM = b"\xef\xbb\xbf"
#: Blanks, and the bytes of a byte-order mark.
_BLANK = frozenset((b" ", b"\t", b"\r", b"\n", b"\xef", b"\xbb", b"\xbf"))
_LONGEST_LATE_HEADER = 64 * 1024
#: A header that is longer is none.
_LONGEST_HEADER = 1024 * 1024
_CR = 13
_LF = 10


class Field(NamedTuple):
    """One field of a header: its name in lower case, its value, and its whole lines."""

    name: bytes
    value: bytes
    lines: bytes


class Entity(NamedTuple):
    """A mail or one part of it.

    Attributes:
        fields: of the header.
        header: the header's bytes, up to the blank line.
        body: where the body begins in the bytes that were read.
        kind: the media type in lower case, ``text/plain`` when nothing says it.
        parameters: of the media type, names in lower case (``mime_parameters``).
    """

    fields: tuple[Field, ...]
    header: bytes
    body: int
    kind: bytes
    parameters: Mapping[bytes, bytes]

    def value(self, name: bytes) -> bytes:
        """The value of the first field of this name, unfolded; empty without one."""
        for field in self.fields:
            if field.name == name:
                return b" ".join(field.value.split())
        return b""


def read(data: bytes, start: int = 0, end: int | None = None) -> Entity:
    """The entity that these bytes are."""
    if end is None:
        end = len(data)
    header_end, body_offset = _find_header_end(data, start, end)
    header = data[start:header_end]
    fields = tuple([Field(name.lower(), value, lines) for lines, name, value in _FIELD.findall(header)])

    media_type = b"text/plain"
    parameters: Mapping[bytes, bytes] = {}
    for field in fields:
        if field.name == b"content-type":
            media_type, parameters = mime_parameters.read(field.value)
            break
    return Entity(fields, header, body_offset, media_type, parameters)


def looks_like_entity(data: bytes) -> bool:
    """Whether the bytes begin with a header that says what they are, or with the blank line of an empty one."""
    return data[:1] == b"\n" or data[:2] == b"\r\n" or describes(read(data), data)


def describes(entity: Entity, data: bytes) -> bool:
    """Whether the bytes that an entity was read from begin with a header that says what they are."""
    lacks_blank_line = entity.body == len(entity.header)
    if not entity.fields or lacks_blank_line:
        return False
    if not data.startswith(entity.fields[0].lines):
        return False
    return any(field.name.startswith(b"content-") for field in entity.fields)


def read_file_names(entity: Entity) -> Iterator[bytes]:
    """The names that a part gives itself, in lower case."""
    for name in mime_parameters.read_every(entity.parameters, b"name"):
        yield mime_parameters.decode_encoded_words(name).strip().lower()

    for field in entity.fields:
        if field.name == b"content-disposition":
            _disposition, parameters = mime_parameters.read(field.value)
            for name in mime_parameters.read_every(parameters, b"filename"):
                yield mime_parameters.decode_encoded_words(name).strip().lower()


def find_late_header(entity: Entity, data: bytes, end: int) -> int:
    """Where the header begins that says what a mail is, when a program put one of its own in front; -1 elsewhere.

    Getmail does so when a mail begins with a byte-order mark.
    """
    if any(field.name == b"content-type" for field in entity.fields):
        return -1

    start = entity.body
    while start < end and data[start : start + 1] in _BLANK:
        start += 1
    header_end, body_offset = _find_header_end(data, start, min(end, start + _LONGEST_LATE_HEADER))
    header = data[start:header_end]

    has_blank_line = body_offset > header_end
    if has_blank_line and _FIELD.match(header) and b"\ncontent-type:" in b"\n" + header.lower():
        return start
    return -1


def read_message_id(data: bytes, entity: Entity) -> str:
    """What the header says, up to a blank: reports have nothing else of a mail."""
    value = entity.value(b"message-id")
    if not value:
        real_header_offset = find_late_header(entity, data, len(data))
        if real_header_offset >= 0:
            value = read(data, real_header_offset).value(b"message-id")

    message_id, _space, _rest = value.partition(b" ")  # unfolding has turned all white space into single spaces
    return message_id[:250].decode("ascii", "replace")


def is_text(data: bytes) -> bool:
    """Whether the first bytes of a content are those of a text, in UTF-8 or nearly all in ASCII."""
    if data.translate(None, _CONTROLS) != data:
        return False
    try:
        data[: max(len(data) - 3, 0)].decode("utf-8")
    except UnicodeDecodeError as error:
        if error.start < len(data) - 6:  # an error at the very end may only be a character that was cut in two
            ascii_count = sum(byte < 128 for byte in data)
            return ascii_count >= 0.75 * len(data)
    return True


def find_epilogue(data: bytes, start: int, end: int, boundary: bytes) -> int:
    """Where a multipart body ends that has text behind its last delimiter; its end elsewhere."""
    for _line_start, next_line, is_closing in _find_delimiters(data, start, end, b"--" + boundary):
        if is_closing:
            return next_line
    return end


def find_parts(data: bytes, start: int, end: int, boundary: bytes) -> Iterator[tuple[int, int]]:
    """Where each part of a multipart body begins and ends (RFC 2046 section 5.1.1)."""
    part_start = -1
    for line_start, next_line, is_closing in _find_delimiters(data, start, end, b"--" + boundary):
        if part_start >= 0:
            part_end = _step_before_line_end(data, part_start, line_start)
            yield part_start, max(part_start, part_end)
        if is_closing:
            return
        part_start = next_line

    if part_start >= 0:  # the closing delimiter is missing, as in a truncated email
        yield part_start, end


def boundary_of(data: bytes, end: int, entity: Entity) -> bytes:
    """The boundary of a multipart entity; of two ways to read it the one that its body has."""
    boundaries = mime_parameters.read_every(entity.parameters, b"boundary")
    if len(boundaries) == 1:
        return boundaries[0]

    for boundary in boundaries:
        if not boundary:
            continue
        delimiters = _find_delimiters(data, entity.body, end, b"--" + boundary)
        if next(delimiters, None) is not None:
            return boundary
    return b""


def encoding_of(entity: Entity) -> bytes:
    """The transfer encoding of a body, in lower case."""
    encoding = entity.value(b"content-transfer-encoding")
    if b"(" in encoding:
        encoding = mime_parameters.remove_comments(encoding).strip()
    return encoding.lower()


def encode(data: bytes, encoding: bytes, line_ending: bytes) -> bytes:
    """A body in base64 or quoted-printable."""
    if encoding == b"base64":
        return base64.encodebytes(data).replace(b"\n", line_ending)
    return binascii.b2a_qp(data, istext=False).replace(b"=\n", b"=" + line_ending)


def decode(data: bytes, encoding: bytes) -> bytes:
    """A body without its transfer encoding (``encoding_of``).

    Raises:
        ValueError: it is base64 and damaged.
    """
    if encoding == b"base64":
        return binascii.a2b_base64(data)
    if encoding == b"quoted-printable":
        return binascii.a2b_qp(data)
    return data


def decode_leniently(data: bytes, encoding: bytes) -> bytes:
    """As ``decoded``; of base64 that is cut off or altered what there is."""
    if encoding != b"base64":
        return decode(data, encoding)

    digits = data.translate(None, NOT_BASE64)
    if len(digits) % 4 == 1:  # a single digit does not encode a whole byte
        digits = digits[:-1]
    padding = b"=" * (-len(digits) % 4)
    return binascii.a2b_base64(digits + padding)


def _find_header_end(data: bytes, start: int, end: int) -> tuple[int, int]:
    """Where the header's bytes end, and where the body begins."""
    if data[start : start + 1] == b"\n":
        return start, start + 1
    if data[start : start + 2] == b"\r\n":
        return start, start + 2

    # The blank line nearly always has the same line ending as the first line. That kind is searched for first, and the
    # other kind only before it, so that the body is not scanned.
    limit = min(end, start + _LONGEST_HEADER)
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
    """Every line that is a delimiter: its place, the place behind it, and whether it is the closing one."""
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


def _step_before_line_end(data: bytes, part_start: int, delimiter_offset: int) -> int:
    """The line end before a delimiter is the delimiter's."""
    part_end = delimiter_offset
    if data[part_end - 1 : part_end] == b"\n":
        part_end -= 1
        if part_end > part_start and data[part_end - 1 : part_end] == b"\r":
            part_end -= 1
    return part_end
