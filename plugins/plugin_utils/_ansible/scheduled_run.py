# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the runner of a scheduled job passes to its playbook (roles/schedule/files/keyops_job/job_run.py)."""

from __future__ import annotations

import contextlib
import contextvars
import time
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

#: An extra variable. Only the runner sets it.
VARIABLE = "__keyops_scheduled"

_IS_ACTIVE = contextvars.ContextVar("is_scheduled", default=False)


@dataclass(frozen=True)
class ScheduledRun:
    """One run of a scheduled job.

    Attributes:
        time_limit: The seconds after which the runner terminates it.
        start: When it has started, on the monotonic clock.
        history_file: The path of what the runner has kept about the hosts. The first run has no such file.
    """

    time_limit: float
    start: float
    history_file: str

    def measure_elapsed(self) -> float:
        """Return the seconds since the start."""
        return time.monotonic() - self.start


def read(variables: Mapping[str, Any]) -> ScheduledRun | None:
    """Return the scheduled run to which a task belongs, or None."""
    passed = variables.get(VARIABLE)
    if not passed:
        return None
    return ScheduledRun(float(passed["time_limit"]), float(passed["start"]), str(passed["history_file"]))


@contextlib.contextmanager
def enter(variables: Mapping[str, Any]) -> Iterator[None]:
    """Let the code in a ``with`` block ask whether the task with these variables belongs to a scheduled job."""
    token = _IS_ACTIVE.set(is_active() or bool(variables.get(VARIABLE)))
    try:
        yield
    finally:
        _IS_ACTIVE.reset(token)


def is_active() -> bool:
    """Return whether the current task, or the one that has called it, belongs to a scheduled job."""
    return _IS_ACTIVE.get()
