# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The one place that reads and writes files durably.

Invariants:

- A file appears whole or not at all, with its final mode and owner: content, mode and owner are complete and on disk
  before the name exists. After ``kill -9`` nothing is left over but, where the file system has no nameless files or
  a file was being replaced, a hidden file that the next write to that folder removes.
- ``write_new`` never overwrites: of two writers, one creates and the other learns that the file existed.
- ``replace`` and ``remove`` touch a file only while it still has the content that the caller saw.
- Nothing is written behind a symbolic link in the last component, and a key is read there only where nobody could
  have led it to another's. Nothing blocks on a FIFO, or reads more than the given limit.
"""

from __future__ import annotations

import contextlib
import grp
import hashlib
import os
import pwd
import stat
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import TypedDict

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FileMissing
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_locks, file_owners, safe_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import NewFile, drafts_of, sync
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error

#: Private keys and our own formats are far smaller.
DEFAULT_LIMIT = 1024 * 1024
#: Files written at once, each with an open descriptor (the usual limit of a process is 1024).
_BATCH = 256
_READ = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC


@dataclass(frozen=True)
class ExistingFile:
    """A regular file as it was read: content, permission bits, uid, gid and number of links."""

    path: str
    content: bytes = field(repr=False)
    mode: int
    uid: int
    gid: int
    links: int

    @property
    def owner(self) -> str:
        """The owner's name, or its number when it has none."""
        return _make_name(pwd.getpwuid, self.uid, "pw_name")

    @property
    def group(self) -> str:
        """The group's name, or its number when it has none."""
        return _make_name(grp.getgrgid, self.gid, "gr_name")


def read_file(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> bytes:
    """The content of a regular file of at most ``limit`` bytes.

    Raises:
        FileMissing: there is no such file or folder.
        FileError: it is a directory, a FIFO, a link (unless ``follow_links``), too large or unreadable.
    """
    existing = read_existing(path, limit, follow_links)
    if existing is None:
        raise FileMissing(f"{path}: it does not exist")
    return existing.content


def read_existing(path: str, limit: int = DEFAULT_LIMIT, follow_links: bool = False) -> ExistingFile | None:
    """As ``read_file``, with the file's mode and owner; None when there is no such file or no such folder.

    Raises:
        FileError: as ``read_file``, but for a missing file.
    """
    # For public files, any user's link may be followed (certbot's live/ directory): reading them redirects nothing.
    resolved_path = os.path.realpath(path) if follow_links else path
    parent, name = os.path.split(resolved_path)
    try:
        with safe_directories.opened(parent) as directory:
            return _read_at(directory, name, path, limit)
    except FileMissing:
        return None


def read_key_file(path: str, limit: int = DEFAULT_LIMIT) -> ExistingFile | None:
    """As ``read_existing``; behind a symbolic link too, where nobody could have led it to another's key.

    So the whole way belongs to root, to this user or to the file's owner. Certbot lays out such links.

    Raises:
        FileError: as ``read_existing``, and for a link that somebody else could change.
    """
    if not os.path.islink(path):
        return read_existing(path, limit)

    file, path_owners = safe_directories.open_behind_links(path, _READ)
    with _closing(file):
        file_owner = os.fstat(file).st_uid
        untrusted = path_owners.keys() - {0, os.geteuid(), file_owner}
        if untrusted:
            uid = next(iter(untrusted))
            who = "everybody may write to" if uid < 0 else f"{_make_name(pwd.getpwuid, uid, 'pw_name')} owns"
            raise FileError(
                f"{path}: this symbolic link could be redirected to another key, because {who} {path_owners[uid]!r} on "
                "its path. Give the path of the file itself, or let only root or the key's owner control that path"
            )
        return _read_open(file, path, limit)


def write_new(files: Sequence[NewFile]) -> list[bool]:
    """Create the files; per file, whether it was created (False: a file of that name existed, and is untouched).

    Raises:
        FileError: a folder, owner or group does not fit, or the disk is full; files of that batch were not created.
    """
    created: list[bool] = []
    for start in range(0, len(files), _BATCH):
        batch = files[start : start + _BATCH]
        with drafts_of(batch) as (drafts, directories):
            for draft in drafts:
                was_created = draft.link()
                created.append(was_created)
            sync(directories)
    return created


def replace(file: NewFile) -> None:
    """Write the file under its name, whole and at once, whatever had it.

    Raises:
        FileError: as ``write_new``.
    """
    replace_all([file])


def replace_all(files: Sequence[NewFile], observed: Sequence[ExistingFile | None] = ()) -> None:
    """As ``replace``, for many files.

    Args:
        files: what to write.
        seen: per file, what the caller saw there: anything else in its place by now is an error. Empty: not checked.

    Raises:
        FileError: as ``write_new``, and when a file is not as it was seen; the files before it are replaced.
    """
    for start in range(0, len(files), _BATCH):
        with drafts_of(files[start : start + _BATCH]) as (drafts, directories):
            file_locks.lock_folders(directories)
            snapshots = observed[start : start + _BATCH]
            if not snapshots:
                snapshots = [None] * len(drafts)
            for draft, snapshot in zip(drafts, snapshots):
                if observed:
                    _check_unchanged(draft.folder, draft.name, draft.file.path, snapshot)
                draft.rename()
            sync(directories)


def remove(path: str, observed: ExistingFile | None = None) -> None:
    """Remove the file, durably; it is no error when it is not there.

    Args:
        path: of the file.
        seen: what the caller saw there: anything else in its place by now is an error. None: not checked.

    Raises:
        FileError: it cannot be removed, or is not as it was seen.
    """
    parent, name = os.path.split(path)
    with safe_directories.opened(parent, to_write=True) as directory:
        file_locks.lock_folders([directory])
        if observed is not None:
            _check_unchanged(directory, name, path, observed)
        try:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(name, dir_fd=directory)
            os.fsync(directory)
        except OSError as error:
            raise explain_error(error, path) from error


def make_private_folder(path: str) -> None:
    """Create the folder and what is missing above it, durably and with mode 0700.

    Raises:
        FileError: it cannot be created, or it exists and belongs to another user.
    """
    safe_directories.make_folder(path, 0o700)


def sweep_leftovers(path: str) -> None:
    """Remove what killed runs left in the folder; a folder that cannot be written to has nothing of ours."""
    with contextlib.suppress(FileError, OSError), safe_directories.opened(path, to_write=True) as directory:
        safe_directories.sweep(directory)


def check_target(path: str, owner: str | None = None, group: str | None = None) -> None:
    """Raise FileError unless a file with this owner and group can be created here: before anything is changed."""
    uid, gid = file_owners.find_owner_ids(owner, group)
    file_owners.check_may_give(uid, gid)
    safe_directories.check_writable(os.path.dirname(path))
    # Others replace files that they may not write to.
    if os.geteuid() == 0 and os.path.isfile(path) and not os.access(path, os.W_OK):
        raise safe_directories.explain_denied(path)


class Protection(TypedDict):
    """The keyword arguments that set a file's mode, owner and group."""

    mode: int
    owner: str | None
    group: str | None


def choose_next_protection(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
) -> Protection:
    """Mode, owner and group of the file that takes this one's place: as named, and where not, as they are.

    Only root can give a file to another user, and others only to their own groups. A group that gets the file because
    its own cannot be kept may do no more with it than everybody might.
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


def needs_attributes(existing: ExistingFile, mode: int | None, owner: str | None, group: str | None) -> bool:
    """Whether ``set_attributes`` would change the file; None leaves each as it is.

    Raises:
        FileError: it would, and this process may not.
    """
    uid, gid = file_owners.find_owner_ids(owner, group)
    if mode in (None, existing.mode) and uid in (-1, existing.uid) and gid in (-1, existing.gid):
        return False

    # A second name may lie where another user put it: /etc/shadow must not change hands through a hard link.
    if existing.links != 1:
        raise FileError(f"{existing.path}: mode or owner differ, and the file has several hard links; remove them")
    if os.geteuid() not in (0, existing.uid):
        raise FileError(f"{existing.path}: mode or owner differ, and the file belongs to another user; use become")

    if uid == existing.uid:
        uid = -1
    if gid == existing.gid:
        gid = -1
    file_owners.check_may_give(uid, gid)
    return True


def set_attributes(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None, like: str | None = None
) -> None:
    """Give the file that was read this mode, owner and group; None leaves each as it is.

    With ``like``, it also gets the extended attributes of the file of that path.

    Raises:
        FileError: as ``needs_attributes``, and when another file has taken its place.
    """
    uid, gid = file_owners.find_owner_ids(owner, group)
    if mode is None:
        mode = existing.mode

    parent, name = os.path.split(existing.path)
    with safe_directories.opened(parent) as directory:
        _check_unchanged(directory, name, existing.path, existing)
        try:
            with _closing(os.open(name, _READ | os.O_NOFOLLOW, dir_fd=directory)) as file:
                status = os.fstat(file)
                if status.st_nlink != 1 or status.st_uid != existing.uid:
                    raise FileError(f"{existing.path}: another process changed it meanwhile; run again")
                # Narrow first: at no moment does the new owner or group have the old, wider mode.
                os.fchmod(file, mode & existing.mode)
                os.fchown(file, uid, gid)
                if like is not None:
                    _copy_extended_attributes(like, file, mode)
                os.fchmod(file, mode)
                os.fsync(file)
        except OSError as error:
            raise explain_error(error, existing.path) from error


def _copy_extended_attributes(source_path: str, target: int, mode: int) -> None:
    # Imported lazily, because most files are new.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import extended_attributes

    parent, name = os.path.split(source_path)
    with safe_directories.opened(parent) as directory:
        source = os.open(name, _READ | os.O_NOFOLLOW, dir_fd=directory)
    with _closing(source):
        extended_attributes.hand_on(source, target, mode)


@contextlib.contextmanager
def _closing(descriptor: int) -> Iterator[int]:
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _read_at(directory: int, name: str, path: str, limit: int) -> ExistingFile | None:
    try:
        file = os.open(name, _READ | os.O_NOFOLLOW, dir_fd=directory)
    except FileNotFoundError:
        return None
    except OSError as error:
        raise explain_error(error, path) from error
    with _closing(file):
        return _read_open(file, path, limit)


def _read_open(file: int, path: str, limit: int) -> ExistingFile:
    status = os.fstat(file)
    if stat.S_ISDIR(status.st_mode):
        raise FileError(f"{path}: it is a directory; give the path of a file")
    if not stat.S_ISREG(status.st_mode):
        raise FileError(f"{path}: it is not a regular file")
    try:
        content = _read_all(file, limit)
    except OSError as error:
        raise explain_error(error, path) from error
    if len(content) > limit:
        raise FileError(f"{path}: it exceeds the size limit of {limit} bytes")
    mode = stat.S_IMODE(status.st_mode)
    return ExistingFile(path, content, mode, status.st_uid, status.st_gid, status.st_nlink)


def _read_all(file: int, limit: int) -> bytes:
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
    current = _read_at(directory, name, path, DEFAULT_LIMIT)
    if _read_state(current) != _read_state(observed):
        raise FileError(f"{path}: another process changed it meanwhile; run again")


def _read_state(file: ExistingFile | None) -> tuple[bytes, int, int, int] | None:
    """What must be as it was seen. The protection too: what replaces the file has been given the one that was seen."""
    if file is None:
        return None
    return hashlib.sha256(file.content).digest(), file.mode, file.uid, file.gid


def _make_name(get_entry: Callable[[int], object], number: int, attribute: str) -> str:
    try:
        return getattr(get_entry(number), attribute)
    except KeyError:
        return str(number)
