# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Split a MIME body into its CMS message and any text that a gateway or a mailing list has added around it.

A CMS message encodes its own length. The rest of the body is returned as it is, so that it can remain in the email when
the message is replaced by its plaintext.
"""

from __future__ import annotations

import re

from ...._base.errors import DataDamaged
from ..cms import ber_walk, messages
from ..cms.ber_walk import Buffer
from . import mime

#: A message below this size is parsed faster as bytes than as a memoryview, despite the copying.
_MEMORYVIEW_THRESHOLD = 1 << 20
_PEM_END = re.compile(rb"-----END [A-Z0-9 #]{1,40}-----")
_LINE = re.compile(rb"[^\n]*\n?")


def extract_cms_message(body: bytes, encoding: bytes) -> tuple[Buffer, bytes]:
    """Return the decoded CMS message in a MIME body, and the body's other text without surrounding white space.

    Raises:
        DataDamaged: The base64 is truncated or altered, or the body is not a CMS message.
    """
    content = _decode_body(body, encoding)
    if content[:1] == b"\x30":  # DER or BER
        size = _measure_ber_element(content)
        extra_text = _extract_extra_text(body, size) if encoding == b"base64" else content[size:].strip()
        if len(content) < _MEMORYVIEW_THRESHOLD:
            return content, extra_text
        return memoryview(content), extra_text

    # The content is PEM, or base64 that the header does not declare, possibly inside a declared transfer encoding.
    message = messages.remove_armor(content)
    if messages.looks_like_pem(content[:4096]):
        end_line = _PEM_END.search(content)
        if end_line:
            return message, content[end_line.end() :].strip()
    return message, _extract_extra_text(content, _measure_ber_element(message))


def _decode_body(body: bytes, encoding: bytes) -> bytes:
    """Remove the transfer encoding of a MIME body, tolerating text after the base64 of a complete CMS message."""
    try:
        return mime.decode(body, encoding)
    except ValueError as error:
        # Appended text is mistaken for more base64. In that case the message is complete; otherwise it was truncated.
        content = mime.decode_leniently(body, encoding)
        if content[:1] == b"\x30" and _measure_ber_element(content) < len(content):
            return content
        raise DataDamaged("the message's base64 is truncated or altered") from error


def _measure_ber_element(data: Buffer) -> int:
    """Return the size in bytes of the BER element at the start of the data."""
    _tag, _start, _stop, end = ber_walk.read_element(data, 0, len(data))
    return end


def _extract_extra_text(body: bytes, message_size: int) -> bytes:
    """Return the text, such as a mailing list's footer, that accompanies a base64-encoded CMS message in a MIME body.

    ``message_size`` is the decoded size of the message in bytes, which shows where its base64 ends.
    """
    digits_left = -(-message_size * 8 // 6)  # rounded up
    padding_size = -digits_left % 4
    character_count = len(body) - body.count(b"\n") - body.count(b"\r")
    if character_count == digits_left + padding_size:  # nearly always, the body is only the message
        return b""

    offset = 0
    extra_lines: list[bytes] = []
    while digits_left > 0 and offset < len(body):
        match = _LINE.match(body, offset)
        line = match[0] if match else b""
        offset += len(line)
        digit_count = len(line.translate(None, mime.NOT_BASE64))
        if digit_count > digits_left:  # the message stops within this line
            extra_lines.append(_skip_base64_digits(line, digits_left) + body[offset:])
            return b"\n".join(extra_lines).strip()
        if not digit_count and line.strip():
            extra_lines.append(line.strip())
        digits_left -= digit_count

    extra_lines.append(body[offset:].lstrip(b"= \t\r\n"))
    return b"\n".join(extra_lines).strip()


def _skip_base64_digits(line: bytes, digit_count: int) -> bytes:
    """Return the rest of a line after its first ``digit_count`` base64 digits and any padding that follows them."""
    offset = 0
    while digit_count:
        if line[offset : offset + 1].translate(None, mime.NOT_BASE64):  # it is a digit
            digit_count -= 1
        offset += 1
    return line[offset:].lstrip(b"=")
