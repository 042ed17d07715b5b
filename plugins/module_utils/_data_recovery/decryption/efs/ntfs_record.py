# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse the records of an NTFS master file table (MFT): a file's attributes, their location, and its names.

These functions turn bytes into dataclasses and read no files. Every offset and length is checked against the input. The
layout is that of NTFS 3.0 and 3.1, as described in ``layout.h`` of ntfs-3g.
"""

from __future__ import annotations

import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field

from ...._base.errors import FormatError

#: Attribute types.
STANDARD_INFORMATION = 0x10
ATTRIBUTE_LIST = 0x20
FILE_NAME = 0x30
DATA = 0x80
LOGGED_STREAM = 0x100
#: The attribute type that terminates a record's attributes.
_END_OF_ATTRIBUTES = 0xFFFFFFFF

#: Attribute flags.
COMPRESSED = 0x00FF
ENCRYPTED = 0x4000

#: Record flags.
_IN_USE = 1
_DIRECTORY = 2

#: The bits of a file reference that hold the record number. The others count how often the record has been reused.
RECORD_NUMBER_MASK = (1 << 48) - 1
#: On disk, the last two bytes of each block of this size in a record are replaced by an update sequence number.
_BLOCK_SIZE = 512
_HEADER_SIZE = 0x30
_MAX_EXTENSION_RECORDS = 4096
#: The namespace of 8.3 file names.
_DOS_NAMESPACE = 2

#: The offset of the first attribute in an NTFS 3.1 record, which is STANDARD_INFORMATION.
_FIRST_ATTRIBUTE_OFFSET = 0x38
#: That attribute has a header of 0x18 bytes, and the file's flags at offset 0x20 of its value. The flag "encrypted" is
#: 0x4000, which is bit 0x40 of their second byte.
_ENCRYPTED_FLAG_OFFSET = _FIRST_ATTRIBUTE_OFFSET + 0x18 + 0x21
#: A table for ``bytes.translate`` that maps a byte to 1 if that bit is set, and otherwise to 0.
_ENCRYPTED_FLAG_TABLE = bytes(bool(value & 0x40) for value in range(256))

#: The limit for sizes and cluster numbers.
_VALUE_LIMIT = 1 << 62
#: NTFS counts time in ticks of 100 nanoseconds since 1601. This is the start of 1970.
_UNIX_EPOCH_TICKS = 116_444_736_000_000_000
#: 2^32 seconds, in ticks since 1970. A later time indicates damage, and not every file system can store it.
_MAX_TICKS = 2**32 * 10**7
_DAMAGED = "a record of the volume is damaged"


@dataclass(frozen=True)
class DataRun:
    """A data run: ``count`` consecutive clusters from the cluster ``start``, or a hole if ``start`` is None."""

    start: int | None
    count: int


@dataclass(frozen=True)
class Attribute:
    """A complete NTFS attribute, assembled from its fragments in one or more records.

    Attributes:
        kind: The attribute type, such as ``DATA``.
        name: The stream name; empty for the main stream.
        flags: ``ENCRYPTED`` and other attribute flags.
        size: The size of the content in bytes.
        initialized: How many bytes have ever been written. The rest reads as zeros.
        value: The content of a resident attribute, which is stored in the record itself; otherwise None.
        runs: The clusters of a non-resident attribute.
    """

    kind: int
    name: str
    flags: int
    size: int
    initialized: int
    value: bytes | None = field(default=None, repr=False)
    runs: tuple[DataRun, ...] = field(default=(), repr=False)


@dataclass(frozen=True)
class Entry:
    """A file or directory in the master file table.

    Attributes:
        number: The number of its base record.
        is_directory: Whether it is a directory.
        names: For each hard link, the record number of the parent directory and the file name.
    """

    number: int
    is_directory: bool
    attributes: tuple[Attribute, ...]
    names: tuple[tuple[int, str], ...]

    def find_attribute(self, attribute_type: int, name: str = "") -> Attribute | None:
        """Return the file's first attribute with this type code and name, or None if it has none.

        NTFS stores each part of a file, such as its name, its times or its content, as an attribute.
        """
        for attribute in self.attributes:
            if attribute.kind == attribute_type and attribute.name == name:
                return attribute
        return None

    def read_mtime_ns(self) -> int:
        """Return the file's modification time in nanoseconds since 1970, or 0 if it is missing or implausible."""
        information = self.find_attribute(STANDARD_INFORMATION)
        if information is None or information.value is None or len(information.value) < 16:
            return 0

        (ticks,) = struct.unpack_from("<Q", information.value, 8)
        ticks_since_1970 = ticks - _UNIX_EPOCH_TICKS
        if not 0 < ticks_since_1970 < _MAX_TICKS:
            return 0
        return ticks_since_1970 * 100


def apply_fixups(record: bytes) -> bytes:
    """Check that a record of the NTFS file table was written completely, and return it with its original bytes.

    To detect torn writes, NTFS replaces the last two bytes of each 512-byte block by a check value, and saves the
    original bytes in the record's header.

    Raises:
        FormatError: The data is not a valid record, or the record was only partly written.
    """
    if record[:4] != b"FILE":
        raise FormatError(_DAMAGED)
    # The array has two bytes per entry: the update sequence number, and then the original bytes of each block.
    array_offset, entry_count = struct.unpack_from("<HH", record, 4)
    if (
        entry_count != len(record) // _BLOCK_SIZE + 1
        or array_offset < 0x28
        or array_offset + 2 * entry_count > _BLOCK_SIZE - 2
    ):
        raise FormatError(_DAMAGED)

    sequence_number = record[array_offset : array_offset + 2]
    restored = bytearray(record)
    for index in range(1, entry_count):
        block_end = index * _BLOCK_SIZE
        if record[block_end - 2 : block_end] != sequence_number:
            raise FormatError("a record of the volume was only partly written")
        entry_offset = array_offset + 2 * index
        restored[block_end - 2 : block_end] = record[entry_offset : entry_offset + 2]
    return bytes(restored)


def read_header(record: bytes) -> tuple[bool, bool, int]:
    """Return whether a record of the NTFS file table is in use, whether it is a directory, and its main record.

    A file's metadata may overflow from its main record into further ones. The last value is the number of that main
    record, or 0 if this is one itself. An invalid record gives ``(False, False, 0)``.
    """
    if len(record) < _HEADER_SIZE or record[:4] != b"FILE":
        return False, False, 0
    (flags,) = struct.unpack_from("<H", record, 0x16)
    (base_reference,) = struct.unpack_from("<Q", record, 0x20)
    return bool(flags & _IN_USE), bool(flags & _DIRECTORY), base_reference & RECORD_NUMBER_MASK


def find_flagged_as_encrypted(records: bytes, record_size: int) -> Iterator[int]:
    """Yield the index of each record in a chunk of the NTFS file table whose file is flagged as encrypted.

    Only complete records of NTFS 3.1 are considered. This is a fast scan for tables with millions of records; it does
    not validate them, so the caller must examine each result.
    """
    flags = records[_ENCRYPTED_FLAG_OFFSET::record_size].translate(_ENCRYPTED_FLAG_TABLE)  # one byte per record
    index = flags.find(1)
    while 0 <= index < len(records) // record_size:
        if records[index * record_size + 0x14] == _FIRST_ATTRIBUTE_OFFSET:  # the offset of the first attribute
            yield index
        index = flags.find(1, index + 1)


@dataclass(frozen=True)
class AttributeFragment:
    """The fragment of an attribute that one record holds. The other fields are those of ``Attribute``.

    Attributes:
        first_vcn: The virtual cluster number (VCN) at which this fragment starts within the attribute.
    """

    kind: int
    name: str
    flags: int
    first_vcn: int
    size: int = 0
    initialized: int = 0
    value: bytes | None = field(default=None, repr=False)
    runs: tuple[DataRun, ...] = field(default=(), repr=False)


def read_fragments(record: bytes) -> list[AttributeFragment]:
    """Parse one record of the NTFS file table into a file's attributes, such as its name, times and content.

    They are called fragments, because a large attribute may continue in other records.

    Raises:
        FormatError: The record is damaged.
    """
    fragments = []
    (offset,) = struct.unpack_from("<H", record, 0x14)
    end = len(record)
    while offset + 16 <= end:
        attribute_type, length = struct.unpack_from("<II", record, offset)
        if attribute_type == _END_OF_ATTRIBUTES:
            break
        if length < 24 or length % 8 or offset + length > end:
            raise FormatError(_DAMAGED)
        fragments.append(_read_fragment(attribute_type, record[offset : offset + length]))
        offset += length
    return fragments


def _read_fragment(attribute_type: int, encoded: bytes) -> AttributeFragment:
    """Parse one attribute, such as a file's name or content, from its bytes in a record of the NTFS file table.

    The result has the value itself if the record holds it, and otherwise the disk ranges at which it is stored.
    """
    is_non_resident, name_length, name_offset, flags = struct.unpack_from("<BBHH", encoded, 8)
    name = encoded[name_offset : name_offset + 2 * name_length].decode("utf-16-le", "replace")
    if not is_non_resident:
        size, value_offset = struct.unpack_from("<IH", encoded, 0x10)
        if value_offset + size > len(encoded):
            raise FormatError(_DAMAGED)
        return AttributeFragment(
            attribute_type, name, flags, 0, size, size, encoded[value_offset : value_offset + size]
        )

    if len(encoded) < 0x40:
        raise FormatError(_DAMAGED)
    (first_vcn,) = struct.unpack_from("<Q", encoded, 0x10)
    (runs_offset,) = struct.unpack_from("<H", encoded, 0x20)
    size = 0
    initialized = 0
    if first_vcn == 0:  # only the first fragment has valid sizes
        size, initialized = struct.unpack_from("<QQ", encoded, 0x30)

    runs = tuple(_read_data_runs(encoded[runs_offset:]))
    cluster_count = sum(run.count for run in runs)
    if max(size, initialized, first_vcn, cluster_count) >= _VALUE_LIMIT:
        raise FormatError(_DAMAGED)
    return AttributeFragment(attribute_type, name, flags, first_vcn, size, min(size, initialized), None, runs)


def _read_data_runs(encoded: bytes) -> Iterator[DataRun]:
    """Decode the list of disk ranges in which NTFS stores a file's content, and yield each one's start and length.

    Both are counted in clusters (allocation units). A range is encoded as one byte with the sizes of two numbers, then
    its length, and then its distance from the previous start. Without a distance, it is sparse and its start is None.
    """
    offset = 0
    first_cluster = 0
    while offset < len(encoded) and encoded[offset]:
        count_size = encoded[offset] & 15
        distance_size = encoded[offset] >> 4
        distance_offset = offset + 1 + count_size
        end = distance_offset + distance_size
        count = int.from_bytes(encoded[offset + 1 : distance_offset], "little")
        first_cluster += int.from_bytes(encoded[distance_offset:end], "little", signed=True)
        if (
            max(count_size, distance_size) > 8
            or end > len(encoded)
            or not count
            or not 0 <= first_cluster < _VALUE_LIMIT
        ):
            raise FormatError(_DAMAGED)

        if distance_size:
            yield DataRun(first_cluster, count)
        else:
            yield DataRun(None, count)
        offset = end


def assemble_attributes(fragments: Iterable[AttributeFragment]) -> tuple[Attribute, ...]:
    """Join the pieces of an NTFS file's attributes (name, content and so on), and return these in no particular order.

    A large attribute is split over several records of the volume's file table.

    Raises:
        FormatError: The first fragment of an attribute is missing.
    """
    groups: dict[tuple[int, str, int], list[AttributeFragment]] = {}
    for index, fragment in enumerate(fragments):
        # Only a non-resident attribute has several fragments. Each resident one forms its own group, because a file may
        # have several with the same type and name, such as one FILE_NAME for each hard link.
        resident_index = -1 if fragment.value is None else index
        groups.setdefault((fragment.kind, fragment.name, resident_index), []).append(fragment)

    attributes = []
    for group in groups.values():
        group.sort(key=lambda fragment: fragment.first_vcn)
        attributes.append(_assemble_attribute(group))
    return tuple(attributes)


def _assemble_attribute(fragments: list[AttributeFragment]) -> Attribute:
    """Join the sorted pieces of one NTFS attribute, such as a file's content, that spans several file table records.

    Each piece lists disk ranges. The lists are concatenated up to the first gap or overlap.
    """
    first = fragments[0]
    if first.first_vcn:
        raise FormatError(_DAMAGED)

    next_vcn = 0
    runs: list[DataRun] = []
    for fragment in fragments:
        if fragment.first_vcn != next_vcn:
            break  # a fragment is missing or repeated; a reader notices if the runs do not cover the attribute's size
        runs += fragment.runs
        next_vcn += sum(run.count for run in fragment.runs)
    return Attribute(first.kind, first.name, first.flags, first.size, first.initialized, first.value, tuple(runs))


def list_extension_records(attribute_list: bytes, base_number: int) -> list[int]:
    """Return the numbers of the further records of the NTFS file table that a file's metadata overflows into.

    ``attribute_list`` is the file's encoded index of its records. Each is returned once, except the file's main record,
    ``base_number``.

    Raises:
        FormatError: There are implausibly many.
    """
    numbers: dict[int, None] = {}  # an ordered set
    offset = 0
    while offset + 0x1A <= len(attribute_list):  # the minimum size of an entry
        (length,) = struct.unpack_from("<H", attribute_list, offset + 4)
        (reference,) = struct.unpack_from("<Q", attribute_list, offset + 16)
        if length < 0x1A:
            break
        numbers[reference & RECORD_NUMBER_MASK] = None
        offset += length

    numbers.pop(base_number, None)
    if len(numbers) > _MAX_EXTENSION_RECORDS:
        raise FormatError(_DAMAGED)
    return list(numbers)


def parse_file_name(value: bytes) -> tuple[int, str] | None:
    """Parse an NTFS file name entry into the parent directory's number in the volume's file table, and the name.

    Return None if the entry is truncated, or is only the DOS 8.3 alias of a long name.
    """
    if len(value) < 0x44 or value[0x41] == _DOS_NAMESPACE:
        return None
    (parent_reference,) = struct.unpack_from("<Q", value)
    name_length = value[0x40]
    name = value[0x42 : 0x42 + 2 * name_length].decode("utf-16-le", "replace")
    return parent_reference & RECORD_NUMBER_MASK, name
