# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The image of an NTFS volume or of a whole disk, or the block device, opened for reading."""

from __future__ import annotations

import os
import stat

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import disk_image
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories


def is_image(path: str) -> bool:
    """Whether the file or device begins like an NTFS volume or a disk; False as well when it cannot be read."""
    try:
        descriptor = open_image(path)
    except (KeyopsError, ValueError):
        return False

    try:
        file_type = stat.S_IFMT(os.fstat(descriptor).st_mode)
        if file_type not in (stat.S_IFREG, stat.S_IFBLK):
            return False
        return disk_image.is_image(os.pread(descriptor, disk_image.LONGEST_BEGIN, 0))
    except OSError:
        return False
    finally:
        os.close(descriptor)


def state_of(path: str) -> streamed_output.FileState:
    """The state of an image, by which a change is noticed; of a device, which has none: empty.

    Raises:
        FileError: it cannot be opened.
    """
    descriptor = open_image(path)
    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            return {}
        return streamed_output.state_of(descriptor)
    finally:
        os.close(descriptor)


def open_image(path: str) -> int:
    """A descriptor of an image or device.

    Raises:
        FileError: it cannot be opened.
    """
    # A folder on the way that another user owns could lead elsewhere: the same rules as for keys. A device is a link
    # more often than not (/dev/disk/by-id), and whoever can make one there is root.
    path = os.path.realpath(path)
    try:
        with safe_directories.opened(os.path.dirname(path)) as directory:
            flags = os.O_RDONLY | os.O_CLOEXEC | os.O_NOCTTY | os.O_NONBLOCK | os.O_NOFOLLOW
            return os.open(os.path.basename(path), flags, dir_fd=directory)
    except OSError as error:
        raise safe_directories.explain_error(error, path) from error
