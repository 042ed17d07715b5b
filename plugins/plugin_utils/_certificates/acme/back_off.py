# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a scheduled job from repeating a failed order or query in every run (docs/formats.md).

- Only a scheduled job records a failure, and only it waits. A success in any run ends the back-off.
- The wait doubles with each failure, and stays well below a day, so a daily job never skips an attempt.
- The file is only advice: if it cannot be used, there is a warning, and the server is contacted.

A delay that the CA itself asks for is stored separately (order_delays.py, renewal_answers.py), and binds every run.
"""

from __future__ import annotations

import datetime
import os
from dataclasses import dataclass
from typing import TypedDict, cast

from ....module_utils._base import messages
from ....module_utils._base.errors import FileError, FormatError, IssuerUnavailable, KeyopsError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from ..._ansible import scheduled_run
from . import delay_files

_FORMAT = "keyops-acme-failure/1"
_MEMBERS = {"directory": str, "failures": int, "until": str, "problem": str}
#: The wait after the first failure, the second, and so on. The last one is repeated.
_WAITS = tuple(datetime.timedelta(hours=hours) for hours in (1, 2, 4, 8))


class _FailureFile(TypedDict):
    format: str
    directory: str
    failures: int
    until: str
    problem: str


@dataclass(frozen=True)
class _Failures:
    """The number of consecutive failures, the end of the wait, and the last error."""

    count: int
    until: datetime.datetime
    problem: str

    @property
    def is_current(self) -> bool:
        """Whether the wait has not passed. One beyond the maximum was stored while the clock was wrong."""
        return datetime.timedelta(0) < self.until - times.now() <= _WAITS[-1]


class BackOff:
    """The back-off of one order or query at one ACME server."""

    def __init__(self, directory_url: str, subject: list[str]) -> None:
        """Locate the file. ``subject`` identifies what is sent; if it changes, the server is contacted at once."""
        self._directory_url = directory_url
        self._path = delay_files.locate("acme-failures", directory_url, subject)

    def require_passed(self) -> None:
        """Raise IssuerUnavailable, with the earlier error, if this is a scheduled job that must still wait."""
        earlier = self._read() if scheduled_run.is_active() else None
        if earlier and earlier.is_current:
            raise IssuerUnavailable(
                f"the last attempt has failed: {earlier.problem}. Scheduled jobs try again after "
                f"{times.format_time(earlier.until)}; a run by hand tries at once"
            )

    def record_failure(self, error: KeyopsError) -> None:
        """Start the next wait, if this is a scheduled job."""
        if not scheduled_run.is_active():
            return
        earlier = self._read()
        if earlier and earlier.is_current:  # several hosts have met the same outage
            return
        count = max(earlier.count, 0) + 1 if earlier else 1
        members: _FailureFile = {
            "format": _FORMAT,
            "directory": self._directory_url,
            "failures": count,
            "until": times.format_time(times.now() + _WAITS[min(count, len(_WAITS)) - 1]),
            "problem": str(error),
        }
        try:
            delay_files.write(self._path, members)
        except (OSError, FileError, FormatError) as write_error:
            self._report_unwritable(f"store a failure of a CA ({write_error}), so the next run does not wait")

    def record_success(self) -> None:
        """Forget the earlier failures."""
        if not os.path.lexists(self._path):
            return
        try:
            delay_files.remove(self._path)
        except OSError as error:
            self._report_unwritable(f"remove an earlier failure of a CA ({error}), so a scheduled job may still wait")

    def _read(self) -> _Failures | None:
        try:
            existing = safe_files.read_existing(str(self._path))
            if existing is None:
                return None
            members = cast(_FailureFile, canonical.load_object(existing.content, _FORMAT, _MEMBERS))
            return _Failures(members["failures"], times.parse(members["until"]), escape_controls(members["problem"]))
        except (FileError, FormatError) as error:
            cause = f"an earlier failure of a CA is ignored, because {self._path} is unusable: {error}"
            messages.report(Message("unusable-acme-state", cause, place=str(self._path)))
            return None

    def _report_unwritable(self, action: str) -> None:
        messages.report(Message("unwritable-acme-state", f"the controller cannot {action}", place=str(self._path)))
