# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read files safely, and write them atomically and durably.

Invariants:

- A file appears completely or not at all: content, mode and owner are on disk before the name exists. ``kill -9``
  leaves at most a hidden file (without ``O_TMPFILE``, or during a replacement), which the next write to that directory
  removes.
- ``write_new`` never overwrites: of two writers, one creates the file and the other learns that it existed.
- A replacement has the ACL and other extended attributes of the file that it replaces (``extended_attributes``).
- Given the file that the caller read, ``replace_all`` and ``remove`` act only if it is unchanged.
- Nothing is written through a symbolic link in the last component, and a key is read through one only if no other user
  could have redirected it. Nothing blocks on a FIFO, or reads more than the given limit.
"""

from __future__ import annotations

import contextlib
import dataclasses
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

from ..errors import FileMissing, KeyopsError
from . import posix_files
from .draft_files import NewFile
from .file_system import DEFAULT_LIMIT, ExistingFile, FileSystem, Protection

_file_system: FileSystem = posix_files
#: By the content that a file has, the content that readers get; see ``substitute_contents``.
_substitutes: dict[bytes, bytes] = {}


def use_file_system(file_system: FileSystem) -> None:
    """Use another implementation in this process. Only keyops-agent does, on Windows."""
    global _file_system  # noqa: PLW0603 - chosen once, when the program starts
    _file_system = file_system


@contextlib.contextmanager
def substitute_contents(contents: Mapping[bytes, bytes]) -> Iterator[None]:
    """In check mode, read each file that has one of these contents as if an earlier step had replaced that."""
    _substitutes.update(contents)
    try:
        yield
    finally:
        _substitutes.clear()


def _substitute(file: ExistingFile | None) -> ExistingFile | None:
    if file is None or not _substitutes:
        return file
    return dataclasses.replace(file, content=_substitutes.get(file.content, file.content))


def read_file(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> bytes:
    """Return the content of a regular file of at most ``limit`` bytes.

    Raises:
        FileMissing: The file or its directory does not exist.
        FileError: The file is not regular, is a symbolic link (unless ``follow_links``), or is too large or unreadable.
    """
    existing = read_existing(path, limit, follow_links)
    if existing is None:
        raise FileMissing(f"{path}: it does not exist")
    return existing.content


def read_existing(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> ExistingFile | None:
    """Return a file's content, mode and owner, or None if the file or its directory does not exist.

    Raises:
        FileError: As for ``read_file``.
    """
    return _substitute(_file_system.read_existing(path, limit, follow_links))


def read_key_file(path: str, limit: int = DEFAULT_LIMIT) -> ExistingFile | None:
    """Return a private key file's content, mode and owner, or None if it does not exist.

    A symbolic link, such as certbot creates, is followed only if every part of the path belongs to root, the current
    user or the file's owner.

    Raises:
        FileError: As for ``read_file``, or another user could redirect the link to another key.
    """
    return _substitute(_file_system.read_key_file(path, limit))


def write_new(files: Sequence[NewFile]) -> list[bool]:
    """Create the files without overwriting any, and return for each whether it was created.

    Raises:
        FileError: A directory, owner or group is unusable, or the disk is full; that batch of files was not created.
    """
    return _file_system.write_new(files)


def replace(file: NewFile) -> None:
    """Write a file atomically, replacing any existing one.

    Raises:
        FileError: As for ``write_new``.
    """
    replace_all([file])


def replace_all(files: Sequence[NewFile], observed: Sequence[ExistingFile | None] = ()) -> None:
    """Write each file atomically, replacing any existing one.

    Args:
        observed: For each file, what the caller read at its path (None: no file). If empty, nothing is compared.

    Raises:
        FileError: As for ``write_new``, or a file has changed since it was read; the files before it were replaced.
    """
    _file_system.replace_all(files, observed)


def remove(path: str, observed: ExistingFile | None = None) -> None:
    """Remove a file durably, if it exists.

    Args:
        observed: The file as the caller read it. If None, nothing is compared.

    Raises:
        FileError: The file cannot be removed, or has changed since it was read.
    """
    _file_system.remove(path, observed)


def create_private_directory(path: str) -> None:
    """Create a directory and its missing parents, durably and with mode 0700.

    Raises:
        FileError: The directory cannot be created, or exists and belongs to another user.
    """
    _file_system.create_private_directory(path)


def remove_abandoned_files(path: str) -> None:
    """Remove the temporary files that killed runs left in a directory. An unwritable one has none, and is skipped."""
    _file_system.remove_abandoned_files(path)


def check_target(path: str, owner: str | None = None, group: str | None = None, created: Collection[str] = ()) -> None:
    """Raise FileError unless a file with this owner and group can be written at the path. Nothing is changed.

    ``created`` has missing directories that will be created first.
    """
    _file_system.check_target(path, owner, group, created)


def choose_replacement_protection(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
) -> Protection:
    """Return the mode, owner and group for a file's replacement: as given, or for None those of the existing file.

    Users other than root can keep only themselves as owner, and only their own groups. If the group cannot be kept,
    the new group gets no more permissions than all other users have.
    """
    return _file_system.choose_replacement_protection(existing, mode, owner, group)


def needs_attribute_change(existing: ExistingFile, mode: int | None, owner: str | None, group: str | None) -> bool:
    """Return whether a file's mode, owner or group differs from the given one; None matches any.

    Raises:
        FileError: There is a difference that this process may not correct.
    """
    return posix_files.needs_attribute_change(existing, mode, owner, group)


def set_attributes(
    existing: ExistingFile,
    mode: int | None,
    owner: str | None,
    group: str | None,
    extended_attributes_from: str | None = None,
) -> None:
    """Set the mode, owner and group of a file that was read before; None leaves a value unchanged.

    Args:
        extended_attributes_from: The path of a file whose extended attributes are copied too.

    Raises:
        FileError: This process may not change the file, or the file has changed since it was read.
    """
    posix_files.set_attributes(existing, mode, owner, group, extended_attributes_from)


def create_missing_parents(file: str) -> None:
    """Create the missing directories of a new key's file."""
    _file_system.create_missing_parents(file)


def is_open_to_others(path: str) -> bool:
    """Return whether a secret file's permissions are too wide. On POSIX systems, its group may read it."""
    return _file_system.is_open_to_others(path)


def hold_locks(
    state_dir: str, subjects: Iterable[str], timeout: float, build_error: Callable[[str, str], KeyopsError]
) -> contextlib.AbstractContextManager[None]:
    """Hold an exclusive lock for each subject, as ``file_locks.hold`` describes."""
    return _file_system.hold_locks(state_dir, subjects, timeout, build_error)
