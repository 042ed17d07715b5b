# Copyright: keyops.lifecycle contributors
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

from ...._base.errors import DataDamaged, DataError, DataUnsupported, FormatError, NotEncrypted
from ...._base.formats.names import join_first
from . import efs_metadata
from .efs_metadata import KeyHolder
from .ntfs_record import COMPRESSED, DATA, ENCRYPTED, LOGGED_STREAM, Attribute, Entry
from .ntfs_volume import Volume

_EFS_ATTRIBUTE_NAME = "$EFS"
#: The bytes to search for in the master file table. The name's last letter is left out, because it may be at the end
#: of a 512-byte block, where NTFS stores an update sequence number instead.
_SEARCH_PATTERN = _EFS_ATTRIBUTE_NAME[:3].encode("utf-16-le")
#: The limits for a path component and for a whole path, in bytes.
_MAX_COMPONENT_SIZE = 255
_MAX_PATH_SIZE = 3072
#: How many names a report lists, and how many characters of each.
_MAX_LISTED_NAMES = 5
_MAX_LISTED_NAME_LENGTH = 200
#: An image is considered crafted if the holes in all its files exceed this base plus this multiple of its size.
_BASE_HOLE_BYTES = 1 << 34
_HOLE_BYTES_FACTOR = 16
#: All files together may claim this multiple of the image's size, so that a few damaged files that each claim the whole
#: image do not block the others.
_STORED_BYTES_FACTOR = 4
_DRIVE = re.compile(r"[A-Za-z]:")
_PARTITION = re.compile(r"partition-[0-9]+")
#: The prefix of the collection's own hidden files.
_RESERVED_PREFIX = ".keyops-"


@dataclass(frozen=True)
class EncryptedFile:
    """One data stream of an EFS file: its main content, or an alternate stream.

    Attributes:
        number: The number of the file's record in the master file table.
        path: The components of the file's first path in sorted order, from the root of the volume.
        other_paths: The file's other paths (hard links).
        data: The data attribute of this stream.
        mtime_ns: The modification time in nanoseconds since 1970.
        holders: The users and data recovery agents who can decrypt the file.
    """

    number: int
    path: tuple[str, ...]
    other_paths: tuple[tuple[str, ...], ...]
    data: Attribute
    mtime_ns: int
    holders: tuple[KeyHolder, ...] = field(repr=False)

    @property
    def name(self) -> str:
        """The file's path as reports show it."""
        return "/".join(self.path)

    @property
    def is_encrypted(self) -> bool:
        """Whether this content of an NTFS file is encrypted. A file can have several contents (data streams)."""
        return bool(self.data.flags & ENCRYPTED)


@dataclass(frozen=True)
class UnreadableFile:
    """An EFS file, or one of its data streams, that cannot be read."""

    number: int
    path: tuple[str, ...]
    error: DataError

    @property
    def name(self) -> str:
        """The file's path for reports, or ``record-<its number in the NTFS file table>`` if the path is unknown."""
        return "/".join(self.path) or f"record-{self.number}"


def find_encrypted_files(volume: Volume) -> Iterator[list[EncryptedFile | UnreadableFile]]:
    """Yield a list for each EFS-encrypted file of an NTFS volume, in the order of the volume's file table.

    The list describes the file's main content and any additional named contents (alternate data streams).
    """
    for record_number in volume.find_encrypted(_SEARCH_PATTERN):
        streams = read_streams(volume, record_number)
        if streams:
            yield streams


def read_streams(volume: Volume, record_number: int) -> list[EncryptedFile | UnreadableFile]:
    """Describe the contents of the EFS-encrypted file with this number in an NTFS volume's file table.

    The main content comes first, and then any additional named ones (alternate data streams). What cannot be read is an
    ``UnreadableFile`` with the error. The list is empty for a directory or an unencrypted file.
    """
    first_path: tuple[str, ...] = ()
    try:
        entry = volume.read_entry(record_number)
        paths = sorted(volume.list_paths(entry))
        if not paths:
            paths = [("?", f"record-{record_number}")]
        first_path = paths[0]

        if entry.is_directory:  # a directory has EFS metadata only so that new files in it are encrypted
            return []
        metadata = entry.find_attribute(LOGGED_STREAM, _EFS_ATTRIBUTE_NAME)
        data_attributes = [attribute for attribute in entry.attributes if attribute.kind == DATA]
        data_attributes.sort(key=lambda attribute: attribute.name)
        if metadata is None:
            if any(attribute.flags & ENCRYPTED for attribute in data_attributes):
                raise DataDamaged("its EFS metadata is missing from the master file table")
            return []
        if not data_attributes or data_attributes[0].name:  # the main stream has no name
            raise DataDamaged("its content is missing from the master file table")

        encoded_metadata = volume.read_attribute(metadata, efs_metadata.MAX_SIZE)
        holders = tuple(efs_metadata.read_key_holders(encoded_metadata))
        return [_describe_stream(volume, entry, paths, holders, data) for data in data_attributes]
    except DataError as error:
        return [UnreadableFile(record_number, first_path, error)]
    except FormatError as error:
        return [UnreadableFile(record_number, first_path, DataDamaged(str(error)))]


def _describe_stream(
    volume: Volume, entry: Entry, paths: list[tuple[str, ...]], holders: tuple[KeyHolder, ...], data: Attribute
) -> EncryptedFile | UnreadableFile:
    """Return the path, location and recipients of one content of an EFS-encrypted file, or why it is unreadable.

    An NTFS file can have additional named contents, whose paths end in ``:name``. ``data`` is the content, ``entry``
    the file's metadata, ``paths`` are its hard links, and ``holders`` the people to whom it is encrypted.
    """
    stream_paths = paths
    if data.name:
        stream_paths = [(*directories, f"{name}:{data.name}") for *directories, name in paths]
    file = EncryptedFile(entry.number, stream_paths[0], tuple(stream_paths[1:]), data, entry.read_mtime_ns(), holders)

    problem = _find_stream_problem(volume, file)
    if problem is not None:
        return UnreadableFile(file.number, file.path, problem)
    return file


def _find_stream_problem(volume: Volume, file: EncryptedFile) -> DataError | None:
    """Return the error that prevents decrypting a Windows EFS file, such as an impossible size, or else None."""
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
    if len(file.name.encode("utf-8", "replace")) > _MAX_PATH_SIZE:
        return DataUnsupported("its path is too long for this host's file systems")
    return None


class OutputBudget:
    """The limits for the total stored bytes and holes of all outputs of an image, whatever its tables claim."""

    def __init__(self, image_size: int) -> None:
        """Set the limits for the total data and sparse bytes to be extracted from a disk image of this size."""
        self._stored_bytes_left = _STORED_BYTES_FACTOR * image_size
        self._hole_bytes_left = _BASE_HOLE_BYTES + _HOLE_BYTES_FACTOR * image_size

    def try_reserve(self, volume: Volume, file: EncryptedFile) -> str:
        """Count an EFS file's size against the limits for all files extracted from one disk image.

        Return "" if the file may be written, or else the reason why not, which indicates a damaged or crafted volume.
        """
        try:
            volume.count_stored_bytes(file.data)  # raises FormatError if the data runs are larger than the image
            extents = list(volume.walk_extents(file.data))
        except FormatError as error:
            return str(error)

        hole_bytes = 0
        stored_bytes = 0
        for volume_offset, length in extents:
            if volume_offset is None:
                hole_bytes += length
            else:
                stored_bytes += length
        if stored_bytes > self._stored_bytes_left:
            return "according to the master file table, it overlaps other files"
        if hole_bytes > self._hole_bytes_left:
            return "it has too many sparse ranges; the volume may be crafted"

        self._stored_bytes_left -= stored_bytes
        self._hole_bytes_left -= hole_bytes
        return ""


class FileSelection:
    """The requested files and directories, compared without regard to case, as on Windows."""

    def __init__(self, names: Sequence[str]) -> None:
        """Parse the paths of the files and directories that the user wants decrypted from an NTFS volume.

        Args:
            names: The paths as the user wrote them; an empty list selects every file. On a disk, a path may start with
                the partition, as in ``partition-2/Users``.
        """
        self._unmatched = {name: _split_path(name) for name in names}
        self._requested = list(self._unmatched.values())

    def match_file(self, file: EncryptedFile | UnreadableFile, partition: str = "") -> bool:
        """Return whether the user asked to decrypt this EFS file, and mark the user's paths that match it as found.

        ``partition`` is the name of the file's partition, such as ``partition-2``, or "". A path also selects the
        file's additional named contents (``file:name``).
        """
        if not self._requested:
            return True

        matches = set()
        for path in _list_selecting_paths(file, partition):
            folded = tuple(component.casefold() for component in path)
            for requested in self._requested:
                if folded[: len(requested)] == requested:
                    matches.add(requested)

        self._unmatched = {name: path for name, path in self._unmatched.items() if path not in matches}
        return bool(matches)

    def match_partition(self, partition: str) -> bool:
        """Return whether a partition, such as ``partition-2``, may contain files that the user wants decrypted.

        If the user has named the whole partition, that path is marked as found.
        """
        self._unmatched = {name: path for name, path in self._unmatched.items() if path != (partition,)}
        if not self._requested:
            return True
        return any(path[:1] == (partition,) or not _starts_with_partition(path) for path in self._requested)

    def list_unmatched(self) -> list[str]:
        """Return the paths that the user wants decrypted, but that have matched no EFS file or partition so far."""
        return list(self._unmatched)


def _list_selecting_paths(file: EncryptedFile | UnreadableFile, partition: str) -> list[tuple[str, ...]]:
    """Return all paths, as tuples of names, by which a user can ask for a file on an NTFS volume to be decrypted.

    Each hard link counts, with and without the prefix ``partition`` (such as ``partition-2``), and with and without the
    suffix ``:name`` that denotes an additional content of the file.
    """
    own_paths = [file.path]
    if isinstance(file, EncryptedFile):
        own_paths.extend(file.other_paths)

    paths = list(own_paths)
    for *directories, name in own_paths:
        if ":" in name:
            file_name, _colon, _stream_name = name.partition(":")
            paths.append((*directories, file_name))

    if partition:
        paths += [(partition, *path) for path in paths]
    return paths


def _starts_with_partition(path: tuple[str, ...]) -> bool:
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
        if _is_safe_component(component):
            components.append(component)
        else:
            components.append(f"record-{file.number}")
    return "/".join(components)


def _is_safe_component(component: str) -> bool:
    """Return whether a file name from an untrusted volume can be used as one component of an output path.

    It must be valid, stay in its directory, and not start with ``.keyops-``, the prefix of this collection's files.
    """
    if component in ("", ".", "..") or "/" in component or "\0" in component or component.startswith(_RESERVED_PREFIX):
        return False
    return len(component.encode("utf-8", "surrogatepass")) <= _MAX_COMPONENT_SIZE


def summarize_names(names: Sequence[str]) -> str:
    """Join the first few names, shortened, for a report. A crafted volume may have very many long names."""
    return join_first([name[:_MAX_LISTED_NAME_LENGTH] for name in names], _MAX_LISTED_NAMES)
