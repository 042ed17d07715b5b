# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Folders, as far as files with secrets need them: opened safely, checked, made, and swept of leftovers.

A folder is opened component by component, and a symbolic link on the way is followed only when root or the running
user owns it: whoever owns a folder on the way cannot redirect what root writes. A folder that everybody may write to
without the sticky bit is refused. From then on only the descriptor is used, so the checked folder is the used one.

Files are only ever read behind links (``open_behind_links``), and the caller judges who owns the way.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import os
import re
import secrets
import stat
from collections import deque
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils import _predictions
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FileMissing

_LEFTOVER = re.compile(r"\.keyops-[0-9a-f]{16}\.tmp")
_O_PATH = getattr(os, "O_PATH", os.O_RDONLY)
_LINK_LIMIT = 40

_REMEDIES = {
    errno.ENOENT: "it does not exist",
    errno.EBUSY: "it is a mount point, as when a container mounts a single file; mount its directory instead",
    errno.EROFS: "the file system is read-only",
    errno.ENOSPC: "the disk is full; free some space and run again",
    errno.EDQUOT: "the disk quota is used up; free some space and run again",
    errno.EISDIR: "it is a directory; give the path of a file",
    errno.ENOTDIR: "a component of the path is not a directory",
    errno.ELOOP: "it is a symbolic link; give the path of the file itself",
    errno.ENXIO: "it is not a regular file",
    errno.ENAMETOOLONG: "the name is too long",
    errno.EXDEV: "its new name is on another file system or mount; choose a directory on the same one",
    errno.EIO: "the disk or the file server reports an I/O error; see the kernel's log",
    errno.ESTALE: "the file handle is stale; mount the file system again",
    errno.EOPNOTSUPP: "the file system does not support the file's ACL, extended attributes or hard links",
    errno.EMFILE: "this process has too many open files; raise its limit",
}
#: Root bypasses owners and modes, so what stops it is none of these.
_ROOT_DENIED = (
    "permission is denied even to root: the file or its directory is immutable (check with lsattr, clear with chattr "
    "-i -a), or a container, SELinux, AppArmor or the file server forbids access"
)
_DENIED = "this user has no permission; use become, or a path that this user can access"


def explain_error(error: OSError, path: str) -> FileError:
    """What ``error`` means for the user, with the remedy."""
    if error.errno in (errno.EACCES, errno.EPERM):
        return explain_denied(path)
    explanation = _REMEDIES.get(error.errno or 0, error.strerror)
    return FileError(f"{path}: {explanation}")


def explain_denied(path: str) -> FileError:
    """That this process may not use the path, with the remedy."""
    explanation = _ROOT_DENIED if os.geteuid() == 0 else _DENIED
    return FileError(f"{path}: {explanation}")


@contextlib.contextmanager
def opened(path: str, to_write: bool = False) -> Iterator[int]:
    """A descriptor of the folder, for use as ``dir_fd``; with ``to_write`` one that can be listed, locked and synced.

    Raises:
        FileMissing: it does not exist.
        FileError: it is no folder, not accessible, behind a link of another user, or (to write) open to everybody.
    """
    access = os.O_RDONLY if to_write else _O_PATH
    try:
        directory = _walk(path, access)
    except FileNotFoundError as error:
        raise FileMissing(f"{path}: the directory does not exist; create it first") from error
    except OSError as error:
        raise explain_error(error, path) from error

    try:
        mode = os.fstat(directory).st_mode
        if to_write and _lets_anyone_rename(mode):
            raise FileError(f"{path}: the directory is world-writable; remove that permission (chmod o-w)")
        yield directory
    finally:
        os.close(directory)


def _lets_anyone_rename(mode: int) -> bool:
    """Return whether a directory's mode is world-writable without the sticky bit."""
    return bool(mode & stat.S_IWOTH) and not mode & stat.S_ISVTX


def open_behind_links(path: str, flags: int) -> tuple[int, dict[int, str]]:
    """The descriptor of the file that a symbolic link leads to, and who could lead it elsewhere.

    That is a name on the way by the uid that owns it, and by -1 where everybody may rename files. Each folder
    and link is asked by the very descriptor that is then used, so nobody swaps one after the look.

    Raises:
        FileError: a folder is not there or not accessible, or the links end nowhere.
    """
    owners: dict[int, str] = {}
    try:
        file = _follow(path, flags, owners)
    except FileNotFoundError as error:
        raise FileError(f"{path}: it is a dangling symbolic link; fix the link") from error
    except OSError as error:
        raise explain_error(error, path) from error
    return file, owners


def _follow(path: str, flags: int, owners: dict[int, str]) -> int:
    for _hop in range(_LINK_LIMIT):
        parent, name = os.path.split(path)
        with _closing(_walk(parent, _O_PATH, owners)) as directory:
            owner, target = _read_link(name, directory)
            if target is None:
                return os.open(name, flags | os.O_NOFOLLOW, dir_fd=directory)
            owners.setdefault(owner, name)
            path = os.path.join(parent, target)
    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))


def _read_link(name: str, directory: int) -> tuple[int, str | None]:
    """Owner and target of one and the same link; the target is None for any other file."""
    target = None
    if hasattr(os, "O_PATH"):
        with _closing(os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=directory)) as link:
            status = os.fstat(link)
            if stat.S_ISLNK(status.st_mode):
                target = os.readlink("", dir_fd=link)
        return status.st_uid, target

    # macOS. Only the owner of the link or of its directory, or a user who may write there, can replace it meanwhile.
    status = os.lstat(name, dir_fd=directory)
    if stat.S_ISLNK(status.st_mode):
        target = os.readlink(name, dir_fd=directory)
    after = os.lstat(name, dir_fd=directory)
    if (after.st_ino, after.st_ctime_ns) != (status.st_ino, status.st_ctime_ns):
        raise OSError(errno.EAGAIN, "it changed while it was being read; run again")
    return status.st_uid, target


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[int]:
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _walk(path: str, access: int, owners: dict[int, str] | None = None) -> int:
    """The folder's descriptor; with ``way``, all links are followed, and who owns them and the folders is noted."""
    current = os.open("/", _O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        components = deque(_split_path(path))
        link_count = 0
        while components:
            name = components.popleft()
            status = os.stat(name, dir_fd=current, follow_symlinks=False)
            if stat.S_ISLNK(status.st_mode):
                link_count += 1
                target = _link(name, current, status, link_count, path, owners)
                components.extendleft(reversed(_split_path(target)))
                if not target.startswith("/"):
                    continue
                name = "/"

            # With O_NOFOLLOW, a component that became a link after the check above is an error, and never followed.
            child = os.open(name, _O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=current)
            os.close(current)
            current = child
            if owners is not None:
                _note_owner(owners, name, os.fstat(current))
        return os.open(".", access | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=current)
    finally:
        os.close(current)


def _split_path(path: str) -> list[str]:
    return [name for name in path.split("/") if name not in ("", ".")]


def _note_owner(owners: dict[int, str], name: str, status: os.stat_result) -> None:
    owners.setdefault(status.st_uid, name)
    if _lets_anyone_rename(status.st_mode):
        owners.setdefault(-1, name)


def _link(
    name: str, directory: int, status: os.stat_result, link_count: int, path: str, owners: dict[int, str] | None
) -> str:
    if owners is not None:
        owners.setdefault(status.st_uid, name)
    elif status.st_uid not in (0, os.geteuid()):
        raise FileError(
            f"{path}: the path component {name} is another user's symbolic link; give the real path of the directory"
        )
    if link_count > _LINK_LIMIT:
        raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
    return os.readlink(name, dir_fd=directory)


def check_writable(path: str) -> None:
    """Raise FileError unless files can be created in the folder, or the folder in the one above (``make_missing``)."""
    if not os.path.lexists(path):
        path = os.path.dirname(path)
    if not os.path.lexists(path):
        _predictions.presume(FileMissing(f"{path}: the directory does not exist; create it first"))
        return

    with opened(path, to_write=True) as directory:
        if os.fstatvfs(directory).f_flag & os.ST_RDONLY:
            raise FileError(f"{path}: the file system is read-only; use another directory")
        effective_ids = os.access in os.supports_effective_ids
        if not os.access(".", os.W_OK | os.X_OK, dir_fd=directory, effective_ids=effective_ids):
            raise explain_denied(path)


def make_missing(path: str) -> None:
    """Make the folder of a new file where only that one is missing.

    No more than one: a path that is mistyped, or whose file system is not mounted, is an error and no new tree. Others
    may go through the folder, for services that own files in it, and not list it.

    Raises:
        FileMissing: the folder above it does not exist either.
    """
    if not os.path.lexists(path):
        _make_folder(os.path.dirname(path), os.path.basename(path), 0o711)


def make_folder(path: str, mode: int) -> None:
    """Create the folder and what is missing above it, durably and with ``mode``.

    Raises:
        FileError: it cannot be created, or it exists and belongs to another user.
    """
    parent, name = os.path.split(path)
    try:
        existing = os.stat(path)
    except FileNotFoundError:
        if not os.path.isdir(parent):
            make_folder(parent, mode)
        _make_folder(parent, name, mode)
        return
    except OSError as error:
        raise explain_error(error, path) from error
    if not stat.S_ISDIR(existing.st_mode):
        raise FileError(f"{path}: it is not a directory")
    if existing.st_uid not in (0, os.geteuid()):
        raise FileError(f"{path}: the directory belongs to another user; use another directory")


def _make_folder(parent: str, name: str, mode: int) -> None:
    with opened(parent, to_write=True) as directory:
        try:
            # Two runs at once may both find it missing; it is the same folder for both.
            with contextlib.suppress(FileExistsError):
                os.mkdir(name, mode, dir_fd=directory)
                created = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=directory)
                with _closing(created):
                    _undo_umask(created, mode)
            os.fsync(directory)
        except OSError as error:
            raise explain_error(error, os.path.join(parent, name)) from error


def _undo_umask(directory: int, mode: int) -> None:
    """A umask of 077 would keep a service from its key."""
    actual = stat.S_IMODE(os.fstat(directory).st_mode)
    if actual & mode != mode:
        os.fchmod(directory, actual | mode)


def make_hidden_name() -> str:
    """A new name for a temporary file that ``sweep`` recognises."""
    return f".keyops-{secrets.token_hex(8)}.tmp"


def create_hidden(directory: int) -> tuple[str, int]:
    """Name and descriptor of a new temporary file, locked: ``sweep`` removes it when its writer has ended."""
    flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    while True:
        name = make_hidden_name()
        file = os.open(name, flags, 0o600, dir_fd=directory)
        fcntl.flock(file, fcntl.LOCK_EX)
        # Another run may have swept it away between these two lines.
        if os.fstat(file).st_nlink:
            return name, file
        os.close(file)


def is_leftover(name: str) -> bool:
    """Whether a file's name is that of a temporary file, of a writer that lives or is dead."""
    return _LEFTOVER.fullmatch(name) is not None


def sweep(directory: int) -> None:
    """Remove the temporary files of writers that are dead: each living one holds a lock on its own file."""
    for name in os.listdir(directory):
        if is_leftover(name):
            # A file that another user made, or that its writer removes right now, is not ours to sweep.
            with contextlib.suppress(OSError):
                _remove_unlocked(name, directory)


def _remove_unlocked(name: str, directory: int) -> None:
    file = os.open(name, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
    try:
        fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        os.unlink(name, dir_fd=directory)
    finally:
        os.close(file)
