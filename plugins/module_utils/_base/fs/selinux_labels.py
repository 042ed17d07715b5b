# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give files and directories their SELinux labels before they appear at their paths.

1. A file that replaces another gets that file's label.
2. In a directory that has a custom label, as from ``chcon`` or Podman, a new file or directory inherits its type.
3. Elsewhere it gets the type that the policy gives its path. As with ``restorecon``, user, role and level stay.

The policy is known only within ``use_policy``, which a module enters with Ansible's lookup if SELinux is enabled.
Without it, only rule 1 applies. A label that cannot be set causes a warning, since the inherited one may do.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Callable, Optional

from .. import messages
from ..messages import Message
from ..remedies import offer

#: Returns the type that the policy gives a path and a file type (``stat.S_IFREG``, ``stat.S_IFDIR``), or None.
TypeLookup = Callable[[str, int], Optional[str]]

_ATTRIBUTE = "security.selinux"
#: The kernel gives the label in this file to whatever the thread creates; see setfscreatecon(3).
_CREATION_LABEL = "/proc/thread-self/attr/fscreate"
_REFUSALS = (errno.EACCES, errno.EPERM, errno.EINVAL)


@dataclass(frozen=True)
class _Policy:
    """The host's policy, and the directories in which a refused label has been reported."""

    find_type: TypeLookup
    reported_directories: set[str] = field(default_factory=set)


_policies: list[_Policy] = []


@contextlib.contextmanager
def use_policy(find_type: TypeLookup | None) -> Iterator[None]:
    """Label new files by this policy. None means that SELinux is disabled."""
    if find_type is not None:
        _policies.append(_Policy(find_type))
    try:
        yield
    finally:
        _policies.clear()


def label_draft(file: int, directory: int, name: str) -> None:
    """Label an open file that was just created in an open directory, and will get this name there."""
    label = _read_replaced_label(directory, name)
    if label is None and _policies:
        label = _replace_type(_read_label(file), _find_policy_type(directory, name, stat.S_IFREG))
    _set_label(file, label, directory, name)


def label_before_move(source: int, name: str, target: int, new_name: str) -> None:
    """Label the file ``name`` in the open directory ``source`` for its new name in the open directory ``target``."""
    current = _read_label(_build_path(source, name))
    label = _read_replaced_label(target, new_name)
    if label is None and _policies:
        new_type = _find_policy_type(target, new_name, stat.S_IFREG) or _get_type(_read_label(target))
        label = _replace_type(current, new_type)
    if label in (None, current) or not stat.S_ISREG(os.lstat(name, dir_fd=source).st_mode):
        return

    file = os.open(name, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=source)
    try:
        if os.fstat(file).st_nlink == 1:
            _set_label(file, label, target, new_name)
        else:  # another user may have planted a hard link, through which /etc/shadow would change its label
            _report_refusal(target, new_name, label, "the file has several hard links")
    finally:
        os.close(file)


def create_directory(parent: int, name: str, mode: int) -> None:
    """Create a labelled directory in an open directory; raise as ``os.mkdir`` does."""
    new_type = _find_policy_type(parent, name, stat.S_IFDIR) if _policies else None
    if new_type is None:
        os.mkdir(name, mode, dir_fd=parent)
        return

    inherited = _read_label(_build_path(parent, "."))
    label = _replace_type(inherited, new_type)
    if label is None or label == inherited or not _try_create_labelled(parent, name, mode, label):
        os.mkdir(name, mode, dir_fd=parent)

    # A refusal, or a transition rule of the policy, may have resulted in another type.
    created = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=parent)
    try:
        _set_label(created, _replace_type(_read_label(created), new_type), parent, name)
    finally:
        os.close(created)


def _try_create_labelled(parent: int, name: str, mode: int, label: str) -> bool:
    """Create a directory and its label in one step, as ``mkdir -Z`` does; return False if the kernel refuses.

    A directory cannot be prepared under another name: renaming it would replace one that a concurrent run has created.
    """
    try:
        with open(_CREATION_LABEL, "r+b", buffering=0) as setting:
            os.pwrite(setting.fileno(), os.fsencode(label), 0)
            try:
                os.mkdir(name, mode, dir_fd=parent)
            finally:
                os.pwrite(setting.fileno(), b"\n", 0)
    except OSError as error:
        if error.errno not in (*_REFUSALS, errno.ENOENT, errno.ENOTSUP):
            raise
        return False
    return True


def _find_policy_type(directory: int, name: str, file_type: int) -> str | None:
    """Return the policy's type for a new entry of an open directory, or None if the entry inherits its type."""
    find_type = _policies[-1].find_type
    path = _resolve(directory)
    if _has_custom_label(path, find_type):
        return None
    return find_type(os.path.join(path, name), file_type)


def _has_custom_label(directory: str, find_type: TypeLookup) -> bool:
    """Return whether a directory's type is neither the policy's, nor inherited from a directory that has the policy's.

    A plain ``mkdir`` ignores the policy's rule for its path. The type that it leaves was not chosen by anyone.
    """
    actual = _get_type(_read_label(directory))
    while actual != find_type(directory, stat.S_IFDIR):
        parent = os.path.dirname(directory)
        if parent == directory or _get_type(_read_label(parent)) != actual:
            return True
        directory = parent
    return False


def _read_replaced_label(directory: int, name: str) -> str | None:
    """Return the label of the regular file with this name in an open directory, or None."""
    path = _build_path(directory, name)
    label = _read_label(path)
    return None if label is None or os.path.islink(path) else label


def _read_label(file: int | str) -> str | None:
    """Return the label of an open file or a path; None if it is missing, inaccessible or unlabelled."""
    if not hasattr(os, "getxattr"):
        return None
    try:
        value = os.getxattr(file, _ATTRIBUTE, follow_symlinks=isinstance(file, int))
    except OSError as error:
        if error.errno not in (*_REFUSALS, errno.ENOENT, errno.ENODATA, errno.ENOTSUP, errno.ENOSYS):
            raise
        return None
    return os.fsdecode(value)


def _set_label(file: int, label: str | None, directory: int, name: str) -> None:
    """Set the label, if any, of an open file that has or will get this name in an open directory."""
    if label is None:
        return
    current = _read_label(file)
    if label == current:
        return
    try:
        os.setxattr(file, _ATTRIBUTE, os.fsencode(label))
    except OSError as error:
        if error.errno == errno.ENOTSUP:  # the whole file system has one label, as with NFS or the option context=
            return
        if error.errno not in _REFUSALS:
            raise
        if _get_type(label) != _get_type(current):
            _report_refusal(directory, name, label, os.strerror(error.errno))


def _report_refusal(directory: int, name: str, label: str | None, reason: str) -> None:
    """Report that an entry of an open directory did not get its label, once for each directory."""
    path = _resolve(directory)
    if not _policies or path in _policies[-1].reported_directories:
        return
    _policies[-1].reported_directories.add(path)
    wanted = _get_type(label)
    file = os.path.join(path, name)
    cause = f"{file} did not get the SELinux type {wanted} ({reason}), so a confined service may be unable to read it"
    remedy = offer(f"As root, set it with chcon -t {wanted}, and check the other files in {path}", "correct")
    messages.report(Message("selinux-label-refused", cause, remedy, place=file))


def _get_type(label: str | None) -> str | None:
    """Return the type in a label, which has the form ``user:role:type[:level]`` and may end with a null byte."""
    fields = (label or "").rstrip("\0").split(":")
    return fields[2] if fields[2:] else None


def _replace_type(label: str | None, new_type: str | None) -> str | None:
    """Return the label with another type; None if there is no type. An unlabelled file gets the usual other fields."""
    if new_type is None:
        return None
    fields = (label or "system_u:object_r::s0").rstrip("\0").split(":")
    return ":".join([*fields[:2], new_type, *fields[3:]]) + "\0"


def _build_path(directory: int, name: str) -> str:
    """Return a path to an entry of an open directory; the calls for extended attributes have no ``dir_fd``."""
    return f"/proc/self/fd/{directory}/{name}"


def _resolve(directory: int) -> str:
    """Return the path of an open directory without symbolic links, to which the policy's rules apply."""
    return os.path.realpath(_build_path(directory, ""))
