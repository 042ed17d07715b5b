# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""How the processes of a host wait for each other.

The kernel releases a lock when its last holder has ended, however that ended; processes that a holder forked hold it
too. Several locks are taken in one order, so that two runs never wait for each other. Whoever waits for too long gets
an error.

A lock with a name is a file below the state folder. It holds the number of the process that has the lock, and goes with
it; a file that a killed run left is taken over.
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import hashlib
import os
import stat
import time
from collections.abc import Callable, Iterable, Iterator, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories

_PAUSE = 0.02
#: Seconds to wait for a folder: whoever locks it only renames or removes files there.
_FOLDER_PATIENCE = 10.0
#: What file systems without locks on folders answer (NFS).
_NO_LOCKS = (errno.EBADF, errno.ENOLCK, errno.EOPNOTSUPP, errno.EINVAL)
#: Process and path of each named lock that is held here.
_held: set[tuple[int, str]] = set()


@contextlib.contextmanager
def hold(
    state_dir: str,
    subjects: Iterable[str],
    timeout: float,
    build_error: Callable[[str, str], KeyopsError],
    prefix: str = "",
) -> Iterator[None]:
    """Let no other run with this state folder work on the same subjects meanwhile.

    What this process holds already, it goes on holding: blocks may lie within each other.

    Args:
        state_dir: the locks are in its folder ``locks``.
        subjects: what is worked on, any text.
        patience: seconds to wait for each.
        blocked: makes the error from the subject and a description of who holds its lock.
        prefix: of the files' names.

    Raises:
        KeyopsError: from ``blocked``: another run holds a lock for too long.
        FileError: the state folder cannot be used.
    """
    locks_path = os.path.join(state_dir, "locks")
    safe_directories.make_folder(state_dir, 0o700)
    safe_directories.make_folder(locks_path, 0o700)

    with safe_directories.opened(locks_path, to_write=True) as directory, contextlib.ExitStack() as locks:
        for subject in sorted(set(subjects)):
            name = prefix + hashlib.sha256(subject.encode()).hexdigest()[:32]
            lock = _NamedLock(directory, locks_path, name)
            if (os.getpid(), lock.path) in _held:
                continue
            if not _wait_for(lock.take, timeout):
                raise build_error(subject, lock.holder())
            locks.callback(lock.release)
        yield


def lock_folders(directories: Sequence[int]) -> None:
    """Keep other runs from replacing or removing files in these open folders until their descriptors are closed.

    On a file system without locks on folders, the comparison with the old content is the only guard.

    Raises:
        FileError: another process holds a lock for too long.
    """
    # Two paths may lead to one directory; a second lock on it would wait for the first.
    by_inode = {}
    for directory in sorted(directories):
        status = os.fstat(directory)
        by_inode[status.st_ino, status.st_dev] = directory

    def lock_all() -> bool:
        return all(_lock_folder(by_inode[inode]) for inode in sorted(by_inode))

    if not _wait_for(lock_all, _FOLDER_PATIENCE):
        raise FileError("another process holds the lock on the key directory; try again later")


def _wait_for(attempt: Callable[[], bool], timeout: float) -> bool:
    """Try again and again; whether it worked before so many seconds were over."""
    deadline = time.monotonic() + timeout
    while not attempt():
        if time.monotonic() > deadline:
            return False
        time.sleep(_PAUSE)
    return True


def _lock_folder(directory: int) -> bool:
    try:
        fcntl.flock(directory, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    except OSError as error:
        if error.errno not in _NO_LOCKS:
            raise safe_directories.explain_error(error, "the lock on the key directory") from error
    return True


class _NamedLock:
    """A lock and its file."""

    def __init__(self, directory: int, directory_path: str, name: str) -> None:
        self._folder = directory
        self._name = name
        self._file = -1
        self.path = f"{directory_path}/{name}"

    def take(self) -> bool:
        """Take it if it is free."""
        flags = os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC
        try:
            file = os.open(self._name, flags, 0o600, dir_fd=self._folder)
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
        """Lock an open file; False also when the file went with its last holder, so that others find another one."""
        status = os.fstat(file)
        if not stat.S_ISREG(status.st_mode):
            raise FileError(f"{self.path} is not a regular file: remove it, and find out who created it")
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
            status_at_path = os.stat(self._name, dir_fd=self._folder, follow_symlinks=False)
        except (BlockingIOError, FileNotFoundError):
            return False
        except OSError as error:
            raise safe_directories.explain_error(error, self.path) from error
        return os.path.samestat(status, status_at_path)

    def release(self) -> None:
        """Remove the file while the lock is held: whoever waits for it looks again."""
        _held.discard((os.getpid(), self.path))
        with contextlib.suppress(OSError):
            os.unlink(self._name, dir_fd=self._folder)
        os.close(self._file)

    def holder(self) -> str:
        """Who holds it, as a message says it."""
        pid = ""
        with contextlib.suppress(OSError, ValueError), open(self.path, encoding="ascii") as file:
            pid = file.read(20).strip()
        if not pid.isdigit():
            pid = "unknown"
        return f"process {pid} of this host, which holds {self.path}"
