# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List and hash the files for the checksum lists of a sealed directory.

The list of inputs describes what was actually read: a source that has changed since then is refused. No link is
followed, except a link to a volume. Memory use does not grow with the size of a file.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, field

from ...._base.errors import FileError
from ...._base.fs import safe_directories
from ...._base.fs.safe_directories import explain_error
from .. import streamed_output
from ..mail import maildir_contents
from ..streamed_output import FileState

_CHUNK_SIZE = 1024 * 1024
_READ_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC | os.O_NOFOLLOW


@dataclass(frozen=True)
class Input:
    """A source that was read: a file, a directory or a volume.

    Attributes:
        path: The absolute path.
        state_when_read: The source's file state or fingerprint when it was read; empty if that is unknown.
        is_volume: Whether it is an NTFS volume. Only a volume's path may be a link, as a device's path often is.
        take_fingerprint: Returns the current fingerprint of a source that is a directory.
    """

    path: str
    state_when_read: FileState = field(default_factory=FileState)
    is_volume: bool = False
    take_fingerprint: Callable[[str], FileState] = maildir_contents.compute_fingerprint


def hash_inputs(inputs: Iterable[Input]) -> Iterator[tuple[str, str]]:
    """Yield the path and SHA-256 digest of every file in the inputs that were decrypted, sorted by input path.

    An input is a file, an NTFS volume, or a directory, whose regular files are yielded one by one.

    Raises:
        FileError: An input cannot be read, or has changed since it was decrypted.
    """
    sources_by_path: dict[str, list[Input]] = {}
    for source in inputs:
        sources_by_path.setdefault(source.path, []).append(source)

    for path, sources in sorted(sources_by_path.items()):
        if os.path.isdir(path):
            yield from _hash_input_directory(path, sources)
            continue

        resolved_path = path
        if any(source.is_volume for source in sources):
            resolved_path = os.path.realpath(path)
        expected_states = [source.state_when_read for source in sources if source.state_when_read]
        yield path, _hash_input(resolved_path, expected_states)


def _hash_input_directory(directory: str, sources: list[Input]) -> Iterator[tuple[str, str]]:
    """Yield the path and SHA-256 digest of each regular file below a directory whose files were decrypted.

    Afterwards, raise FileError if the directory has changed since the decryption. ``sources`` hold its state then.
    """
    for path, status in walk(directory):
        if stat.S_ISREG(status.st_mode):
            yield path, _hash_input(path, [])
    for source in sources:
        if source.state_when_read:
            _require_unchanged(directory, source.take_fingerprint(directory), source.state_when_read)


def walk(directory: str) -> Iterator[tuple[str, os.stat_result]]:
    """Yield the path and ``lstat`` result of every entry below a directory, except subdirectories, in sorted order.

    Links are included and are not followed.

    Raises:
        FileError: A directory cannot be read.
    """

    def raise_file_error(error: OSError) -> None:
        """Raise an OSError from listing a directory as a FileError that names the directory."""
        raise explain_error(error, str(error.filename))

    for parent, subdirectories, names in os.walk(directory, onerror=raise_file_error):
        subdirectories.sort()
        links = [name for name in subdirectories if os.path.islink(os.path.join(parent, name))]
        for name in sorted(names + links):
            path = os.path.join(parent, name)
            with contextlib.suppress(FileNotFoundError):
                yield path, os.lstat(path)


def hash_file(path: str) -> str:
    """Return the hexadecimal SHA-256 digest of a file.

    Raises:
        FileError: The file cannot be read, or is a link.
    """
    try:
        descriptor = os.open(path, _READ_FLAGS)
    except OSError as error:
        raise explain_error(error, path) from error
    try:
        return _hash_open_file(descriptor, path)
    finally:
        os.close(descriptor)


def _hash_input(path: str, expected_states: list[FileState]) -> str:
    """Return the SHA-256 digest of an input file, or raise FileError if it has changed or changes meanwhile.

    ``expected_states`` are the size, modification time and inode that it had each time it was decrypted. The checks
    and the digest use the same descriptor, so replacing the file at that path cannot affect them.
    """
    with safe_directories.open_directory(os.path.dirname(path)) as parent:
        try:
            descriptor = os.open(os.path.basename(path), _READ_FLAGS, dir_fd=parent)
        except OSError as error:
            raise explain_error(error, path) from error

    try:
        for expected_state in expected_states:
            _require_unchanged(path, streamed_output.read_state(descriptor), expected_state)
        state_before = streamed_output.read_state(descriptor)
        digest = _hash_open_file(descriptor, path)
        _require_unchanged(path, streamed_output.read_state(descriptor), state_before)
        return digest
    finally:
        os.close(descriptor)


def _require_unchanged(path: str, state: FileState, expected_state: FileState) -> None:
    """Raise FileError if an input's metadata, such as size and modification time, has changed since it was read."""
    if state != expected_state:
        raise FileError(
            f"{path}: it has changed since it was read, and nothing was sealed; stop what writes to it and run again"
        )


def _hash_open_file(descriptor: int, path: str) -> str:
    """Return the hexadecimal SHA-256 digest of an open file. ``path`` is used only in errors."""
    digest = hashlib.sha256()
    try:
        while chunk := os.read(descriptor, _CHUNK_SIZE):
            digest.update(chunk)
    except OSError as error:
        raise explain_error(error, path) from error
    return digest.hexdigest()
