# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The body of a part that is a CMS message: the message, and what a gateway or a mailing list put around it.

A message says itself how long it is. What is in the body and not in the message is handed back as it stands there, so
that it can stay in the mail when the message gives way to what was encrypted in it.
"""

from __future__ import annotations

import re

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.ber_walk import Buffer
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mime
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged

#: Messages below this many bytes are faster to walk as bytes than as views, whatever is copied.
_SMALL = 1 << 20
_PEM_END = re.compile(rb"-----END [A-Z0-9 #]{1,40}-----")
_LINE = re.compile(rb"[^\n]*\n?")


def read(body: bytes, encoding: bytes) -> tuple[Buffer, bytes]:
    """The message, and the rest of the body without blank space around it.

    Raises:
        DataDamaged: the base64 of the message is cut off or altered, or it is no message.
    """
    content = _decode(body, encoding)
    if content[:1] == b"\x30":  # DER or BER
        size = _measure(content)
        extra_text = _find_rest(body, size) if encoding == b"base64" else content[size:].strip()
        if len(content) < _SMALL:
            return content, extra_text
        return memoryview(content), extra_text

    # Base64 without a field that says so, or PEM; it may be encoded once more.
    message = messages.remove_armor(content)
    if messages.looks_like_pem(content[:4096]):
        end_line = _PEM_END.search(content)
        if end_line:
            return message, content[end_line.end() :].strip()
    return message, _find_rest(content, _measure(message))


def _decode(body: bytes, encoding: bytes) -> bytes:
    try:
        return mime.decode(body, encoding)
    except ValueError as error:
        # Text behind the base64 looks like more of it; the message is whole all the same, or it was cut off.
        content = mime.decode_leniently(body, encoding)
        if content[:1] == b"\x30" and _measure(content) < len(content):
            return content
        raise DataDamaged("the message's base64 is truncated or altered") from error


def _measure(data: Buffer) -> int:
    """The bytes of the message itself."""
    _tag, _start, _stop, end = ber_walk.read_element(data, 0, len(data))
    return end


def _find_rest(body: bytes, message_size: int) -> bytes:
    """What stands in front of the base64 of so many bytes, and behind it."""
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
            extra_lines.append(_cut(line, digits_left) + body[offset:])
            return b"\n".join(extra_lines).strip()
        if not digit_count and line.strip():
            extra_lines.append(line.strip())
        digits_left -= digit_count

    extra_lines.append(body[offset:].lstrip(b"= \t\r\n"))
    return b"\n".join(extra_lines).strip()


def _cut(line: bytes, digit_count: int) -> bytes:
    """A line behind so many digits, and the padding behind these."""
    offset = 0
    while digit_count:
        if line[offset : offset + 1].translate(None, mime.NOT_BASE64):  # it is a digit
            digit_count -= 1
        offset += 1
    return line[offset:].lstrip(b"=")
