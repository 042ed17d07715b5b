# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Reads files that SSH's programs read, and shows other people's names; what cannot be read is reported, not fatal.

Other users own many of these files. So nothing is opened that is not a regular file by the look before (opening a
device can act on it; opening a FIFO can hang), the look is repeated on the descriptor, and no content goes anywhere
but into a parser for public keys. Files that the user names are read by safe_files.read_file instead, where every
problem
is an error.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Iterator

#: Public keys and certificates are far smaller; a bundle of all public CAs has 250 KB.
MAX_SIZE = 1 << 20

_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC


def show(path: str) -> str:
    """The path as text for messages and results: names are other people's, and may hold any bytes."""
    text = os.fsencode(path).decode("utf-8", "backslashreplace")
    return text if text.isprintable() else text.encode("unicode_escape").decode("ascii")


def read_present(paths: Iterable[str], limit: int, problems: list[str]) -> Iterator[tuple[str, bytes]]:
    """The files that exist, with their content; links are followed, as SSH's daemon follows them.

    Args:
        paths: files that need not exist.
        limit: in bytes; a larger file is not read.
        problems: gets one sentence for each file that exists and was not read.
    """
    for path in paths:
        try:
            data = _read_regular_file(path, limit + 1)
        except (FileNotFoundError, NotADirectoryError):
            continue
        except (OSError, ValueError) as error:
            reason = getattr(error, "strerror", None) or "not a path"
            problems.append(f"{show(path)}: not looked at, {reason}")
            continue

        if data is None:
            problems.append(f"{show(path)}: not looked at, it is not a regular file")
        elif len(data) > limit:
            problems.append(f"{show(path)}: not looked at, it is over {limit >> 20} MiB")
        else:
            yield path, data


def _read_regular_file(path: str, limit: int) -> bytes | None:
    """Return up to ``limit`` bytes of a file, or None if it is not a regular file."""
    if not stat.S_ISREG(os.stat(path).st_mode):
        return None
    descriptor = os.open(path, _FLAGS)
    try:
        status = os.fstat(descriptor)
        if not stat.S_ISREG(status.st_mode):
            return None
        return read_on(descriptor, b"", limit, status.st_size)
    finally:
        os.close(descriptor)


def read_on(descriptor: int, head: bytes, limit: int, size_hint: int) -> bytes:
    """The head and what follows it, up to so many bytes in all, whatever size was announced."""
    chunks = [head]
    size = len(head)
    while size < limit:
        chunk = os.read(descriptor, min(limit - size, max(size_hint - size + 1, 4096)))
        if not chunk:
            break
        chunks.append(chunk)
        size += len(chunk)
    return b"".join(chunks)


def names(directory: str, problems: list[str]) -> list[str]:
    """The names in a folder, sorted; none when it is missing, or when it cannot be read, which is reported."""
    try:
        return sorted(os.listdir(directory))
    except (FileNotFoundError, NotADirectoryError):
        return []
    except OSError as error:
        problems.append(f"{show(directory)}: not looked at, {error.strerror}")
        return []
