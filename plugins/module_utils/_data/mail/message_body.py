# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The body of a part that is a CMS message: the message, and what a gateway or a mailing list put around it.

A message says itself how long it is. What is in the body and not in the message is handed back as it stands there, so
that it can stay in the mail when the message gives way to what was encrypted in it.
"""

from __future__ import annotations

import re
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms import ber_walk, messages
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.mail import mime
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged

#: Messages below this many bytes are faster to walk as bytes than as views, whatever is copied.
_SMALL = 1 << 20
_PEM_END = re.compile(rb"-----END [A-Z0-9 #]{1,40}-----")
_LINE = re.compile(rb"[^\n]*\n?")


def read(body: bytes, encoding: bytes) -> tuple[Any, bytes]:
    """The message, and the rest of the body without blank space around it.

    Raises:
        DataDamaged: the base64 of the message is cut off or altered, or it is no message.
    """
    content = _decode(body, encoding)
    if content[:1] == b"\x30":
        size = _measure(content)
        rest = _find_rest(body, size) if encoding == b"base64" else content[size:].strip()
        return (content if len(content) < _SMALL else memoryview(content)), rest
    # Base64 without a field that says so, or PEM; it may be encoded once more.
    message = messages.remove_armor(content)
    end = _PEM_END.search(content) if messages.looks_like_pem(content[:4096]) else None
    return message, content[end.end() :].strip() if end else _find_rest(content, _measure(message))


def _decode(body: bytes, encoding: bytes) -> bytes:
    try:
        return mime.decode(body, encoding)
    except ValueError as error:
        # Text behind the base64 looks like more of it; the message is whole all the same, or it was cut off.
        content = mime.decode_leniently(body, encoding)
        if content[:1] == b"\x30" and _measure(content) < len(content):
            return content
        raise DataDamaged("the message's base64 is truncated or altered") from error


def _measure(message: Any) -> int:
    """The bytes of the message itself."""
    return ber_walk.read_element(message, 0, len(message))[3]


def _find_rest(body: bytes, size: int) -> bytes:
    """What stands in front of the base64 of so many bytes, and behind it."""
    digits = -(-size * 8 // 6)
    length = len(body) - body.count(b"\n") - body.count(b"\r")
    if length == digits + -digits % 4:  # nothing but the message, as nearly always
        return b""
    place = 0
    others = list[bytes]()
    while digits > 0 and place < len(body):
        match = _LINE.match(body, place)
        line = match[0] if match else b""
        count = len(line.translate(None, mime.NOT_BASE64))
        if count > digits:
            return b"\n".join([*others, _cut(line, digits) + body[place + len(line) :]]).strip()
        others += [line.strip()] if not count and line.strip() else []
        digits -= count
        place += len(line)
    return b"\n".join([*others, body[place:].lstrip(b"= \t\r\n")]).strip()


def _cut(line: bytes, digits: int) -> bytes:
    """A line behind so many digits, and the padding behind these."""
    place = 0
    while digits:
        digits -= line[place : place + 1].translate(None, mime.NOT_BASE64) != b""
        place += 1
    return line[place:].lstrip(b"=")
