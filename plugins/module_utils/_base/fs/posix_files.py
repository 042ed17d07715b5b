# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ``FileSystem`` of POSIX systems. Use it through ``safe_files``, which states its invariants and errors."""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
from collections.abc import Callable, Collection, Iterable, Sequence

from .. import portability
from ..errors import FileError, FileMissing, KeyopsError
from ..remedies import offer
from . import bounded_reads, extended_attributes, file_locks, file_owners, safe_directories
from .draft_files import NewFile, create_drafts, sync
from .file_system import DEFAULT_LIMIT, ExistingFile, Protection
from .safe_directories import IS_DIRECTORY, closing, explain_error

#: The number of files written at once, each with an open descriptor (the usual limit of a process is 1024).
_BATCH_SIZE = 256


def read_existing(path: str, limit: int, follow_links: bool) -> ExistingFile | None:
    """Return a file's content, mode and owner, or None if the file or its directory does not exist."""
    # For public files, any user's link may be followed (certbot's live/ directory): reading them redirects nothing.
    resolved_path = os.path.realpath(path) if follow_links else path
    parent, name = os.path.split(resolved_path)
    try:
        with safe_directories.open_directory(parent) as directory:
            return _read_at(directory, name, path, limit)
    except FileMissing:
        return None


def read_key_file(path: str, limit: int) -> ExistingFile | None:
    """Return a private key file's content, mode and owner, or None if it does not exist."""
    if not os.path.islink(path):
        return read_existing(path, limit, follow_links=False)

    file, path_owners = safe_directories.open_through_links(path, portability.READ_FLAGS)
    with closing(file):
        file_owner = os.fstat(file).st_uid
        untrusted = path_owners.keys() - {0, os.geteuid(), file_owner}
        if untrusted:
            uid = next(iter(untrusted))
            who = "everybody may write to" if uid < 0 else f"{portability.get_user_name(uid)} owns"
            raise FileError(
                f"{path}: this symbolic link could be redirected to another key, because {who} {path_owners[uid]!r} on "
                "its path. Give the path of the file itself, or let only root or the key's owner control that path"
            )
        return _read_open_file(file, path, limit)


def write_new(files: Sequence[NewFile]) -> list[bool]:
    """Create the files without overwriting any, and return for each whether it was created."""
    created: list[bool] = []
    for start in range(0, len(files), _BATCH_SIZE):
        batch = files[start : start + _BATCH_SIZE]
        with create_drafts(batch) as (drafts, directories):
            for draft in drafts:
                was_created = draft.link()
                created.append(was_created)
            sync(directories)
    return created


def replace_all(files: Sequence[NewFile], observed: Sequence[ExistingFile | None]) -> None:
    """Write each file atomically, replacing any existing one."""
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


def remove(path: str, observed: ExistingFile | None) -> None:
    """Remove a file durably, if it exists."""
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
    """Create a directory and its missing parents, durably and with mode 0700."""
    safe_directories.create_with_parents(path, 0o700)


def remove_abandoned_files(path: str) -> None:
    """Remove the temporary files that killed runs left in a directory. An unwritable one has none, and is skipped."""
    with contextlib.suppress(FileError, OSError), safe_directories.open_directory(path, for_writing=True) as directory:
        safe_directories.remove_abandoned_files(directory)


def check_target(path: str, owner: str | None, group: str | None, created: Collection[str]) -> None:
    """Raise FileError unless a file with this owner and group can be written at the path. Nothing is changed."""
    uid, gid = file_owners.find_owner_ids(owner, group)
    file_owners.check_may_chown(uid, gid)
    safe_directories.check_writable(os.path.dirname(path), created)
    # Only for root: other users can replace a file to which they may not write.
    if os.geteuid() == 0 and os.path.isfile(path) and not os.access(path, os.W_OK):
        raise safe_directories.explain_denied(path)


def choose_replacement_protection(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
) -> Protection:
    """Return the mode, owner and group for a file's replacement: as given, or for None those of the existing file."""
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
    """Return whether a file's mode, owner or group differs from the given one; None matches any."""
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
    extended_attributes_from: str | None,
) -> None:
    """Set the mode, owner and group of a file that was read before; None leaves a value unchanged."""
    uid, gid = file_owners.find_owner_ids(owner, group)
    if mode is None:
        mode = existing.mode

    parent, name = os.path.split(existing.path)
    with safe_directories.open_directory(parent) as directory:
        _check_unchanged(directory, name, existing.path, existing)
        try:
            with closing(os.open(name, portability.READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)) as file:
                status = os.fstat(file)
                if status.st_nlink != 1 or status.st_uid != existing.uid:
                    raise FileError(
                        f"{existing.path}: another process changed it meanwhile", offer("run again", "repeat")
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


def create_missing_parents(file: str) -> None:
    """Create the missing directories of a new key's file."""
    safe_directories.create_missing_parents(file)


def is_open_to_others(path: str) -> bool:
    """Return whether a secret file's permissions are too wide. On POSIX systems, its group may read it."""
    return bool(os.stat(path).st_mode & (stat.S_IRWXO | stat.S_IWGRP))


def hold_locks(
    state_dir: str, subjects: Iterable[str], timeout: float, build_error: Callable[[str, str], KeyopsError]
) -> contextlib.AbstractContextManager[None]:
    """Hold an exclusive lock for each subject, as ``file_locks.hold`` describes."""
    return file_locks.hold(state_dir, subjects, timeout, build_error)


def _copy_extended_attributes(source_path: str, target: int, mode: int) -> None:
    parent, name = os.path.split(source_path)
    with safe_directories.open_directory(parent) as directory:
        source = os.open(name, portability.READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)
    with closing(source):
        extended_attributes.copy_attributes(source, target, mode)


def _read_at(directory: int, name: str, path: str, limit: int) -> ExistingFile | None:
    """Read a file in an open directory without following a symbolic link; return None if it does not exist."""
    try:
        file = os.open(name, portability.READ_FLAGS | os.O_NOFOLLOW, dir_fd=directory)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise explain_error(error, path) from error
    with closing(file):
        return _read_open_file(file, path, limit)


def _read_open_file(file: int, path: str, limit: int) -> ExistingFile:
    """Read an open file, or raise FileError unless it is a regular file of at most ``limit`` bytes."""
    status = os.fstat(file)
    if stat.S_ISDIR(status.st_mode):
        raise FileError(f"{path}: {IS_DIRECTORY}")
    if not stat.S_ISREG(status.st_mode):
        raise FileError(f"{path}: it is not a regular file")
    try:
        content = bounded_reads.read_descriptor(file, limit + 1)
    except OSError as error:
        raise explain_error(error, path) from error
    if len(content) > limit:
        raise FileError(f"{path}: it exceeds the size limit of {limit} bytes")
    mode = stat.S_IMODE(status.st_mode)
    return ExistingFile(path, content, mode, status.st_uid, status.st_gid, status.st_nlink)


def _check_unchanged(directory: int, name: str, path: str, observed: ExistingFile | None) -> None:
    """Raise FileError if a file has changed since it was read; None means that it did not exist."""
    current = _read_at(directory, name, path, DEFAULT_LIMIT + (len(observed.content) if observed else 0))
    if _build_comparison_key(current) != _build_comparison_key(observed):
        raise FileError(f"{path}: another process changed it meanwhile", offer("run again", "repeat"))


def _build_comparison_key(file: ExistingFile | None) -> tuple[bytes, int, int, int] | None:
    """Return a file's digest, mode, uid and gid, to detect a change before it is replaced; None for no file.

    Mode and owner count, because a replacement copies them.
    """
    if file is None:
        return None
    return hashlib.sha256(file.content).digest(), file.mode, file.uid, file.gid
