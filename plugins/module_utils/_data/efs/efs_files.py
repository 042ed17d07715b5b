# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the EFS files of an NTFS volume, select the requested ones, and choose the paths of their outputs.

Each data stream of an encrypted file counts as a file, named ``name:stream`` as on Windows. This includes an
unencrypted stream of a file whose other streams are encrypted.

File names come from a volume that an attacker may have crafted. A path component is replaced by ``record-<number>`` if,
and only if, it would lead out of the destination, is reserved for the collection's own files, or is invalid on this
host's file systems.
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
#: The bytes to search for in the master file table. The name's last letter is left out, because it may be at the end
#: of a 512-byte block, where NTFS stores an update sequence number instead.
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
#: All files together may claim this multiple of the image's size, so that a few damaged files that each claim the whole
#: image do not block the others.
_MAPPED_EACH = 4
_DRIVE = re.compile(r"[A-Za-z]:")
_PARTITION = re.compile(r"partition-[0-9]+")
#: The prefix of the collection's own hidden files.
_OURS = ".keyops-"


@dataclass(frozen=True)
class EncryptedFile:
    """One data stream of an EFS file: its main content, or an alternate stream.

    Attributes:
        number: The number of the file's record in the master file table.
        path: The components of the file's first path in sorted order, from the root of the volume.
        others: The file's other paths (hard links).
        data: The data attribute of this stream.
        modified: The modification time in nanoseconds since 1970.
        holders: The users and data recovery agents who can decrypt the file.
    """

    number: int
    path: tuple[str, ...]
    others: tuple[tuple[str, ...], ...]
    data: Attribute
    modified: int
    holders: tuple[Holder, ...] = field(repr=False)

    @property
    def name(self) -> str:
        """The file's path as reports show it."""
        return "/".join(self.path)

    @property
    def is_encrypted(self) -> bool:
        """Whether this stream is encrypted. An EFS file may also have unencrypted streams."""
        return bool(self.data.flags & ENCRYPTED)


@dataclass(frozen=True)
class Unreadable:
    """An EFS file, or one of its data streams, that cannot be read."""

    number: int
    path: tuple[str, ...]
    error: DataError

    @property
    def name(self) -> str:
        """The file's path as reports show it, or its record number if the path is unknown."""
        return "/".join(self.path) or f"record-{self.number}"


def find(volume: Volume) -> Iterator[list[EncryptedFile | Unreadable]]:
    """Yield the data streams of each EFS file of a volume, in the order of the master file table."""
    for record_number in volume.find_encrypted(_TRACE):
        streams = read(volume, record_number)
        if streams:
            yield streams


def read(volume: Volume, record_number: int) -> list[EncryptedFile | Unreadable]:
    """Return the data streams of the EFS file in an MFT record, the main one first; none for any other record."""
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
    """Describe one data stream of an EFS file, or the reason why the stream cannot be recovered."""
    stream_paths = paths
    if data.name:
        stream_paths = [(*directories, f"{name}:{data.name}") for *directories, name in paths]
    file = EncryptedFile(entry.number, stream_paths[0], tuple(stream_paths[1:]), data, entry.modified(), holders)

    problem = _find_problem(volume, file)
    if problem is not None:
        return Unreadable(file.number, file.path, problem)
    return file


def _find_problem(volume: Volume, file: EncryptedFile) -> DataError | None:
    """Return the error that prevents the recovery of an EFS file's data stream, or None if there is none."""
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
    """The limits for the total stored bytes and holes of all outputs of an image, whatever its tables claim."""

    def __init__(self, image_size: int) -> None:
        self._mapped = _MAPPED_EACH * image_size
        self._holes = _MOST_HOLES + _HOLES_EACH * image_size

    def problem(self, volume: Volume, file: EncryptedFile) -> str:
        """Charge a file's size to the image's output limits and return "", or return why it may not be written."""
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
    """The requested files and directories, compared without regard to case, as on Windows."""

    def __init__(self, names: Sequence[str]) -> None:
        """Parse the requested paths.

        Args:
            names: The paths as the user wrote them; none selects every file. On a disk, a path may start with the
                partition, as in ``partition-2/Users``.
        """
        self._missing = {name: _split_path(name) for name in names}
        self._all = list(self._missing.values())

    def has(self, file: EncryptedFile | Unreadable, partition: str = "") -> bool:
        """Return whether an EFS file was requested, and mark the requested paths that match it as found.

        A file's path also selects its alternate data streams.
        """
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
        """Return whether a partition may contain requested files, and mark a request for all of it as found."""
        self._missing = {name: path for name, path in self._missing.items() if path != (partition,)}
        if not self._all:
            return True
        return any(path[:1] == (partition,) or not _is_partition(path) for path in self._all)

    def missing(self) -> list[str]:
        """Return the requested paths that have matched nothing so far."""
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
    """Return whether the first component of a path has the form ``partition-<number>``."""
    return bool(path) and _PARTITION.fullmatch(path[0]) is not None


def _split_path(path: str) -> tuple[str, ...]:
    """Split a path at slashes and backslashes into case-folded components, without any drive letter."""
    components = [component for component in path.replace("\\", "/").split("/") if component]
    if components and _DRIVE.fullmatch(components[0]):
        del components[0]
    return tuple(component.casefold() for component in components)


def choose_relative_path(file: EncryptedFile) -> str:
    """Return the path of an EFS file's output below the destination, with unsafe components replaced."""
    components = []
    for component in file.path:
        if _is_safe(component):
            components.append(component)
        else:
            components.append(f"record-{file.number}")
    return "/".join(components)


def _is_safe(component: str) -> bool:
    """Return whether a file name from an untrusted volume is valid, is not reserved, and stays in its directory."""
    if component in ("", ".", "..") or "/" in component or "\0" in component or component.startswith(_OURS):
        return False
    return len(component.encode("utf-8", "surrogatepass")) <= _LONGEST_PART


def in_short(names: Sequence[str]) -> str:
    """Join the first few names, shortened, for a report. A crafted volume may have very many long names."""
    summary = ", ".join(name[:_LONGEST_NAME] for name in names[:_MOST_NAMED])
    if len(names) > _MOST_NAMED:
        summary += f" and {len(names) - _MOST_NAMED} more"
    return summary
