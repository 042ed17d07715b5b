# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Records of an NTFS volume's master file table: which attributes a file has, where they lie, how the file is called.

Bytes in, dataclasses out; nothing here reads a file. Every number is checked against the bytes. The
layout is that of NTFS 3.0 and 3.1, as ``layout.h`` of ntfs-3g describes it.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError

#: Attribute types.
STANDARD_INFORMATION = 0x10
ATTRIBUTE_LIST = 0x20
FILE_NAME = 0x30
DATA = 0x80
LOGGED_STREAM = 0x100
#: The attribute type that terminates a record's attributes.
_END = 0xFFFFFFFF

#: Attribute flags.
COMPRESSED = 0x00FF
ENCRYPTED = 0x4000

#: Record flags.
_IN_USE = 1
_FOLDER = 2

#: The part of a reference that is the number of a record; the rest counts how often it was used.
NUMBER = (1 << 48) - 1
#: On disk, the last two bytes of each block of this size in a record are replaced by an update sequence number.
_BLOCK = 512
_HEADER = 0x30
_MOST_EXTENSIONS = 4096
#: The namespace of 8.3 file names.
_DOS_NAME = 2

#: The first attribute is STANDARD_INFORMATION. Its flags, 0x4000 of which is "encrypted", are 0x20 behind its header.
_FIRST = 0x38
#: That attribute has a header of 0x18 bytes, and the file's flags at offset 0x20 of its value. The flag "encrypted" is
#: 0x4000, which is bit 0x40 of their second byte.
_MARKED_AT = _FIRST + 0x18 + 0x21
#: A table for ``bytes.translate`` that maps a byte to 1 if that bit is set, and otherwise to 0.
_MARKED = bytes(bool(value & 0x40) for value in range(256))

#: The limit for sizes and cluster numbers.
_LARGEST = 1 << 62
#: NTFS counts time in ticks of 100 nanoseconds since 1601. This is the start of 1970.
_UNIX_EPOCH_TICKS = 116_444_736_000_000_000
#: 2^32 seconds after 1970; what is later is no time but damage, and not every file system has it.
_LATEST = 2**32 * 10**7
_DAMAGED = "a record of the volume is damaged"


@dataclass(frozen=True)
class Run:
    """Clusters in a row: ``count`` of them from ``start``, or a hole when ``start`` is None."""

    start: int | None
    count: int


@dataclass(frozen=True)
class Attribute:
    """One attribute, put together from its pieces.

    Attributes:
        kind: one of the constants above.
        name: of the stream, empty for the main one.
        flags: ``ENCRYPTED`` and others.
        size: bytes of content.
        initialized: bytes that were ever written; the rest reads as zeros.
        value: the content, when it is in the record itself.
        runs: where it is otherwise.
    """

    kind: int
    name: str
    flags: int
    size: int
    initialized: int
    value: bytes | None = field(default=None, repr=False)
    runs: tuple[Run, ...] = field(default=(), repr=False)


@dataclass(frozen=True)
class Entry:
    """A file or folder: its number in the table, its attributes, and the names that it has (parent, name)."""

    number: int
    folder: bool
    attributes: tuple[Attribute, ...]
    names: tuple[tuple[int, str], ...]

    def find(self, attribute_type: int, name: str = "") -> Attribute | None:
        """The attribute of this kind and name."""
        for attribute in self.attributes:
            if attribute.kind == attribute_type and attribute.name == name:
                return attribute
        return None

    def modified(self) -> int:
        """When its content was changed last, in nanoseconds since 1970; 0 when it does not say."""
        information = self.find(STANDARD_INFORMATION)
        if information is None or information.value is None or len(information.value) < 16:
            return 0

        (ticks,) = struct.unpack_from("<Q", information.value, 8)
        ticks_since_1970 = ticks - _UNIX_EPOCH_TICKS
        if not 0 < ticks_since_1970 < _LATEST:
            return 0
        return ticks_since_1970 * 100


def restore_blocks(record: bytes) -> bytes:
    """The record with the last two bytes of each block put back.

    Raises:
        FormatError: it is none, or was not written whole.
    """
    if record[:4] != b"FILE":
        raise FormatError(_DAMAGED)
    # The array has two bytes per entry: the update sequence number, and then the original bytes of each block.
    array_offset, entry_count = struct.unpack_from("<HH", record, 4)
    if entry_count != len(record) // _BLOCK + 1 or array_offset < 0x28 or array_offset + 2 * entry_count > _BLOCK - 2:
        raise FormatError(_DAMAGED)

    sequence_number = record[array_offset : array_offset + 2]
    restored = bytearray(record)
    for index in range(1, entry_count):
        block_end = index * _BLOCK
        if record[block_end - 2 : block_end] != sequence_number:
            raise FormatError("a record of the volume was only partly written")
        entry_offset = array_offset + 2 * index
        restored[block_end - 2 : block_end] = record[entry_offset : entry_offset + 2]
    return bytes(restored)


def read_header(record: bytes) -> tuple[bool, bool, int]:
    """Whether it is in use, whether it is a folder, and the record that it continues (0: none)."""
    if len(record) < _HEADER or record[:4] != b"FILE":
        return False, False, 0
    (flags,) = struct.unpack_from("<H", record, 0x16)
    (base_reference,) = struct.unpack_from("<Q", record, 0x20)
    return bool(flags & _IN_USE), bool(flags & _FOLDER), base_reference & NUMBER


def find_marked(records: bytes, record_size: int) -> Iterator[int]:
    """Which of the records are marked as encrypted, as numbers among them; whole ones of NTFS 3.1 only.

    A marked record may be none, and is looked at again: this is the quick way through a table of millions.
    """
    flags = records[_MARKED_AT::record_size].translate(_MARKED)  # one byte per record
    index = flags.find(1)
    while 0 <= index < len(records) // record_size:
        if records[index * record_size + 0x14] == _FIRST:  # the offset of the first attribute
            yield index
        index = flags.find(1, index + 1)


@dataclass(frozen=True)
class Piece:
    """An attribute as far as one record tells: ``first`` is the number of the cluster with which it goes on."""

    kind: int
    name: str
    flags: int
    first: int
    size: int = 0
    initialized: int = 0
    value: bytes | None = field(default=None, repr=False)
    runs: tuple[Run, ...] = field(default=(), repr=False)


def read_pieces(record: bytes) -> list[Piece]:
    """The attributes in one record; an attribute may have further pieces in others.

    Raises:
        FormatError: the record is damaged.
    """
    fragments = []
    (offset,) = struct.unpack_from("<H", record, 0x14)
    end = len(record)
    while offset + 16 <= end:
        attribute_type, length = struct.unpack_from("<II", record, offset)
        if attribute_type == _END:
            break
        if length < 24 or length % 8 or offset + length > end:
            raise FormatError(_DAMAGED)
        fragments.append(_read_piece(attribute_type, record[offset : offset + length]))
        offset += length
    return fragments


def _read_piece(attribute_type: int, encoded: bytes) -> Piece:
    is_non_resident, name_length, name_offset, flags = struct.unpack_from("<BBHH", encoded, 8)
    name = encoded[name_offset : name_offset + 2 * name_length].decode("utf-16-le", "replace")
    if not is_non_resident:
        size, value_offset = struct.unpack_from("<IH", encoded, 0x10)
        if value_offset + size > len(encoded):
            raise FormatError(_DAMAGED)
        return Piece(attribute_type, name, flags, 0, size, size, encoded[value_offset : value_offset + size])

    if len(encoded) < 0x40:
        raise FormatError(_DAMAGED)
    (first_vcn,) = struct.unpack_from("<Q", encoded, 0x10)
    (runs_offset,) = struct.unpack_from("<H", encoded, 0x20)
    size = 0
    initialized = 0
    if first_vcn == 0:  # only the first fragment has valid sizes
        size, initialized = struct.unpack_from("<QQ", encoded, 0x30)

    runs = tuple(_read_runs(encoded[runs_offset:]))
    cluster_count = sum(run.count for run in runs)
    if max(size, initialized, first_vcn, cluster_count) >= _LARGEST:
        raise FormatError(_DAMAGED)
    return Piece(attribute_type, name, flags, first_vcn, size, min(size, initialized), None, runs)


def _read_runs(encoded: bytes) -> Iterator[Run]:
    offset = 0
    first_cluster = 0
    while offset < len(encoded) and encoded[offset]:
        count_size = encoded[offset] & 15
        distance_size = encoded[offset] >> 4
        distance_offset = offset + 1 + count_size
        end = distance_offset + distance_size
        count = int.from_bytes(encoded[offset + 1 : distance_offset], "little")
        first_cluster += int.from_bytes(encoded[distance_offset:end], "little", signed=True)
        if max(count_size, distance_size) > 8 or end > len(encoded) or not count or not 0 <= first_cluster < _LARGEST:
            raise FormatError(_DAMAGED)

        if distance_size:
            yield Run(first_cluster, count)
        else:
            yield Run(None, count)
        offset = end


def join(fragments: Iterable[Piece]) -> tuple[Attribute, ...]:
    """The attributes that the pieces make; in no order.

    Raises:
        FormatError: the first piece of one is missing, or there are more than is possible.
    """
    groups: dict[tuple[int, str, int], list[Piece]] = {}
    for index, fragment in enumerate(fragments):
        # Only a non-resident attribute has several fragments. Each resident one forms its own group, because a file may
        # have several with the same type and name, such as one FILE_NAME for each hard link.
        resident_index = -1 if fragment.value is None else index
        groups.setdefault((fragment.kind, fragment.name, resident_index), []).append(fragment)

    attributes = []
    for group in groups.values():
        group.sort(key=lambda fragment: fragment.first)
        attributes.append(_join_attribute(group))
    return tuple(attributes)


def _join_attribute(fragments: list[Piece]) -> Attribute:
    first = fragments[0]
    if first.first:
        raise FormatError(_DAMAGED)

    next_vcn = 0
    runs: list[Run] = []
    for fragment in fragments:
        if fragment.first != next_vcn:
            break  # a fragment is missing or repeated; a reader notices if the runs do not cover the attribute's size
        runs += fragment.runs
        next_vcn += sum(run.count for run in fragment.runs)
    return Attribute(first.kind, first.name, first.flags, first.size, first.initialized, first.value, tuple(runs))


def list_further_records(attribute_list: bytes, base_number: int) -> list[int]:
    """The further records that the content of an attribute list names, each once.

    Raises:
        FormatError: there are more than is possible.
    """
    numbers: dict[int, None] = {}  # an ordered set
    offset = 0
    while offset + 0x1A <= len(attribute_list):  # the minimum size of an entry
        (length,) = struct.unpack_from("<H", attribute_list, offset + 4)
        (reference,) = struct.unpack_from("<Q", attribute_list, offset + 16)
        if length < 0x1A:
            break
        numbers[reference & NUMBER] = None
        offset += length

    numbers.pop(base_number, None)
    if len(numbers) > _MOST_EXTENSIONS:
        raise FormatError(_DAMAGED)
    return list(numbers)


def name_of(value: bytes) -> tuple[int, str] | None:
    """(record of the folder, name) that a FILE_NAME attribute holds; None for a short name of DOS."""
    if len(value) < 0x44 or value[0x41] == _DOS_NAME:
        return None
    (parent_reference,) = struct.unpack_from("<Q", value)
    name_length = value[0x40]
    name = value[0x42 : 0x42 + 2 * name_length].decode("utf-16-le", "replace")
    return parent_reference & NUMBER, name
