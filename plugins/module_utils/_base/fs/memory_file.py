# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""In-memory files, which are on no disk and have no name that other processes could open."""

from __future__ import annotations

import contextlib
import errno
import os
from collections.abc import Iterator
from typing import BinaryIO

#: MFD_CLOEXEC of memfd_create(2).
_MFD_CLOEXEC = 1


def create(name: str) -> int:
    """Create an in-memory file and return its descriptor. The name appears only in lists of open files.

    Raises:
        OSError: The system does not support in-memory files; Linux does.
    """
    if hasattr(os, "memfd_create"):
        return os.memfd_create(name)
    # A Python that was built for older systems, like conda-forge's, lacks the function even if the C library has it.
    import ctypes

    descriptor = -1
    memfd_create = getattr(ctypes.CDLL(None, use_errno=True), "memfd_create", None)
    if memfd_create:
        descriptor = memfd_create(name.encode(), _MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno() or errno.ENOSYS, "this system does not support in-memory files")
    return descriptor


@contextlib.contextmanager
def open_with_content(content: bytes) -> Iterator[BinaryIO]:
    """Yield an in-memory file with this content, positioned at its start, for a program that reads only files."""
    with os.fdopen(create("content"), "w+b") as file:
        file.write(content)
        file.seek(0)
        yield file
