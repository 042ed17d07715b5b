# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Copy a file's extended attributes to the file that replaces it.

One of them is the access control list (acl(5)), which can grant access to a single service. It is set in one call
together with the new file's permission bits, so it never allows more than they do.

On systems and file systems without extended attributes, nothing is copied.
"""

from __future__ import annotations

import errno
import os
import stat
import struct
import tempfile

from .. import messages
from ..messages import Message

_POSIX_ACL = "system.posix_acl_access"
_SELINUX_LABEL = "security.selinux"
#: The attributes that users and security modules set. Others are internal to the file system, and are not copied.
_COPIED_PREFIXES = ("user.", "security.", "trusted.", _POSIX_ACL, "system.nfs4_acl")
#: The kernel recomputes or clears these when the file's content changes.
_DERIVED_FROM_CONTENT = ("security.ima", "security.evm", "security.capability")

#: The kernel's encoding of an ACL: a version, then the tag, permissions and uid or gid of each entry.
_VERSION = struct.Struct("<I")
_ENTRY = struct.Struct("<HHI")
_OWNER = 0x01
_GROUP = 0x04
_MASK = 0x10
_OTHERS = 0x20


def inherit(target: int, directory: int, path: str, mode: int) -> None:
    """Give an open file the attributes of the one at ``path`` in an open directory, which it will replace, if any.

    What cannot be copied is a problem, but no error: a CRL or a report must still be written. The SELinux label is
    left to ``selinux_labels``.
    """
    name = os.path.basename(path)
    try:
        if not _may_inherit_from(os.lstat(name, dir_fd=directory), target, mode):
            return
        source = os.open(name, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=directory)
        try:
            if not _may_inherit_from(os.fstat(source), target, mode):  # it may have been swapped meanwhile
                return
            changes = _prepare_copy(source, target, mode)
        finally:
            os.close(source)
    except FileNotFoundError:
        return
    except OSError as error:
        _report_loss(path, "any extended attributes", error)
        return

    changes.pop(_SELINUX_LABEL, None)
    for attribute, value in changes.items():
        try:
            os.setxattr(target, attribute, value)
        except OSError as error:
            _report_loss(path, f"the extended attribute {attribute}", error)


def _may_inherit_from(source: os.stat_result, target: int, mode: int) -> bool:
    """Return whether a file is regular, and cannot have been planted so that its ACL exposes the new content."""
    is_public = bool(mode & stat.S_IROTH)
    is_trusted = source.st_uid in (0, os.geteuid(), os.fstat(target).st_uid)
    return stat.S_ISREG(source.st_mode) and (is_public or is_trusted)


def _report_loss(path: str, lost: str, error: OSError) -> None:
    cause = f"{path} did not keep {lost} of the file that it replaces ({error.strerror})"
    messages.report(Message("attribute-not-kept", cause, place=path))


def copy_attributes(source: int, target: int, mode: int) -> None:
    """Copy the extended attributes of one open file to another, which has or will get this ``mode``.

    Raises:
        OSError: An attribute cannot be set. Skipping it could silently cut a service off from its key.
    """
    for name, value in _prepare_copy(source, target, mode).items():
        os.setxattr(target, name, value)


def find_copy_obstacle(source_path: str, target_path: str, may_change_target: bool) -> str | None:
    """Return why ``copy_attributes`` cannot give a file the attributes of another that it lacks, or None.

    Neither file is changed. The attributes are tried on an empty file without a name, in the target's directory.
    """
    attribute = "they cannot be read"
    try:
        desired = _read_attributes(source_path)
        existing = _read_attributes(target_path)
        for attribute, value in desired.items():
            # The entries of an ACL also depend on the file's mode.
            if existing.get(attribute) == value or (attribute == _POSIX_ACL and attribute in existing):
                continue
            if not may_change_target:
                return f"{attribute}: {target_path} has another owner, or several hard links"
            with tempfile.TemporaryFile(dir=os.path.dirname(target_path)) as trial:
                os.setxattr(trial.fileno(), attribute, value)
    except OSError as error:
        return f"{attribute}: {error.strerror}"
    return None


def _prepare_copy(source: int, target: int, mode: int) -> dict[str, bytes]:
    """Remove the target's ACL if the source has none, and return the attributes that the target lacks."""
    existing = _read_attributes(target)
    desired = _read_attributes(source)
    if _POSIX_ACL in existing and _POSIX_ACL not in desired:
        os.removexattr(target, _POSIX_ACL)  # the directory's default ACL, which the source does not have

    changes = {}
    for name, value in desired.items():
        inherited = _apply_mode_to_acl(value, mode) if name == _POSIX_ACL else value
        if existing.get(name) != inherited:
            changes[name] = inherited
    return changes


def _read_attributes(file: int | str) -> dict[str, bytes]:
    """Return a file's ACLs and its user, trusted and security attributes, except those derived from content."""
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
        if name.startswith(_COPIED_PREFIXES) and name not in _DERIVED_FROM_CONTENT:
            attributes[name] = os.getxattr(file, name)
    return attributes


def _apply_mode_to_acl(acl: bytes, mode: int) -> bytes:
    """Return the POSIX ACL with these permission bits. As in chmod, the group bits set the mask if there is one."""
    entries = list(_ENTRY.iter_unpack(acl[_VERSION.size :]))
    has_mask = any(tag == _MASK for tag, _permissions, _entry_id in entries)
    group_tag = _MASK if has_mask else _GROUP
    mode_bits = {_OWNER: (mode >> 6) & 7, group_tag: (mode >> 3) & 7, _OTHERS: mode & 7}

    updated = acl[: _VERSION.size]
    for tag, permissions, entry_id in entries:
        updated += _ENTRY.pack(tag, mode_bits.get(tag, permissions), entry_id)
    return updated
