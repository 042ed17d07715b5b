# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the files extracted from an archive in a private temporary directory until they are decrypted.

The directory is next to the output, and its files are as encrypted as they were in the archive. It is removed at the
end, and the next run removes any directory that a killed run has left.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import shutil
import stat
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass

from ..._base.errors import DataUnsupported, FileError
from ..._base.fs import safe_directories, safe_files

_DIRECTORY_FLAGS = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
#: With fewer free bytes than this, the disk may have been full.
_MIN_FREE_BYTES = 1 << 20


@dataclass(frozen=True)
class ExtractedFiles:
    """The directory with the extracted files, and the error to report if some files could not be extracted."""

    directory: str
    problem: DataUnsupported | None = None


@contextlib.contextmanager
def create_temporary_directory(parent: str | None) -> Iterator[str]:
    """Create and yield a hidden temporary directory with mode 0700, and remove it when the context exits.

    Args:
        parent: The directory in which to create it, or None for the system's temporary directory.

    Raises:
        FileError: The directory cannot be created.
    """
    if parent is None:
        with tempfile.TemporaryDirectory() as directory:
            yield directory
        return

    safe_files.create_private_directory(parent)
    _remove_abandoned(parent)
    directory = os.path.join(parent, safe_directories.generate_temporary_name())
    try:
        os.mkdir(directory, 0o700)
        lock = os.open(directory, _DIRECTORY_FLAGS)
    except OSError as error:
        raise safe_directories.explain_error(error, directory) from error

    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield directory
    finally:
        shutil.rmtree(directory)
        os.close(lock)


def require_space(directory: str) -> None:
    """Raise FileError if the disk with this directory is full, which not every external program reports."""
    space = os.statvfs(directory)
    if space.f_bavail * space.f_frsize < _MIN_FREE_BYTES:
        raise FileError(f"{directory}: the disk is full; free some space and run again")


def _remove_abandoned(parent: str) -> None:
    """Remove the temporary directories that killed runs have left. A live run holds a lock on its directory."""
    for name in os.listdir(parent):
        if not safe_directories.is_temporary_name(name):
            continue
        path = os.path.join(parent, name)
        if not stat.S_ISDIR(os.lstat(path).st_mode):
            continue

        lock = os.open(path, _DIRECTORY_FLAGS)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(path)
        except BlockingIOError:
            continue
        finally:
            os.close(lock)
