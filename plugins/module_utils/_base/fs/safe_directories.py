# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Safely open, check, create and clean up the directories that hold secret files.

A directory is opened component by component, and a symbolic link is followed only if root or the current user owns it,
so the owner of a parent directory cannot redirect what root writes. A world-writable directory without the sticky bit
is refused. Afterwards only the descriptor is used, so the directory that was checked is the one that is used.

``open_through_links`` follows all links. It is only for reading, and its caller must validate the owners of the path.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
import secrets
import stat
from collections import deque
from collections.abc import Collection, Iterator

from .. import portability, predictions
from ..errors import FileError, FileMissing
from ..remedies import offer
from . import selinux_labels

_TEMPORARY_NAME = re.compile(r"\.keyops-[0-9a-f]{16}\.tmp")
_O_PATH = getattr(os, "O_PATH", os.O_RDONLY)
_LINK_LIMIT = 40

#: The user may never have given the path: many are derived from another one, such as those that end in ".next".
IS_DIRECTORY = "it is a directory; if you gave this path, give that of a file; otherwise move the directory away"
_REMEDIES = {
    errno.ENOENT: "it does not exist",
    errno.EBUSY: "it is a mount point, as when a container mounts a single file; mount its directory instead",
    errno.EROFS: "the file system is read-only",
    errno.ENOSPC: "the disk is full",
    errno.EDQUOT: "the disk quota is used up",
    errno.EISDIR: IS_DIRECTORY,
    errno.ENOTDIR: "a component of the path is not a directory",
    errno.ELOOP: "it is a symbolic link; give the path of the file itself, or remove the link if you gave no such path",
    errno.ENXIO: "it is not a regular file",
    errno.ENAMETOOLONG: "the name is too long",
    errno.EXDEV: "its new name is on another file system or mount; choose a directory on the same one",
    errno.EIO: "the disk or the file server reports an I/O error; see the kernel's log",
    errno.ESTALE: "the file handle is stale; mount the file system again",
    errno.EOPNOTSUPP: "the file system does not support the file's ACL, extended attributes or hard links",
    errno.EMFILE: "this process has too many open files; raise its limit",
}
#: Root bypasses owners and modes, so a denial has another cause.
_ROOT_DENIAL_CAUSES = (
    "the file or its directory is immutable (check with lsattr, clear with chattr -i -a), or a container, SELinux, "
    "AppArmor or the file server forbids access"
)
_DENIED = "this user has no permission; use become, or a path that this user can access"


def explain_error(error: OSError, path: str) -> FileError:
    """Convert an OSError into a FileError that names the path and the remedy."""
    if error.errno in (errno.EACCES, errno.EPERM):
        return explain_denied(path)
    cause = f"{path}: {_REMEDIES.get(error.errno or 0, error.strerror)}"
    if error.errno in (errno.ENOSPC, errno.EDQUOT):
        return FileError(cause, offer("free some space and run again", "free_space"))
    return FileError(cause)


def explain_denied(path: str) -> FileError:
    """Return the FileError for denied access to a path, with the remedy for root or for another user."""
    if os.geteuid() != 0:
        return FileError(f"{path}: {_DENIED}")

    directory = _find_visible_directory(path)
    if directory is None or directory.st_uid == 0:
        return FileError(f"{path}: permission is denied even to root: {_ROOT_DENIAL_CAUSES}")
    owner = portability.get_user_name(directory.st_uid)
    return FileError(
        f"{path}: permission is denied even to root, in a directory of the user {owner}. If it is on NFS with "
        f"root_squash, run as that user (become_user: {owner}). Otherwise {_ROOT_DENIAL_CAUSES}"
    )


def _find_visible_directory(path: str) -> os.stat_result | None:
    """Return the status of the innermost directory in a path that this process can reach, or None."""
    while path.strip("/"):
        with contextlib.suppress(OSError):  # it is missing, or is in the directory that denies access
            status = os.stat(path)
            if stat.S_ISDIR(status.st_mode):
                return status
        path = os.path.dirname(path)
    return None


@contextlib.contextmanager
def open_directory(path: str, for_writing: bool = False) -> Iterator[int]:
    """Yield a directory's descriptor for ``dir_fd``; with ``for_writing``, it can also be listed, locked and synced.

    Raises:
        FileMissing: The directory does not exist.
        FileError: The path is not an accessible directory, contains another user's symbolic link, or (with
            ``for_writing``) is world-writable.
    """
    access = os.O_RDONLY if for_writing else _O_PATH
    try:
        directory = _open_by_components(path, access)
    except FileNotFoundError as error:
        raise FileMissing(f"{path}: the directory does not exist; create it first") from error
    except OSError as error:
        raise explain_error(error, path) from error

    try:
        mode = os.fstat(directory).st_mode
        if for_writing and _lets_anyone_rename(mode):
            raise FileError(f"{path}: the directory is world-writable; remove that permission (chmod o-w)")
        yield directory
    finally:
        os.close(directory)


def _lets_anyone_rename(mode: int) -> bool:
    """Return whether a directory's mode is world-writable without the sticky bit."""
    return bool(mode & stat.S_IWOTH) and not mode & stat.S_ISVTX


def open_through_links(path: str, flags: int) -> tuple[int, dict[int, str]]:
    """Open a file through symbolic links, and return its descriptor and the users who could redirect the path.

    The mapping gives, by uid, a path component that this user owns, and for -1 a world-writable directory. Each
    directory and link is inspected through the descriptor that is then used, so it cannot be swapped in between.

    Raises:
        FileError: A directory is missing or inaccessible, or a link is dangling.
    """
    owners: dict[int, str] = {}
    try:
        file = _follow_links(path, flags, owners)
    except FileNotFoundError as error:
        raise FileError(f"{path}: it is a dangling symbolic link; fix the link") from error
    except OSError as error:
        raise explain_error(error, path) from error
    return file, owners


def _follow_links(path: str, flags: int, owners: dict[int, str]) -> int:
    """Open a file through symbolic links, and return its descriptor.

    Each link and directory on the way is added to ``owners``, under its owner's uid.
    """
    for _hop in range(_LINK_LIMIT):
        parent, name = os.path.split(path)
        with closing(_open_by_components(parent, _O_PATH, owners)) as directory:
            owner, target = _read_link(name, directory)
            if target is None:
                return os.open(name, flags | os.O_NOFOLLOW, dir_fd=directory)
            owners.setdefault(owner, name)
            path = os.path.join(parent, target)
    raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))


def _read_link(name: str, directory: int) -> tuple[int, str | None]:
    """Return a symbolic link's owner and target, read from the same inode. The target is None for other files."""
    target = None
    if hasattr(os, "O_PATH"):
        with closing(os.open(name, os.O_PATH | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=directory)) as link:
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
def closing(descriptor: int) -> Iterator[int]:
    """Yield the descriptor, and close it afterwards."""
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _open_by_components(path: str, access: int, owners: dict[int, str] | None = None) -> int:
    """Open a directory component by component, and return its descriptor.

    Without ``owners``, other users' symbolic links are refused. With it, all links are followed, and the owners of
    the links and directories are added to it.
    """
    current = os.open("/", _O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    try:
        components = deque(_split_path(path))
        link_count = 0
        while components:
            name = components.popleft()
            status = os.stat(name, dir_fd=current, follow_symlinks=False)
            if stat.S_ISLNK(status.st_mode):
                link_count += 1
                target = _check_and_read_link(name, current, status, link_count, path, owners)
                components.extendleft(reversed(_split_path(target)))
                if not target.startswith("/"):
                    continue
                name = "/"

            # With O_NOFOLLOW, a component that became a link after the check above is an error, and never followed.
            child = os.open(name, _O_PATH | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=current)
            os.close(current)
            current = child
            if owners is not None:
                _record_directory_owner(owners, name, os.fstat(current))
        return os.open(".", access | os.O_DIRECTORY | os.O_CLOEXEC, dir_fd=current)
    finally:
        os.close(current)


def _split_path(path: str) -> list[str]:
    return [name for name in path.split("/") if name not in ("", ".")]


def _record_directory_owner(owners: dict[int, str], name: str, status: os.stat_result) -> None:
    """Add a directory's name to ``owners`` under its uid, and also under -1 if it is world-writable."""
    owners.setdefault(status.st_uid, name)
    if _lets_anyone_rename(status.st_mode):
        owners.setdefault(-1, name)


def _check_and_read_link(
    name: str, directory: int, status: os.stat_result, link_count: int, path: str, owners: dict[int, str] | None
) -> str:
    """Return the target of the symbolic link ``name`` in an open directory, and add it to ``owners`` under its uid.

    If ``owners`` is None, refuse another user's link. ``link_count`` counts the links in ``path``, to detect a loop.
    """
    if owners is not None:
        owners.setdefault(status.st_uid, name)
    elif status.st_uid not in (0, os.geteuid()):
        raise FileError(
            f"{path}: the path component {name} is another user's symbolic link; give the real path of the directory"
        )
    if link_count > _LINK_LIMIT:
        raise OSError(errno.ELOOP, os.strerror(errno.ELOOP))
    return os.readlink(name, dir_fd=directory)


def check_writable(path: str, created: Collection[str] = ()) -> None:
    """Raise FileError unless this process can write to the directory or, if that is missing, to its parent.

    ``created`` has missing directories that will be created first, as ``list_missing_parents`` returns them.
    """
    while os.path.dirname(path) in created:
        path = os.path.dirname(path)
    if not os.path.lexists(path):
        path = os.path.dirname(path)
    if not os.path.lexists(path):
        predictions.raise_unless_check_mode(FileMissing(f"{path}: the directory does not exist; create it first"))
        return

    with open_directory(path, for_writing=True) as directory:
        if os.fstatvfs(directory).f_flag & os.ST_RDONLY:
            raise FileError(f"{path}: the file system is read-only; use another directory")
        effective_ids = os.access in os.supports_effective_ids
        if not os.access(".", os.W_OK | os.X_OK, dir_fd=directory, effective_ids=effective_ids):
            raise explain_denied(path)


def create_if_missing(path: str) -> None:
    """Create a directory if it is missing, but not its parents.

    A mistyped path or an unmounted file system thus causes an error instead of a new tree. Other users may traverse
    the directory but not list it, because services may own files in it.

    Raises:
        FileMissing: The parent does not exist either.
    """
    if not os.path.lexists(path):
        _create_directory(os.path.dirname(path), os.path.basename(path), 0o711)


def create_for_owner(path: str, uid: int, gid: int) -> None:
    """Do as ``create_if_missing`` does, and give a directory that this call creates to an owner and a group."""
    if not os.path.lexists(path):
        _create_directory(os.path.dirname(path), os.path.basename(path), 0o711, (uid, gid))


def list_missing_parents(file: str) -> list[str]:
    """Return the directories to create for a new key's file, from the outermost to the innermost.

    No tree is begun in the root directory: a missing ``/ect`` or ``/data`` is a mistyped path or an unmounted file
    system.
    """
    missing: list[str] = []
    path = os.path.dirname(os.path.normpath(file))
    while os.path.isabs(path) and not os.path.lexists(path) and path not in missing:
        missing.insert(0, path)
        path = os.path.dirname(path)
    return missing if path.strip("/") else []


def create_missing_parents(file: str) -> None:
    """Create the directories that ``list_missing_parents`` returns, each as ``create_if_missing`` does."""
    for path in list_missing_parents(file):
        create_if_missing(path)


def create_with_parents(path: str, mode: int) -> None:
    """Create a directory and its missing parents, durably and with ``mode``.

    Raises:
        FileError: The directory cannot be created, or exists and belongs to another user.
    """
    parent, name = os.path.split(path)
    try:
        existing = os.stat(path)
    except FileNotFoundError:
        if not os.path.isdir(parent):
            create_with_parents(parent, mode)
        _create_directory(parent, name, mode)
        return
    except OSError as error:
        raise explain_error(error, path) from error
    if not stat.S_ISDIR(existing.st_mode):
        raise FileError(f"{path}: it is not a directory")
    if existing.st_uid not in (0, os.geteuid()):
        raise FileError(f"{path}: the directory belongs to another user; use another directory")


def _create_directory(parent: str, name: str, mode: int, owner_ids: tuple[int, int] | None = None) -> None:
    """Create one directory durably, regardless of the umask."""
    with open_directory(parent, for_writing=True) as directory:
        try:
            # A concurrent run may have created the same directory.
            with contextlib.suppress(FileExistsError):
                selinux_labels.create_directory(directory, name, mode)
                created = os.open(name, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW, dir_fd=directory)
                with closing(created):
                    _undo_umask(created, mode)
                    # The parent's owner may have renamed a directory with other files to this name since.
                    if owner_ids and os.fstat(created).st_uid == os.geteuid() and not os.listdir(created):
                        os.fchown(created, *owner_ids)
            os.fsync(directory)
        except OSError as error:
            raise explain_error(error, os.path.join(parent, name)) from error


def _undo_umask(directory: int, mode: int) -> None:
    """Restore the bits of ``mode`` that the umask removed; a umask of 077 would keep a service from its key."""
    actual = stat.S_IMODE(os.fstat(directory).st_mode)
    if actual & mode != mode:
        os.fchmod(directory, actual | mode)


def generate_temporary_name() -> str:
    """Return a random, hidden name for a temporary file."""
    return f".keyops-{secrets.token_hex(8)}.tmp"


def create_temporary_file(directory: int) -> tuple[str, int]:
    """Create a temporary file, lock it against cleanup by other runs, and return its name and descriptor."""
    flags = os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
    while True:
        name = generate_temporary_name()
        file = os.open(name, flags, 0o600, dir_fd=directory)
        portability.fcntl.flock(file, portability.fcntl.LOCK_EX)
        # Another run may have removed the file before it was locked.
        if os.fstat(file).st_nlink:
            return name, file
        os.close(file)


def is_temporary_name(name: str) -> bool:
    """Return whether a name is that of one of this collection's temporary files, whether in use or abandoned."""
    return _TEMPORARY_NAME.fullmatch(name) is not None


def remove_abandoned_files(directory: int) -> None:
    """Remove abandoned temporary files from an open directory. A running writer holds a lock on its file."""
    for name in os.listdir(directory):
        if is_temporary_name(name):
            # Skip a file that is locked, belongs to another user, or is just being removed by its writer.
            with contextlib.suppress(OSError):
                _remove_unlocked(name, directory)


def _remove_unlocked(name: str, directory: int) -> None:
    """Remove a file, or raise OSError if it is locked."""
    file = os.open(name, os.O_RDWR | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=directory)
    try:
        portability.fcntl.flock(file, portability.fcntl.LOCK_EX | portability.fcntl.LOCK_NB)
        os.unlink(name, dir_fd=directory)
    finally:
        os.close(file)
