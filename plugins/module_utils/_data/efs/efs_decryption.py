# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""EFS files, decrypted to where they go.

- What was never written (holes, and the end beyond the initialized size) becomes a hole, which reads as zeros, as with
  Windows; decrypted it would be noise. A file of a crafted volume can claim any size, and takes no room.
- The output has the size that the volume says, mode 0600 and the time of the original before it gets its name.
- An existing file is right when an earlier run made it from the image as it is now (``efs_outputs``). Otherwise the
  file is decrypted again and compared: what was made here from another state of the image is replaced, and anything
  else stays and is an error.
"""

from __future__ import annotations

import contextlib
import dataclasses
import os

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs import efs_cipher
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_files import EncryptedFile
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_metadata import FileKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.efs_outputs import Made
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.ntfs_record import Attribute
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.efs.ntfs_volume import Volume
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import DataDamaged, FileError
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs.draft_files import Draft, NewFile

_CHUNK = 1 << 20


class Writer:
    """Writes files of one volume; each process that does has its own."""

    def __init__(self, volume: Volume, journal: Made, check_mode: bool) -> None:
        """
        Args:
            volume: where the files are.
            made: what earlier runs made.
            check_mode: nothing gets a name.
        """
        self._volume = volume
        self._made = journal
        self._check_mode = check_mode
        self._cleanup = contextlib.ExitStack()
        #: The path and the descriptor of the last output's directory.
        self._folder: tuple[str, int] | None = None
        self._folder_cleanup = self._cleanup.enter_context(contextlib.ExitStack())

    def close(self) -> None:
        """Close the folders."""
        self._cleanup.close()

    def write(self, file: EncryptedFile, path: str, file_key: FileKey | None) -> bool:
        """Whether the file was written: False when it exists. Without a key, it is written as it is."""
        existing = streamed_output.read_state_at(path)
        is_replaceable = False
        if existing is not None:
            if self._made.is_right(path, existing):
                return False
            is_replaceable = self._made.is_ours(path, existing)
            if not is_replaceable and not _may_be(existing, file):
                raise _explain_other_file(path)

        self._check_reach(file)
        if self._check_mode and existing is None:
            return True

        draft = Draft(NewFile(path, b""), self._folder_of(path), (-1, -1))
        try:
            self._write_content(file.data, file_key, draft.descriptor)
            os.utime(draft.descriptor, ns=(file.modified, file.modified))
            return self._finish(draft, existing, is_replaceable, file)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error
        finally:
            draft.close()

    def _finish(
        self, draft: Draft, existing: streamed_output.FileState | None, is_replaceable: bool, file: EncryptedFile
    ) -> bool:
        """Give the output its name, unless a file with the same content has it."""
        path = draft.file.path
        if existing is not None:
            if _may_be(existing, file) and _is_same(draft, path):
                if not self._check_mode:
                    self._made.note(path, existing)
                return False
            if not is_replaceable:
                raise _explain_other_file(path)
            if self._check_mode:
                return True

        os.fsync(draft.descriptor)
        self._made.note(path, streamed_output.state_of(draft.descriptor))
        if existing is not None:
            draft.rename()
        else:
            was_linked = draft.link()
            if not was_linked:
                raise FileError(f"{path}: another process created it meanwhile; run again")
        os.fsync(draft.folder)
        return True

    def _folder_of(self, path: str) -> int:
        """A descriptor of the file's folder, which is made; it is kept for the next file."""
        parent = os.path.dirname(path)
        if self._folder is not None:
            open_path, descriptor = self._folder
            if open_path == parent:
                return descriptor

        self._folder_cleanup.close()
        self._folder = None
        safe_files.make_private_folder(parent)
        descriptor = self._folder_cleanup.enter_context(safe_directories.opened(parent, to_write=True))
        safe_directories.sweep(descriptor)
        self._folder = (parent, descriptor)
        return descriptor

    def _check_reach(self, file: EncryptedFile) -> None:
        """Raise DataDamaged when not all of the content is in the image: it was cut off, or crafted."""
        self._volume.mapped(file.data)  # raises FormatError if the data runs are larger than the image
        for volume_offset, length in self._volume.extents(file.data):
            if volume_offset is not None and volume_offset + length > self._volume.available:
                raise DataDamaged(
                    f"the image ends at byte {self._volume.available}, before the end of this file's content"
                )

    def _write_content(self, data: Attribute, file_key: FileKey | None, descriptor: int) -> None:
        if data.value:
            _write(descriptor, data.value, 0)

        size_to_read = 0
        if data.value is None:
            sector_count = -(-data.initialized // efs_cipher.SECTOR)  # rounded up, since the last sector is padded
            size_to_read = sector_count * efs_cipher.SECTOR

        file_offset = 0
        for volume_offset, length in self._volume.extents(dataclasses.replace(data, size=size_to_read)):
            if volume_offset is not None:
                for start in range(0, length, _CHUNK):
                    chunk: bytes | bytearray = self._volume.at(volume_offset + start, min(_CHUNK, length - start))
                    if file_key is not None:
                        chunk = efs_cipher.decrypt(file_key, bytes(chunk), file_offset + start)
                    _write(descriptor, chunk, file_offset + start)
            file_offset += length

        os.ftruncate(descriptor, data.initialized)  # removes the padding
        os.ftruncate(descriptor, data.size)  # adds a hole for the uninitialized rest


def _may_be(existing: streamed_output.FileState, file: EncryptedFile) -> bool:
    """Whether an output with this state may be what comes of the file."""
    # Not every file system keeps parts of a second.
    return existing["size"] == file.data.size and int(existing["mtime"]) // 10**9 == file.modified // 10**9


def _explain_other_file(path: str) -> FileError:
    return FileError(f"{path}: a different file with this name exists; choose another directory, or move the file away")


def _is_same(draft: Draft, path: str) -> bool:
    """Whether a file has the content of a draft, which has the same size."""
    # The temporary file is open only for writing and has no name, so it is reopened through its descriptor.
    new_file = os.open(f"/proc/self/fd/{draft.descriptor}", os.O_RDONLY | os.O_CLOEXEC)
    try:
        with streamed_output.opened(path) as existing_file:
            while chunk := os.read(new_file, _CHUNK):
                if os.read(existing_file, len(chunk)) != chunk:
                    return False
            return not os.read(existing_file, 1)
    finally:
        os.close(new_file)


def _write(descriptor: int, content: bytes | bytearray, offset: int) -> None:
    remaining = memoryview(content)
    while remaining:
        written = os.pwrite(descriptor, remaining, offset)
        remaining = remaining[written:]
        offset += written
