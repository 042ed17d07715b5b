# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read files safely, and write them atomically and durably.

Invariants:

- A file appears completely or not at all: content, mode and owner are on disk before the name exists. ``kill -9``
  leaves at most a hidden file (without ``O_TMPFILE``, or during a replacement), which the next write to that directory
  removes.
- ``write_new`` never overwrites: of two writers, one creates the file and the other learns that it existed.
- Given the file that the caller read, ``replace_all`` and ``remove`` act only if it is unchanged.
- Nothing is written through a symbolic link in the last component, and a key is read through one only if no other user
  could have redirected it. Nothing blocks on a FIFO, or reads more than the given limit.
"""

from __future__ import annotations

import contextlib
import grp
import hashlib
import os
import pwd
import stat
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FileMissing
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_locks, file_owners, safe_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import NewFile, create_drafts, sync
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import IS_DIRECTORY, explain_error
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer

#: Private keys and our own formats are far smaller.
DEFAULT_LIMIT = 1024 * 1024
#: The number of files written at once, each with an open descriptor (the usual limit of a process is 1024).
_BATCH_SIZE = 256
_READ_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC


@dataclass(frozen=True)
class ExistingFile:
    """A snapshot of a regular file: content, permission bits, uid, gid and number of hard links."""

    path: str
    content: bytes = field(repr=False)
    mode: int
    uid: int
    gid: int
    links: int

    @property
    def owner(self) -> str:
        """The name of the file's owner, or the uid if it has no name."""
        return _get_account_name(pwd.getpwuid, self.uid, "pw_name")

    @property
    def group(self) -> str:
        """The name of the file's group, or the gid if it has no name."""
        return _get_account_name(grp.getgrgid, self.gid, "gr_name")


def read_file(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> bytes:
    """Return the content of a regular file of at most ``limit`` bytes.

    Raises:
        FileMissing: The file or its directory does not exist.
        FileError: The file is not regular, is a symbolic link (unless ``follow_links``), or is too large or unreadable.
    """
    existing = read_existing(path, limit, follow_links)
    if existing is None:
        raise FileMissing(f"{path}: it does not exist")
    return existing.content


def read_existing(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> ExistingFile | None:
    """Return a file's content, mode and owner, or None if the file or its directory does not exist.

    Raises:
        FileError: As for ``read_file``.
    """
    # For public files, any user's link may be followed (certbot's live/ directory): reading them redirects nothing.
    resolved_path = os.path.realpath(path) if follow_links else path
    parent, name = os.path.split(resolved_path)
    try:
        with safe_directories.open_directory(parent) as directory:
            return _read_at(directory, name, path, limit)
    except FileMissing:
        return None


def read_key_file(path: str, limit: int = DEFAULT_LIMIT) -> ExistingFile | None:
    """Return a private key file's content, mode and owner, or None if it does not exist.

    A symbolic link, such as certbot creates, is followed only if every part of the path belongs to root, the current
    user or the file's owner.

    Raises:
        FileError: As for ``read_file``, or another user could redirect the link to another key.
    """
    if not os.path.islink(path):
        return read_existing(path, limit)

    file, path_owners = safe_directories.open_through_links(path, _READ_FLAGS)
    with _closing(file):
        file_owner = os.fstat(file).st_uid
        untrusted = path_owners.keys() - {0, os.geteuid(), file_owner}
        if untrusted:
            uid = next(iter(untrusted))
            who = "everybody may write to" if uid < 0 else f"{_get_account_name(pwd.getpwuid, uid, 'pw_name')} owns"
            raise FileError(
                f"{path}: this symbolic link could be redirected to another key, because {who} {path_owners[uid]!r} on "
                "its path. Give the path of the file itself, or let only root or the key's owner control that path"
            )
        return _read_open_file(file, path, limit)


def write_new(files: Sequence[NewFile]) -> list[bool]:
    """Create the files without overwriting any, and return for each whether it was created.

    Raises:
        FileError: A directory, owner or group is unusable, or the disk is full; that batch of files was not created.
    """
    created: list[bool] = []
    for start in range(0, len(files), _BATCH_SIZE):
        batch = files[start : start + _BATCH_SIZE]
        with create_drafts(batch) as (drafts, directories):
            for draft in drafts:
                was_created = draft.link()
                created.append(was_created)
            sync(directories)
    return created


def replace(file: NewFile) -> None:
    """Write a file atomically, replacing any existing one.

    Raises:
        FileError: As for ``write_new``.
    """
    replace_all([file])


def replace_all(files: Sequence[NewFile], observed: Sequence[ExistingFile | None] = ()) -> None:
    """Write each file atomically, replacing any existing one.

    Args:
        observed: For each file, what the caller read at its path (None: no file). If empty, nothing is compared.

    Raises:
        FileError: As for ``write_new``, or a file has changed since it was read; the files before it were replaced.
    """
    for start in range(0, len(files), _BATCH_SIZE):
        with create_drafts(files[start : start + _BATCH_SIZE]) as (drafts, directories):
            file_locks.lock_directories(directories)
            snapshots = observed[start : start + _BATCH_SIZE]
            if not snapshots:
                snapshots = [None] * len(drafts)
            for draft, snapshot in zip(drafts, snapshots):
                if observed:
                    _check_unchanged(draft.directory, draft.name, draft.file.path, snapshot)
                draft.rename()
            sync(directories)


def remove(path: str, observed: ExistingFile | None = None) -> None:
    """Remove a file durably, if it exists.

    Args:
        observed: The file as the caller read it. If None, nothing is compared.

    Raises:
        FileError: The file cannot be removed, or has changed since it was read.
    """
    parent, name = os.path.split(path)
    with safe_directories.open_directory(parent, for_writing=True) as directory:
        file_locks.lock_directories([directory])
        if observed is not None:
            _check_unchanged(directory, name, path, observed)
        try:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(name, dir_fd=directory)
            os.fsync(directory)
        except OSError as error:
            raise explain_error(error, path) from error


def create_private_directory(path: str) -> None:
    """Create a directory and its missing parents, durably and with mode 0700.

    Raises:
        FileError: The directory cannot be created, or exists and belongs to another user.
    """
    safe_directories.create_with_parents(path, 0o700)


def remove_abandoned_files(path: str) -> None:
    """Remove the temporary files that killed runs left in a directory. An unwritable one has none, and is skipped."""
    with contextlib.suppress(FileError, OSError), safe_directories.open_directory(path, for_writing=True) as directory:
        safe_directories.remove_abandoned_files(directory)


def check_target(path: str, owner: str | None = None, group: str | None = None, created: Collection[str] = ()) -> None:
    """Raise FileError unless a file with this owner and group can be written at the path. Nothing is changed.

    ``created`` has missing directories that will be created first.
    """
    uid, gid = file_owners.find_owner_ids(owner, group)
    file_owners.check_may_chown(uid, gid)
    safe_directories.check_writable(os.path.dirname(path), created)
    # Only for root: other users can replace a file to which they may not write.
    if os.geteuid() == 0 and os.path.isfile(path) and not os.access(path, os.W_OK):
        raise safe_directories.explain_denied(path)


class Protection(TypedDict):
    """The keyword arguments that set a file's mode, owner and group."""

    mode: int
    owner: str | None
    group: str | None


def choose_replacement_protection(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
) -> Protection:
    """Return the mode, owner and group for a file's replacement: as given, or for None those of the existing file.

    Users other than root can keep only themselves as owner, and only their own groups. If the group cannot be kept,
    the new group gets no more permissions than all other users have.
    """
    is_root = os.geteuid() == 0
    if owner is None and (is_root or existing.uid == os.geteuid()):
        owner = str(existing.uid)
    if group is None and (is_root or existing.gid in (os.getegid(), *os.getgroups())):
        group = str(existing.gid)
    if mode is None:
        mode = existing.mode
        if not group:
            allowed_group_bits = (mode & 0o007) << 3
            mode &= 0o707 | allowed_group_bits
    return {"mode": mode, "owner": owner, "group": group}


def needs_attribute_change(existing: ExistingFile, mode: int | None, owner: str | None, group: str | None) -> bool:
    """Return whether a file's mode, owner or group differs from the given one; None matches any.

    Raises:
        FileError: There is a difference that this process may not correct.
    """
    uid, gid = file_owners.find_owner_ids(owner, group)
    if mode in (None, existing.mode) and uid in (-1, existing.uid) and gid in (-1, existing.gid):
        return False

    # Another user may have planted a hard link, through which /etc/shadow would change its owner.
    if existing.links != 1:
        raise FileError(f"{existing.path}: mode or owner differ, and the file has several hard links; remove them")
    if os.geteuid() not in (0, existing.uid):
        raise FileError(f"{existing.path}: mode or owner differ, and the file belongs to another user; use become")

    if uid == existing.uid:
        uid = -1
    if gid == existing.gid:
        gid = -1
    file_owners.check_may_chown(uid, gid)
    return True


def set_attributes(
    existing: ExistingFile,
    mode: int | None,
    owner: str | None,
    group: str | None,
    extended_attributes_from: str | None = None,
) -> None:
    """Set the mode, owner and group of a file that was read before; None leaves a value unchanged.

    Args:
        extended_attributes_from: The path of a file whose extended attributes are copied too.

    Raises:
        FileError: This process may not change the file, or the file has changed since it was read.
    """
    uid, gid = file_owners.find_owner_ids(owner, group)
    if mode is None:
        mode = existing.mode

    parent, name = os.path.split(existing.path)
    with safe_directories.open_directory(parent) as directory:
        _check_unchanged(directory, name, existing.path, existing)
        try:
            with _closing(os.open(name, _READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)) as file:
                status = os.fstat(file)
                if status.st_nlink != 1 or status.st_uid != existing.uid:
                    raise FileError(
                        f"{existing.path}: another process changed it meanwhile; {offer('run again', 'repeat')}"
                    )
                # Narrow the mode first, so that the new owner or group never has the old, wider permissions.
                os.fchmod(file, mode & existing.mode)
                os.fchown(file, uid, gid)
                if extended_attributes_from is not None:
                    _copy_extended_attributes(extended_attributes_from, file, mode)
                os.fchmod(file, mode)
                os.fsync(file)
        except OSError as error:
            raise explain_error(error, existing.path) from error


def _copy_extended_attributes(source_path: str, target: int, mode: int) -> None:
    # Imported lazily, because most files are new.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import extended_attributes

    parent, name = os.path.split(source_path)
    with safe_directories.open_directory(parent) as directory:
        source = os.open(name, _READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)
    with _closing(source):
        extended_attributes.copy_attributes(source, target, mode)


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[int]:
    """Yield the descriptor, and close it afterwards."""
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _read_at(directory: int, name: str, path: str, limit: int) -> ExistingFile | None:
    """Read a file in an open directory without following a symbolic link; return None if it does not exist."""
    try:
        file = os.open(name, _READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise explain_error(error, path) from error
    with _closing(file):
        return _read_open_file(file, path, limit)


def _read_open_file(file: int, path: str, limit: int) -> ExistingFile:
    """Read an open file, or raise FileError unless it is a regular file of at most ``limit`` bytes."""
    status = os.fstat(file)
    if stat.S_ISDIR(status.st_mode):
        raise FileError(f"{path}: {IS_DIRECTORY}")
    if not stat.S_ISREG(status.st_mode):
        raise FileError(f"{path}: it is not a regular file")
    try:
        content = _read_bounded(file, limit)
    except OSError as error:
        raise explain_error(error, path) from error
    if len(content) > limit:
        raise FileError(f"{path}: it exceeds the size limit of {limit} bytes")
    mode = stat.S_IMODE(status.st_mode)
    return ExistingFile(path, content, mode, status.st_uid, status.st_gid, status.st_nlink)


def _read_bounded(file: int, limit: int) -> bytes:
    """Read up to ``limit`` + 1 bytes, so that the caller can detect a file that is too large."""
    chunks = []
    remaining = limit + 1
    while remaining:
        chunk = os.read(file, remaining)
        if not chunk:
            break
        chunks.append(chunk)
        remaining -= len(chunk)
    return b"".join(chunks)


def _check_unchanged(directory: int, name: str, path: str, observed: ExistingFile | None) -> None:
    """Raise FileError if a file has changed since it was read; None means that it did not exist."""
    current = _read_at(directory, name, path, DEFAULT_LIMIT + (len(observed.content) if observed else 0))
    if _build_comparison_key(current) != _build_comparison_key(observed):
        raise FileError(f"{path}: another process changed it meanwhile; {offer('run again', 'repeat')}")


def _build_comparison_key(file: ExistingFile | None) -> tuple[bytes, int, int, int] | None:
    """Return a file's digest, mode, uid and gid, to detect a change before it is replaced; None for no file.

    Mode and owner count, because a replacement copies them.
    """
    if file is None:
        return None
    return hashlib.sha256(file.content).digest(), file.mode, file.uid, file.gid


def _get_account_name(get_entry: Callable[[int], object], number: int, attribute: str) -> str:
    """Return the user or group name for a uid or gid, or the number if it has no name."""
    try:
        return getattr(get_entry(number), attribute)
    except KeyError:
        return str(number)
