# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and write POSIX ACLs (acl(5)) in the kernel's format, for tests on machines without setfacl."""

from __future__ import annotations

import os
import struct
from pathlib import Path

_ENTRY = struct.Struct("<HHI")
_UNDEFINED_ID = 0xFFFFFFFF
_GROUP = 8
_MASK = 16
_READ = 4


def _encode_acl(group: int) -> bytes:
    """Encode the ACL that ``setfacl -m g:GROUP:r`` gives a file with the mode 0600."""
    entries = [
        (1, 6, _UNDEFINED_ID),  # the owner may read and write
        (4, 0, _UNDEFINED_ID),  # the owning group has no access
        (_GROUP, _READ, group),
        (_MASK, _READ, _UNDEFINED_ID),
        (32, 0, _UNDEFINED_ID),  # others have no access
    ]
    return struct.pack("<I", 2) + b"".join(_ENTRY.pack(*entry) for entry in entries)


def let_group_read(path: str | Path, group: int) -> None:
    """Let one more group read the file."""
    os.setxattr(path, "system.posix_acl_access", _encode_acl(group))


def let_group_read_new_files(folder: str | Path, group: int) -> None:
    """Let the group read the files that are created in the directory from now on (``setfacl -d``)."""
    os.setxattr(folder, "system.posix_acl_default", _encode_acl(group))


def group_can_read(path: str | Path, group: int) -> bool:
    """Return whether the file's ACL, with its mask applied, lets the group read the file."""
    if "system.posix_acl_access" not in os.listxattr(path):
        return False
    rows = _ENTRY.iter_unpack(os.getxattr(path, "system.posix_acl_access")[4:])
    rights = {(tag, number): right for tag, right, number in rows}
    return bool(rights.get((_GROUP, group), 0) & rights[_MASK, _UNDEFINED_ID] & _READ)
