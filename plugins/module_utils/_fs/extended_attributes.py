# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the next version of a file has from the one before it, beside mode and owner: its extended attributes.

The access control list is one of them (acl(5)): rights of a single service, which a mode cannot tell. It is set with
the new version's own permission bits in it, in one call, so there is no moment in which it opens more than they do.

File systems and systems without extended attributes have nothing to hand on.
"""

from __future__ import annotations

import errno
import os
import struct

_ACCESS = "system.posix_acl_access"
#: What people and security modules set. Others are the file system's own, and are not copied by anybody.
_KINDS = ("user.", "security.", "trusted.", _ACCESS, "system.nfs4_acl")
#: These are made from a file's content: the kernel makes them anew.
_OF_CONTENT = ("security.ima", "security.evm")

#: The kernel's encoding of an ACL: a version, then the tag, permissions and uid or gid of each entry.
_VERSION = struct.Struct("<I")
_ENTRY = struct.Struct("<HHI")
_OWNER = 0x01
_GROUP = 0x04
_MASK = 0x10
_OTHERS = 0x20


def hand_on(source: int, target: int, mode: int) -> None:
    """Give an open file the extended attributes of another one; ``mode`` is what it has, or is about to get.

    Raises:
        OSError: this process may not set one of them. Without it a service could lose its key unseen.
    """
    existing = _read(target)
    desired = _read(source)
    if _ACCESS in existing and _ACCESS not in desired:
        os.removexattr(target, _ACCESS)  # the directory's default ACL, which the source does not have

    for name, value in desired.items():
        inherited = _set_mode(value, mode) if name == _ACCESS else value
        if existing.get(name) != inherited:
            os.setxattr(target, name, inherited)


def _read(file: int) -> dict[str, bytes]:
    if not hasattr(os, "listxattr"):
        return {}
    try:
        names = os.listxattr(file)
    except OSError as error:
        if error.errno not in (errno.ENOTSUP, errno.ENOSYS):
            raise
        return {}

    attributes = {}
    for name in names:
        if name.startswith(_KINDS) and name not in _OF_CONTENT:
            attributes[name] = os.getxattr(file, name)
    return attributes


def _set_mode(acl: bytes, mode: int) -> bytes:
    """The list with these permission bits; as in chmod, those of the group are the mask of all but owner and others."""
    entries = list(_ENTRY.iter_unpack(acl[_VERSION.size :]))
    has_mask = any(tag == _MASK for tag, _permissions, _entry_id in entries)
    group_tag = _MASK if has_mask else _GROUP
    mode_bits = {_OWNER: (mode >> 6) & 7, group_tag: (mode >> 3) & 7, _OTHERS: mode & 7}

    updated = acl[: _VERSION.size]
    for tag, permissions, entry_id in entries:
        updated += _ENTRY.pack(tag, mode_bits.get(tag, permissions), entry_id)
    return updated
