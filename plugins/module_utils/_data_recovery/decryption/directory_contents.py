# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the files below a source directory, and compute a fingerprint of their metadata.

A source that is a single file is treated as a directory that contains only that file.
"""

from __future__ import annotations

import hashlib
import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass

from ..._base.fs import safe_directories
from . import streamed_output


@dataclass(frozen=True)
class File:
    """A file with its path relative to the source directory. ``is_regular`` is false for links and devices."""

    path: str
    size: int
    mtime: int
    is_regular: bool = True


def find_root(src: str) -> str:
    """Return ``src`` if it is a directory, or its parent if it is a file: the base for relative input file paths."""
    if os.path.isfile(src):
        return os.path.dirname(src)
    return src


def list_files(src: str) -> Iterator[File]:
    """Yield every file and link below a directory, sorted by directory and name. Links are not followed.

    Raises:
        FileError: A directory cannot be read.
    """

    def raise_file_error(error: OSError) -> None:
        """Raise an OSError from ``os.walk`` as a FileError that explains it."""
        raise safe_directories.explain_error(error, str(error.filename))

    if os.path.isfile(src):
        yield _describe_file(src, os.path.dirname(src))
        return

    for parent, subdirectories, names in os.walk(src, onerror=raise_file_error):
        subdirectories.sort()
        links = [name for name in subdirectories if os.path.islink(os.path.join(parent, name))]
        for name in sorted(names + links):
            yield _describe_file(os.path.join(parent, name), src)


def _describe_file(path: str, root: str) -> File:
    """Return a file's size, modification time and path relative to ``root``, without following a link."""
    status = os.lstat(path)
    is_regular = stat.S_ISREG(status.st_mode)
    size = status.st_size if is_regular else 0
    return File(os.path.relpath(path, root), size, status.st_mtime_ns, is_regular)


def take_fingerprint(src: str) -> streamed_output.FileState:
    """Return a fingerprint of the names, sizes and times of a directory's files, to detect changes without reading.

    Raises:
        FileError: A directory cannot be read.
    """
    if os.path.isfile(src):
        return streamed_output.read_state_at(src) or {}

    digest_sum = 0
    count = 0
    for file in list_files(src):
        metadata = f"{file.path}\0{file.size}\0{file.mtime}"
        digest = hashlib.sha256(metadata.encode("utf-8", "surrogateescape")).digest()
        digest_sum += int.from_bytes(digest, "big")
        count += 1
    return {"size": count, "mtime": f"{digest_sum % 2**256:064x}"}
