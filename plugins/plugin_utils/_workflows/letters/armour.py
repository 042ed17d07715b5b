# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encode letters and replies as text that survives mail and chat (docs/formats.md, "Letters").

A reader drops every character outside the base64 alphabet before it searches for the markers. Line breaks, quoting,
code fences and UTF-16 therefore do not matter, and a checksum detects every other change.

A mail often has a block several times: as text, as HTML, quoted or attached. One intact copy is enough. A damaged block
without an intact copy is an error, because it may be a newer reply than the intact one beside it.
"""

from __future__ import annotations

import base64
import gzip
import hashlib
import io
import string
import struct
import zlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from itertools import chain

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.fs import bounded_reads, safe_files
from ..._state.vault.contract import CONTENT_LIMIT
from . import saved_mail

LETTER = "LETTER"
REPLY = "REPLY"
_OTHER_KIND = {LETTER: REPLY, REPLY: LETTER}
#: The maximum of compressed bytes in one file, which is about 20,000 keys with the post-quantum layer. A larger message
#: has several parts.
PART_LIMIT = 48 * 1024 * 1024
#: The maximum size in bytes of a file as it arrives.
FILE_LIMIT = 4 * PART_LIMIT
#: The maximum size in bytes of a whole message after decompression.
_MESSAGE_LIMIT = 2 * 1024**3
_BASE64_ALPHABET = f"{string.ascii_letters}{string.digits}+/".encode()
_NOT_BASE64 = bytes(sorted(set(range(256)) - set(_BASE64_ALPHABET)))
#: The maximum number of blocks in a file, including copies.
_BLOCK_LIMIT = 1000
#: The maximum that is written, which leaves room for a mail's copies.
_BLOCKS_PER_FILE = 200
#: How many characters at each end of a damaged block are searched for traces of an intact one.
_END_SIZE = 200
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
    return write_several(kind, [message], path, greeting)


def write_several(kind: str, messages: Iterable[Message], path: str, greeting: str) -> list[str]:
    """Do the same as ``write`` for several messages, which share as few files as the limits allow."""
    files: list[list[Part]] = [[]]
    for part in chain.from_iterable(map(_split, messages)):
        size = sum(len(other.data) for other in (*files[-1], part))
        if size > PART_LIMIT or len(files[-1]) == _BLOCKS_PER_FILE:
            files.append([])
        files[-1].append(part)

    file_paths = []
    for number, parts in enumerate(files, start=1):
        file_path = f"{path}.{number}of{len(files)}.txt" if len(files) > 1 else f"{path}.txt"
        text = b"".join([f"{greeting}\n".encode(), *(_encode_block(kind, part) for part in parts)])
        safe_files.replace(safe_files.NewFile(file_path, text))
        file_paths.append(file_path)
    return file_paths


def _split(message: Message) -> Iterator[Part]:
    packed = _pack(message)
    message_id = hashlib.sha256(packed).digest()
    offsets = range(0, len(packed), PART_LIMIT)
    for number, offset in enumerate(offsets, start=1):
        yield Part(message_id, number, len(offsets), packed[offset : offset + PART_LIMIT])


def _encode_block(kind: str, part: Part) -> bytes:
    """Return a part with its checksum, in unpadded base64 between BEGIN and END markers."""
    block = _BLOCK_HEADER.pack(part.message_id, part.number, part.total) + part.data
    block += hashlib.sha256(block).digest()[:_CHECKSUM_SIZE]
    text = io.BytesIO()
    text.write(f"\n-----BEGIN KEYOPS {kind}-----\n".encode())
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
        FormatError: The file has no block of this kind, a block has no intact copy, or a limit is exceeded.
    """
    content = safe_files.read_file(path, FILE_LIMIT, follow_links=True)
    if not saved_mail.is_mail(content):
        return _search(kind, [content]).get_parts()

    in_bodies = _search(kind, saved_mail.walk_bodies(content))
    # A block may also be outside all bodies, as in a text that only quotes a mail's header. Damage that is seen only in
    # the raw file does not count: a transfer encoding looks like damage.
    in_file = _search(kind, [content])
    if not in_bodies.count and in_file.count:
        return in_file.get_parts()
    in_bodies.intact.update(in_file.intact)
    return in_bodies.get_parts()


@dataclass
class _Blocks:
    """The blocks of one kind that were found in a file.

    Attributes:
        intact: Each intact block, by its traces: three pieces of its text, from the message's digest and the checksum.
        damaged: The beginning and the end of each damaged block's text.
        count: The number of all blocks, including copies.
    """

    kind: str
    intact: dict[tuple[bytes, ...], Part] = field(default_factory=dict)
    damaged: list[bytes] = field(default_factory=list, repr=False)
    count: int = 0
    has_other_kind: bool = False

    def add(self, text: bytes) -> None:
        """Decode and record the base64 text of one block. Raise FormatError if there are too many."""
        self.count += 1
        if self.count > _BLOCK_LIMIT:
            raise FormatError(f"it has more than {_BLOCK_LIMIT} blocks. Save each one in a file of its own")

        part = _decode_block(text)
        if part is None:
            self.damaged.append(text[:_END_SIZE] + text[-_END_SIZE:])
        else:
            self.intact[text[:8], text[32:40], text[-10:]] = part

    def get_parts(self) -> list[Part]:
        """Return the intact blocks. Raise FormatError if there is none, or a damaged block is a copy of none."""
        if not self.count:
            raise FormatError(self._explain_wrong_kind())

        traces = list(chain.from_iterable(self.intact))
        for text in self.damaged:
            if not any(trace in text for trace in traces):
                raise FormatError("it is damaged: text is missing or was changed. Have it sent again, as an attachment")
        return list(self.intact.values())

    def _explain_wrong_kind(self) -> str:
        """Return the error message for a file without a block of the expected kind."""
        if self.has_other_kind:
            return f"it is a {_OTHER_KIND[self.kind].lower()}, not a {self.kind.lower()}"

        if self.kind == LETTER:
            return "it is not a letter. Save the attachment of the officer's message, and use that file"
        hint = "; a file ending in .approval belongs in the directory keyops_agent_files of the playbook recover"
        return f"it is not a {self.kind.lower()}{hint}"


def _search(kind: str, texts: Iterable[bytes]) -> _Blocks:
    """Find and decode all ``BEGIN KEYOPS <kind>`` blocks in these texts."""
    begin_marker = f"BEGINKEYOPS{kind}".encode()
    end_marker = f"ENDKEYOPS{kind}".encode()
    other_marker = f"BEGINKEYOPS{_OTHER_KIND[kind]}".encode()

    found = _Blocks(kind)
    for text in texts:
        characters = saved_mail.remove_markup(text).translate(None, _NOT_BASE64)
        found.has_other_kind |= other_marker in characters
        preamble, *blocks = characters.split(begin_marker, _BLOCK_LIMIT + 1)
        if not blocks and end_marker in preamble:
            blocks = [b"-" + preamble]  # the beginning is cut off, which counts as damage
        for block in blocks:
            encoded, _marker, _rest = block.partition(end_marker)
            found.add(encoded)
    return found


def _decode_block(text: bytes) -> Part | None:
    """Decode the unpadded base64 text of one block. Return None unless its checksum matches."""
    try:
        block = memoryview(base64.b64decode(text + b"=" * (-len(text) % 4), validate=True))
    except ValueError:
        return None

    body = block[:-_CHECKSUM_SIZE]
    checksum = block[-_CHECKSUM_SIZE:]
    if len(body) < _BLOCK_HEADER.size or hashlib.sha256(body).digest()[:_CHECKSUM_SIZE] != checksum:
        return None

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
        raise FormatError(f"it is incomplete: part {join_first(missing, 10)} of {len(numbers)} is missing")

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
            yield path, bounded_reads.read_stream(stream.read, size)
