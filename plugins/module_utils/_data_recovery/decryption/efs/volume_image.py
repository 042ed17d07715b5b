# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the image file or block device of an NTFS volume, or of a whole disk, for reading."""

from __future__ import annotations

import os
import stat

from ...._base.errors import KeyopsError
from ...._base.fs import safe_directories
from .. import streamed_output
from . import disk_image


def is_image(path: str) -> bool:
    """Return whether a file or block device starts like an NTFS volume or a disk. An unreadable one does not."""
    try:
        descriptor = open_image(path)
    except (KeyopsError, ValueError):
        return False

    try:
        file_type = stat.S_IFMT(os.fstat(descriptor).st_mode)
        if file_type not in (stat.S_IFREG, stat.S_IFBLK):
            return False
        return disk_image.is_image(os.pread(descriptor, disk_image.PROBE_SIZE, 0))
    except OSError:
        return False
    finally:
        os.close(descriptor)


def read_state(path: str) -> streamed_output.FileState:
    """Return the size, modification time and inode of a disk image file, to detect changes; {} for a block device.

    Raises:
        FileError: The image cannot be opened.
    """
    descriptor = open_image(path)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            return {}
        return streamed_output.read_state(descriptor)
    finally:
        os.close(descriptor)


def open_image(path: str) -> int:
    """Open an image file or block device read-only, and return its file descriptor.

    Raises:
        FileError: The image cannot be opened.
    """
    # A parent directory that another user owns could redirect the path, so the same rules apply as for keys. Links are
    # resolved first, because a device is usually named by one (/dev/disk/by-id), which only root can create.
    path = os.path.realpath(path)
    try:
        with safe_directories.open_directory(os.path.dirname(path)) as directory:
            flags = os.O_RDONLY | os.O_CLOEXEC | os.O_NOCTTY | os.O_NONBLOCK | os.O_NOFOLLOW
            return os.open(os.path.basename(path), flags, dir_fd=directory)
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error
