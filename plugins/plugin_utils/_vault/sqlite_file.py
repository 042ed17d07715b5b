# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The file of a SQLite vault: made for its owner alone, and refused when anybody else could have touched it.

The vault holds no secret, but whoever can write the file can withhold and forge, and whoever can write the folder can
plant a ``-wal`` or ``-journal`` beside the file, which SQLite would play back into it.
"""

from __future__ import annotations

import errno
import os
import re
import stat

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    NotAVault,
    OptionError,
    VaultForbidden,
    VaultFull,
    VaultUnsafe,
)

_MOUNTS = "/proc/self/mountinfo"
_NETWORK_TYPES = frozenset(
    {"nfs", "nfs4", "cifs", "smb3", "9p", "afs", "ceph", "lustre", "fuse.glusterfs", "fuse.sshfs"}
)


def list_warnings(path: str) -> list[str]:
    """A warning if the file is on a network file system, where clients do not share the write-ahead log's index."""
    try:
        device = os.stat(path).st_dev
        with open(_MOUNTS, encoding="utf-8", errors="replace") as mounts:
            table = mounts.read()
    except OSError:
        return []  # only Linux has this table

    # A line has the mount ID, the parent's ID, major:minor and further fields, then " - " and the file system type.
    mount = re.search(rf"^\d+ \d+ {os.major(device)}:{os.minor(device)} .*? - (\S+)", table, re.MULTILINE)
    if not mount or mount[1] not in _NETWORK_TYPES:
        return []
    return [
        f"vault.path: {path} is on a network file system ({mount[1]}), where SQLite can corrupt it; move it to a "
        "local disk, or migrate to a vault server"
    ]


def check(path: str) -> bool:
    """Whether there is a vault file; a file or folder that others can reach is refused.

    It only looks at the file and never opens it: closing any descriptor of it would drop the locks that SQLite holds on
    it in this process (POSIX advisory locks). Looking by name is safe because nobody else can write the folder.

    Raises:
        VaultUnsafe: for a symlink, a foreign owner, or an open mode; the message tells the remedy.
        NotAVault: when it is no regular file.
        VaultForbidden: when the folder cannot be searched.
    """
    directory = os.path.dirname(path)
    try:
        _check_folder(directory, os.stat(directory))
        status = os.lstat(path)
    except FileNotFoundError:
        return False
    except OSError as error:
        raise VaultForbidden(f"vault.path: {path} cannot be reached: {error.strerror}") from error
    _check_file(path, status)
    return True


def make(path: str) -> None:
    """Make an empty vault file, mode 0600, and its folder, mode 0700, durably; a file that exists is left alone.

    Raises:
        VaultForbidden, VaultFull, OptionError: when the file or folder cannot be made.
    """
    directory = os.path.dirname(path)
    try:
        _make_folders(directory)
        _check_folder(directory, os.stat(directory))
        # Others never have it, and its owner has it under any umask; a link planted here is not followed.
        descriptor = os.open(path, os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_WRONLY | os.O_CLOEXEC, 0o600)
        os.fchmod(descriptor, 0o600)
        # This process cannot hold a lock on a file that did not exist, so closing the descriptor drops none.
        os.close(descriptor)
        _sync_folder(directory)
    except FileExistsError:
        return  # another process created it first
    except NotADirectoryError as error:
        raise OptionError(f"vault.path: {directory} is not a directory; specify a file in a directory") from error
    except OSError as error:
        error_class = VaultFull if error.errno in (errno.ENOSPC, errno.EDQUOT) else VaultForbidden
        raise error_class(
            f"vault.path: {path} cannot be created: {error.strerror}; check {directory} and its free space"
        ) from error


def _make_folders(directory: str) -> None:
    if os.path.isdir(directory):
        return

    parent = os.path.dirname(directory)
    if parent != directory:
        _make_folders(parent)
    try:
        os.mkdir(directory, 0o700)
    except FileExistsError:
        if not os.path.isdir(directory):
            raise NotADirectoryError(directory) from None
        return
    _sync_folder(parent)


def _sync_folder(directory: str) -> None:
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _check_folder(directory: str, status: os.stat_result) -> None:
    if not stat.S_ISDIR(status.st_mode):
        raise OptionError(f"vault.path: {directory} is not a directory; specify a file in a directory")
    if status.st_mode & 0o022:
        raise VaultUnsafe(
            f"vault.path: others can write to the directory {directory}, so they could plant files next to the vault; "
            f"run 'chmod go-w {directory}', or give the vault its own directory (it is created if missing)"
        )
    if status.st_uid not in (0, os.geteuid()):
        raise VaultUnsafe(f"vault.path: the directory {directory} belongs to another user; use a directory of your own")


def _check_file(path: str, status: os.stat_result) -> None:
    if stat.S_ISLNK(status.st_mode):
        raise VaultUnsafe(f"vault.path: {path} is a symbolic link; name the vault file itself")
    if not stat.S_ISREG(status.st_mode):
        raise NotAVault(f"vault.path: {path} is not a regular file; name a file")
    if status.st_uid != os.geteuid():
        raise VaultUnsafe(f"vault.path: {path} belongs to another user; run as its owner, who alone may use this vault")
    if status.st_mode & 0o177:
        raise VaultUnsafe(
            f"vault.path: others can access {path} (mode {stat.S_IMODE(status.st_mode):04o}); find out who did, check "
            f"the event log, then run 'chmod 600 {path}'"
        )
