# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Locks between the processes of a host.

The kernel releases a lock when its last holder exits, for any reason; forked processes are holders too. Locks are
acquired in a fixed order, so two runs cannot deadlock. A timeout is an error.

A named lock is a file in the state directory. It contains the holder's process ID and is removed on release; a file
that a killed run left is reused.
"""

from __future__ import annotations

import contextlib
import errno
import hashlib
import os
import stat
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

from .. import portability, sync_points
from ..errors import FileError, KeyopsError
from . import safe_directories

_RETRY_SECONDS = 0.02
#: Seconds to wait for a directory lock, whose holder only renames or removes files.
_DIRECTORY_TIMEOUT = 10.0
#: The errors of file systems that cannot lock directories (NFS).
_UNSUPPORTED_ERRNOS = (errno.EBADF, errno.ENOLCK, errno.EOPNOTSUPP, errno.EINVAL)
#: The process ID and path of each named lock that is held here.
_held: set[tuple[int, str]] = set()


@contextlib.contextmanager
def hold(
    state_dir: str,
    subjects: Iterable[str],
    timeout: float,
    build_error: Callable[[str, str], KeyopsError],
    prefix: str = "",
) -> Iterator[None]:
    """Hold an exclusive lock file for each of ``subjects``, against other processes with the same state directory.

    Blocks may be nested: a lock that this process already holds stays held.

    Args:
        subjects: Arbitrary strings that identify what is locked.
        timeout: Seconds to wait for each lock.
        build_error: Builds the error for a timeout from the subject and a description of the lock's holder.
        prefix: The prefix of the lock files' names.

    Raises:
        FileError: The state directory cannot be used.
    """
    locks_path = os.path.join(state_dir, "locks")
    safe_directories.create_with_parents(state_dir, 0o700)
    safe_directories.create_with_parents(locks_path, 0o700)

    with safe_directories.open_directory(locks_path, for_writing=True) as directory, contextlib.ExitStack() as locks:
        for subject in sorted(set(subjects)):
            name = prefix + hashlib.sha256(subject.encode()).hexdigest()[:32]
            lock = _NamedLock(directory, locks_path, name)
            if (os.getpid(), lock.path) in _held:
                continue
            if not _retry_until_timeout(lock.try_acquire, timeout):
                raise build_error(subject, lock.describe_holder())
            locks.callback(lock.release)
        yield


def lock_directories(directories: Sequence[int]) -> None:
    """Keep other runs from replacing or removing files in these open directories until the descriptors are closed.

    If the file system cannot lock directories, do nothing: writers then only check that a file is unchanged.

    Raises:
        FileError: Another process holds a lock for too long.
    """
    # Two paths may lead to one directory; a second lock on it would wait for the first.
    by_inode = {}
    for directory in sorted(directories):
        status = os.fstat(directory)
        by_inode[status.st_ino, status.st_dev] = directory

    def lock_all() -> bool:
        """Try to lock the directories, and return False if one is busy."""
        return all(_try_lock_directory(by_inode[inode]) for inode in sorted(by_inode))

    if not _retry_until_timeout(lock_all, _DIRECTORY_TIMEOUT):
        raise FileError("another process holds the lock on the key directory; try again later")


@sync_points.afterwards()
def _retry_until_timeout(attempt: Callable[[], bool], timeout: float) -> bool:
    """Repeat ``attempt`` until it returns True or ``timeout`` seconds have passed, and return whether it succeeded."""
    deadline = time.monotonic() + timeout
    while not attempt():
        if time.monotonic() > deadline:
            return False
        time.sleep(_RETRY_SECONDS)
    return True


def _try_lock_directory(directory: int) -> bool:
    """Try to lock an open directory, and return False if it is busy. Missing support for locks counts as success."""
    try:
        portability.fcntl.flock(directory, portability.fcntl.LOCK_EX | portability.fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError as error:
        if error.errno not in _UNSUPPORTED_ERRNOS:
            raise safe_directories.explain_error(error, "the lock on the key directory") from error
    return True


class _NamedLock:
    """An exclusive lock on a lock file."""

    def __init__(self, directory: int, directory_path: str, name: str) -> None:
        """Prepare to lock the file ``name`` in an open directory."""
        self._directory = directory
        self._name = name
        self._file = -1
        self.path = f"{directory_path}/{name}"

    def try_acquire(self) -> bool:
        """Acquire the lock if it is free, and return whether it was acquired."""
        flags = os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC
        try:
            file = os.open(self._name, flags, 0o600, dir_fd=self._directory)
        except OSError as error:
            raise safe_directories.explain_error(error, self.path) from error

        with contextlib.ExitStack() as on_failure:
            on_failure.callback(os.close, file)
            if not self._lock(file):
                return False
            on_failure.pop_all()

        with contextlib.suppress(OSError):  # on a full disk, waiting processes only miss the process ID
            os.ftruncate(file, 0)
            os.pwrite(file, b"%d\n" % os.getpid(), 0)
        self._file = file
        _held.add((os.getpid(), self.path))
        return True

    def _lock(self, file: int) -> bool:
        """Try to lock the open lock file; return False if it is busy, or if its last holder has removed it."""
        status = os.fstat(file)
        if not stat.S_ISREG(status.st_mode):
            raise FileError(f"{self.path} is not a regular file: remove it, and find out who created it")
        try:
            portability.fcntl.flock(file, portability.fcntl.LOCK_EX | portability.fcntl.LOCK_NB)
            status_at_path = os.stat(self._name, dir_fd=self._directory, follow_symlinks=False)
        except (BlockingIOError, FileNotFoundError):
            return False
        except OSError as error:
            raise safe_directories.explain_error(error, self.path) from error
        return os.path.samestat(status, status_at_path)

    def release(self) -> None:
        """Remove the lock file and then release the lock, so that waiting processes create a new file."""
        _held.discard((os.getpid(), self.path))
        with contextlib.suppress(OSError):
            os.unlink(self._name, dir_fd=self._directory)
        os.close(self._file)

    def describe_holder(self) -> str:
        """Describe the process that holds the lock, for an error message."""
        pid = ""
        with contextlib.suppress(OSError, ValueError), open(self.path, encoding="ascii") as file:
            pid = file.read(20).strip()
        if not pid.isdigit():
            pid = "unknown"
        return f"process {pid} of this host, which holds {self.path}"
