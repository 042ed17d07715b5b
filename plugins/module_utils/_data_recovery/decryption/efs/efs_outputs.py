# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A journal, in the state directory, of the decrypted files and the state of the image from which each was created.

A file's state is its size, modification time and inode.

- An entry is written before the output gets its name. So a file whose state matches an entry was created here, even
  after ``kill -9``. After a power loss, entries may be missing or truncated; the file is then decrypted again and
  compared.
- An output is accepted without comparing its content only if it was created from the image in its current state. A
  block device has no state that would reveal a change, so its outputs are always compared.
- Only a file whose state matches its entry is ever replaced.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Union, cast

from ...._base.errors import FileError, FileMissing, FormatError
from ...._base.formats import canonical
from ...._base.fs import safe_directories, safe_files
from .. import streamed_output
from ..plaintext_guard import Origin
from ..streamed_output import FileState

_FORMAT = "keyops-efs-made/1"
_FIELDS = {"path": str, "output": dict, "image": dict}

#: The state of an output, and the state of its image. A file from a source directory has an ``Origin`` instead.
_JournalEntry = tuple[FileState, Union[FileState, Origin]]


class OutputJournal:
    """The journal of the outputs of earlier runs and of this one. All processes of a run append to the same file."""

    def __init__(self, path: str | None = None, image_state: FileState | None = None, check_mode: bool = False) -> None:
        """Load the journal of the decrypted files that earlier runs wrote; unless in check mode, open it to append.

        Args:
            path: The journal file. With None, no earlier output is known and nothing is recorded.
            image_state: The current size, modification time and inode of the disk image that is decrypted.

        Raises:
            FileError: The state directory cannot be used.
        """
        self._image_state: FileState = image_state or {}
        self._descriptor = -1
        self._entries: dict[str, _JournalEntry] = {}
        if path is None:
            return

        self._entries.update(_read_journal(path))  # the last entry for an output wins
        if not check_mode:
            self._descriptor = _open_for_appending(path)

    def close(self) -> None:
        """Close the journal file. Later outputs are not recorded."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def is_unmodified_output(self, path: str, state: FileState) -> bool:
        """Return whether an earlier run wrote the file at ``path``, and it has not been modified since.

        ``state`` is the file's current size, modification time and inode.
        """
        if path not in self._entries:
            return False
        recorded_state, _source = self._entries[path]
        return recorded_state == state

    def read_origin(self, path: str) -> Origin:
        """Return the recorded IDs of the keys that decrypted an output file, and the digest of its encrypted input.

        The result is empty if the file is not in the journal, or has been modified since.
        """
        if path not in self._entries:
            return {}
        recorded_state, source = self._entries[path]
        origin = cast(Origin, source)  # only the journal of a volume contains the state of an image instead

        try:
            if origin and streamed_output.read_state_at(path) == recorded_state:
                return origin
        except FileError:
            pass  # it is no longer a regular file, which the code that writes the output reports
        return {}

    def is_up_to_date(self, path: str, state: FileState) -> bool:
        """Return whether the file at ``path`` was decrypted from the disk image, and neither has changed since.

        ``state`` is the file's current size, modification time and inode.
        """
        return bool(self._image_state) and self._entries.get(path) == (state, self._image_state)

    def is_outdated(self, path: str) -> bool:
        """Return whether a decrypted file is unmodified, but the disk image that it came from has changed since."""
        if path not in self._entries:
            return False
        recorded_state, image_state = self._entries[path]
        if image_state == self._image_state:
            return False

        try:
            return streamed_output.read_state_at(path) == recorded_state
        except FileError:
            return False

    def find_outdated(self) -> Iterator[str]:
        """Iterate over the paths of the unmodified decrypted files whose disk image has changed since."""
        return filter(self.is_outdated, sorted(self._entries))

    def record_output(self, path: str, state: FileState, origin: Origin | None = None) -> None:
        """Add a decrypted file to the journal by which later runs recognize the files that they may keep or replace.

        Call this just before the file gets its final name, or after its content was verified.

        Args:
            state: The file's size, modification time and inode.
            origin: The keys that decrypted it, if it comes from a directory and not from a disk image.

        Raises:
            FileError: The disk is full or has failed.
        """
        source = origin or self._image_state
        if self._descriptor < 0 or self._entries.get(path) == (state, source):
            return

        # The newline comes first, so that a truncated earlier entry cannot corrupt this one.
        line = b"\n" + canonical.dumps({"format": _FORMAT, "path": path, "output": state, "image": source})
        try:
            written = os.write(self._descriptor, line)
            if written != len(line):
                raise FileError("the disk is full; free some space and run again")
        except OSError as error:
            raise safe_directories.explain_error(error, "the state of the outputs") from error


def _open_for_appending(path: str) -> int:
    """Open the journal file for appending, creating it and its directory with private permissions if necessary."""
    parent, name = os.path.split(path)
    safe_files.create_private_directory(parent)
    if not os.path.lexists(path):
        safe_files.write_new([safe_files.NewFile(path, b"")])
    with safe_directories.open_directory(parent, for_writing=True) as directory:
        flags = os.O_WRONLY | os.O_APPEND | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
        try:
            return os.open(name, flags, dir_fd=directory)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def _read_journal(path: str) -> Iterator[tuple[str, _JournalEntry]]:
    """Yield the valid entries of the log file that lists the decrypted files of earlier runs; none if it is missing.

    Each is ``(path, (state, source))``. ``state`` is the file's size, modification time and inode. ``source`` is the
    same for the disk image that it came from, or else has the IDs of the keys that decrypted it.
    """
    try:
        with streamed_output.open_regular_file(path) as descriptor, os.fdopen(os.dup(descriptor), "rb") as file:
            for line in file:
                try:
                    entry = canonical.load_object(line.rstrip(b"\n"), _FORMAT, _FIELDS)
                except FormatError:
                    continue
                yield entry["path"], (entry["output"], entry["image"])
    except FileMissing:
        return
