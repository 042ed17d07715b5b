# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Walk directories; yield the files that may contain keys or certificates, and anything that could not be read.

Archiving walks the directories of keys (directory_certificates.py), and discovery walks whole hosts
(_pki/discovery/search.py). Other users own these directories and may change them during the walk. Therefore:

- A directory is opened by its path, and must have the device and inode that its parent listed. A file is opened
  relative to the directory's descriptor. No symbolic link to a directory is followed.
- Only entries listed as regular files are opened, since opening a device can have side effects. Opening does not block,
  in case a FIFO has replaced the file, and a file is yielded only if its descriptor also shows a regular file.
- At most ``MAX_SIZE`` bytes of a file are read, and only if its first bytes are of interest. A file that changes while
  it is read is read once more.
- Nothing is sorted or collected per directory, so millions of files cost no memory. The directory queue is limited.
"""

from __future__ import annotations

import enum
import os
import stat
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from typing import Union

from ..._base import portability
from ..._base.fs import bounded_reads
from .untrusted_files import MAX_SIZE, format_path

#: The bytes that are read from every file to decide whether to read the rest. Most key files are no larger.
HEAD_SIZE = 4096
_FILES_BETWEEN_CHECKS = 64
_MAX_QUEUED = 200_000


@dataclass(frozen=True)
class Limits:
    """The limits of a directory walk.

    Attributes:
        one_file_system: Whether to skip other file systems.
        max_files: The limit for all directories together.
        deadline: A value of time.monotonic().
        max_files_message: The end of the message if ``max_files`` is reached.
        deadline_message: The end of the message if the deadline passes.
    """

    one_file_system: bool = True
    max_files: int = 1_000_000
    deadline: float = float("inf")
    max_files_message: str = "because of search.max_files; narrow the search or raise it"
    deadline_message: str = "because of search.max_seconds; narrow the search or raise it"


@dataclass(frozen=True)
class File:
    """A file of interest, with its first ``MAX_SIZE`` bytes."""

    directory: str
    path: str
    status: os.stat_result
    content: bytes = field(repr=False)

    @property
    def is_truncated(self) -> bool:
        """Whether the file is larger than the size limit, so that only its beginning was read."""
        return self.status.st_size > MAX_SIZE


@dataclass(frozen=True)
class Unreadable:
    """An unreadable file, or an incompletely read directory. ``text`` gives its path and the reason."""

    directory: str
    text: str
    is_directory: bool = False


@dataclass(frozen=True)
class DirectorySummary:
    """The summary that follows a directory in which files, links or mount points were found.

    Attributes:
        fully_read: Whether every entry that could be a file was read completely, and none is a link.
        links: The number of symbolic links that were not followed.
        mount_points: The number of subdirectories that were skipped because they are on other file systems.
    """

    directory: str
    fully_read: bool
    links: int
    mount_points: int


WalkItem = Union[File, Unreadable, DirectorySummary]
#: Device and inode.
_Identity = tuple[int, int]
_Queue = list[tuple[str, _Identity]]


class _Link(enum.Enum):
    """What a walk does with a symbolic link."""

    FOLLOW = enum.auto()
    #: It is not followed, and the directory's summary counts it.
    COUNT = enum.auto()
    #: Its target is in the same directory, and is read under its own name.
    IGNORE = enum.auto()


class _Tally:
    """What has been found in one directory so far. See ``DirectorySummary``."""

    def __init__(self) -> None:
        self.fully_read = True
        self.has_files = False
        self.links = 0
        self.mount_points = 0

    @property
    def needs_summary(self) -> bool:
        """Whether any files, links or mount points were found."""
        return bool(self.has_files or self.links or self.mount_points)

    def note_link(self, link: _Link) -> None:
        """Note a symbolic link, whether it is followed or not."""
        self.fully_read = False
        if link is _Link.COUNT:
            self.links += 1

    def note_file(self, result: File | Unreadable) -> None:
        """Note a file that was read, or could not be read."""
        if isinstance(result, File):
            self.has_files = True
        if isinstance(result, Unreadable) or result.is_truncated:
            self.fully_read = False


class Walk:
    """One directory walk.

    Attributes:
        files: The number of files opened.
        directories: The number of directories opened.
        complete: False if a limit ended the walk early.
    """

    def __init__(
        self,
        bounds: Limits,
        wants: Callable[[bytes, str], bool],
        every_name: bool = False,
        excludes: Callable[[str, str], bool] | None = None,
        mounts: tuple[frozenset[int], Mapping[str, int]] = (frozenset(), {}),
        is_uncounted: Callable[[str], bool] | None = None,
    ) -> None:
        """Configure a directory walk.

        Args:
            bounds: The limits on the number of files, the time, and crossing into other file systems.
            wants: Decides from a file's first ``HEAD_SIZE`` bytes and its name whether to read and yield it. Fewer
                bytes are the whole file.
            every_name: Whether to read a file under each of its names, and follow links to files in other directories.
                Otherwise no link is followed, and a file with several hard links is read once.
            excludes: Decides from a directory and an entry's name whether to skip the entry.
            mounts: The devices of kernel file systems, which are never entered, and the device at each mount point.
            is_uncounted: Decides from a directory's path whether its files are exempt from ``max_files``.
        """
        self._limits = bounds
        self._max_files = bounds.max_files  # raised by one for each exempt file
        self._is_uncounted = is_uncounted
        self._wants = wants
        self._every_name = every_name
        self._excludes = excludes
        self._kernel_devices, self._device_by_mount_point = mounts
        # The value is whether the directory was walked recursively.
        self._visited_directories: dict[_Identity, bool] = {}
        self._visited_files: set[_Identity] = set()
        self._overflowed_directory: str | None = None
        self._next_limit_check = 0
        self.files = 0
        self.directories = 0
        self.complete = True

    def run(self, flat: Iterable[str] = (), deep: Iterable[str] = ()) -> Iterator[WalkItem]:
        """Walk directories; yield the files that pass the filter, read errors, and counts of skipped links and mounts.

        A missing directory counts as empty.

        Args:
            flat: Directories to read without their subdirectories.
            deep: Directories to read recursively. They come last, so that a limit cuts off the least important part.
        """
        deep_paths = [os.path.realpath(path) for path in deep]
        flat_paths = [os.path.realpath(path) for path in flat]
        recursive = set(deep_paths)
        queue: _Queue = []
        for path in dict.fromkeys(flat_paths + deep_paths):
            if not self._is_within_limits():
                yield self._stop_at_limit(path, f"{format_path(path)}: not looked at")
                continue
            try:
                status = os.stat(path)
            except (FileNotFoundError, NotADirectoryError):
                continue
            except OSError as error:
                yield Unreadable(path, f"{format_path(path)}: not looked at, {error.strerror}", True)
                continue
            yield from self._walk_directory(path, (status.st_dev, status.st_ino), queue if path in recursive else None)

        while queue and self._is_within_limits():
            path, identity = queue.pop()
            yield from self._walk_directory(path, identity, queue)

        if queue:
            path = queue[-1][0]
            yield self._stop_at_limit(path, f"{format_path(path)} and {len(queue) - 1} more directories: not looked at")
        if self._overflowed_directory is not None:
            text = f"not looked at completely, {_MAX_QUEUED} directories are already queued; search it in parts"
            yield Unreadable(self._overflowed_directory, f"{format_path(self._overflowed_directory)}: {text}", True)

    def _is_within_limits(self) -> bool:
        """Return whether the directory walk is within its file and time limits; note at which file to check again."""
        self._next_limit_check = min(self.files + _FILES_BETWEEN_CHECKS, self._max_files)
        return self.files < self._max_files and time.monotonic() < self._limits.deadline

    def _stop_at_limit(self, directory: str, text: str) -> Unreadable:
        """Mark the directory walk as incomplete, and return a report that ``directory`` was not read completely.

        The report's message is ``text``, followed by the limit that was reached: the number of files, or the time.
        """
        self.complete = False
        reason = self._limits.max_files_message if self.files >= self._max_files else self._limits.deadline_message
        return Unreadable(directory, f"{text}, {reason}", True)

    def _walk_directory(self, path: str, identity: _Identity, queue: _Queue | None) -> Iterator[WalkItem]:
        """Yield the files of one directory, and add its subdirectories to the queue if there is one.

        ``identity`` is the device and inode that the directory must still have. Read errors are yielded too.
        """
        was_read = identity in self._visited_directories
        if was_read and (queue is None or self._visited_directories[identity]):
            return
        self._visited_directories[identity] = queue is not None
        if identity[0] in self._kernel_devices:
            yield Unreadable(path, f"{format_path(path)}: not looked at, it is a kernel file system", True)
            return

        try:
            descriptor = os.open(path, portability.DIRECTORY_FLAGS)
        except (FileNotFoundError, NotADirectoryError):
            return
        except OSError as error:
            yield Unreadable(path, f"{format_path(path)}: not looked at, {error.strerror}", True)
            return

        try:
            status = os.fstat(descriptor)
            if (status.st_dev, status.st_ino) != identity:
                yield Unreadable(path, f"{format_path(path)}: not looked at, it was replaced meanwhile", True)
                return
            self.directories += 1
            yield from self._walk_entries(path, descriptor, status.st_dev, queue, was_read)
        except OSError as error:
            yield Unreadable(path, f"{format_path(path)}: not looked at completely, {error.strerror}", True)
        finally:
            os.close(descriptor)

    def _walk_entries(
        self, path: str, dir_fd: int, device: int, queue: _Queue | None, was_read: bool
    ) -> Iterator[WalkItem]:
        """Yield the files of an open directory, unless ``was_read``, and add its subdirectories to the queue, if any.

        Read errors are yielded too, and finally a summary with the numbers of skipped links and mount points.
        """
        tally = _Tally()
        is_uncounted = self._is_uncounted is not None and self._is_uncounted(path)
        with os.scandir(dir_fd) as entries:
            for entry in entries:
                name = entry.name
                flags = portability.READ_FLAGS
                if self._excludes is not None and self._excludes(path, name):
                    tally.fully_read = False
                    continue

                if entry.is_file(follow_symlinks=False):
                    flags |= os.O_NOFOLLOW
                elif entry.is_symlink():
                    link = self._classify_link(path, entry)
                    tally.note_link(link)
                    if link is not _Link.FOLLOW:
                        continue
                else:
                    if queue is not None and entry.is_dir(follow_symlinks=False):
                        is_mount_point = self._queue_subdirectory(path, entry, device, queue)
                        if is_mount_point:
                            tally.mount_points += 1
                    continue

                if was_read:
                    continue
                self._max_files += int(is_uncounted)
                if self.files >= self._next_limit_check and not self._is_within_limits():
                    yield self._stop_at_limit(path, f"{format_path(path)}: not looked at completely")
                    return

                self.files += 1
                result = self._read_file(dir_fd, path, name, flags)
                if result is not None:
                    tally.note_file(result)
                    yield result

        if tally.needs_summary:
            yield DirectorySummary(path, tally.fully_read, tally.links, tally.mount_points)

    def _classify_link(self, directory: str, link: os.DirEntry[str]) -> _Link:
        """Decide what to do with a symbolic link. Only one to a file in another directory is ever followed."""
        if not self._every_name:
            return _Link.COUNT
        is_file = _points_to_file(link)
        if not _points_outside_directory(directory, link.name):
            return _Link.IGNORE
        return _Link.FOLLOW if is_file else _Link.COUNT

    def _queue_subdirectory(self, parent: str, entry: os.DirEntry[str], device: int, queue: _Queue) -> bool:
        """Queue a subdirectory for the walk. Return True only if it is skipped as a mount point to be reported.

        ``device`` is that of the parent. Kernel file systems, such as /proc, are skipped without a report.
        """
        path = os.path.join(parent, entry.name)
        one_file_system = self._limits.one_file_system
        if one_file_system and self._device_by_mount_point.get(path, device) != device:
            # Even stat() would hang if a file server does not respond.
            return self._device_by_mount_point[path] not in self._kernel_devices

        try:
            # This uses the parent's descriptor, so it is the listed entry even if the path has changed.
            status = entry.stat(follow_symlinks=False)
        except OSError:
            return False
        if one_file_system and status.st_dev != device:
            return status.st_dev not in self._kernel_devices

        if len(queue) < _MAX_QUEUED:
            queue.append((path, (status.st_dev, status.st_ino)))
        else:
            self.complete = False
            self._overflowed_directory = parent
        return False

    def _read_file(self, dir_fd: int, path: str, name: str, flags: int) -> File | Unreadable | None:
        """Read the file ``name`` in the open directory ``path``, and return it or a report of the read error.

        Return None if the walk's filter rejects it, or if it is not a regular file, no longer exists, or was read
        under another hard link.
        """
        try:
            descriptor = os.open(name, flags, dir_fd=dir_fd)
        except FileNotFoundError:
            return None
        except OSError as error:
            return _describe_read_error(path, name, error)
        try:
            # Most of the time is spent here, half of it in the kernel, so build nothing for an irrelevant file.
            head = os.read(descriptor, HEAD_SIZE)
            if not self._wants(head, name):
                return None
            status = os.fstat(descriptor)
            if not stat.S_ISREG(status.st_mode) or (status.st_nlink > 1 and self._is_repeated_hard_link(status)):
                return None
            if len(head) == HEAD_SIZE:
                head, status = _read_rest(descriptor, head, status)
            return File(path, os.path.join(path, name), status, head)
        except OSError as error:
            return _describe_read_error(path, name, error)
        finally:
            os.close(descriptor)

    def _is_repeated_hard_link(self, status: os.stat_result) -> bool:
        """Remember a file with hard links, and return whether to skip it as already read."""
        identity = (status.st_dev, status.st_ino)
        if self._every_name or identity not in self._visited_files:
            self._visited_files.add(identity)
            return False
        return True


def _describe_read_error(directory: str, name: str, error: OSError) -> Unreadable:
    """Return a report that the file ``name`` in a directory could not be read, with the reason."""
    return Unreadable(directory, f"{format_path(os.path.join(directory, name))}: not looked at, {error.strerror}")


def _points_to_file(link: os.DirEntry[str]) -> bool:
    """Return whether a symbolic link points to a regular file, or to a path that this process may not access."""
    try:
        return link.is_file()
    except PermissionError:
        return True
    except OSError:
        return False


def _points_outside_directory(directory: str, link: str) -> bool:
    target = os.path.realpath(os.path.join(directory, link))
    return os.path.dirname(target) != directory


def _read_rest(descriptor: int, head: bytes, status: os.stat_result) -> tuple[bytes, os.stat_result]:
    """Return a file's content and status, given its first bytes. Read it once more if it changed meanwhile."""
    content = head + bounded_reads.read_descriptor(descriptor, MAX_SIZE - len(head))
    current = os.fstat(descriptor)
    if (current.st_size, current.st_mtime_ns) != (status.st_size, status.st_mtime_ns):
        os.lseek(descriptor, 0, os.SEEK_SET)
        return bounded_reads.read_descriptor(descriptor, MAX_SIZE), current
    return content, status
