# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Files that were taken out of another one, until they are decrypted: in a folder for root alone, next to the output.

What is in it is as encrypted as before. It goes at the end; what a killed run left, the next run removes.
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

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataUnsupported, FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files

_FOLDER = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
#: With less free space the disk may have been full.
_LEAST_FREE = 1 << 20


@dataclass(frozen=True)
class Unpacked:
    """The folder with the files, and what is to be reported of those that did not come out."""

    folder: str
    problem: DataUnsupported | None = None


@contextlib.contextmanager
def hidden_folder(parent: str | None) -> Iterator[str]:
    """A new folder, which goes with the context.

    Args:
        beside: the folder that it is in; None: where temporary files are.

    Raises:
        FileError: it cannot be made.
    """
    if parent is None:
        with tempfile.TemporaryDirectory() as directory:
            yield directory
        return

    safe_files.make_private_folder(parent)
    _sweep(parent)
    directory = os.path.join(parent, safe_directories.make_hidden_name())
    try:
        os.mkdir(directory, 0o700)
        lock = os.open(directory, _FOLDER)
    except OSError as error:
        raise safe_directories.explain_error(error, directory) from error

    try:
        fcntl.flock(lock, fcntl.LOCK_EX)
        yield directory
    finally:
        shutil.rmtree(directory)
        os.close(lock)


def require_space(directory: str) -> None:
    """Raise FileError when the disk is full: not every program that writes there says so."""
    space = os.statvfs(directory)
    if space.f_bavail * space.f_frsize < _LEAST_FREE:
        raise FileError(f"{directory}: the disk is full; free some space and run again")


def _sweep(parent: str) -> None:
    """Remove what killed runs left: a living one holds a lock on its folder."""
    for name in os.listdir(parent):
        if not safe_directories.is_leftover(name):
            continue
        path = os.path.join(parent, name)
        if not stat.S_ISDIR(os.lstat(path).st_mode):
            continue

        lock = os.open(path, _FOLDER)
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            shutil.rmtree(path)
        except BlockingIOError:
            continue
        finally:
            os.close(lock)
