# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The partitions of a raw disk: MBR with logical partitions, and GPT, with sectors of 512 or 4096 bytes.

A raw image does not say how large the disk's sectors were. With GPT, the header stands in the second of them; with MBR,
it is the size with which most partitions begin as partitions do.

The table may be damaged or crafted. What is read of it is bounded, and no byte of the disk is in two partitions, so
that the work behind it is in proportion to the disk.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Callable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError

_SECTORS = (512, 4096)
#: What must be read of a disk's begin to recognise it.
LONGEST_BEGIN = _SECTORS[-1] + 8
_MARK = b"\x55\xaa"
_ENTRIES_AT = 446
_ENTRY = 16
_MARK_AT = 510
_EXTENDED = (0x05, 0x0F, 0x85)
_PROTECTIVE = 0xEE
_GPT = b"EFI PART"
#: As many as Windows takes (GPT). Each may have a volume, which costs some time however small it is.
_MOST = 128
_LARGEST_GPT = 1 << 20
#: What Windows keeps in a partition, by its type: a volume, or a part of a pool with volumes.
VOLUME = "volume"
_HOLDS: dict[int | bytes, str] = {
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

#: Bytes of the disk: place and size; fewer at its end.
Read = Callable[[int, int], bytes]


@dataclass(frozen=True)
class Partition:
    """A partition, numbered as Linux does it.

    Attributes:
        number: from 1; logical ones from 5.
        start, size: in bytes.
        holds: what Windows keeps there by the partition's type: ``VOLUME``, a kind of pool, or nothing.
    """

    number: int
    start: int
    size: int
    holds: str = ""


def is_disk(begin: bytes) -> bool:
    """Whether a file or device that begins so has a partition table."""
    entries = list(_list_entries(begin)) if begin[_MARK_AT : _MARK_AT + 2] == _MARK else []
    used = [kind for kind, dummy, size in entries if kind and size]
    states = {begin[_ENTRIES_AT + _ENTRY * number] for number in range(4)} if entries else set()
    return (bool(used) and states <= {0, 0x80}) or any(begin[sector : sector + 8] == _GPT for sector in _SECTORS)


def find_partitions(read: Read, disk_size: int) -> list[Partition]:
    """The partitions of a disk, in the order of their places.

    Raises:
        FormatError: the table is damaged, or no program makes such a one.
    """
    begin = read(0, LONGEST_BEGIN)
    kinds = [kind for kind, dummy, size in _list_entries(begin) if size]
    if _PROTECTIVE in kinds or not kinds:
        partitions = list(_list_gpt(*_find_gpt(read, disk_size)))
    else:
        partitions = list(_list_mbr(read, max(_SECTORS, key=lambda sector: _count_begins(read, begin, sector))))
    if len(partitions) > _MOST:
        raise FormatError(f"the disk has more than {_MOST} partitions; {_REMEDY}")
    partitions.sort(key=lambda partition: partition.start)
    for partition, following in zip(partitions, partitions[1:]):
        if partition.start + partition.size > following.start:
            raise FormatError(
                f"the disk's partition table is damaged: partitions {partition.number} and {following.number} overlap; "
                + _REMEDY
            )
    return partitions


# --- MBR --------------------------------------------------------------------------------------------------------------


def _list_entries(sector: bytes) -> Iterator[tuple[int, int, int]]:
    """Type, first sector, and number of sectors of the four entries."""
    for number in range(4):
        entry = sector[_ENTRIES_AT + _ENTRY * number :][:_ENTRY]
        if len(entry) == _ENTRY:
            yield (entry[4], *struct.unpack_from("<II", entry, 8))


def _count_begins(read: Read, begin: bytes, sector: int) -> int:
    """How many of the four partitions begin with a boot sector, or with a table of their own."""
    return sum(
        bool(kind and size) and read(first * sector + _MARK_AT, 2) == _MARK
        for kind, first, size in _list_entries(begin)
    )


def _list_mbr(read: Read, sector: int) -> Iterator[Partition]:
    number = 5
    for place, (kind, first, size) in enumerate(_list_entries(read(0, 512)), 1):
        if kind in _EXTENDED and size:
            for partition in _list_logical(read, sector, first, number):
                yield partition
                number += 1
        elif kind and size:
            yield Partition(place, first * sector, size * sector, _HOLDS.get(kind, ""))


def _list_logical(read: Read, sector: int, start: int, lowest: int) -> Iterator[Partition]:
    """The chain of tables in an extended partition: each has one partition, and says where the next is."""
    table = start
    for number in range(lowest, lowest + _MOST):
        content = read(table * sector, 512)
        if content[_MARK_AT:] != _MARK:
            raise FormatError(f"the disk's partition table is damaged at byte {table * sector}; {_REMEDY}")
        (kind, first, size), (next_kind, following, next_size), *dummy = _list_entries(content)
        if kind and size:
            yield Partition(number, (table + first) * sector, size * sector, _HOLDS.get(kind, ""))
        if next_kind not in _EXTENDED or not next_size:
            return
        table = start + following
    raise FormatError(f"the disk's logical partitions form a loop, or there are more than {_MOST}; {_REMEDY}")


# --- GPT --------------------------------------------------------------------------------------------------------------


def _find_gpt(read: Read, disk_size: int) -> tuple[int, bytes, int]:
    """Size of a sector, entries, and size of an entry: of the first table, else of its copy at the end of the disk."""
    for sector in _SECTORS:
        for place in (sector, disk_size - sector):
            header = read(place, 512) if place > 0 else b""
            size, checksum = struct.unpack_from("<II", header.ljust(512, b"\0"), 12)
            if header[:8] != _GPT or not 92 <= size <= len(header):
                continue
            at, count, entry, entries_checksum = struct.unpack_from("<QIII", header, 72)
            if zlib.crc32(header[:16] + bytes(4) + header[20:size]) != checksum or count * entry > _LARGEST_GPT:
                continue
            entries = read(at * sector, count * entry)
            if entry >= 128 and zlib.crc32(entries) == entries_checksum:
                return sector, entries, entry
    raise FormatError(f"the disk's partition table (GPT) and its backup are damaged; {_REMEDY}")


def _list_gpt(sector: int, entries: bytes, entry: int) -> Iterator[Partition]:
    for number, at in enumerate(range(0, len(entries), entry), 1):
        kind, first, last = struct.unpack_from("<16s16x2Q", entries, at)
        if any(kind) and first <= last:
            yield Partition(number, first * sector, (last + 1 - first) * sector, _HOLDS.get(kind, ""))
