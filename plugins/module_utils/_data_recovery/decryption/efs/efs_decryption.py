# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write decrypted EFS files to their destination.

- Ranges that were never written (holes, and everything beyond the initialized size) become holes, which read as zeros,
  as on Windows. Decrypting them would yield random bytes. So a file on a crafted volume can claim any size without
  using disk space.
- An output has the size that the volume records, mode 0600 and the original's modification time before it gets its
  name.
- An existing output is accepted if an earlier run created it from the image in its current state (``efs_outputs``).
  Otherwise the file is decrypted again and compared. If they differ, an output that an earlier run created from another
  state of the image is replaced; any other file is kept, and is an error.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os

from ...._base.errors import DataDamaged, FileError
from ...._base.fs import safe_directories, safe_files
from ...._base.fs.draft_files import Draft, NewFile
from .. import streamed_output
from . import efs_cipher
from .efs_files import EncryptedFile
from .efs_metadata import FileKey
from .efs_outputs import OutputJournal
from .ntfs_record import Attribute
from .ntfs_volume import Volume

_CHUNK_SIZE = 1 << 20


class Writer:
    """A writer for the decrypted files of one volume. Each worker process has its own."""

    def __init__(self, volume: Volume, journal: OutputJournal, check_mode: bool) -> None:
        """Prepare to write the decrypted EFS files of an NTFS volume.

        Args:
            journal: The record of the files that earlier runs wrote, to which new files are added.
            check_mode: Whether to only predict changes, without creating or replacing any output file.
        """
        self._volume = volume
        self._journal = journal
        self._check_mode = check_mode
        self._cleanup = contextlib.ExitStack()
        #: The path and the descriptor of the last output's directory.
        self._directory: tuple[str, int] | None = None
        self._directory_cleanup = self._cleanup.enter_context(contextlib.ExitStack())

    def close(self) -> None:
        """Close the open output directory."""
        self._cleanup.close()

    def write(self, file: EncryptedFile, path: str, file_key: FileKey | None) -> bool:
        """Decrypt a Windows EFS file to ``path``. Return True if that is a change, or False if it is already there.

        With ``file_key`` None, the content is copied without decryption. In check mode, ``path`` is not written.
        """
        existing = streamed_output.read_state_at(path)
        is_replaceable = False
        if existing is not None:
            if self._journal.is_up_to_date(path, existing):
                return False
            is_replaceable = self._journal.is_unmodified_output(path, existing)
            if not is_replaceable and not _has_same_size_and_time(existing, file):
                raise _build_conflict_error(path)

        self._require_content_in_image(file)
        if self._check_mode and existing is None:
            return True

        draft = Draft(NewFile(path, b""), self._open_parent_directory(path), (-1, -1))
        try:
            self._write_content(file.data, file_key, draft.descriptor)
            os.utime(draft.descriptor, ns=(file.mtime_ns, file.mtime_ns))
            return self._commit_output(draft, existing, is_replaceable, file)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error
        finally:
            draft.close()

    def _commit_output(
        self, draft: Draft, existing: streamed_output.FileState | None, is_replaceable: bool, file: EncryptedFile
    ) -> bool:
        """Give a decrypted temporary file its final name. Return False if an identical file already has that name.

        Args:
            draft: The temporary file, with its final path.
            existing: The size, modification time and inode of the file at that path, or None if there is none.
            is_replaceable: Whether that file is the unmodified output of an earlier run. If not, FileError is raised
                instead of overwriting it.
        """
        path = draft.file.path
        if existing is not None:
            if _has_same_size_and_time(existing, file) and _has_same_content(draft, path):
                if not self._check_mode:
                    self._journal.record_output(path, existing)
                return False
            if not is_replaceable:
                raise _build_conflict_error(path)
            if self._check_mode:
                return True

        os.fsync(draft.descriptor)
        self._journal.record_output(path, streamed_output.read_state(draft.descriptor))
        if existing is not None:
            draft.rename()
        else:
            was_linked = draft.link()
            if not was_linked:
                raise FileError(f"{path}: another process created it meanwhile; run again")
        os.fsync(draft.directory)
        return True

    def _open_parent_directory(self, path: str) -> int:
        """Create and open the parent directory of an output, and return its descriptor, which is kept for reuse."""
        parent = os.path.dirname(path)
        if self._directory is not None:
            open_path, descriptor = self._directory
            if open_path == parent:
                return descriptor

        self._directory_cleanup.close()
        self._directory = None
        safe_files.create_private_directory(parent)
        descriptor = self._directory_cleanup.enter_context(safe_directories.open_directory(parent, for_writing=True))
        safe_directories.remove_abandoned_files(descriptor)
        self._directory = (parent, descriptor)
        return descriptor

    def _require_content_in_image(self, file: EncryptedFile) -> None:
        """Raise DataDamaged if a part of a file's content is outside the image, which is then truncated or crafted."""
        self._volume.count_stored_bytes(file.data)  # raises FormatError if the data runs are larger than the image
        for volume_offset, length in self._volume.walk_extents(file.data):
            if volume_offset is not None and volume_offset + length > self._volume.available:
                raise DataDamaged(
                    f"the image ends at byte {self._volume.available}, before the end of this file's content"
                )

    def _write_content(self, data: Attribute, file_key: FileKey | None, descriptor: int) -> None:
        """Copy a file's content from the NTFS volume to an open output file, decrypting it unless ``file_key`` is None.

        ``data`` says where the volume stores the content. Sparse ranges stay sparse.
        """
        if data.value:
            _write_at(descriptor, data.value, 0)

        size_to_read = 0
        if data.value is None:
            sector_count = -(-data.initialized // efs_cipher.SECTOR_SIZE)  # rounded up, since the last sector is padded
            size_to_read = sector_count * efs_cipher.SECTOR_SIZE

        file_offset = 0
        for volume_offset, length in self._volume.walk_extents(dataclasses.replace(data, size=size_to_read)):
            if volume_offset is not None:
                for start in range(0, length, _CHUNK_SIZE):
                    chunk: bytes | bytearray = self._volume.read_at(
                        volume_offset + start, min(_CHUNK_SIZE, length - start)
                    )
                    if file_key is not None:
                        chunk = efs_cipher.decrypt(file_key, bytes(chunk), file_offset + start)
                    _write_at(descriptor, chunk, file_offset + start)
            file_offset += length

        os.ftruncate(descriptor, data.initialized)  # removes the padding
        os.ftruncate(descriptor, data.size)  # adds a hole for the uninitialized rest


def _has_same_size_and_time(existing: streamed_output.FileState, file: EncryptedFile) -> bool:
    """Return whether an existing output has the size and the modification time of an EFS file."""
    # Only whole seconds are compared, because not every file system stores fractions.
    return existing["size"] == file.data.size and int(existing["mtime"]) // 10**9 == file.mtime_ns // 10**9


def _build_conflict_error(path: str) -> FileError:
    """Return the error for an output path at which an unrelated file exists."""
    return FileError(f"{path}: a different file with this name exists; choose another directory, or move the file away")


def _has_same_content(draft: Draft, path: str) -> bool:
    """Return whether the file at ``path`` has the same content as an unnamed temporary file of the same size."""
    # The temporary file is open only for writing and has no name, so it is reopened through its descriptor.
    new_file = os.open(f"/proc/self/fd/{draft.descriptor}", os.O_RDONLY | os.O_CLOEXEC)
    try:
        with streamed_output.open_regular_file(path) as existing_file:
            while chunk := os.read(new_file, _CHUNK_SIZE):
                if os.read(existing_file, len(chunk)) != chunk:
                    return False
            return not os.read(existing_file, 1)
    finally:
        os.close(new_file)


def _write_at(descriptor: int, content: bytes | bytearray, offset: int) -> None:
    """Write all of the content at an offset of an open file."""
    remaining = memoryview(content)
    while remaining:
        written = os.pwrite(descriptor, remaining, offset)
        remaining = remaining[written:]
        offset += written
