# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Count the encrypted messages in an Outlook data file (.pst, .ost), without parsing its mails.

The file is a heap of blocks, with a B-tree that lists the blocks in use ([MS-PST] section 2.2.2). All these blocks are
searched for the markers of encrypted messages, and are not interpreted further. The count is a check on the program
that extracts the mails: it reveals a mail that was skipped silently.
"""

from __future__ import annotations

import os
import struct
import zlib
from collections.abc import Iterator
from typing import NamedTuple

from ...._base.errors import DataDamaged, DataUnsupported
from .. import encryption_markers


class _Layout(NamedTuple):
    """The offsets and ``struct`` formats of one version of the file format.

    Attributes:
        encoding_offset: The offset, in the file's header, of the byte that specifies the encoding of blocks.
        root_pointer_offset: The offset, in the file's header, of the pointer to the root page of the block tree.
        page_size: The size of a page of the tree.
        metadata_offset: The offset, in a page, of its metadata.
        metadata_format: The format of that metadata: the number of entries, their maximum number, their size, and the
            level.
        branch_format: The format of an entry in an inner page. Its last number is the offset of a child page.
        leaf_format: The format of an entry in a leaf page: a block's ID, offset and size, and, in the newest version,
            its uncompressed size.
    """

    encoding_offset: int
    root_pointer_offset: int
    page_size: int
    metadata_offset: int
    metadata_format: str
    branch_format: str
    leaf_format: str


_ANSI_LAYOUT = _Layout(461, 196, 512, 496, "<BBBB", "<III", "<IIHH")  # Outlook 97 to 2002
_UNICODE_LAYOUT = _Layout(513, 240, 512, 488, "<BBBB", "<QQQ", "<QQHH")
_UNICODE_4K_LAYOUT = _Layout(513, 240, 4096, 4056, "<HHBB", "<QQQ", "<QQHH")  # .ost since Outlook 2013
#: The layout of each version of the file format.
_LAYOUTS = {14: _ANSI_LAYOUT, 15: _ANSI_LAYOUT, 21: _UNICODE_LAYOUT, 23: _UNICODE_LAYOUT, 36: _UNICODE_4K_LAYOUT}
_HEADER_SIZE = 564
_COMPRESSED_VERSION = 36
_NO_ENCODING = 0
_PERMUTATIVE_ENCODING = 1
#: The decoding table of the permutative encoding ([MS-PST] section 5.1), which has no key and protects nothing.
DECODING_TABLE = bytes.fromhex(
    "47f1b4e60b6a7248854e9eebe2f89453e0bba002e85a09abdbe3bac67cc310dd39059630f53760828cc9134a6b1df3fb8f2697ca"
    "911701c4322d6e3195ffd923d1005e79dc443b1a28c5615720903d83b943be67d2464276c06d5b7eb20f16293ca903540dda5ddf"
    "f6b7c762cd8d06d3695c86d614f7a56675acb1e94521700c879f74a4224c6fbf1f56aa2eb3783350b0a392bccf191ca763cb1e4d"
    "3e4b1b9b4fe7f0eead3ab55904ea40552551e57a893868527bfc27aed7bdfa07f4cc8e5fef359c842b15d5773449b6120a7f7188"
    "fd9d18417d93d8582ccefe24afdeb836c8a180a69998a82f0e816573e4c2a28ad4e111d0088b2af2ed9a643fc16cf9ec"
)
_INTERNAL_BLOCK_BIT = 2  # the bit in the ID of a block that only refers to other blocks
_CHUNK_SIZE = 4 << 20


def count_encrypted(descriptor: int, size: int) -> int:
    """Count the encrypted messages in an open Outlook mailbox file (.pst or .ost) of ``size`` bytes.

    Raises:
        DataDamaged: The file is truncated, or its internal index is damaged.
        DataUnsupported: The file has an unsupported version or encoding.
    """
    header = os.pread(descriptor, _HEADER_SIZE, 0)
    if len(header) < _HEADER_SIZE:
        raise DataDamaged("the Outlook data file is truncated")

    version = int.from_bytes(header[10:12], "little")
    layout = _LAYOUTS.get(version)
    if layout is None or header[layout.encoding_offset] not in (_NO_ENCODING, _PERMUTATIVE_ENCODING):
        raise DataUnsupported(
            "it is an Outlook data file in an unsupported format (an unknown version, or Outlook's \"high "
            'encryption"): copy its folders into a new data file with Outlook and use that file as the source'
        )

    encoding = header[layout.encoding_offset]
    try:
        chunks = _read_chunks(descriptor, size, layout, encoding, version == _COMPRESSED_VERSION)
        return encryption_markers.count_in_chunks(chunks)
    except (struct.error, zlib.error, OverflowError) as error:
        raise DataDamaged("the Outlook data file is truncated or altered") from error


def _read_chunks(
    descriptor: int, size: int, layout: _Layout, encoding: int, may_be_compressed: bool
) -> Iterator[bytes]:
    """Yield the decoded data blocks of an Outlook .pst or .ost file, joined into pieces of about 4 MiB.

    Zero bytes are removed, so that UTF-16 text can be searched like ASCII. ``encoding`` is the header's code for how
    the blocks are obfuscated; ``may_be_compressed`` says whether this version of the format compresses them.
    """
    blocks = []
    buffered_size = 0
    total_size = 0
    for offset, stored_size, uncompressed_size in _find_blocks(descriptor, size, layout):
        total_size += stored_size
        if total_size > size:
            raise DataDamaged("the Outlook data file has overlapping blocks")

        block = os.pread(descriptor, stored_size, offset)
        if may_be_compressed and uncompressed_size > stored_size:
            block = zlib.decompressobj().decompress(block, uncompressed_size)
        blocks.append(block)
        buffered_size += len(block)

        if buffered_size >= _CHUNK_SIZE:
            yield _decode_blocks(blocks, encoding)
            blocks = []
            buffered_size = 0
    yield _decode_blocks(blocks, encoding)


def _decode_blocks(blocks: list[bytes], encoding: int) -> bytes:
    """Join blocks of data from an Outlook .pst file, undo their obfuscation, and remove all zero bytes.

    ``encoding`` is the file header's code for whether Outlook has substituted each byte by a fixed table. Without zero
    bytes, UTF-16 text can be searched like ASCII.
    """
    content = b"".join(blocks)
    if encoding == _PERMUTATIVE_ENCODING:
        content = content.translate(DECODING_TABLE)
    return content.translate(None, b"\0")


def _find_blocks(descriptor: int, size: int, layout: _Layout) -> Iterator[tuple[int, int, int]]:
    """Yield the offset, stored size and uncompressed size of each block of data that an Outlook .pst file indexes.

    ``layout`` has the field offsets for the file's format version. The blocks are in the order of their IDs, which is
    the order in which they were written.
    """
    pointer_format = "<Q" if layout.leaf_format[1] == "Q" else "<I"
    (root_offset,) = struct.unpack(pointer_format, _read_root_pointer(descriptor, layout))
    pending_offsets = [root_offset]
    page_count = 0
    while pending_offsets:
        page_offset = pending_offsets.pop()
        page = os.pread(descriptor, layout.page_size, page_offset)
        page_count += 1
        if page_count > size // layout.page_size:
            raise DataDamaged("the block tree of the Outlook data file does not end")

        entry_count, _capacity, entry_size, level = struct.unpack_from(
            layout.metadata_format, page, layout.metadata_offset
        )
        if entry_count * entry_size > layout.metadata_offset:
            raise DataDamaged("the block tree of the Outlook data file is damaged")
        entry_format = layout.branch_format if level else layout.leaf_format
        entries = [struct.unpack_from(entry_format, page, index * entry_size) for index in range(entry_count)]

        if level:
            pending_offsets += [entry[-1] for entry in reversed(entries)]
            continue
        for block_id, offset, stored_size, uncompressed_size in entries:
            if not block_id & _INTERNAL_BLOCK_BIT:
                yield offset, stored_size, uncompressed_size


def _read_root_pointer(descriptor: int, layout: _Layout) -> bytes:
    """Read from an Outlook .pst file's header the offset of the index of its data, as 4 or 8 little-endian bytes.

    ``layout`` has the field offsets for the file's format version.
    """
    pointer_size = 8 if layout.leaf_format[1] == "Q" else 4
    return os.pread(descriptor, pointer_size, layout.root_pointer_offset)
