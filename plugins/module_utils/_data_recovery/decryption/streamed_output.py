# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write output files as a stream, and make them appear atomically. This is the streaming form of ``safe_files``.

- While it is written, a file has a hidden name, mode 0600 and a lock. After ``kill -9``, the next writer in that
  directory removes it (``safe_directories.remove_abandoned_files``).
- A file is moved to its final path when all of it is on disk. An existing file is replaced only if the caller asks.
- No symbolic link is followed in the last path component, and none of another user in the other components.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import stat
from collections.abc import Iterator, Sequence
from typing import TypedDict

from ..._base.errors import FileError, FileMissing
from ..._base.fs import extended_attributes, safe_directories, safe_files, selinux_labels
from ..._base.fs.safe_directories import explain_error

_CHUNK_SIZE = 1 << 20
_READ_FLAGS = os.O_RDONLY | os.O_NONBLOCK | os.O_NOCTTY | os.O_CLOEXEC | os.O_NOFOLLOW


class FileState(TypedDict, total=False):
    """The metadata that shows whether a file or directory has changed; empty if there is none.

    For a directory, ``size`` is the number of files, ``mtime`` a hash of their metadata, and ``inode`` is absent.
    """

    size: int
    mtime: str
    inode: str


@contextlib.contextmanager
def open_regular_file(path: str) -> Iterator[int]:
    """Open a regular file for reading, without following a link, and yield its descriptor.

    Raises:
        FileMissing: The file does not exist.
        FileError: The path is not a regular file, or cannot be opened.
    """
    parent, name = os.path.split(path)
    with safe_directories.open_directory(parent) as directory:
        try:
            descriptor = os.open(name, _READ_FLAGS, dir_fd=directory)
        except FileNotFoundError as error:
            raise FileMissing(f"{path}: it does not exist") from error
        except OSError as error:
            raise explain_error(error, path) from error

    try:
        if not stat.S_ISREG(os.fstat(descriptor).st_mode):
            raise FileError(f"{path}: it is not a regular file")
        yield descriptor
    finally:
        os.close(descriptor)


def read_state(descriptor: int) -> FileState:
    """Return the size, modification time and inode of an open file, which reveal a change without reading it."""
    return _describe_state(os.fstat(descriptor))


def read_state_at(path: str) -> FileState | None:
    """Return the size, modification time and inode of the regular file at a path, or None if the path does not exist.

    Raises:
        FileError: The path is not a regular file, or cannot be inspected.
    """
    try:
        status = os.lstat(path)
    except (FileNotFoundError, NotADirectoryError):
        return None
    except OSError as error:
        raise explain_error(error, path) from error
    if not stat.S_ISREG(status.st_mode):
        raise FileError(f"{path}: it is not a regular file; move it away, or choose another path")
    return _describe_state(status)


def _describe_state(status: os.stat_result) -> FileState:
    """Return the size, modification time and inode from a ``stat`` result."""
    return {"size": status.st_size, "mtime": str(status.st_mtime_ns), "inode": str(status.st_ino)}


def require_content(path: str, content: bytes) -> None:
    """Raise FileError unless the file at this path has exactly this content."""
    state = read_state_at(path)
    if state is None or state["size"] != len(content) or safe_files.read_file(path, len(content)) != content:
        raise FileError(f"{path}: it exists with different content; choose another path, or move it away")


def has_content(path: str, content: bytes) -> bool:
    """Return whether the file at this path is readable and has exactly this content."""
    try:
        require_content(path, content)
    except FileError:
        return False
    return True


class HashingOutput:
    """An output that keeps only the size and SHA-256 digest of its content, for check mode and for comparisons."""

    def __init__(self) -> None:
        """Create an empty writer that keeps only the size and SHA-256 digest of what is written to it."""
        self.size = 0
        self._digest = hashlib.sha256()

    def write(self, content: bytes | memoryview) -> None:
        """Add bytes to the output's size and digest."""
        self.size += len(content)
        self._digest.update(content)

    def copy(self, descriptor: int, offset: int, size: int) -> None:
        """Append a byte range of an open file to the output.

        Raises:
            FileError: The file ends before the end of the range.
        """
        while size:
            chunk = os.pread(descriptor, min(size, _CHUNK_SIZE), offset)
            if not chunk:
                raise FileError("the source became shorter while it was read; stop what writes to it and run again")
            self.write(chunk)
            offset += len(chunk)
            size -= len(chunk)

    def restart(self) -> None:
        """Discard everything that has been written to the output."""
        self.size = 0
        self._digest = hashlib.sha256()

    def finish(self) -> FileState:
        """Return empty file metadata: this output only hashes its content, so it has no file to flush to disk."""
        return {}

    def publish(self, replacing: bool) -> None:
        """Do nothing: this output only hashes its content, so it has no temporary file to move to a final path."""

    def matches_file(self, path: str) -> bool:
        """Return whether the file at this path has exactly the content that was written to this output."""
        return matches_outputs(path, [self])

    def _matches_next_bytes(self, descriptor: int) -> bool:
        """Read the next bytes of an open file, and return whether they equal the content written to this output."""
        digest = hashlib.sha256()
        remaining = self.size
        while remaining:
            chunk = os.read(descriptor, min(remaining, _CHUNK_SIZE))
            if not chunk:
                break
            digest.update(chunk)
            remaining -= len(chunk)
        return digest.digest() == self._digest.digest()


def matches_outputs(path: str, parts: Sequence[HashingOutput]) -> bool:
    """Return whether a file consists of exactly these parts in order, each known by its size and SHA-256 digest.

    Raises:
        FileMissing, FileError: The file cannot be read.
    """
    try:
        with open_regular_file(path) as descriptor:
            expected_size = sum(part.size for part in parts)
            if os.fstat(descriptor).st_size != expected_size:
                return False
            return all(part._matches_next_bytes(descriptor) for part in parts)
    except OSError as error:
        raise explain_error(error, path) from error


class FileOutput(HashingOutput):
    """An output file that is being written under a hidden temporary name."""

    def __init__(self, path: str, directory: int, temporary_name: str, descriptor: int) -> None:
        """Wrap the open file ``descriptor``, named ``temporary_name`` in ``directory`` until it moves to ``path``."""
        super().__init__()
        self.path = path
        self._directory = directory
        self._temporary_name = temporary_name
        self._descriptor = descriptor
        self._buffer: list[bytes | memoryview] = []
        self._buffer_size = 0

    def write(self, content: bytes | memoryview) -> None:
        """Append bytes to the file, through a buffer.

        Raises:
            FileError: The disk is full or has failed.
        """
        super().write(content)
        self._buffer.append(content)
        self._buffer_size += len(content)
        if self._buffer_size >= _CHUNK_SIZE:
            self._flush()

    def restart(self) -> None:
        """Discard everything that has been written, and truncate the temporary file."""
        super().restart()
        self._buffer = []
        self._buffer_size = 0
        try:
            os.ftruncate(self._descriptor, 0)
            os.lseek(self._descriptor, 0, os.SEEK_SET)
        except OSError as error:
            raise explain_error(error, self.path) from error

    def finish(self) -> FileState:
        """Label and flush the file, and return its size, modification time and inode, which renaming keeps."""
        self._flush()
        try:
            selinux_labels.label_draft(self._descriptor, self._directory, os.path.basename(self.path))
            extended_attributes.inherit(self._descriptor, self._directory, self.path, 0o600)
            os.fsync(self._descriptor)
        except OSError as error:
            raise explain_error(error, self.path) from error
        return read_state(self._descriptor)

    def publish(self, replacing: bool) -> None:
        """Move the temporary file to its final path atomically.

        Raises:
            FileError: The path exists and ``replacing`` is false, or the file cannot be moved.
        """
        target = os.path.basename(self.path)
        try:
            if replacing:
                os.rename(self._temporary_name, target, src_dir_fd=self._directory, dst_dir_fd=self._directory)
            else:
                os.link(
                    self._temporary_name,
                    target,
                    src_dir_fd=self._directory,
                    dst_dir_fd=self._directory,
                    follow_symlinks=False,
                )
                os.unlink(self._temporary_name, dir_fd=self._directory)
            os.fsync(self._directory)
        except FileExistsError as error:
            raise FileError(f"{self.path}: another process wrote it meanwhile; run again") from error
        except OSError as error:
            raise explain_error(error, self.path) from error

    def _flush(self) -> None:
        """Write the buffered bytes to the file."""
        remaining = memoryview(b"".join(self._buffer))
        self._buffer = []
        self._buffer_size = 0
        try:
            while remaining:
                written_size = os.write(self._descriptor, remaining)
                remaining = remaining[written_size:]
        except OSError as error:
            raise explain_error(error, self.path) from error


@contextlib.contextmanager
def create_output(path: str) -> Iterator[FileOutput]:
    """Yield a new output file under a temporary name. It is removed unless its ``publish`` moves it to ``path``.

    Missing directories are created with mode 0700.
    """
    parent = os.path.dirname(path)
    safe_files.create_private_directory(parent)
    with safe_directories.open_directory(parent, for_writing=True) as directory:
        safe_directories.remove_abandoned_files(directory)
        try:
            temporary_name, descriptor = safe_directories.create_temporary_file(directory)
        except OSError as error:
            raise explain_error(error, path) from error

        try:
            yield FileOutput(path, directory, temporary_name, descriptor)
        finally:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(temporary_name, dir_fd=directory)
            os.close(descriptor)


@contextlib.contextmanager
def create_or_simulate_output(path: str, check_mode: bool) -> Iterator[HashingOutput]:
    """Yield a writer for a new file, which appears at ``path`` only when the writer's ``publish`` is called.

    In check mode, the writer only hashes its content, and nothing is written.
    """
    if check_mode:
        yield HashingOutput()
        return
    with create_output(path) as output:
        yield output
