# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the partition table of a raw disk: MBR with logical partitions, or GPT, with sectors of 512 or 4096 bytes.

A raw image does not record the disk's sector size. With GPT, it follows from the position of the header, which is in
the second sector. With MBR, it is the size with which the most partitions start with a boot signature.

The table may be damaged or crafted. The amount that is read is limited, and overlapping partitions are rejected, so
that the subsequent work is linear in the size of the disk.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Callable

from ...._base.errors import FormatError

_SECTOR_SIZES = (512, 4096)
#: How many of a disk's first bytes are needed to recognize it.
PROBE_SIZE = _SECTOR_SIZES[-1] + 8
#: The signature of a boot sector or an MBR, and its offset.
_BOOT_SIGNATURE = b"\x55\xaa"
_BOOT_SIGNATURE_OFFSET = 510
#: The offset and the size of the four partition entries in an MBR.
_MBR_ENTRIES_OFFSET = 446
_MBR_ENTRY_SIZE = 16
#: The MBR partition types of extended partitions, and of the partition that protects a GPT.
_EXTENDED_TYPES = (0x05, 0x0F, 0x85)
_PROTECTIVE_TYPE = 0xEE
_GPT_SIGNATURE = b"EFI PART"
#: Windows supports this many partitions with GPT. Each may hold a volume, which costs some time however small it is.
_MAX_PARTITIONS = 128
_MAX_GPT_SIZE = 1 << 20
VOLUME = "volume"
#: By MBR type or GPT type GUID, what Windows stores in a partition: a volume, or a part of a pool of volumes.
_WINDOWS_USES: dict[int | bytes, str] = {
    0x07: VOLUME,
    bytes.fromhex("a2a0d0ebe5b9334487c068b6b72699c7"): VOLUME,
    0x42: "dynamic disk",
    bytes.fromhex("a0609baf3114624fbc683311714a69ad"): "dynamic disk",
    bytes.fromhex("8faf5ce780f6ee4cafa3b001e56efc2d"): "storage space",
}
_REMEDY = (
    "if you know a partition's offset and size, use the device that losetup --find --show --read-only --offset BYTES "
    "--sizelimit BYTES creates as the source"
)

#: A function that reads from the disk, given an offset and a size. It returns fewer bytes at the end of the disk.
DiskReader = Callable[[int, int], bytes]


@dataclass(frozen=True)
class Partition:
    """A partition of a disk.

    Attributes:
        number: The number that Linux gives it: from 1, and from 5 for logical partitions.
        start: The byte offset on the disk.
        size: The size in bytes.
        windows_use: What Windows stores in a partition of this type: ``VOLUME``, the name of a kind of pool, or "".
    """

    number: int
    start: int
    size: int
    windows_use: str = ""


def has_partition_table(first_bytes: bytes) -> bool:
    """Return whether the first bytes of a file or device contain an MBR or GPT partition table."""
    if _has_mbr(first_bytes):
        return True
    return any(first_bytes[sector_size : sector_size + 8] == _GPT_SIGNATURE for sector_size in _SECTOR_SIZES)


def find_partitions(read: DiskReader, disk_size: int) -> list[Partition]:
    """Return the partitions of an MBR or GPT disk, sorted by offset.

    Raises:
        FormatError: The partition table is damaged or implausible.
    """
    first_bytes = read(0, PROBE_SIZE)
    mbr_types = [mbr_type for mbr_type, _first_sector, sector_count in _list_mbr_entries(first_bytes) if sector_count]
    if _PROTECTIVE_TYPE in mbr_types or not mbr_types:
        sector_size, entries, entry_size = _find_gpt(read, disk_size)
        partitions = list(_list_gpt_partitions(sector_size, entries, entry_size))
    else:
        sector_size = max(_SECTOR_SIZES, key=lambda size: _count_boot_signatures(read, first_bytes, size))
        partitions = list(_list_mbr_partitions(read, sector_size))
    if len(partitions) > _MAX_PARTITIONS:
        raise FormatError(f"the disk has more than {_MAX_PARTITIONS} partitions; {_REMEDY}")

    partitions.sort(key=lambda partition: partition.start)
    for partition, following in zip(partitions, partitions[1:]):
        if partition.start + partition.size > following.start:
            raise FormatError(
                f"the disk's partition table is damaged: partitions {partition.number} and {following.number} overlap; "
                + _REMEDY
            )
    return partitions


# --- MBR --------------------------------------------------------------------------------------------------------------


def _has_mbr(first_bytes: bytes) -> bool:
    """Return whether a disk starts with a plausible MBR partition table that lists at least one partition."""
    if first_bytes[_BOOT_SIGNATURE_OFFSET : _BOOT_SIGNATURE_OFFSET + 2] != _BOOT_SIGNATURE:
        return False
    entries = _list_mbr_entries(first_bytes)
    has_partition = any(mbr_type and sector_count for mbr_type, _first_sector, sector_count in entries)
    boot_flags = {first_bytes[_MBR_ENTRIES_OFFSET + _MBR_ENTRY_SIZE * index] for index in range(4)}
    return has_partition and boot_flags <= {0, 0x80}


def _list_mbr_entries(sector: bytes) -> Iterator[tuple[int, int, int]]:
    """Yield the partition type, first sector and number of sectors of each of the four entries of an MBR."""
    for index in range(4):
        offset = _MBR_ENTRIES_OFFSET + _MBR_ENTRY_SIZE * index
        entry = sector[offset : offset + _MBR_ENTRY_SIZE]
        if len(entry) == _MBR_ENTRY_SIZE:
            mbr_type = entry[4]
            first_sector, sector_count = struct.unpack_from("<II", entry, 8)
            yield mbr_type, first_sector, sector_count


def _count_boot_signatures(read: DiskReader, mbr: bytes, sector_size: int) -> int:
    """Count the partitions of an MBR partition table whose first sector has the boot signature 55 AA.

    Their offsets are computed with ``sector_size``, so the count shows whether that guess is right.
    ``read(offset, size)`` reads from the disk.
    """
    count = 0
    for mbr_type, first_sector, sector_count in _list_mbr_entries(mbr):
        if (
            mbr_type
            and sector_count
            and read(first_sector * sector_size + _BOOT_SIGNATURE_OFFSET, 2) == _BOOT_SIGNATURE
        ):
            count += 1
    return count


def _list_mbr_partitions(read: DiskReader, sector_size: int) -> Iterator[Partition]:
    """Yield the primary and logical partitions of an MBR disk."""
    next_logical_number = 5
    for number, (mbr_type, first_sector, sector_count) in enumerate(_list_mbr_entries(read(0, 512)), 1):
        if mbr_type in _EXTENDED_TYPES and sector_count:
            for partition in _list_logical_partitions(read, sector_size, first_sector, next_logical_number):
                yield partition
                next_logical_number += 1
        elif mbr_type and sector_count:
            yield Partition(
                number, first_sector * sector_size, sector_count * sector_size, _WINDOWS_USES.get(mbr_type, "")
            )


def _list_logical_partitions(
    read: DiskReader, sector_size: int, extended_start: int, first_number: int
) -> Iterator[Partition]:
    """Yield the partitions that are nested in an extended partition of an MBR disk, numbered from ``first_number``.

    They form a chain of tables from the sector ``extended_start``, each of which describes one partition and points to
    the next table. ``read(offset, size)`` reads from the disk.
    """
    table_sector = extended_start
    for number in range(first_number, first_number + _MAX_PARTITIONS):
        table_offset = table_sector * sector_size
        table = read(table_offset, 512)
        if table[_BOOT_SIGNATURE_OFFSET:] != _BOOT_SIGNATURE:
            raise FormatError(f"the disk's partition table is damaged at byte {table_offset}; {_REMEDY}")
        entries = list(_list_mbr_entries(table))

        mbr_type, first_sector, sector_count = entries[0]  # relative to this table
        if mbr_type and sector_count:
            start = table_offset + first_sector * sector_size
            yield Partition(number, start, sector_count * sector_size, _WINDOWS_USES.get(mbr_type, ""))

        link_type, link_sector, link_sector_count = entries[1]  # relative to the extended partition
        if link_type not in _EXTENDED_TYPES or not link_sector_count:
            return
        table_sector = extended_start + link_sector
    raise FormatError(f"the disk's logical partitions form a loop, or there are more than {_MAX_PARTITIONS}; {_REMEDY}")


# --- GPT --------------------------------------------------------------------------------------------------------------


def _find_gpt(read: DiskReader, disk_size: int) -> tuple[int, bytes, int]:
    """Read a disk's GUID partition table (GPT), and return the sector size, the raw entries and the size of each.

    If the table is damaged, its backup at the end of the disk is used. ``read(offset, size)`` reads from the disk.
    """
    for sector_size in _SECTOR_SIZES:
        for header_offset in (sector_size, disk_size - sector_size):
            if header_offset <= 0:
                continue
            header = read(header_offset, 512)
            if not _is_valid_gpt_header(header):
                continue

            entries_sector, entry_count, entry_size, entries_checksum = struct.unpack_from("<QIII", header, 72)
            if entry_count * entry_size > _MAX_GPT_SIZE:
                continue
            entries = read(entries_sector * sector_size, entry_count * entry_size)
            if entry_size >= 128 and zlib.crc32(entries) == entries_checksum:
                return sector_size, entries, entry_size
    raise FormatError(f"the disk's partition table (GPT) and its backup are damaged; {_REMEDY}")


def _is_valid_gpt_header(header: bytes) -> bool:
    """Return whether a sector has the GPT signature, a plausible header size and a correct header checksum."""
    header_size, checksum = struct.unpack_from("<II", header.ljust(512, b"\0"), 12)
    if header[:8] != _GPT_SIGNATURE or not 92 <= header_size <= len(header):
        return False
    with_zeroed_checksum = header[:16] + bytes(4) + header[20:header_size]
    return zlib.crc32(with_zeroed_checksum) == checksum


def _list_gpt_partitions(sector_size: int, entries: bytes, entry_size: int) -> Iterator[Partition]:
    """Yield the number, byte offset and size of each partition in the raw entries of a GUID partition table (GPT)."""
    for number, offset in enumerate(range(0, len(entries), entry_size), 1):
        type_guid, first_sector, last_sector = struct.unpack_from("<16s16x2Q", entries, offset)
        if any(type_guid) and first_sector <= last_sector:
            size = (last_sector + 1 - first_sector) * sector_size
            yield Partition(number, first_sector * sector_size, size, _WINDOWS_USES.get(type_guid, ""))
