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
_LONGEST_PART = 255
_LONGEST_PATH = 3072
_MOST_NAMED = 5
_LONGEST_NAME = 200
#: Bytes of holes in all files, beyond which an image must be crafted: and for each byte of it.
_MOST_HOLES, _HOLES_EACH = 1 << 34, 16
#: How often all files together may have the image's bytes: a few damaged ones that claim all of it hide no other.
_MAPPED_EACH = 4
_DRIVE = re.compile(r"[A-Za-z]:")
_PARTITION = re.compile(r"partition-[0-9]+")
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
    for number in volume.find_encrypted(_TRACE):
        if streams := read(volume, number):
            yield streams


def read(volume: Volume, number: int) -> list[EncryptedFile | Unreadable]:
    """The streams of an encrypted file, its content first; none when the record is something else."""
    paths: list[tuple[str, ...]] = []
    try:
        entry = volume.entry(number)
        paths = sorted(volume.paths(entry)) or [("?", f"record-{number}")]
        metadata = entry.find(LOGGED_STREAM, _NAME)
        contents = sorted((item for item in entry.attributes if item.kind == DATA), key=lambda item: item.name)
        # A folder has the attribute so that new files in it are encrypted.
        if entry.folder or (metadata is None and not any(item.flags & ENCRYPTED for item in contents)):
            return []
        if metadata is None:
            raise DataDamaged("its EFS metadata is missing from the master file table")
        if not contents or contents[0].name:
            raise DataDamaged("its content is missing from the master file table")
        holders = tuple(efs_metadata.read_holders(volume.read(metadata, efs_metadata.LONGEST)))
        return [_read_stream(volume, entry, paths, holders, data) for data in contents]
    except DataError as error:
        return [Unreadable(number, paths[0] if paths else (), error)]
    except FormatError as error:
        return [Unreadable(number, paths[0] if paths else (), DataDamaged(str(error)))]


def _read_stream(
    volume: Volume, entry: Entry, paths: list[tuple[str, ...]], holders: tuple[Holder, ...], data: Attribute
) -> EncryptedFile | Unreadable:
    named = [(*folders, f"{name}:{data.name}" if data.name else name) for *folders, name in paths]
    file = EncryptedFile(entry.number, named[0], tuple(named[1:]), data, entry.modified(), holders)
    problem = _find_problem(volume, file)
    return Unreadable(file.number, file.path, problem) if problem else file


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
            volume.mapped(file.data)
            extents = list(volume.extents(file.data))
        except FormatError as error:
            return str(error)
        holes = sum(length for place, length in extents if place is None)
        mapped = sum(length for place, length in extents if place is not None)
        if mapped > self._mapped:
            return "according to the master file table, it overlaps other files"
        if holes > self._holes:
            return "it has too many sparse ranges; the volume may be crafted"
        self._mapped, self._holes = self._mapped - mapped, self._holes - holes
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
        paths = [file.path, *(file.others if isinstance(file, EncryptedFile) else ())]
        paths += [(*folders, name.partition(":")[0]) for *folders, name in paths if ":" in name]
        paths += [(partition, *path) for path in paths if partition]
        folded = [tuple(part.casefold() for part in path) for path in paths]
        hits = {wanted for wanted in self._all for path in folded if path[: len(wanted)] == wanted}
        self._missing = {name: parts for name, parts in self._missing.items() if parts not in hits}
        return bool(hits)

    def has_partition(self, partition: str) -> bool:
        """Whether something in this partition may be wanted."""
        self._missing = {name: parts for name, parts in self._missing.items() if parts != (partition,)}
        return not self._all or any(parts[:1] == (partition,) or not _is_partition(parts) for parts in self._all)

    def missing(self) -> list[str]:
        """The names that no file had."""
        return list(self._missing)


def _is_partition(parts: tuple[str, ...]) -> bool:
    return bool(parts) and _PARTITION.fullmatch(parts[0]) is not None


def _split_path(name: str) -> tuple[str, ...]:
    """A path as people write it, with slashes or backslashes, with a drive or without."""
    parts = [part for part in name.replace("\\", "/").split("/") if part]
    return tuple(part.casefold() for part in (parts[1:] if parts and _DRIVE.fullmatch(parts[0]) else parts))


def choose_relative_path(file: EncryptedFile) -> str:
    """Where it goes below the destination."""
    return "/".join(part if _is_safe(part) else f"record-{file.number}" for part in file.path)


def _is_safe(part: str) -> bool:
    if part in ("", ".", "..") or "/" in part or "\0" in part or part.startswith(_OURS):
        return False
    return len(part.encode("utf-8", "surrogatepass")) <= _LONGEST_PART


def in_short(names: Sequence[str]) -> str:
    """Some of the names, as people read them; a crafted volume may have very many long ones."""
    more = f" and {len(names) - _MOST_NAMED} more" if len(names) > _MOST_NAMED else ""
    return ", ".join(name[:_LONGEST_NAME] for name in names[:_MOST_NAMED]) + more
