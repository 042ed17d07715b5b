# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The reports of data_recovery, put together from what is known of every source: a line of JSON for every item, and the
overview for people.

An existing file is replaced only when it is the report that an earlier run left: the state folder keeps the state
(size, time, inode) of what was written. It is noted before the report gets its name, beside the state of the one that
it replaces. So the report is known whenever a run is killed.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._data import earlier_outcomes, streamed_output
from ansible_collections.keyops.lifecycle.plugins.module_utils._data.streamed_output import FileState
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files

_FORMAT = "keyops-data-report/1"


class Report:
    """The file, or none at all when ``path`` is None."""

    def __init__(self, state_dir: str, path: str | None, option: str = "report") -> None:
        self._path = path or ""
        self._option = option
        path_digest = canonical.hash_bytes(os.fsencode(self._path))
        self._noted = os.path.join(earlier_outcomes.find_folder(state_dir), f"{path_digest}.report")

    @property
    def is_wanted(self) -> bool:
        """Whether there is one to write."""
        return bool(self._path)

    def require_ours(self) -> None:
        """Raise FileError when something else has the report's name."""
        if self._path:
            self._read_state()

    def update(self, parts: Sequence[streamed_output.Nowhere], lines: Iterable[bytes], check_mode: bool) -> bool:
        """Write it whole, unless it has these lines already; whether it was written, or would be.

        Args:
            parts: the lines of each source, as they were written elsewhere.
            lines: all of them.

        Raises:
            FileError: something else has its name, or it cannot be read or written.
        """
        exists = streamed_output.read_state_at(self._path) is not None
        if exists and streamed_output.has(self._path, parts):
            return False
        if not check_mode:
            self._write(lines)
        return True

    def update_text(self, text: str, check_mode: bool) -> bool:
        """As ``update``, of a text that is in memory."""
        content = text.encode("utf-8", "backslashreplace")
        hashed_content = streamed_output.Nowhere()
        hashed_content.write(content)
        return self.update([hashed_content], [content], check_mode)

    def _write(self, lines: Iterable[bytes]) -> None:
        with streamed_output.written(self._path) as report:
            for line in lines:
                report.write(line)
            states = [report.finish()]

            old_state = self._read_state()
            if old_state is not None:
                states.append(old_state)
            self._note(states)
            report.name(replacing=old_state is not None)

    def forget(self) -> None:
        """Remove what is known of it.

        Raises:
            FileError: it cannot be removed.
        """
        if self._path and os.path.lexists(self._noted):
            safe_files.remove(self._noted)

    def _read_state(self) -> FileState | None:
        state = streamed_output.read_state_at(self._path)
        if state is not None and state not in self._read_known():
            raise FileError(
                f"{self._option}: {self._path} exists, and is not the unmodified output of an earlier run; give "
                "another path, or move it away"
            )
        return state

    def _read_known(self) -> list[object]:
        existing = safe_files.read_existing(self._noted)
        if existing is None:
            return []
        try:
            return canonical.load_object(existing.content, _FORMAT, {"states": list})["states"]
        except FormatError:
            return []

    def _note(self, states: list[FileState]) -> None:
        safe_files.make_private_folder(os.path.dirname(self._noted))
        content = canonical.dumps({"format": _FORMAT, "states": states})
        safe_files.replace(safe_files.NewFile(self._noted, content))
