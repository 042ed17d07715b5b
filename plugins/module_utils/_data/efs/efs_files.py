# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The EFS files of an NTFS volume: which there are, which of them are wanted, and what they are called on this side.

Every stream of an encrypted file is a file here, called ``name:stream`` as Windows does it. A stream that is not
encrypted, beside others that are, is one too.

Names come from a volume that anybody may have made. A part of a path that would lead out of the folder, or that this
host's file systems do not take, is replaced by ``record-<number>``, and so is nothing else.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import efs_metadata
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_metadata import Holder
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.ntfs_record import (
    COMPRESSED,
    DATA,
    ENCRYPTED,
    LOGGED_STREAM,
    Attribute,
    Entry,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.ntfs_volume import Volume
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    DataDamaged,
    DataError,
    DataUnsupported,
    FormatError,
    NotEncrypted,
)

_NAME = "$EFS"
#: What the attribute's name begins with on the disk; its last letter may be where a block ends (``find_encrypted``).
_TRACE = _NAME[:3].encode("utf-16-le")
#: The limits for a path component and for a whole path, in bytes.
_LONGEST_PART = 255
_LONGEST_PATH = 3072
#: How many names a report lists, and how many characters of each.
_MOST_NAMED = 5
_LONGEST_NAME = 200
#: An image is considered crafted if the holes in all its files exceed this base plus this multiple of its size.
_MOST_HOLES = 1 << 34
_HOLES_EACH = 16
#: How often all files together may have the image's bytes: a few damaged ones that claim all of it hide no other.
_MAPPED_EACH = 4
_DRIVE = re.compile(r"[A-Za-z]:")
_PARTITION = re.compile(r"partition-[0-9]+")
#: The prefix of the collection's own hidden files.
_OURS = ".keyops-"


@dataclass(frozen=True)
class EncryptedFile:
    """An encrypted file, or a further stream of it.

    Attributes:
        number: of its record in the volume's table.
        path: the first of its names, from the root of the volume on.
        others: its other names (hard links).
        data: its content.
        modified: nanoseconds since 1970.
        holders: who can open it.
    """

    number: int
    path: tuple[str, ...]
    others: tuple[tuple[str, ...], ...]
    data: Attribute
    modified: int
    holders: tuple[Holder, ...] = field(repr=False)

    @property
    def name(self) -> str:
        """As reports name it."""
        return "/".join(self.path)

    @property
    def is_encrypted(self) -> bool:
        """Whether this stream is: a file may have others."""
        return bool(self.data.flags & ENCRYPTED)


@dataclass(frozen=True)
class Unreadable:
    """An encrypted file, or a stream of it, that cannot be read."""

    number: int
    path: tuple[str, ...]
    error: DataError

    @property
    def name(self) -> str:
        """As reports name it."""
        return "/".join(self.path) or f"record-{self.number}"


def find(volume: Volume) -> Iterator[list[EncryptedFile | Unreadable]]:
    """The encrypted files of the volume with their streams, in the order of its table."""
    for record_number in volume.find_encrypted(_TRACE):
        streams = read(volume, record_number)
        if streams:
            yield streams


def read(volume: Volume, record_number: int) -> list[EncryptedFile | Unreadable]:
    """The streams of an encrypted file, its content first; none when the record is something else."""
    first_path: tuple[str, ...] = ()
    try:
        entry = volume.entry(record_number)
        paths = sorted(volume.paths(entry))
        if not paths:
            paths = [("?", f"record-{record_number}")]
        first_path = paths[0]

        if entry.folder:  # a directory has EFS metadata only so that new files in it are encrypted
            return []
        metadata = entry.find(LOGGED_STREAM, _NAME)
        data_attributes = [attribute for attribute in entry.attributes if attribute.kind == DATA]
        data_attributes.sort(key=lambda attribute: attribute.name)
        if metadata is None:
            if any(attribute.flags & ENCRYPTED for attribute in data_attributes):
                raise DataDamaged("its EFS metadata is missing from the master file table")
            return []
        if not data_attributes or data_attributes[0].name:  # the main stream has no name
            raise DataDamaged("its content is missing from the master file table")

        encoded_metadata = volume.read(metadata, efs_metadata.LONGEST)
        holders = tuple(efs_metadata.read_holders(encoded_metadata))
        return [_read_stream(volume, entry, paths, holders, data) for data in data_attributes]
    except DataError as error:
        return [Unreadable(record_number, first_path, error)]
    except FormatError as error:
        return [Unreadable(record_number, first_path, DataDamaged(str(error)))]


def _read_stream(
    volume: Volume, entry: Entry, paths: list[tuple[str, ...]], holders: tuple[Holder, ...], data: Attribute
) -> EncryptedFile | Unreadable:
    stream_paths = paths
    if data.name:
        stream_paths = [(*directories, f"{name}:{data.name}") for *directories, name in paths]
    file = EncryptedFile(entry.number, stream_paths[0], tuple(stream_paths[1:]), data, entry.modified(), holders)

    problem = _find_problem(volume, file)
    if problem is not None:
        return Unreadable(file.number, file.path, problem)
    return file


def _find_problem(volume: Volume, file: EncryptedFile) -> DataError | None:
    data = file.data
    if data.size and not file.is_encrypted and not data.name:
        return NotEncrypted("its content is not encrypted, although it has a key: copy it as it is")
    if data.value and file.is_encrypted:
        return DataUnsupported(
            "its content is resident in the master file table, which is unsupported for encrypted files"
        )
    if data.flags & COMPRESSED:
        return DataUnsupported("it is compressed, not encrypted: copy it as it is")
    if data.size > max(volume.size, volume.available):
        return DataDamaged("its recorded size exceeds the size of the volume")
    if len(file.name.encode("utf-8", "replace")) > _LONGEST_PATH:
        return DataUnsupported("its path is too long for this host's file systems")
    return None


class Room:
    """What the files of an image may take together, whatever its tables say: what is in the image, and few holes."""

    def __init__(self, image_size: int) -> None:
        self._mapped = _MAPPED_EACH * image_size
        self._holes = _MOST_HOLES + _HOLES_EACH * image_size

    def problem(self, volume: Volume, file: EncryptedFile) -> str:
        """Why the next file, which is in this volume, may not be written; empty when it may."""
        try:
            volume.mapped(file.data)  # raises FormatError if the data runs are larger than the image
            extents = list(volume.extents(file.data))
        except FormatError as error:
            return str(error)

        hole_bytes = 0
        stored_bytes = 0
        for volume_offset, length in extents:
            if volume_offset is None:
                hole_bytes += length
            else:
                stored_bytes += length
        if stored_bytes > self._mapped:
            return "according to the master file table, it overlaps other files"
        if hole_bytes > self._holes:
            return "it has too many sparse ranges; the volume may be crafted"

        self._mapped -= stored_bytes
        self._holes -= hole_bytes
        return ""


class Wanted:
    """The files and folders that were asked for; none: everything. Upper and lower case are the same, as on Windows."""

    def __init__(self, names: Sequence[str]) -> None:
        """
        Args:
            names: as people write them; on a disk, the partition may stand in front (``partition-2/Users``).
        """
        self._missing = {name: _split_path(name) for name in names}
        self._all = list(self._missing.values())

    def has(self, file: EncryptedFile | Unreadable, partition: str = "") -> bool:
        """Whether it is wanted; with a file, its further streams are."""
        if not self._all:
            return True

        matches = set()
        for path in _list_selecting_paths(file, partition):
            folded = tuple(component.casefold() for component in path)
            for requested in self._all:
                if folded[: len(requested)] == requested:
                    matches.add(requested)

        self._missing = {name: path for name, path in self._missing.items() if path not in matches}
        return bool(matches)

    def has_partition(self, partition: str) -> bool:
        """Whether something in this partition may be wanted."""
        self._missing = {name: path for name, path in self._missing.items() if path != (partition,)}
        if not self._all:
            return True
        return any(path[:1] == (partition,) or not _is_partition(path) for path in self._all)

    def missing(self) -> list[str]:
        """The names that no file had."""
        return list(self._missing)


def _list_selecting_paths(file: EncryptedFile | Unreadable, partition: str) -> list[tuple[str, ...]]:
    """Return each path of an EFS file with and without the stream name, and with and without the partition."""
    own_paths = [file.path]
    if isinstance(file, EncryptedFile):
        own_paths.extend(file.others)

    paths = list(own_paths)
    for *directories, name in own_paths:
        if ":" in name:
            file_name, _colon, _stream_name = name.partition(":")
            paths.append((*directories, file_name))

    if partition:
        paths += [(partition, *path) for path in paths]
    return paths


def _is_partition(path: tuple[str, ...]) -> bool:
    return bool(path) and _PARTITION.fullmatch(path[0]) is not None


def _split_path(path: str) -> tuple[str, ...]:
    """A path as people write it, with slashes or backslashes, with a drive or without."""
    components = [component for component in path.replace("\\", "/").split("/") if component]
    if components and _DRIVE.fullmatch(components[0]):
        del components[0]
    return tuple(component.casefold() for component in components)


def choose_relative_path(file: EncryptedFile) -> str:
    """Where it goes below the destination."""
    components = []
    for component in file.path:
        if _is_safe(component):
            components.append(component)
        else:
            components.append(f"record-{file.number}")
    return "/".join(components)


def _is_safe(component: str) -> bool:
    if component in ("", ".", "..") or "/" in component or "\0" in component or component.startswith(_OURS):
        return False
    return len(component.encode("utf-8", "surrogatepass")) <= _LONGEST_PART


def in_short(names: Sequence[str]) -> str:
    """Some of the names, as people read them; a crafted volume may have very many long ones."""
    summary = ", ".join(name[:_LONGEST_NAME] for name in names[:_MOST_NAMED])
    if len(names) > _MOST_NAMED:
        summary += f" and {len(names) - _MOST_NAMED} more"
    return summary
