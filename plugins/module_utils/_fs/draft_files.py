# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Drafts: files whose content, mode and owner are on disk before they get their name.

If the file system supports ``O_TMPFILE``, a draft has no name, so ``kill -9`` leaves nothing. Otherwise, and briefly
while it replaces another file, it has a hidden temporary name and is locked until it is renamed. The next writer in
that directory removes unlocked temporary files (see ``safe_directories.sweep``).
"""

from __future__ import annotations

import contextlib
import errno
import fcntl
import itertools
import os
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import file_owners, safe_directories
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.safe_directories import explain_error

#: Concurrent fsync calls share the journal's commits. In measurements, more than 4 threads gained nothing.
_SYNC_THREADS = 4


@dataclass(frozen=True)
class NewFile:
    """A file to write.

    Attributes:
        owner: A user name or number; None for the process's own.
        group: A group name or number; None for the process's own.
        inherits: Whether to copy the ACL and other extended attributes of the file that is replaced.
        more: Chunks to write after ``content``, for data that should not be in memory at once. Iterated only once.
    """

    path: str
    content: bytes = field(repr=False)
    mode: int = 0o600
    owner: str | None = None
    group: str | None = None
    inherits: bool = False
    more: Iterable[bytes] = field(default=(), repr=False)


class Draft:
    """A fully written temporary file that does not have its final name yet."""

    def __init__(self, file: NewFile, directory: int, owner_ids: tuple[int, int]) -> None:
        """Write a temporary file in an open directory, with the uid and gid in ``owner_ids``."""
        self.file = file
        self.folder = directory
        self.name = os.path.basename(file.path)
        self.hidden: str | None = None
        self.descriptor = self._open()
        try:
            os.fchown(self.descriptor, *owner_ids)
            if file.inherits:
                self._inherit()
            os.fchmod(self.descriptor, file.mode)
            for chunk in itertools.chain([file.content], file.more):
                remaining = memoryview(chunk)
                while remaining:
                    written = os.write(self.descriptor, remaining)
                    remaining = remaining[written:]
        except BaseException:  # the producer of the chunks may raise anything
            self.close()
            raise

    def _inherit(self) -> None:
        """Copy the extended attributes of the file that will be replaced, if it exists."""
        try:
            old = os.open(self.name, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=self.folder)
        except FileNotFoundError:
            return
        # Imported lazily, because most files are new.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import extended_attributes

        try:
            extended_attributes.hand_on(old, self.descriptor, self.file.mode)
        finally:
            os.close(old)

    def _open(self) -> int:
        """Create and lock the temporary file, without a name if possible, and return its descriptor."""
        try:
            descriptor = os.open(".", os.O_WRONLY | os.O_CLOEXEC | os.O_TMPFILE, 0o600, dir_fd=self.folder)
        except OSError as error:
            # These errors mean that the kernel or the file system (NFS, some overlays) lacks O_TMPFILE.
            if error.errno not in (errno.EOPNOTSUPP, errno.EISDIR, errno.ENOENT, errno.EINVAL):
                raise
        except AttributeError:  # os.O_TMPFILE exists only on Linux
            pass
        else:
            if os.path.exists(f"/proc/self/fd/{descriptor}"):
                fcntl.flock(descriptor, fcntl.LOCK_EX)
                return descriptor
            os.close(descriptor)

        self.hidden, descriptor = safe_directories.create_hidden(self.folder)
        return descriptor

    def link(self) -> bool:
        """Give the temporary file its final name, or return False if that name exists."""
        try:
            self._link(self.name)
        except FileExistsError:
            return False
        except OSError as error:
            raise explain_error(error, self.file.path) from error
        return True

    def rename(self) -> None:
        """Give the temporary file its final name, atomically replacing any existing file."""
        try:
            if self.hidden is None:
                temporary_name = safe_directories.make_hidden_name()
                self._link(temporary_name)
                self.hidden = temporary_name
            os.rename(self.hidden, self.name, src_dir_fd=self.folder, dst_dir_fd=self.folder)
            self.hidden = None
        except OSError as error:
            raise explain_error(error, self.file.path) from error

    def _link(self, name: str) -> None:
        if self.hidden is None:
            os.link(f"/proc/self/fd/{self.descriptor}", name, dst_dir_fd=self.folder, follow_symlinks=True)
        else:
            os.link(self.hidden, name, src_dir_fd=self.folder, dst_dir_fd=self.folder, follow_symlinks=False)

    def close(self) -> None:
        """Remove the temporary name, if there is one, and close the file."""
        if self.hidden is not None:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.hidden, dir_fd=self.folder)
        os.close(self.descriptor)


@contextlib.contextmanager
def drafts_of(files: Sequence[NewFile]) -> Iterator[tuple[list[Draft], list[int]]]:
    """Write and sync each file as a temporary file, and yield these with the descriptors of their directories."""
    with contextlib.ExitStack() as stack:
        directories: dict[str, int] = {}
        drafts = []
        for file in files:
            parent = os.path.dirname(file.path)
            if parent not in directories:
                safe_directories.make_missing(parent)
                directories[parent] = stack.enter_context(safe_directories.opened(parent, to_write=True))
                safe_directories.sweep(directories[parent])

            owner_ids = file_owners.find_owner_ids(file.owner, file.group)
            try:
                draft = Draft(file, directories[parent], owner_ids)
            except OSError as error:
                raise explain_error(error, file.path) from error
            stack.callback(draft.close)
            drafts.append(draft)

        sync([draft.descriptor for draft in drafts])
        yield drafts, list(directories.values())


def sync(descriptors: list[int]) -> None:
    """Flush these open files or directories to disk, or raise FileError if the disk is full or fails."""
    try:
        if len(descriptors) == 1:
            os.fsync(descriptors[0])
        elif descriptors:
            with ThreadPoolExecutor(min(_SYNC_THREADS, len(descriptors))) as pool:
                list(pool.map(os.fsync, descriptors))  # reading the results raises their errors
    except OSError as error:
        raise explain_error(error, "the written files") from error
