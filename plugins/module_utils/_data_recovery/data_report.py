# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Write the report files of data_recovery: the JSON report with one line per item, and the human-readable overview.

An existing file is replaced only if it is the report that an earlier run wrote. To recognize that report, the state
directory records its file state (size, modification time and inode). The new state is recorded, together with that of
the old report, before the new report is moved to its final path. The report is thus recognized however a run is killed.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

from .._base.errors import FileError, FormatError
from .._base.formats import canonical
from .._base.fs import safe_files
from .decryption import earlier_outcomes, streamed_output
from .decryption.streamed_output import FileState

_FORMAT = "keyops-data-report/1"


class Report:
    """A report file. If ``path`` is None, the report was not requested."""

    def __init__(self, state_dir: str, path: str | None, option: str = "report") -> None:
        """Prepare to write a report about decrypted data to ``path``; None means that the task requests none.

        Args:
            state_dir: The directory that stores the metadata by which a later run recognizes the report file.
            option: The module option to name in errors.
        """
        self._path = path or ""
        self._option = option
        path_digest = canonical.hash_bytes(os.fsencode(self._path))
        self._record_path = os.path.join(earlier_outcomes.get_directory(state_dir), f"{path_digest}.report")

    @property
    def is_requested(self) -> bool:
        """Whether the task requests this report."""
        return bool(self._path)

    def require_replaceable(self) -> None:
        """Raise FileError if the report's path exists and is not the unmodified report of an earlier run."""
        if self._path:
            self._read_verified_state()

    def update(self, parts: Sequence[streamed_output.HashingOutput], lines: Iterable[bytes], check_mode: bool) -> bool:
        """Write the report file atomically unless it is up to date, and return whether it changed or would change.

        Args:
            parts: The sizes and digests of consecutive parts of the new content, to compare with the existing file.
            lines: The new content, which is read only if the file is written.

        Raises:
            FileError: Another file is at the report's path, or the report cannot be read or written.
        """
        exists = streamed_output.read_state_at(self._path) is not None
        if exists and streamed_output.matches_outputs(self._path, parts):
            return False
        if not check_mode:
            self._write(lines)
        return True

    def update_text(self, text: str, check_mode: bool) -> bool:
        """Write a text to the report file unless it is up to date, and return whether it changed or would change."""
        content = text.encode("utf-8", "backslashreplace")
        hashed_content = streamed_output.HashingOutput()
        hashed_content.write(content)
        return self.update([hashed_content], [content], check_mode)

    def _write(self, lines: Iterable[bytes]) -> None:
        """Write the report file atomically, first storing the metadata by which a later run recognizes it."""
        with streamed_output.create_output(self._path) as report:
            for line in lines:
                report.write(line)
            states = [report.finish()]

            old_state = self._read_verified_state()
            if old_state is not None:
                states.append(old_state)
            self._record_states(states)
            report.publish(replacing=old_state is not None)

    def remove_record(self) -> None:
        """Remove the stored metadata by which a later run would recognize this report file. The report itself stays.

        Raises:
            FileError: The file with the metadata cannot be removed.
        """
        if self._path and os.path.lexists(self._record_path):
            safe_files.remove(self._record_path)

    def _read_verified_state(self) -> FileState | None:
        """Return the report file's size, modification time and inode, or None if the file does not exist.

        Raise FileError unless they show that an earlier run wrote the file.
        """
        state = streamed_output.read_state_at(self._path)
        if state is not None and state not in self._read_recorded_states():
            raise FileError(
                f"{self._option}: {self._path} exists, and is not the unmodified output of an earlier run; give "
                "another path, or move it away"
            )
        return state

    def _read_recorded_states(self) -> list[object]:
        """Return each size, modification time and inode that an earlier run stored to recognize its report file.

        The list is empty if nothing valid is stored.
        """
        existing = safe_files.read_existing(self._record_path)
        if existing is None:
            return []
        try:
            return canonical.load_object(existing.content, _FORMAT, {"states": list})["states"]
        except FormatError:
            return []

    def _record_states(self, states: list[FileState]) -> None:
        """Store each size, modification time and inode by which a later run recognizes the report file as its own."""
        safe_files.create_private_directory(os.path.dirname(self._record_path))
        content = canonical.dumps({"format": _FORMAT, "states": states})
        safe_files.replace(safe_files.NewFile(self._record_path, content))
