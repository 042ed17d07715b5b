# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide how long a worker waits for a vault server that is down, and share that with the run's other workers.

1. An outage is remembered for one *task* (``_ansible/vault_waits.py`` decides what that is). Once a worker has waited
   in vain, the task's other hosts make one short attempt for each HTTP request.
2. A host that has given up, and runs the same task again, starts a new round of the task. That waits again.
3. A request that is served ends the outage for all tasks. A server that enforces a rate limit is not down.
4. A scheduled job that renews keys waits while it has time, unless it uses several vault servers, whose hosts it would
   delay.

The shared numbers may be lost (turns.py). That changes only how long a worker waits.
"""

from __future__ import annotations

import contextlib
import zlib
from collections.abc import Iterator
from dataclasses import dataclass

from . import turns
from .server_options import ServerOptions

#: The seconds to wait for a response during an outage, because a server that hangs would delay every host.
_OUTAGE_TIMEOUT = 5.0
#: What a scheduled job keeps for the rest of its batch and for its summary, in seconds and of its time limit.
_MIN_RESERVE = 30.0
_RESERVED_SHARE = 0.2

_VAULT = "the vault of the scheduled job"
_SEVERAL_VAULTS = 1 << 32  # no checksum has this value
_WAITED = "milliseconds that the scheduled job has waited"
_WAITED_UNTIL = "millisecond until which the scheduled job has waited"


@dataclass(frozen=True)
class Job:
    """The times of a scheduled job, on the monotonic clock."""

    start: float
    end: float

    @property
    def end_of_waiting(self) -> float:
        """The time at which the job stops waiting for its vault."""
        return self.end - max(_MIN_RESERVE, (self.end - self.start) * _RESERVED_SHARE)


@dataclass(frozen=True)
class Task:
    """The work for which an outage is remembered.

    Attributes:
        name: A text that all hosts and batches of the task share.
        host: The host, if another run of the task on that host is to wait again.
        job: The scheduled job to which the task belongs.
        waits: If False, no HTTP request is repeated, and no outage is recorded.
    """

    name: str = ""
    host: str | None = None
    job: Job | None = None
    waits: bool = True


_task = Task()
_round = 0


@contextlib.contextmanager
def enter(current: Task) -> Iterator[None]:
    """Attribute the clients that a ``with`` block creates to a task."""
    global _task, _round  # noqa: PLW0603 - a worker runs one task at a time
    outer = (_task, _round)
    _task = current
    _round = turns.get_number(_name_rounds(current)) if current.host else 0
    try:
        yield
    finally:
        _task, _round = outer


def name_round() -> str:
    """Return a text that the workers share which wait together."""
    return f"{_task.name} round {_round}"


def note_vault(url: str) -> None:
    """Note that the current task uses this server as a vault, and not only as an issuer."""
    if _task.job is None:
        return
    own = _identify(url)
    is_only = turns.get_number(_VAULT) in (0, own)
    turns.set_number(_VAULT, own if is_only else _SEVERAL_VAULTS)


def measure_job_wait() -> float:
    """Return the seconds in which any worker of a scheduled job has waited for a server."""
    return turns.get_number(_WAITED) / 1000


class Outage:
    """What the workers of the current task know about an outage of one server, whatever their credentials."""

    def __init__(self, options: ServerOptions) -> None:
        self._url = options.url
        self._timeout = options.timeout
        self._task = _task
        self._round = _round
        self._round_name = name_round()
        self._down_name = f"{options.url} is down"
        self._count_name = f"{options.url} outages that have ended"

    def is_known(self) -> bool:
        """Return whether a worker has already waited in vain for as long as this client would."""
        return turns.get_number(self._name_wait()) >= self._timeout

    def choose_deadline(self, start: float, is_down: bool) -> float:
        """Return until when to repeat an HTTP request that was first sent at ``start``.

        ``is_down`` is whether the latest attempt has shown that the server can serve no host.
        """
        if not self._task.waits:
            return start
        seconds = 0 if self.is_known() else self._timeout  # 1
        job = self._task.job
        if job is None:
            return start + seconds

        deadline = start + min(seconds, (job.end - start) / 2)
        if is_down and self._is_only_vault():  # 4
            return max(deadline, job.end_of_waiting)
        return deadline

    def choose_attempt_deadline(self, start: float, now: float) -> float:
        """Return until when to wait for the response to one attempt. The first attempt was sent at ``start``."""
        if self.is_known():
            return now + min(self._timeout, _OUTAGE_TIMEOUT)
        if not self._task.waits:
            return now + self._timeout
        return min(now + self._timeout, self.choose_deadline(start, is_down=True))

    def measure_longest_wait(self, start: float) -> float:
        """Return the seconds for which any worker of the task may repeat an HTTP request."""
        job = self._task.job
        if job is None or not self._is_only_vault():
            return self._timeout
        return max(self._timeout, job.end_of_waiting - start)

    def note_wait(self, start: float, end: float) -> None:
        """Add the time between two attempts to a scheduled job's wait, unless another worker has added it."""
        if self._task.job is None:
            return
        end_millisecond = int(end * 1000)
        added = end_millisecond - max(int(start * 1000), turns.get_number(_WAITED_UNTIL))
        if added > 0:
            turns.set_number(_WAITED_UNTIL, end_millisecond)
            turns.set_number(_WAITED, turns.get_number(_WAITED) + added)

    def record(self) -> None:
        """Note that this worker has given up."""
        if not self._task.waits:
            return
        turns.set_number(self._down_name, 1)
        if not self.is_known():
            turns.set_number(self._name_wait(), self._timeout)
        if self._task.host:  # 2
            turns.set_number(_name_rounds(self._task), self._round + 1)

    def end(self) -> None:
        """Note that the server is not down."""
        if turns.get_number(self._down_name):  # 3
            turns.set_number(self._down_name, 0)
            turns.set_number(self._count_name, turns.get_number(self._count_name) + 1)

    def _name_wait(self) -> str:
        return f"{self._url} seconds waited in outage {turns.get_number(self._count_name)} by {self._round_name}"

    def _is_only_vault(self) -> bool:
        return turns.get_number(_VAULT) == _identify(self._url)


def _name_rounds(current: Task) -> str:
    return f"{current.name} rounds in which {current.host} has given up"


def _identify(url: str) -> int:
    return zlib.crc32(url.encode())
