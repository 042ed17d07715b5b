# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters and replies as text that survives mail and chat (docs/formats.md, "Letters").

A reader drops every character outside the base64 alphabet before it looks for the markers. So line breaks, quoting,
code fences and UTF-16 do not matter, and a checksum finds every other change.
"""

from __future__ import annotations

import base64
import email
import gzip
import hashlib
import io
import re
import string
import struct
import zlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import CONTENT_LIMIT

LETTER = "LETTER"
REPLY = "REPLY"
#: Compressed bytes in one file: about 20,000 keys with the post-quantum layer. A larger message has several parts.
PART_LIMIT = 48 * 1024 * 1024
#: Bytes of a file as it arrives, and of a whole message when it is unpacked.
FILE_LIMIT, _MESSAGE_LIMIT = 4 * PART_LIMIT, 2 * 1024**3
_OUTSIDE = bytes(sorted(set(range(256)) - set(f"{string.ascii_letters}{string.digits}+/".encode())))
_MARKUP = re.compile(rb"&(?:gt|nbsp);|</?(?:br|div|p|pre)\b[^<>]{0,200}>")
#: SHA-256 of the whole compressed message, number of the part, number of parts.
_PREFIX = struct.Struct(">32sHH")
_CHECKSUM = 8


@dataclass(frozen=True)
class Message:
    """A letter or an answer's envelope, and vault objects by path."""

    header: bytes = field(repr=False)
    objects: dict[str, bytes] = field(repr=False)


@dataclass(frozen=True)
class Part:
    """One armoured block."""

    message_id: bytes
    number: int
    total: int
    data: bytes = field(repr=False)


def write(kind: str, message: Message, path: str, greeting: str) -> list[str]:
    """Write ``PATH.txt``, or ``PATH.1of2.txt`` and so on, with mode 0600; returns the paths."""
    packed = _pack(message)
    starts = range(0, len(packed), PART_LIMIT)
    digest = hashlib.sha256(packed).digest()
    names = (
        [f"{path}.{index + 1}of{len(starts)}.txt" for index in range(len(starts))] if starts[1:] else [f"{path}.txt"]
    )
    for number, (start, name) in enumerate(zip(starts, names), start=1):
        block = _PREFIX.pack(digest, number, len(starts)) + packed[start : start + PART_LIMIT]
        block += hashlib.sha256(block).digest()[:_CHECKSUM]
        text = io.BytesIO()
        text.write(f"{greeting}\n\n-----BEGIN KEYOPS {kind}-----\n".encode())
        text.writelines(base64.b64encode(block[at : at + 48]).rstrip(b"=") + b"\n" for at in range(0, len(block), 48))
        text.write(f"-----END KEYOPS {kind}-----\n".encode())
        safe_files.replace(safe_files.NewFile(name, text.getvalue()))
    return names


def _pack(message: Message) -> bytes:
    packed = io.BytesIO()
    with gzip.GzipFile(fileobj=packed, mode="wb", compresslevel=6, mtime=0) as stream:
        for path, content in (("header", message.header), *message.objects.items()):
            stream.write(f"{path} {len(content)}\n".encode() + content)
    return packed.getvalue()


def read_parts(kind: str, path: str) -> list[Part]:
    """The blocks in a text file or a saved mail.

    Raises:
        FileError: it cannot be read, or is too large.
        FormatError: there is none, or one is damaged.
    """
    content = safe_files.read_file(path, FILE_LIMIT, follow_links=True)
    try:
        return _find_parts(kind, content)
    except FormatError:
        if not re.search(rb"(?im)^content-transfer-encoding:", content):
            raise
    bodies = (part.get_payload(decode=True) for part in email.message_from_bytes(content).walk())
    return _find_parts(kind, b"\n".join(body for body in bodies if isinstance(body, bytes)))


def _find_parts(kind: str, content: bytes) -> list[Part]:
    before, *blocks = _MARKUP.sub(b"", content).translate(None, _OUTSIDE).split(f"BEGINKEYOPS{kind}".encode())
    if not blocks and f"ENDKEYOPS{kind}".encode() not in before:
        other = REPLY if kind == LETTER else LETTER
        found = f"a {other.lower()}, " if f"BEGINKEYOPS{other}".encode() in before else ""
        older = "; files ending in .request and .approval are for the playbooks approve and recover"
        raise FormatError(f"it is {found}not a {kind.lower()}{'' if found else older}")
    return [_decode(block.partition(f"ENDKEYOPS{kind}".encode())[0]) for block in blocks or [b""]]


def _decode(text: bytes) -> Part:
    block = memoryview(base64.b64decode(text + b"==") if len(text) % 4 != 1 else b"")
    body = block[:-_CHECKSUM]
    checksum = block[-_CHECKSUM:]
    if len(body) < _PREFIX.size or hashlib.sha256(body).digest()[:_CHECKSUM] != checksum:
        raise FormatError("it is damaged: text is missing or was changed. Have it sent again, as an attachment")
    message_id, number, total = _PREFIX.unpack_from(body)
    return Part(message_id, number, total, bytes(body[_PREFIX.size :]))


def join(parts: Sequence[Part]) -> Message:
    """The message of these parts, in any order; raises FormatError."""
    if len({part.message_id for part in parts}) > 1:
        raise FormatError("there are several messages; take one at a time")
    data = {part.number: part.data for part in parts}
    numbers = range(1, parts[0].total + 1)
    if missing := [str(number) for number in numbers if number not in data]:
        raise FormatError(f"it is incomplete: part {', '.join(missing[:10])} of {len(numbers)} is missing")
    try:
        objects = dict(_unpack(b"".join(data[number] for number in numbers)))
        return Message(objects.pop("header"), objects)
    except (OSError, EOFError, KeyError, ValueError, zlib.error) as error:
        raise FormatError("it is damaged: it cannot be unpacked. Have it sent again") from error


def _unpack(packed: bytes) -> Iterator[tuple[str, bytes]]:
    with gzip.GzipFile(fileobj=io.BytesIO(packed)) as stream:
        while line := stream.readline(400):
            path, size = line.decode("ascii").split()
            # Records compress about tenfold. Far more than that is meant to exhaust the memory.
            if not 0 <= int(size) <= CONTENT_LIMIT or stream.tell() > min(_MESSAGE_LIMIT, 100 * len(packed) + 2**22):
                raise FormatError("it is too large when unpacked")
            yield path, stream.read(int(size))
