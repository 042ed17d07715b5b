# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The ``FileSystem`` of an agent on Windows. Use it through ``safe_files``.

- A file is written in binary under a temporary name, flushed, closed and then renamed, so it appears whole or not at
  all. Virus scanners and sync clients open new files briefly, so a denied operation is repeated for some seconds.
- A file is as private as its directory. A reply on a USB stick or a share thus stays readable for the officer.
- Unlike on a host, no privileged process writes into other users' directories, so a path's owners are not checked, and
  no lock spans the comparison with an observed file and its replacement.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import re
import stat
import sys
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import partial
from pathlib import Path

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, FileMissing, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import bounded_reads, safe_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.draft_files import NewFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs.file_system import (
    DEFAULT_LIMIT,
    ExistingFile,
    Protection,
)
from keyops_agent import windows_api

assert sys.platform == "win32"  # noqa: S101 - for the type checker


_BUSY_SECONDS = 5.0
_RETRY_SECONDS = 0.05
#: A younger temporary file may be closed and waiting for its rename.
_ABANDONED_SECONDS = 60
#: A lock also blocks readers, so it covers a byte far beyond the end of the file.
_LOCK_OFFSET = 1 << 30
#: Unless long paths are enabled, a path has at most 259 characters. This leaves room for a temporary name.
_LONG_PATH = 230
_DEVICE_NAME = re.compile(r"(con|conin\$|conout\$|prn|aux|nul|(com|lpt)[0-9¹²³]) *(\..*)?", re.IGNORECASE)
_INVALID_CHARACTER = re.compile(r'[\x00-\x1f<>:"/\\|?*]|[. ]\Z')
_REMEDIES = {
    errno.EACCES: "another program has it open, or you have no permission; close it there, or use another directory",
    errno.ENOSPC: "the disk is full; free some space and run again",
}
#: The paths of the lock files that this process holds.
_held: set[str] = set()


def build_valid_name(name: str) -> str:
    """Return a file name, changed only if Windows would refuse it, shorten it, or take it for a device or stream."""
    name = _INVALID_CHARACTER.sub("_", name)
    return f"_{name}" if _DEVICE_NAME.fullmatch(name) else name


def read_existing(path: str, limit: int, follow_links: bool) -> ExistingFile | None:
    """Return a regular file's content, or None if it does not exist. Its mode and owner are placeholders."""
    with _explained(path):
        try:
            status = os.stat(path, follow_symlinks=follow_links)
        except FileNotFoundError:
            return None
        if stat.S_ISDIR(status.st_mode):
            raise FileError(f"{path}: {safe_directories.IS_DIRECTORY}")
        if not stat.S_ISREG(status.st_mode):
            raise FileError(f"{path}: it is not a regular file")
        with _retry(lambda: Path(path).open("rb")) as file:
            content = bounded_reads.read_stream(file.read, limit + 1)
    if len(content) > limit:
        raise FileError(f"{path}: it exceeds the size limit of {limit} bytes")
    return ExistingFile(path, content, mode=0o600, uid=0, gid=0, links=status.st_nlink)


def read_key_file(path: str, limit: int) -> ExistingFile | None:
    """Return a private key file's content, or None if it does not exist. A symbolic link is refused."""
    return read_existing(path, limit, follow_links=False)


def write_new(files: Sequence[NewFile]) -> list[bool]:
    """Create the files without overwriting any, and return for each whether it was created."""
    with contextlib.ExitStack() as stack:
        drafts = [stack.enter_context(_create_draft(file)) for file in files]
        return [_publish_new(draft, file.path) for draft, file in zip(drafts, files)]


def _publish_new(draft: str, path: str) -> bool:
    with _explained(path):
        try:
            _retry(partial(windows_api.move, draft, path, overwrite=False))
        except FileExistsError:
            return False
    return True


def replace_all(files: Sequence[NewFile], observed: Sequence[ExistingFile | None]) -> None:
    """Write each file atomically, replacing any existing one."""
    with contextlib.ExitStack() as stack:
        drafts = [stack.enter_context(_create_draft(file)) for file in files]
        for index, file in enumerate(files):
            if observed:
                _check_unchanged(file.path, observed[index])
            with _explained(file.path):
                _clear_read_only(file.path)
                _retry(partial(windows_api.move, drafts[index], file.path, overwrite=True))


def remove(path: str, observed: ExistingFile | None) -> None:
    """Remove a file, if it exists."""
    if observed is not None:
        _check_unchanged(path, observed)
    with _explained(path), contextlib.suppress(FileNotFoundError):
        _clear_read_only(path)
        _retry(partial(os.unlink, path))


def create_private_directory(path: str) -> None:
    """Create a directory and its missing parents, for this user only. An existing one is left as it is."""
    _check_names(path)
    for directory in (*reversed(Path(path).parents), Path(path)):
        if not os.path.isdir(directory):
            with _explained(str(directory)), contextlib.suppress(FileExistsError):
                windows_api.create_private_directory(str(directory))
    if not os.path.isdir(path):
        raise FileError(f"{path}: it is not a directory")


def create_missing_parents(file: str) -> None:
    """Create the missing directories of a new key's file."""
    create_private_directory(os.path.dirname(file))


def remove_abandoned_files(path: str) -> None:
    """Remove the temporary files that killed runs left in a directory, as far as this user may."""
    for file in Path(path).glob(".keyops-*"):
        with contextlib.suppress(OSError):
            if (
                safe_directories.is_temporary_name(file.name)
                and time.time() - file.stat().st_mtime > _ABANDONED_SECONDS
            ):
                file.unlink()


def check_target(path: str, owner: str | None, group: str | None, created: Collection[str]) -> None:
    """Raise FileError unless a file can be written at the path. This takes a trial: ``os.access`` ignores ACLs."""
    _check_names(path)
    directory = Path(path).parent
    while str(directory.parent) in created and directory != directory.parent:
        directory = directory.parent
    if not os.path.lexists(directory):
        directory = directory.parent
    trial = directory / safe_directories.generate_temporary_name()
    with _explained(str(directory)):
        os.close(os.open(trial, os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_TEMPORARY))


def choose_replacement_protection(
    existing: ExistingFile, mode: int | None, owner: str | None, group: str | None
) -> Protection:
    """Return the mode for a file's replacement, without an owner or group."""
    return {"mode": mode or existing.mode, "owner": None, "group": None}


def is_open_to_others(path: str) -> bool:
    """Return whether other users, except administrators, have access to a file."""
    return not windows_api.is_private(os.path.realpath(path))


@contextlib.contextmanager
def hold_locks(
    state_dir: str, subjects: Iterable[str], timeout: float, build_error: Callable[[str, str], KeyopsError]
) -> Iterator[None]:
    """Hold an exclusive lock for each subject. Blocks may be nested, and the empty lock files stay."""
    directory = os.path.join(state_dir, "locks")
    create_private_directory(directory)
    with contextlib.ExitStack() as stack:
        for subject in sorted(set(subjects)):
            path = os.path.join(directory, hashlib.sha256(subject.encode()).hexdigest()[:32])
            if path in _held:
                continue
            with _explained(path):
                descriptor = os.open(path, os.O_RDONLY | os.O_CREAT)
            stack.callback(os.close, descriptor)
            stack.enter_context(lock_open_file(descriptor, timeout, build_error(subject, "another keyops-agent")))
            _held.add(path)
            stack.callback(_held.discard, path)
        yield


@contextlib.contextmanager
def lock_open_file(descriptor: int, timeout: float, busy: KeyopsError) -> Iterator[None]:
    """Hold an exclusive lock, or raise ``busy`` after ``timeout`` seconds. Windows releases a killed process's lock."""
    try:
        _retry(partial(windows_api.lock_byte, descriptor, _LOCK_OFFSET), timeout)
    except PermissionError as error:
        raise busy from error
    try:
        yield
    finally:
        windows_api.unlock_byte(descriptor, _LOCK_OFFSET)


@contextlib.contextmanager
def _create_draft(file: NewFile) -> Iterator[str]:
    """Write, flush and close a temporary file in the file's directory, and yield its path."""
    _check_names(file.path)
    directory = os.path.dirname(file.path)
    draft = os.path.join(directory, safe_directories.generate_temporary_name())
    try:
        with _explained(file.path):
            if not os.path.lexists(directory):
                windows_api.create_private_directory(directory)
            remove_abandoned_files(directory)
            with open(draft, "xb") as stream:
                if windows_api.is_private(directory) and not windows_api.is_private(draft):
                    windows_api.make_private(draft)  # the directory's ACL is not inheritable
                stream.write(file.content)
                stream.writelines(file.extra_chunks)
                stream.flush()
                os.fsync(stream.fileno())
        yield draft
    finally:
        with contextlib.suppress(OSError):  # it was renamed, or a later write removes it
            os.unlink(draft)


def _check_names(path: str) -> None:
    for name in Path(os.path.splitdrive(path)[1].lstrip("\\/")).parts:
        if name != build_valid_name(name):
            raise FileError(f"{path}: Windows does not allow the name {name!r}; choose another")


def _check_unchanged(path: str, observed: ExistingFile | None) -> None:
    limit = DEFAULT_LIMIT + (len(observed.content) if observed else 0)
    if read_existing(path, limit, follow_links=False) != observed:
        raise FileError(f"{path}: another process changed it meanwhile; run again")


def _clear_read_only(path: str) -> None:
    """Clear the attribute that a file from a backup may have, and that prevents its replacement or removal."""
    if os.path.isfile(path) and not os.lstat(path).st_mode & stat.S_IWRITE:
        os.chmod(path, stat.S_IREAD | stat.S_IWRITE)


def _retry[ResultT](operation: Callable[[], ResultT], seconds: float = _BUSY_SECONDS) -> ResultT:
    """Repeat an operation while it is denied. Windows reports a busy file like a missing permission."""
    deadline = time.monotonic() + seconds
    while time.monotonic() < deadline:
        try:
            return operation()
        except PermissionError:
            time.sleep(_RETRY_SECONDS)
    return operation()


@contextlib.contextmanager
def _explained(path: str) -> Iterator[None]:
    """Convert an OSError into a FileError that names the path and the remedy."""
    try:
        yield
    except FileNotFoundError as error:
        if len(path) > _LONG_PATH:
            raise FileError(f"{path}: the path is missing or too long for Windows; use a shorter one") from error
        raise FileMissing(f"{path}: the directory does not exist; connect its drive, or create it first") from error
    except OSError as error:
        raise FileError(f"{path}: {_REMEDIES.get(error.errno or 0, error.strerror)}") from error
