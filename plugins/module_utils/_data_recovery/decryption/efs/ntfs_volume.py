# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A read-only NTFS reader, limited to what finding files requires: the master file table (MFT), attributes and names.

The volume may be damaged or crafted. Every traversal terminates, no read goes beyond the image, and an invalid record
is an error only for that record. The sizes that the volume claims are not trusted: the work is linear in the size of
the image, and no file may claim more stored bytes than the image has. Directory indexes, the journal and compressed
data are not needed, and are not read.
"""

from __future__ import annotations

import bisect
import contextlib
import itertools
import os
import struct
from collections.abc import Iterator

from ...._base.errors import FormatError
from . import disk_image, ntfs_record
from .ntfs_record import ATTRIBUTE_LIST, DATA, FILE_NAME, Attribute, DataRun, Entry

#: The record number of the root directory.
_ROOT_RECORD = 5
_BOOT_SECTOR_SIZE = 512
#: How many bytes are read or searched at once; a multiple of every record size.
_CHUNK_SIZE = 1 << 20
_MAX_ATTRIBUTE_LIST_SIZE = 1 << 20
_MAX_DIRECTORY_DEPTH = 256
#: Limits for crafted volumes: how many extension records may be read to locate the MFT, and then per record of the MFT.
_BASE_EXTENSION_READS = 4096
_EXTENSION_READS_PER_RECORD = 32
#: All attribute lists that are read may total this multiple of the image's size. A file is read more than once.
_ATTRIBUTE_LIST_FACTOR = 8


class Volume:
    """An NTFS volume in an open image file or block device, which may hold a whole disk.

    Attributes:
        available: How many bytes of the volume the image contains.
        size: The size in bytes according to the boot sector. A truncated image contains less.
        cluster_size: The cluster size in bytes.
    """

    def __init__(self, descriptor: int, start: int, size: int) -> None:
        """Read the first sector of an NTFS volume, and locate the table that has a record for each of its files.

        Args:
            descriptor: The open image or block device.
            start: The byte offset of the volume in the image.
            size: How many bytes of the volume the image contains.

        Raises:
            FormatError: The volume is not a valid NTFS volume.
        """
        self._descriptor = descriptor
        self._start = start
        self.available = size

        boot_sector = self._read_boot_sector()
        sector_size, encoded_cluster_size = struct.unpack_from("<HB", boot_sector, 0x0B)
        sector_count, mft_cluster = struct.unpack_from("<QQ", boot_sector, 0x28)
        (encoded_record_size,) = struct.unpack_from("<b", boot_sector, 0x40)
        self.cluster_size = _decode_cluster_size(encoded_cluster_size, sector_size)
        self._record_size = _decode_record_size(encoded_record_size, self.cluster_size)
        if sector_size not in (512, 1024, 2048, 4096) or not 512 <= self.cluster_size <= 1 << 21:
            raise FormatError("the boot sector of the volume is damaged: invalid cluster size")
        if self._record_size not in (1024, 2048, 4096):
            raise FormatError("the boot sector of the volume is damaged: invalid record size")
        self.size = sector_count * sector_size

        #: By record number, a directory's parent and name; None if they cannot be read.
        self._directories: dict[int, tuple[int, str] | None] = {}
        self._extension_reads_left = _BASE_EXTENSION_READS
        self._attribute_list_bytes_left = _ATTRIBUTE_LIST_FACTOR * self.available
        self._locate_mft(mft_cluster)

    def _read_boot_sector(self) -> bytes:
        """Return the NTFS boot sector, or else its backup in the last sector of the partition."""
        for offset in (0, self.available - 512, self.available - 4096):
            if 0 <= offset <= self.available - _BOOT_SECTOR_SIZE:
                boot_sector = self.read_at(offset, _BOOT_SECTOR_SIZE)
                if disk_image.is_ntfs(boot_sector):
                    return boot_sector
        raise FormatError("it is not an NTFS volume")

    def _locate_mft(self, first_cluster: int) -> None:
        """Find and remember the disk ranges that hold the master file table (MFT), which lists an NTFS volume's files.

        The table's first record, at the allocation unit ``first_cluster``, says where the rest is stored.
        """
        # At first, only the position of record 0 is known.
        record_size = self._record_size
        first_run = DataRun(first_cluster, record_size // self.cluster_size + 1)
        self._set_mft(Attribute(DATA, "", 0, record_size, record_size, runs=(first_run,)))

        # Record 0 describes the first part of the table.
        attributes = ntfs_record.assemble_attributes(ntfs_record.read_fragments(self._read_record(0)))
        self._set_mft(self._find_mft_data(attributes))

        # That part contains any extension records of record 0, which describe the rest.
        attributes = self.read_entry(0).attributes
        self._set_mft(self._find_mft_data(attributes))

        record_count = self.count_stored_bytes(self._mft) // record_size
        self._extension_reads_left += _EXTENSION_READS_PER_RECORD * record_count

    def _set_mft(self, mft: Attribute) -> None:
        """Remember where the NTFS file table (MFT) is stored, and index its disk ranges so that records can be read.

        ``mft`` has the table's size and its disk ranges.
        """
        self._mft = mft
        #: For each extent, its offset in the table, its offset in the volume (None for a hole), and its length.
        self._mft_extents: list[tuple[int, int | None, int]] = []
        mft_offset = 0
        with contextlib.suppress(FormatError):  # a missing extent is reported only when one of its records is read
            for volume_offset, length in self.walk_extents(mft):
                self._mft_extents.append((mft_offset, volume_offset, length))
                mft_offset += length
        self._mft_extent_starts = [start for start, _volume_offset, _length in self._mft_extents]

    def _find_mft_data(self, attributes: tuple[Attribute, ...]) -> Attribute:
        """Return the size and disk ranges of the NTFS file table (MFT), or raise FormatError if they are implausible.

        The table describes itself as a file in its first record; ``attributes`` are the parsed parts of that record.
        """
        data = None
        for attribute in attributes:
            if attribute.kind == DATA and not attribute.name:
                data = attribute
                break

        if data is None or data.value is not None or data.size > max(self.available, self.size):
            raise FormatError("the master file table is damaged: its first record does not give its location")
        if any(run.start is None for run in data.runs):
            raise FormatError("the master file table is damaged: its first record marks it as sparse")
        self.count_stored_bytes(data)  # raises FormatError if the data runs are larger than the image
        return data

    def count_stored_bytes(self, attribute: Attribute) -> int:
        """Return how many bytes of the disk image an NTFS attribute, such as a file's content, occupies.

        Sparse ranges, and ranges beyond the end of a truncated image, do not count.

        Raises:
            FormatError: The total exceeds the size of the image, so the attribute's disk ranges overlap.
        """
        total = 0
        for run in attribute.runs:
            if run.start is not None:
                bytes_to_image_end = self.available - run.start * self.cluster_size
                total += max(0, min(run.count * self.cluster_size, bytes_to_image_end))
            if total > self.available:
                raise FormatError("it is damaged: its data runs overlap")
        return total

    # --- Content ---------------------------------------------------------------------------------------------------

    def read_attribute(self, attribute: Attribute, max_size: int) -> bytes:
        """Return all bytes of a small NTFS attribute (one part of a file), such as the file's encryption metadata.

        Raises:
            FormatError: The attribute is larger than ``max_size`` bytes, or a part of it is missing.
        """
        if attribute.size > max_size:
            raise FormatError(f"an attribute of {attribute.size} bytes is too large for its type")
        if attribute.value is not None:
            return attribute.value
        return b"".join(self.stream_attribute(attribute))

    def stream_attribute(self, attribute: Attribute) -> Iterator[bytes]:
        """Read an NTFS attribute, such as a file's content, from its disk ranges, and yield it in chunks.

        Sparse ranges give zeros. Space that is allocated but was never written is returned as it is on disk.

        Raises:
            FormatError: A part of the content is not in the image.
        """
        for volume_offset, length in self.walk_extents(attribute):
            for start in range(0, length, _CHUNK_SIZE):
                size = min(_CHUNK_SIZE, length - start)
                if volume_offset is None:
                    yield bytes(size)
                else:
                    yield self.read_at(volume_offset + start, size)

    def walk_extents(self, attribute: Attribute) -> Iterator[tuple[int | None, int]]:
        """Yield the volume offset and byte length of each disk range of an NTFS attribute, such as a file's content.

        The offset is None for a sparse range, and the ranges end at the attribute's size. A small attribute that is
        stored in the volume's file table itself has no ranges.

        Raises:
            FormatError: The ranges are shorter than the attribute.
        """
        remaining = attribute.size if attribute.value is None else 0
        for run in attribute.runs:
            length = min(remaining, run.count * self.cluster_size)
            if length <= 0:
                continue
            if run.start is None:
                yield None, length
            else:
                yield run.start * self.cluster_size, length
            remaining -= length
        if remaining > 0:
            raise FormatError("it is damaged: its data runs are incomplete")

    def read_at(self, offset: int, size: int) -> bytes:
        """Read exactly ``size`` bytes at an offset of the volume.

        Raises:
            FormatError: The image is too short, or cannot be read.
        """
        available_size = max(0, min(size, self.available - offset))
        try:
            content = os.pread(self._descriptor, available_size, self._start + offset)
        except (OSError, OverflowError, ValueError) as error:
            raise FormatError(f"the volume cannot be read at byte {offset}") from error
        if len(content) != size:
            raise FormatError(f"the image ends at byte {self.available}, before the requested data")
        return content

    # --- Records ---------------------------------------------------------------------------------------------------

    def _read_record(self, number: int) -> bytes:
        """Return the record with this number in the NTFS file table, which has the metadata of a file.

        The check values by which NTFS detects torn writes are verified, and replaced by the original bytes.
        """
        content = self._read_mft_range(number * self._record_size, self._record_size)
        if len(content) != self._record_size:
            raise FormatError(f"record {number} of the volume is not in the image")
        return ntfs_record.apply_fixups(content)

    def _read_mft_range(self, mft_offset: int, size: int) -> bytes:
        """Read ``size`` bytes at an offset of the NTFS file table (MFT), or fewer if the disk image lacks some."""
        content = b""
        extents = itertools.islice(self._mft_extents, self._find_mft_extent(mft_offset), None)
        with contextlib.suppress(FormatError):
            for extent_start, volume_offset, length in extents:
                offset_in_extent = mft_offset + len(content) - extent_start
                read_size = min(length - offset_in_extent, size - len(content))
                if read_size <= 0:
                    break
                if volume_offset is None:
                    content += bytes(read_size)
                else:
                    content += self.read_at(volume_offset + offset_in_extent, read_size)
        return content

    def _find_mft_extent(self, mft_offset: int) -> int:
        """Return the index of the disk range that holds this byte offset of the fragmented NTFS file table (MFT)."""
        return max(0, bisect.bisect_right(self._mft_extent_starts, mft_offset) - 1)

    def read_entry(self, number: int) -> Entry:
        """Return the names and other metadata of the file or directory with this number in the NTFS file table.

        Metadata that overflows into further records of the table is included.

        Raises:
            FormatError: The record is unused or damaged, or only continues another record.
        """
        base_record = self._read_record(number)
        in_use, is_directory, base_number = ntfs_record.read_header(base_record)
        if not in_use or base_number:
            raise FormatError(f"record {number} of the volume is not a file")

        fragments = ntfs_record.read_fragments(base_record)
        for extension_number in self._find_extension_records(fragments, number):
            self._extension_reads_left -= 1
            if self._extension_reads_left < 0:
                raise FormatError("the records of the volume have too many references to each other")
            extension = self._read_record(extension_number)
            _in_use, _is_directory, base_number = ntfs_record.read_header(extension)
            if base_number == number:
                fragments += ntfs_record.read_fragments(extension)

        names = []
        for fragment in fragments:
            if fragment.kind == FILE_NAME:
                parent_and_name = ntfs_record.parse_file_name(fragment.value or b"")
                if parent_and_name is not None:
                    names.append(parent_and_name)
        return Entry(number, is_directory, ntfs_record.assemble_attributes(fragments), tuple(names))

    def _find_extension_records(self, fragments: list[ntfs_record.AttributeFragment], base_number: int) -> list[int]:
        """Return the numbers of the further records of the NTFS file table that a file's metadata overflows into.

        ``fragments`` are the parsed parts of the file's main record, whose number is ``base_number``.
        """
        list_fragments = [fragment for fragment in fragments if fragment.kind == ATTRIBUTE_LIST]
        if not list_fragments:
            return []

        attribute_list = ntfs_record.assemble_attributes(list_fragments)[0]
        self._attribute_list_bytes_left -= attribute_list.size
        if self._attribute_list_bytes_left < 0:
            raise FormatError("the attribute lists of the volume are larger than the volume")
        return ntfs_record.list_extension_records(
            self.read_attribute(attribute_list, _MAX_ATTRIBUTE_LIST_SIZE), base_number
        )

    def find_encrypted(self, pattern: bytes) -> Iterator[int]:
        """Search the NTFS file table for files that may be EFS-encrypted, and yield each one's number once, in order.

        Such a file is flagged as encrypted, or its metadata contains ``pattern``, the start of the name under which EFS
        stores its keys. NTFS puts a check value into the last two bytes of each 512-byte block, so the pattern is not
        found where it overlaps them. Unreadable parts of the table are skipped, and the rest is still searched.
        """
        yielded: set[int] = set()
        record_size = self._record_size
        for mft_offset in self._walk_mft_chunks():
            chunk = self._read_mft_range(mft_offset, min(_CHUNK_SIZE, self._mft.size - mft_offset))
            indexes = set(_find_records_with(chunk, pattern, record_size))
            indexes.update(ntfs_record.find_flagged_as_encrypted(chunk, record_size))

            for index in sorted(indexes):
                record = chunk[index * record_size : (index + 1) * record_size]
                in_use, _is_directory, number = ntfs_record.read_header(record)
                if not number:  # this is itself a base record
                    number = mft_offset // record_size + index
                if in_use and number not in yielded:
                    yielded.add(number)
                    yield number

    def _walk_mft_chunks(self) -> Iterator[int]:
        """Yield the offset of each 1 MiB chunk of the NTFS file table (MFT) that is at least partly in the disk image.

        The offsets are relative to the table, and in ascending order.
        """
        next_chunk = 0
        for mft_offset, volume_offset, length in self._mft_extents:
            if volume_offset is None:
                continue
            stored_length = min(length, self.available - volume_offset)
            if stored_length <= 0:
                continue

            end = mft_offset + stored_length
            start_rounded_down = mft_offset // _CHUNK_SIZE * _CHUNK_SIZE
            end_rounded_up = -(-end // _CHUNK_SIZE) * _CHUNK_SIZE
            yield from range(max(next_chunk, start_rounded_down), end, _CHUNK_SIZE)
            next_chunk = max(next_chunk, end_rounded_up)

    # --- Names -----------------------------------------------------------------------------------------------------

    def list_paths(self, entry: Entry) -> list[tuple[str, ...]]:
        """Return each path of a file as a tuple of names. A path that does not reach the root starts with ``?``."""
        return [(*self._find_directory_path(parent), name) for parent, name in entry.names]

    def _find_directory_path(self, number: int) -> tuple[str, ...]:
        """Return the path, as a tuple of names, of the directory with this number in the NTFS file table.

        If an ancestor cannot be determined, the path starts with ``?``.
        """
        names: list[str] = []
        while number != _ROOT_RECORD:
            parent_and_name = self._find_parent_and_name(number)
            if parent_and_name is None or len(names) >= _MAX_DIRECTORY_DEPTH:
                return ("?", *reversed(names))
            number, name = parent_and_name
            names.append(name)
        return tuple(reversed(names))

    def _find_parent_and_name(self, number: int) -> tuple[int, str] | None:
        """Return the parent's number and the name of the directory with this number in the NTFS file table.

        Return None if that entry is unreadable or not a directory. The result is cached.
        """
        if number not in self._directories:
            parent_and_name = None
            try:
                entry = self.read_entry(number)
                if entry.is_directory and entry.names:
                    parent_and_name = entry.names[0]
            except FormatError:
                pass  # the directory is lost, but its files are still recovered
            self._directories[number] = parent_and_name
        return self._directories[number]


def _decode_cluster_size(encoded: int, sector_size: int) -> int:
    """Return the size in bytes of an NTFS volume's allocation unit, from the byte that encodes it in the boot sector.

    A value up to 128 is a number of sectors. A higher one means ``2 ** (256 - encoded)`` sectors.
    """
    if encoded <= 0x80:
        return sector_size * encoded
    return sector_size * (1 << min(256 - encoded, 16))


def _decode_record_size(encoded: int, cluster_size: int) -> int:
    """Return the size in bytes of a record of the NTFS file table, from the byte that encodes it in the boot sector.

    A positive value counts allocation units of ``cluster_size`` bytes. Any other means ``2 ** -encoded`` bytes.
    """
    if encoded > 0:
        return encoded * cluster_size
    return 1 << min(-encoded, 16)


def _find_records_with(chunk: bytes, pattern: bytes, record_size: int) -> Iterator[int]:
    """Yield the index of each complete fixed-size record in ``chunk`` that contains the bytes ``pattern``."""
    offset = chunk.find(pattern)
    while 0 <= offset < len(chunk) // record_size * record_size:
        index = offset // record_size
        yield index
        offset = chunk.find(pattern, (index + 1) * record_size)
