# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read up to a limit, with memory only for the bytes that exist.

``os.read(descriptor, size)`` and ``file.read(size)`` reserve ``size`` bytes before they read. That fails for a small
file with a large limit if the process's memory is limited. Use these functions wherever the size is a limit, or is
stated by the data itself.
"""

from __future__ import annotations

import io
import os
from collections.abc import Callable
from functools import partial

_CHUNK_SIZE = 64 * 1024


def read_stream(read_chunk: Callable[[int], bytes], limit: int) -> bytes:
    """Return what ``read_chunk(size)`` supplies until its end, but at most ``limit`` bytes."""
    content = io.BytesIO()  # unlike a list of chunks, it does not need twice the memory at the end
    while content.tell() < limit:
        chunk = read_chunk(min(limit - content.tell(), _CHUNK_SIZE))
        if not chunk:
            break
        content.write(chunk)
    return content.getvalue()


def read_descriptor(descriptor: int, limit: int) -> bytes:
    """Return the rest of an open file, but at most ``limit`` bytes."""
    return read_stream(partial(os.read, descriptor), limit)


def read_at(descriptor: int, offset: int, limit: int) -> bytes:
    """Return at most ``limit`` bytes at an offset of an open file, without changing the file's position."""

    def read_chunk(size: int) -> bytes:
        nonlocal offset
        chunk = os.pread(descriptor, size, offset)
        offset += len(chunk)
        return chunk

    return read_stream(read_chunk, limit)
