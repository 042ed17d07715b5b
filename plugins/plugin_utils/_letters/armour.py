# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encode letters and replies as text that survives mail and chat (docs/formats.md, "Letters").

A reader drops every character outside the base64 alphabet before it searches for the markers. Line breaks, quoting,
code fences and UTF-16 therefore do not matter, and a checksum detects every other change.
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
#: The maximum of compressed bytes in one file, which is about 20,000 keys with the post-quantum layer. A larger message
#: has several parts.
PART_LIMIT = 48 * 1024 * 1024
#: The maximum size in bytes of a file as it arrives.
FILE_LIMIT = 4 * PART_LIMIT
#: The maximum size in bytes of a whole message after decompression.
_MESSAGE_LIMIT = 2 * 1024**3
_BASE64_ALPHABET = f"{string.ascii_letters}{string.digits}+/".encode()
_NOT_BASE64 = bytes(sorted(set(range(256)) - set(_BASE64_ALPHABET)))
_HTML_MARKUP = re.compile(rb"&(?:gt|nbsp);|</?(?:br|div|p|pre)\b[^<>]{0,200}>")
#: The start of each block: the SHA-256 digest of the whole compressed message, the part's number, the number of parts.
_BLOCK_HEADER = struct.Struct(">32sHH")
#: The length in bytes of the checksum at the end of each block.
_CHECKSUM_SIZE = 8
_BYTES_PER_LINE = 48


@dataclass(frozen=True)
class Message:
    """The content of a letter or a reply.

    Attributes:
        header: The letter itself, or the envelope of the agent's signed answer.
        objects: By path, the vault objects that the message carries.
    """

    header: bytes = field(repr=False)
    objects: dict[str, bytes] = field(repr=False)


@dataclass(frozen=True)
class Part:
    """One decoded block of a message: part ``number`` of ``total``, counted from 1."""

    message_id: bytes
    number: int
    total: int
    data: bytes = field(repr=False)


def write(kind: str, message: Message, path: str, greeting: str) -> list[str]:
    """Write a message to or from a recovery agent as base64 text files with mode 0600, and return their paths.

    The file is ``PATH.txt``. A large message is split into ``PATH.1of2.txt`` and so on.

    Args:
        kind: ``LETTER`` (to an agent) or ``REPLY`` (from an agent).
        greeting: The readable text at the top of each file.
    """
    packed = _pack(message)
    offsets = range(0, len(packed), PART_LIMIT)
    total = len(offsets)
    message_id = hashlib.sha256(packed).digest()

    file_paths = []
    for number, offset in enumerate(offsets, start=1):
        block = _BLOCK_HEADER.pack(message_id, number, total) + packed[offset : offset + PART_LIMIT]
        block += hashlib.sha256(block).digest()[:_CHECKSUM_SIZE]

        file_path = f"{path}.{number}of{total}.txt" if total > 1 else f"{path}.txt"
        safe_files.replace(safe_files.NewFile(file_path, _encode_block(kind, block, greeting)))
        file_paths.append(file_path)
    return file_paths


def _encode_block(kind: str, block: bytes, greeting: str) -> bytes:
    """Return the text of one file: the greeting, and the block in unpadded base64 between BEGIN and END markers."""
    text = io.BytesIO()
    text.write(f"{greeting}\n\n-----BEGIN KEYOPS {kind}-----\n".encode())
    for offset in range(0, len(block), _BYTES_PER_LINE):
        line = base64.b64encode(block[offset : offset + _BYTES_PER_LINE])
        text.write(line.rstrip(b"=") + b"\n")
    text.write(f"-----END KEYOPS {kind}-----\n".encode())
    return text.getvalue()


def _pack(message: Message) -> bytes:
    """Serialize a message and compress it with gzip. Each entry is a line ``PATH SIZE``, followed by its content."""
    entries = [("header", message.header), *message.objects.items()]
    packed = io.BytesIO()
    with gzip.GzipFile(fileobj=packed, mode="wb", compresslevel=6, mtime=0) as stream:
        for path, content in entries:
            stream.write(f"{path} {len(content)}\n".encode() + content)
    return packed.getvalue()


def read_parts(kind: str, path: str) -> list[Part]:
    """Decode the base64 blocks of a message to or from a recovery agent, in a text file or a saved mail.

    Args:
        kind: ``LETTER`` (to an agent) or ``REPLY`` (from an agent).

    Raises:
        FileError: The file cannot be read, or is too large.
        FormatError: The file has no block of this kind, or a block is damaged.
    """
    content = safe_files.read_file(path, FILE_LIMIT, follow_links=True)
    try:
        return _find_parts(kind, content)
    except FormatError:
        is_mail = re.search(rb"(?im)^content-transfer-encoding:", content)
        if not is_mail:
            raise
    return _find_parts(kind, _decode_mail_bodies(content))


def _decode_mail_bodies(mail: bytes) -> bytes:
    """Return the bodies of all MIME parts of a mail, joined and with their transfer encoding removed."""
    bodies = []
    for mime_part in email.message_from_bytes(mail).walk():
        body = mime_part.get_payload(decode=True)
        if isinstance(body, bytes):
            bodies.append(body)
    return b"\n".join(bodies)


def _find_parts(kind: str, content: bytes) -> list[Part]:
    """Decode all ``BEGIN KEYOPS <kind>`` blocks in a text. Raise FormatError if there is none, or one is damaged."""
    begin_marker = f"BEGINKEYOPS{kind}".encode()
    end_marker = f"ENDKEYOPS{kind}".encode()
    preamble, *blocks = _keep_base64_characters(content).split(begin_marker)
    if not blocks:
        if end_marker not in preamble:
            raise FormatError(_explain_wrong_kind(kind, preamble))
        blocks = [b""]  # the beginning is cut off, which is reported as damage

    parts = []
    for block in blocks:
        encoded, _marker, _rest = block.partition(end_marker)
        parts.append(_decode_block(encoded))
    return parts


def _keep_base64_characters(content: bytes) -> bytes:
    """Remove the HTML that mail programs add, and then every character outside the base64 alphabet."""
    return _HTML_MARKUP.sub(b"", content).translate(None, _NOT_BASE64)


def _explain_wrong_kind(expected_kind: str, text: bytes) -> str:
    """Return the error message for a text that lacks the BEGIN marker of the expected kind, ``LETTER`` or ``REPLY``."""
    other_kind = REPLY if expected_kind == LETTER else LETTER
    if f"BEGINKEYOPS{other_kind}".encode() in text:
        return f"it is a {other_kind.lower()}, not a {expected_kind.lower()}"

    hint = "; files ending in .request and .approval are for the playbooks approve and recover"
    return f"it is not a {expected_kind.lower()}{hint}"


def _decode_block(text: bytes) -> Part:
    """Decode the unpadded base64 text of one block. Raise FormatError unless its checksum matches."""
    has_valid_length = len(text) % 4 != 1
    block = memoryview(base64.b64decode(text + b"==") if has_valid_length else b"")
    body = block[:-_CHECKSUM_SIZE]
    checksum = block[-_CHECKSUM_SIZE:]
    if len(body) < _BLOCK_HEADER.size or hashlib.sha256(body).digest()[:_CHECKSUM_SIZE] != checksum:
        raise FormatError("it is damaged: text is missing or was changed. Have it sent again, as an attachment")

    message_id, number, total = _BLOCK_HEADER.unpack_from(body)
    return Part(message_id, number, total, bytes(body[_BLOCK_HEADER.size :]))


def join_parts(parts: Sequence[Part]) -> Message:
    """Reassemble a message to or from a recovery agent from its numbered parts, which may be in any order.

    Raises:
        FormatError: The parts are from several messages, a part is missing, or the message cannot be decompressed.
    """
    message_ids = {part.message_id for part in parts}
    if len(message_ids) > 1:
        raise FormatError("there are several messages; take one at a time")

    data_by_number = {part.number: part.data for part in parts}
    numbers = range(1, parts[0].total + 1)
    missing = [str(number) for number in numbers if number not in data_by_number]
    if missing:
        raise FormatError(f"it is incomplete: part {', '.join(missing[:10])} of {len(numbers)} is missing")

    try:
        packed = b"".join(data_by_number[number] for number in numbers)
        objects = dict(_unpack(packed))
        header = objects.pop("header")
        return Message(header, objects)
    except (OSError, EOFError, KeyError, ValueError, zlib.error) as error:
        raise FormatError("it is damaged: it cannot be unpacked. Have it sent again") from error


def _unpack(packed: bytes) -> Iterator[tuple[str, bytes]]:
    """Decompress a message, and yield the path and content of each entry. Raise FormatError for a gzip bomb."""
    # Records compress about tenfold. A far higher ratio is meant to exhaust the memory.
    max_size = min(_MESSAGE_LIMIT, 100 * len(packed) + 2**22)
    with gzip.GzipFile(fileobj=io.BytesIO(packed)) as stream:
        while line := stream.readline(400):
            path, size_text = line.decode("ascii").split()
            size = int(size_text)
            if not 0 <= size <= CONTENT_LIMIT or stream.tell() > max_size:
                raise FormatError("it is too large when unpacked")
            yield path, stream.read(size)
