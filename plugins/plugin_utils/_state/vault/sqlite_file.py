# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create a SQLite vault's file for its owner only, and refuse a file that another user could have changed.

The vault holds no secret, but an attacker who can write the file can withhold and forge objects. One who can write the
directory can plant a ``-wal`` or ``-journal`` file, which SQLite would replay into the vault.
"""

from __future__ import annotations

import errno
import os
import re
import stat

from ....module_utils._base.errors import NotAVault, OptionError, VaultForbidden, VaultFull, VaultUnsafe
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer

_MOUNTS = "/proc/self/mountinfo"
_NETWORK_TYPES = frozenset(
    {"nfs", "nfs4", "cifs", "smb3", "9p", "afs", "ceph", "lustre", "fuse.glusterfs", "fuse.sshfs"}
)


def find_network_storage(path: str) -> Message | None:
    """Return a message if the file is, or would be, on a network file system, whose clients share no WAL index."""
    existing = path
    while not os.path.exists(existing):
        existing = os.path.dirname(existing)
    try:
        device = os.stat(existing).st_dev
        with open(_MOUNTS, encoding="utf-8", errors="replace") as mounts:
            table = mounts.read()
    except OSError:
        return None  # only Linux has this table

    # A line has the mount ID, the parent's ID, major:minor and further fields, then " - " and the file system type.
    mount = re.search(rf"^\d+ \d+ {os.major(device)}:{os.minor(device)} .*? - (\S+)", table, re.MULTILINE)
    if not mount or mount[1] not in _NETWORK_TYPES:
        return None
    return Message(
        "vault-on-network-file-system",
        f"The vault's path {path} is on a network file system ({mount[1]}), where SQLite can corrupt the file",
        offer("Keep the vault on a local disk and set its path accordingly, or use a vault server", "correct"),
        place=path,
    )


def check(path: str) -> bool:
    """Check the ownership and permissions of a vault file and its directory, and return whether the file exists.

    The file is never opened, because closing any descriptor of it would drop the POSIX advisory locks that SQLite holds
    on it in this process. Checking by name is safe because no other user can write the directory.

    Raises:
        VaultUnsafe: The file is a symbolic link, or the file or directory has another owner or a permissive mode.
        NotAVault: The file is not a regular file.
        VaultForbidden: The directory cannot be searched.
    """
    directory = os.path.dirname(path)
    try:
        _check_directory(directory, os.stat(directory))
        status = os.lstat(path)
    except FileNotFoundError:
        return False
    except OSError as error:
        raise VaultForbidden(f"vault.path: {path} cannot be reached: {error.strerror}") from error
    _check_file(path, status)
    return True


def create(path: str) -> None:
    """Durably create an empty vault file with mode 0600, and its directory with mode 0700. Keep an existing file.

    Raises:
        VaultForbidden, VaultFull, OptionError: The file or directory cannot be created.
    """
    directory = os.path.dirname(path)
    try:
        _create_directories(directory)
        _check_directory(directory, os.stat(directory))
        # Other users never have access, the owner has it under any umask, and a planted link is not followed.
        descriptor = os.open(path, os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_WRONLY | os.O_CLOEXEC, 0o600)
        os.fchmod(descriptor, 0o600)
        # This process cannot hold a lock on a file that did not exist, so closing the descriptor drops none.
        os.close(descriptor)
        _sync_directory(directory)
    except FileExistsError:
        return  # another process created it first
    except NotADirectoryError as error:
        raise OptionError(f"vault.path: {directory} is not a directory; specify a file in a directory") from error
    except OSError as error:
        error_class = VaultFull if error.errno in (errno.ENOSPC, errno.EDQUOT) else VaultForbidden
        raise error_class(
            f"vault.path: {path} cannot be created: {error.strerror}; check {directory} and its free space"
        ) from error


def _create_directories(directory: str) -> None:
    """Durably create a directory and its missing parents, each with mode 0700."""
    if os.path.isdir(directory):
        return

    parent = os.path.dirname(directory)
    if parent != directory:
        _create_directories(parent)
    try:
        os.mkdir(directory, 0o700)
    except FileExistsError:
        if not os.path.isdir(directory):
            raise NotADirectoryError(directory) from None
        return
    _sync_directory(parent)


def _sync_directory(directory: str) -> None:
    """Flush a directory's entries to disk."""
    descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        os.fsync(descriptor)
    finally:
        os.close(descriptor)


def _check_directory(directory: str, status: os.stat_result) -> None:
    """Raise an error unless the vault's directory belongs to root or this user, and only its owner can write it."""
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
    """Raise an error unless the vault file is a regular file of this user, with no permissions beyond mode 0600."""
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
