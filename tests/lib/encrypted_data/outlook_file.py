# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write Outlook data files (.pst) according to [MS-PST], with only the structures that are needed to read mails.

A folder or mail is a node with properties on a heap. An attachment is a subnode of its mail, and is listed in a table.
The folders' tables are omitted; Debian's ``readpst`` also reads a file without them. S/MIME mails are stored as Outlook
stores them ([MS-OXOSMIME]): the whole message is an attachment.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from ansible_collections.keyops.lifecycle.plugins.module_utils._data_recovery.decryption.outlook import data_file

_STORE = 0x21
_ROOT = 0x122
_TOP = 0x8022
_ATTACHMENTS = 0x671
_TEXT = 0x1F
_BINARY = 0x102
_NUMBER = 0x03
_MAX_BLOCK_SIZE = 8176
_MAX_HEAP_VALUE_SIZE = 3000
_BLOCKS = 0x80
_NODES = 0x81


@dataclass(frozen=True)
class Mail:
    """A mail to store. Each attachment is a tuple of file name, MIME type and content."""

    subject: str
    text: str = ""
    attachments: tuple[tuple[str, str, bytes], ...] = ()
    message_class: str = "IPM.Note"


def build_encrypted_mail(subject: str, message: bytes) -> Mail:
    """Return an S/MIME mail that consists of this CMS message."""
    attached = (("smime.p7m", "application/pkcs7-mime", message),)
    return Mail(subject, attachments=attached, message_class="IPM.Note.SMIME")


class _Layout(NamedTuple):
    """The binary layout of one version of the file format.

    Attributes:
        word: The struct code of a block ID or file offset.
        page: The size of a B-tree page.
        room: The number of bytes for entries in a page.
        counts: The struct format of a page's entry count, capacity, entry size and level.
        block: The struct format of an entry in the block B-tree.
        node: The struct format of an entry in the node B-tree.
        places: The offsets in the header of the ROOT structure and of bSentinel, which bCryptMethod follows.
    """

    word: str
    page: int
    room: int
    counts: str
    block: str
    node: str
    places: tuple[int, int]


#: The format version of Outlook 97 to 2002.
OLD = 14
#: The format version since Outlook 2003.
USUAL = 23
#: The format version of .ost files since Outlook 2013, whose blocks are compressed.
COMPRESSED = 36
_LAYOUTS = {
    OLD: _Layout("I", 512, 496, "<BBBB", "<IIHH", "<IIII", (164, 460)),
    USUAL: _Layout("Q", 512, 488, "<BBBB4x", "<QQHH4x", "<QQQI4x", (180, 512)),
    COMPRESSED: _Layout("Q", 4096, 4056, "<HHBB10x", "<QQHH4x", "<QQQI4x", (180, 512)),
}


@dataclass
class _File:
    """A data file under construction.

    Attributes:
        table: The byte substitution that is applied to data blocks (bCryptMethod 1), or None.
        blocks: The entries of the block B-tree.
        nodes: The entries of the node B-tree.
        next_block: The next unused block ID.
    """

    version: int
    table: bytes | None
    content: bytearray = field(default_factory=lambda: bytearray(0x4600))
    blocks: list[tuple[int, int, int, int]] = field(default_factory=list)
    nodes: list[tuple[int, int, int, int]] = field(default_factory=list)
    next_block: int = 4

    @property
    def form(self) -> _Layout:
        """The binary layout (field sizes and offsets) of this version of the Outlook file format."""
        return _LAYOUTS[self.version]

    def add_data(self, data: bytes) -> int:
        """Append data to the Outlook file in blocks of up to 8176 bytes, and return the block ID that refers to it.

        If the data needs several blocks, the ID is that of an additional block that lists them.
        """
        block_ids = []
        for start in range(0, max(len(data), 1), _MAX_BLOCK_SIZE):  # empty data also gets a block
            piece = data[start : start + _MAX_BLOCK_SIZE]
            if self.table:
                piece = piece.translate(self.table)
            block_ids.append(self._add(piece, 0))

        if len(block_ids) == 1:
            return block_ids[0]
        header = struct.pack("<BBHI", 1, 1, len(block_ids), len(data))
        return self._add(header + _pack(self.form.word, block_ids), 2)

    def add_nodes(self, nodes: list[tuple[int, int, int]]) -> int:
        """Append a list of an item's parts, such as a mail's attachments, to the Outlook file; return its block ID.

        Each of ``nodes`` has a part's ID, the block ID of its data, and the block ID of its own list of parts. An empty
        list is not stored, and gives 0.
        """
        if not nodes:
            return 0
        header = struct.pack("<BBH", 2, 0, len(nodes))
        if self.form.word == "Q":
            header += bytes(4)
        rows = b"".join(_pack(self.form.word, node) for node in sorted(nodes))
        return self._add(header + rows, 2)

    def _add(self, data: bytes, is_internal: int) -> int:
        """Append ``data`` to the Outlook file as one block with a checksum, and return the block's new ID.

        ``is_internal`` is 2 for a block that lists other blocks, and 0 for a block of content. It is added to the ID.
        """
        block_id = self.next_block | is_internal
        offset = len(self.content)
        self.next_block += 4

        # This field is the reference count, except in the compressed version, where it is the uncompressed size.
        count_or_size = 2
        if self.version == COMPRESSED:
            count_or_size = len(data)
            data = min(data, zlib.compress(data), key=len)
        self.blocks.append((block_id, offset, len(data), count_or_size))

        trailer = struct.pack("<HH", len(data), _compute_block_signature(offset, block_id)) + self._end(block_id, data)
        padding = bytes(-(len(data) + len(trailer)) % 64)
        self.content += data + padding + trailer
        return block_id

    def add_tree(self, kind: int, rows: list[tuple[int, bytes]]) -> tuple[int, int]:
        """Append a B-tree index of sorted (key, entry) rows to the Outlook file; return its root page's ID and offset.

        ``kind`` is 0x80 for the index of data blocks, or 0x81 for the index of items such as folders and mails.
        """
        level = 0
        while True:
            row_size = len(rows[0][1])
            rows_per_page = self.form.room // row_size
            parent_rows = []
            for start in range(0, len(rows), rows_per_page):
                page_rows = rows[start : start + rows_per_page]
                entries = b"".join(entry for _key, entry in page_rows)
                page_id, offset = self._add_page(kind, entries, len(page_rows), row_size, level)
                first_key = page_rows[0][0]
                parent_rows.append((first_key, _pack(self.form.word, (first_key, page_id, offset))))
            if len(parent_rows) == 1:
                return page_id, offset
            rows = parent_rows
            level += 1

    def _add_page(self, kind: int, rows: bytes, count: int, size: int, level: int) -> tuple[int, int]:
        """Append one page of a B-tree index to the Outlook file, and return the page's ID and offset.

        ``rows`` holds ``count`` entries of ``size`` bytes. ``kind`` is 0x80 for the index of data blocks, or 0x81 for
        that of folders and mails. ``level`` is the height in the tree, 0 for a leaf.
        """
        self.content += bytes(-len(self.content) % self.form.page)
        page_id = self.next_block
        offset = len(self.content)
        self.next_block += 4

        counts = struct.pack(self.form.counts, count, self.form.room // size, size, level)
        page = rows.ljust(self.form.room, b"\0") + counts
        trailer = struct.pack("<BBH", kind, kind, _compute_block_signature(offset, page_id)) + self._end(page_id, page)
        self.content += (page + trailer).ljust(self.form.page, b"\0")
        return page_id, offset

    def _end(self, block_id: int, data: bytes) -> bytes:
        """Return the bytes that end a block in an Outlook file: the checksum of ``data``, and the block's ID.

        Their order and size depend on the version of the file format.
        """
        checksum = _checksum(data)
        if self.form.word == "Q":
            return struct.pack("<IQ", checksum, block_id)
        return struct.pack("<II", block_id, checksum)


def write(
    path: Path,
    folders: dict[str, list[Mail]],
    is_permuted: bool = True,
    version: int = USUAL,
    lost: Sequence[Mail] = (),
) -> None:
    """Write an Outlook data file.

    Args:
        folders: The mails by folder name.
        is_permuted: Whether to encode the data with the byte permutation, as Outlook does.
        version: ``OLD``, ``USUAL`` or ``COMPRESSED``.
        lost: Mails that belong to no folder.
    """
    permutation = None
    if is_permuted:
        permutation = bytes(data_file.DECODING_TABLE.index(byte) for byte in range(256))
    file = _File(version, permutation)
    _add_node(file, _STORE, 0, {(0x3001, _TEXT): "Outlook", (0x35E0, _BINARY): bytes(20) + struct.pack("<I", _TOP)})
    _add_node(file, _ROOT, _ROOT, {(0x3001, _TEXT): ""})
    _add_node(file, _TOP, _ROOT, {(0x3001, _TEXT): "Outlook data"})

    number = 0x10000
    for index, (name, mails) in enumerate(folders.items(), start=1):
        folder = (0x410 + index) << 5 | 2
        _add_node(file, folder, _TOP, {(0x3001, _TEXT): name, (0x3602, _NUMBER): len(mails)})
        for mail in mails:
            number += 1
            _add_mail(file, number << 5 | 4, folder, mail)
    for mail in lost:
        number += 1
        _add_mail(file, number << 5 | 4, _STORE, mail)

    blocks = [(row[0], struct.pack(file.form.block, *row)) for row in file.blocks]
    nodes = [(row[0], struct.pack(file.form.node, *row)) for row in sorted(file.nodes)]
    node_root = file.add_tree(_NODES, nodes)
    block_root = file.add_tree(_BLOCKS, blocks)
    header = _build_header(file, node_root + block_root)
    path.write_bytes(header + file.content[564:])


def _build_header(file: _File, trees: tuple[int, ...]) -> bytes:
    """Return the header of an Outlook data file (.pst), which points to the file's two indexes.

    ``trees`` has the ID and offset of the root of the index of folders and mails, then those for the index of blocks.
    """
    root_offset, sentinel_offset = file.form.places
    header = bytearray(564)
    struct.pack_into("<4sIHHHBB", header, 0, b"!BDN", 0, 0x4D53, file.version, 19, 1, 1)
    struct.pack_into(f"<I8{file.form.word}", header, root_offset, 0, len(file.content), 0, 0, 0, *trees)
    struct.pack_into("<BB", header, sentinel_offset, 0x80, int(file.table is not None))
    struct.pack_into("<I", header, 4, _checksum(header[8:479]))
    if file.version != OLD:
        struct.pack_into("<I", header, 524, _checksum(header[8:524]))
    return bytes(header)


def _add_mail(file: _File, number: int, folder: int, mail: Mail) -> None:
    """Store a mail and its attachments in an Outlook file; ``number`` is its ID, and ``folder`` its folder's ID."""
    nodes = []
    for index, (name, kind, content) in enumerate(mail.attachments, start=1):
        properties = {
            (0x3701, _BINARY): content,
            (0x3705, _NUMBER): 1,
            (0x3707, _TEXT): name,
            (0x370E, _TEXT): kind,
        }
        data_block, subnode_block = _store_node_blocks(file, properties, [])
        nodes.append((index << 5 | 5, data_block, subnode_block))
    if nodes:
        table = _build_attachment_table([node[0] for node in nodes])
        table_block = file.add_data(table)
        nodes.append((_ATTACHMENTS, table_block, 0))

    people = "From: bob@example.com\r\nTo: owner@example.com\r\n"
    header = f"{people}Subject: {mail.subject}\r\nMessage-ID: <{number}@example.com>\r\n"
    properties = {
        (0x001A, _TEXT): mail.message_class,
        (0x0037, _TEXT): mail.subject,
        (0x007D, _TEXT): header + "\r\n",
        (0x0E07, _NUMBER): 1,
        (0x1000, _TEXT): mail.text,
    }
    data_block, subnode_block = _store_node_blocks(file, properties, nodes)
    file.nodes.append((number, data_block, subnode_block, folder))


def _add_node(file: _File, number: int, parent: int, properties: dict) -> None:
    """Store an item, such as a mail folder, in an Outlook file, with the ID ``number`` below the item ``parent``.

    ``properties`` has the item's fields, such as its name, by (field ID, data type code).
    """
    data_block, subnode_block = _store_node_blocks(file, properties, [])
    file.nodes.append((number, data_block, subnode_block, parent))


def _store_node_blocks(file: _File, properties: dict, subnodes: list[tuple[int, int, int]]) -> tuple[int, int]:
    """Store the fields and the list of parts of a folder, mail or attachment in an Outlook file; return both block IDs.

    ``properties`` has the fields by (field ID, data type code). Each of ``subnodes`` is a part, such as an attachment:
    its ID, and the block IDs of its data and of its own parts. The second result is 0 if there are no parts.
    """
    values = []
    rows = b""
    subnodes = list(subnodes)
    for (name, kind), value in sorted(properties.items()):
        if kind == _NUMBER:
            rows += struct.pack("<HHI", name, kind, value)
            continue
        content = value.encode("utf-16-le") if kind == _TEXT else value
        if len(content) > _MAX_HEAP_VALUE_SIZE:
            reference = (0x400 + len(subnodes)) << 5 | 0x1F
            value_block = file.add_data(content)
            subnodes.append((reference, value_block, 0))
        else:
            values.append(content)
            reference = (len(values) + 2) << 5 if content else 0
        rows += struct.pack("<HHI", name, kind, reference)

    heap = _build_heap(0xBC, [struct.pack("<BBBBI", 0xB5, 2, 6, 0, 2 << 5), rows, *values])
    data_block = file.add_data(heap)
    subnode_block = file.add_nodes(subnodes)
    return data_block, subnode_block


def _build_attachment_table(node_ids: list[int]) -> bytes:
    """Return the binary table in which an Outlook file lists a mail's attachments, given the attachments' IDs."""
    columns = b""
    for tag, offset in ((0x67F20003, 0), (0x67F30003, 4)):
        columns += struct.pack("<IHBB", tag, offset, 4, offset // 4)
    table_info = struct.pack("<BB4HIII", 0x7C, 2, 8, 8, 8, 9, 2 << 5, 4 << 5, 0) + columns
    index = b"".join(struct.pack("<II", node_id, position) for position, node_id in enumerate(node_ids))
    rows = b"".join(struct.pack("<IIB", node_id, 1, 0xC0) for node_id in node_ids)
    return _build_heap(0x7C, [table_info, struct.pack("<BBBBI", 0xB5, 4, 4, 0, 3 << 5), index, rows])


def _build_heap(kind: int, values: list[bytes]) -> bytes:
    """Pack byte strings into an Outlook file's container for small values: a header, the values, and their offsets.

    ``kind`` is 0xBC if the values are an item's fields, or 0x7C for a table. The first value describes the others.
    """
    offsets = [12]
    for value in values:
        offsets.append(offsets[-1] + len(value))
    content = b"".join(values)
    content += bytes(len(content) % 2)
    header = struct.pack("<HBBII", 12 + len(content), 0xEC, kind, 1 << 5, 0)
    return header + content + struct.pack("<HH", len(values), 0) + _pack("H", offsets)


def _pack(kind: str, numbers: Sequence[int]) -> bytes:
    """Encode integers in little-endian order, each with the struct code ``kind``."""
    return struct.pack(f"<{len(numbers)}{kind}", *numbers)


def _compute_block_signature(offset: int, block_id: int) -> int:
    """Return the 16-bit check value that an Outlook file derives from a block's offset and ID ([MS-PST] 5.5)."""
    mixed = (offset ^ block_id) & 0xFFFFFFFF
    return (mixed >> 16 ^ mixed) & 0xFFFF


def _checksum(data: bytes) -> int:
    """Return the CRC-32 without the initial and final inversion ([MS-PST] section 5.3)."""
    return zlib.crc32(data, 0xFFFFFFFF) ^ 0xFFFFFFFF
