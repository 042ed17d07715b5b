# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read files and format paths that other users control. An unreadable file is reported and is not an error.

A path is opened only if stat() shows a regular file, since opening a device can have side effects and opening a FIFO
can hang. The check is repeated on the descriptor, and the content goes only to a parser for public keys. Files that
the user names are read by ``safe_files.read_file`` instead, where every problem is an error.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Iterator

from ..._base import portability
from ..._base.fs import bounded_reads

#: Public keys and certificates are far smaller; a bundle of all public CAs has 250 KB.
MAX_SIZE = 1 << 20


def format_path(path: str) -> str:
    """Return an untrusted path, which may contain any bytes, as printable text."""
    text = os.fsencode(path).decode("utf-8", "backslashreplace")
    return text if text.isprintable() else text.encode("unicode_escape").decode("ascii")


def read_existing_files(paths: Iterable[str], limit: int, problems: list[str]) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of each file that exists. Links are followed, as sshd follows them.

    Args:
        limit: The maximum size in bytes. Larger files are skipped.
        problems: Receives a message for each existing file that is skipped.
    """
    for path in paths:
        try:
            data = _read_regular_file(path, limit + 1)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except (OSError, ValueError) as error:
            reason = getattr(error, "strerror", None) or "not a path"
            problems.append(f"{format_path(path)}: not looked at, {reason}")
            continue

        if data is None:
            problems.append(f"{format_path(path)}: not looked at, it is not a regular file")
        elif len(data) > limit:
            problems.append(f"{format_path(path)}: not looked at, it is over {limit >> 20} MiB")
        else:
            yield path, data


def _read_regular_file(path: str, limit: int) -> bytes | None:
    """Return up to ``limit`` bytes of a file, or None if it is not a regular file."""
    if not stat.S_ISREG(os.stat(path).st_mode):
        return None
    descriptor = os.open(path, portability.READ_FLAGS)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            return None
        return bounded_reads.read_descriptor(descriptor, limit)
    finally:
        os.close(descriptor)


def list_directory(directory: str, problems: list[str]) -> list[str]:
    """Return the sorted names in a directory. A missing one is empty; an unreadable one is added to ``problems``."""
    try:
        return sorted(os.listdir(directory))
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as error:
        problems.append(f"{format_path(directory)}: not looked at, {error.strerror}")
        return []
