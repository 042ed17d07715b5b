# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The batches of the running scheduled job: their hosts, their pace, and whether there is time for another."""

from __future__ import annotations

import itertools
from dataclasses import asdict, dataclass, field

from ..._ansible import run_files

_FILE = "batches of the scheduled job"
#: The rest of a job's time limit is for one silent host's deadline, and for the summary.
_SHARE_FOR_BATCHES = 0.85


@dataclass
class Timetable:
    """A plan, and how far the run has come.

    Attributes:
        compared_hosts: The hosts with decryption keys that are not archived. They are all in one batch.
        batch_start: The seconds from the start of the job to that of the running batch.
        paces: For each batch that has ended, its seconds per host, without the wait for a vault that was down.
        vault_wait: The seconds of that wait in the batches that have ended.
        succeeded_hosts: The hosts that have finished their batch without a failure.
        postponed_hosts: The hosts of the batches for which no time was left.
        follows_short_run: The job's last run did not reach all hosts.
    """

    batches: list[list[str]] = field(default_factory=list)
    compared_hosts: list[str] = field(default_factory=list)
    batch_start: float = 0
    paces: list[float] = field(default_factory=list)
    vault_wait: float = 0
    succeeded_hosts: list[str] = field(default_factory=list)
    postponed_hosts: list[str] = field(default_factory=list)
    follows_short_run: bool = False

    def list_hosts(self, first_batch: int = 0) -> list[str]:
        """Return the hosts of a batch and of all later ones."""
        return list(itertools.chain.from_iterable(self.batches[first_batch:]))

    def list_started_hosts(self) -> list[str]:
        """Return the hosts of all batches that were not postponed."""
        postponed = set(self.postponed_hosts)
        return [host for host in self.list_hosts() if host not in postponed]

    def list_closing_hosts(self) -> list[str]:
        """Return the hosts of the last play: those that it may have to fail, and one with which the run continues."""
        others = set(self.succeeded_hosts[1:])
        return [host for host in self.list_started_hosts() if host not in others]

    def find_batch(self, host: str) -> int:
        """Return the index of a host's batch."""
        return next(index for index, batch in enumerate(self.batches) if host in batch)

    def end_batch(self, index: int, elapsed: float, time_limit: float, vault_wait: float = 0) -> None:
        """Record that a batch has ended. Postpone all later ones if the next is unlikely to end in time.

        ``elapsed`` and ``vault_wait`` are seconds since the start of the job.
        """
        own_wait = vault_wait - self.vault_wait
        working_time = max(elapsed - self.batch_start - own_wait, 0)
        self.paces.append(working_time / len(self.batches[index]))
        self.vault_wait = vault_wait
        self.batch_start = elapsed
        if index + 1 == len(self.batches):
            return
        expected_end = elapsed + self._estimate_pace() * len(self.batches[index + 1])
        if expected_end > time_limit * _SHARE_FOR_BATCHES:
            self.postponed_hosts = self.list_hosts(index + 1)

    def _estimate_pace(self) -> float:
        """Return the best pace, because the slower batches had the urgent hosts, or a silent one.

        The first batch may have had all of the run's work, so its pace alone does not stop a job that used to fit.
        """
        if len(self.paces) == 1 and not self.follows_short_run:
            return 0
        return min(self.paces)

    def save(self) -> None:
        """Keep it for the later tasks of the run."""
        run_files.write(_FILE, asdict(self))


def load() -> Timetable:
    """Return the run's timetable. It has no batches unless a scheduled job has planned some."""
    stored = run_files.read(_FILE) or {}
    return Timetable(**stored)


def discard() -> None:
    """Forget the timetable, which does not apply to later playbooks of the run."""
    Timetable().save()
