# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Drafts: files whose content, mode, owner and extended attributes are on disk before they get their name.

If the file system supports ``O_TMPFILE``, a draft has no name, so ``kill -9`` leaves nothing. Otherwise, and briefly
while it replaces another file, it has a hidden temporary name and is locked until it is renamed. The next writer in
that directory removes unlocked temporary files (see ``safe_directories.remove_abandoned_files``).
"""

from __future__ import annotations

import contextlib
import errno
import itertools
import os
from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field

from .. import call_memory, portability
from ..errors import FileError
from . import extended_attributes, file_owners, safe_directories, selinux_labels
from .safe_directories import explain_error

#: Concurrent fsync calls share the journal's commits. In measurements, more than 4 threads gained nothing.
_SYNC_THREADS = 4


@dataclass(frozen=True)
class NewFile:
    """A file to write.

    Attributes:
        owner: A user name or number; None for the process's own.
        group: A group name or number; None for the process's own.
        needs_attributes: Whether it is an error if the ACL or another extended attribute of the file that is replaced
            cannot be copied, because a service may need it to read a key. Otherwise that causes a warning.
        extra_chunks: Chunks to write after ``content``, for data that should not be in memory at once. Iterated only
            once.
        times_ns: The times of access and modification in nanoseconds; None for the present time.
        is_read_back: Whether the written file is compared with ``content`` before it gets its name.
    """

    path: str
    content: bytes = field(repr=False)
    mode: int = 0o600
    owner: str | None = None
    group: str | None = None
    needs_attributes: bool = False
    extra_chunks: Iterable[bytes] = field(default=(), repr=False)
    times_ns: tuple[int, int] | None = None
    is_read_back: bool = False


class Draft:
    """A fully written temporary file that does not have its final name yet."""

    def __init__(self, file: NewFile, directory: int, owner_ids: tuple[int, int]) -> None:
        """Write a temporary file in an open directory, with the uid and gid in ``owner_ids``."""
        self.file = file
        self.directory = directory
        self.name = os.path.basename(file.path)
        self.temporary_name: str | None = None
        self.descriptor = self._create_temporary_file()
        try:
            selinux_labels.label_draft(self.descriptor, directory, self.name)
            os.fchown(self.descriptor, *owner_ids)
            if file.needs_attributes:
                self._copy_attributes()
            else:
                extended_attributes.inherit(self.descriptor, directory, file.path, file.mode)
            os.fchmod(self.descriptor, file.mode)
            for chunk in itertools.chain([file.content], file.extra_chunks):
                remaining = memoryview(chunk)
                while remaining:
                    written = os.write(self.descriptor, remaining)
                    remaining = remaining[written:]
            if file.times_ns is not None:
                os.utime(self.descriptor, ns=file.times_ns)
        except BaseException:  # the producer of the chunks may raise anything
            self.close()
            raise

    def _copy_attributes(self) -> None:
        """Copy the extended attributes of the file that will be replaced, if it exists."""
        try:
            old = os.open(self.name, os.O_RDONLY | os.O_NONBLOCK | os.O_NOFOLLOW | os.O_CLOEXEC, dir_fd=self.directory)
        except FileNotFoundError:
            return
        try:
            extended_attributes.copy_attributes(old, self.descriptor, self.file.mode)
        finally:
            os.close(old)

    def _create_temporary_file(self) -> int:
        """Create and lock the temporary file, without a name if possible, and return its descriptor."""
        try:
            descriptor = os.open(".", os.O_RDWR | os.O_CLOEXEC | os.O_TMPFILE, 0o600, dir_fd=self.directory)
        except OSError as error:
            # These errors mean that the kernel or the file system (NFS, some overlays) lacks O_TMPFILE.
            if error.errno not in (errno.EOPNOTSUPP, errno.EISDIR, errno.ENOENT, errno.EINVAL):
                raise
        except AttributeError:  # os.O_TMPFILE exists only on Linux
            pass
        else:
            if os.path.exists(f"/proc/self/fd/{descriptor}"):
                portability.fcntl.flock(descriptor, portability.fcntl.LOCK_EX)
                return descriptor
            os.close(descriptor)

        self.temporary_name, descriptor = safe_directories.create_temporary_file(self.directory)
        return descriptor

    def read_back(self) -> None:
        """Raise FileError unless the temporary file has the content that was written to it."""
        try:
            content = os.pread(self.descriptor, len(self.file.content) + 1, 0)
        except OSError as error:
            raise explain_error(error, self.file.path) from error
        if content != self.file.content:
            raise FileError(f"{self.file.path}: its new content was not stored correctly; check the disk")

    def link(self) -> bool:
        """Give the temporary file its final name, or return False if that name exists."""
        try:
            self._create_hard_link(self.name)
        except FileExistsError:
            return False
        except OSError as error:
            raise explain_error(error, self.file.path) from error
        return True

    def rename(self) -> None:
        """Give the temporary file its final name, atomically replacing any existing file."""
        try:
            if self.temporary_name is None:
                temporary_name = safe_directories.generate_temporary_name()
                self._create_hard_link(temporary_name)
                self.temporary_name = temporary_name
            os.rename(self.temporary_name, self.name, src_dir_fd=self.directory, dst_dir_fd=self.directory)
            self.temporary_name = None
        except OSError as error:
            raise explain_error(error, self.file.path) from error

    def _create_hard_link(self, name: str) -> None:
        """Link the temporary file under this name in its directory."""
        if self.temporary_name is None:
            os.link(f"/proc/self/fd/{self.descriptor}", name, dst_dir_fd=self.directory, follow_symlinks=True)
        else:
            os.link(
                self.temporary_name, name, src_dir_fd=self.directory, dst_dir_fd=self.directory, follow_symlinks=False
            )

    def close(self) -> None:
        """Remove the temporary name, if there is one, and close the file."""
        if self.temporary_name is not None:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.temporary_name, dir_fd=self.directory)
        os.close(self.descriptor)


@contextlib.contextmanager
def create_drafts(files: Sequence[NewFile]) -> Iterator[tuple[list[Draft], list[int]]]:
    """Write and sync each file as a temporary file, and yield these with the descriptors of their directories."""
    with contextlib.ExitStack() as stack:
        directories: dict[str, int] = {}
        drafts = []
        for file in files:
            parent = os.path.dirname(file.path)
            if parent not in directories:
                safe_directories.create_if_missing(parent)
                directories[parent] = stack.enter_context(safe_directories.open_directory(parent, for_writing=True))
                _remove_abandoned_files_once(parent, directories[parent])

            owner_ids = file_owners.find_owner_ids(file.owner, file.group)
            try:
                draft = Draft(file, directories[parent], owner_ids)
            except OSError as error:
                raise explain_error(error, file.path) from error
            stack.callback(draft.close)
            drafts.append(draft)

        sync([draft.descriptor for draft in drafts])
        for draft in drafts:
            if draft.file.is_read_back:
                draft.read_back()
        yield drafts, list(directories.values())


def _remove_abandoned_files_once(path: str, directory: int) -> None:
    """Clean up a directory before a call's first write to it. Listing it for each key would take quadratic time."""
    call_memory.recall(("abandoned files", path), lambda: safe_directories.remove_abandoned_files(directory))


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
