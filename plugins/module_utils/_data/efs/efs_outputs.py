# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which outputs of a volume are ours, and of which state of its image each was made: a file in the state folder.

- The line is written before the output gets its name, so a file that is as a line says was made here, even after
  ``kill -9``. After a loss of power lines may be missing, or cut off: then the output is decrypted again and compared.
- Only an output that was made from the image as it is now is taken without a look at its content. A device has no state
  by which a change would be noticed, so nothing of it is.
- Only what is as a line says is replaced.
"""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Union, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.kept_plaintext import Origin
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FileMissing, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_directories, safe_files

_FORMAT = "keyops-efs-made/1"
_FIELDS = {"path": str, "output": dict, "image": dict}

#: The state of an output, and the state of its image. A file from a source directory has an ``Origin`` instead.
_JournalEntry = tuple[FileState, Union[FileState, Origin]]


class Made:
    """What earlier runs made of a volume, and what this one does; the processes of a run write to one file."""

    def __init__(self, path: str | None = None, image_state: FileState | None = None, check_mode: bool = False) -> None:
        """
        Args:
            path: of the file; None when nothing is known and nothing is kept.
            image: the image's state now (``volume_image.state_of``).
            check_mode: nothing is written.

        Raises:
            FileError: the state folder cannot be used.
        """
        self._image: FileState = image_state or {}
        self._descriptor = -1
        self._known: dict[str, _JournalEntry] = {}
        if path is None:
            return

        self._known.update(_read(path))  # the last entry for an output wins
        if not check_mode:
            self._descriptor = _to_append(path)

    def close(self) -> None:
        """Nothing is noted any more."""
        if self._descriptor >= 0:
            os.close(self._descriptor)
            self._descriptor = -1

    def is_ours(self, path: str, state: FileState) -> bool:
        """Whether the existing output was made here, and is as it was left."""
        if path not in self._known:
            return False
        recorded_state, _source = self._known[path]
        return recorded_state == state

    def read_origin(self, path: str) -> Origin:
        """What ``note`` recorded about an output; empty unless it is as it was left."""
        if path not in self._known:
            return {}
        recorded_state, source = self._known[path]
        origin = cast(Origin, source)  # only the journal of a volume contains the state of an image instead

        try:
            if origin and streamed_output.read_state_at(path) == recorded_state:
                return origin
        except FileError:
            pass  # it is no longer a regular file, which the code that writes the output reports
        return {}

    def is_right(self, path: str, state: FileState) -> bool:
        """Whether it was, and from the image as it is now."""
        return bool(self._image) and self._known.get(path) == (state, self._image)

    def is_of_another(self, path: str) -> bool:
        """Whether the output exists and was made from another state of the image."""
        if path not in self._known:
            return False
        recorded_state, image_state = self._known[path]
        if image_state == self._image:
            return False

        try:
            return streamed_output.read_state_at(path) == recorded_state
        except FileError:
            return False

    def of_another(self) -> Iterator[str]:
        """The existing outputs that were made from another state of the image."""
        return filter(self.is_of_another, sorted(self._known))

    def note(self, path: str, state: FileState, origin: Origin | None = None) -> None:
        """An output gets its name now, or was found to be what comes of the image.

        Args:
            origin: for a file of a directory, what decrypted it (``kept_plaintext``).

        Raises:
            FileError: the disk is full, or fails.
        """
        source = origin or self._image
        if self._descriptor < 0 or self._known.get(path) == (state, source):
            return

        # The newline comes first, so that a truncated earlier entry cannot corrupt this one.
        line = b"\n" + canonical.dumps({"format": _FORMAT, "path": path, "output": state, "image": source})
        try:
            written = os.write(self._descriptor, line)
            if written != len(line):
                raise FileError("the disk is full; free some space and run again")
        except OSError as error:
            raise safe_directories.explain_error(error, "the state of the outputs") from error


def _to_append(path: str) -> int:
    parent, name = os.path.split(path)
    safe_files.make_private_folder(parent)
    with safe_directories.opened(parent, to_write=True) as directory:
        flags = os.O_WRONLY | os.O_APPEND | os.O_CREAT | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
        try:
            return os.open(name, flags, 0o600, dir_fd=directory)
        except OSError as error:
            raise safe_directories.explain_error(error, path) from error


def _read(path: str) -> Iterator[tuple[str, _JournalEntry]]:
    """Outputs with their state and the image's; of several lines the last counts."""
    try:
        with streamed_output.opened(path) as descriptor, os.fdopen(os.dup(descriptor), "rb") as file:
            for line in file:
                try:
                    entry = canonical.load_object(line.rstrip(b"\n"), _FORMAT, _FIELDS)
                except FormatError:
                    continue
                yield entry["path"], (entry["output"], entry["image"])
    except FileMissing:
        return
