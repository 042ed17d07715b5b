# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow the hosts through a scheduled run, so that its statistics name them even if the run is cut off.

Only the names of hosts, HSMs and error classes are kept, and no message.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.errors import KeyopsError
from ..._ansible import silent_hsms, step_deadlines
from ..._ansible.failures import Failure
from . import unreachable_hosts

_PLAN = "keyops.lifecycle._plan_batches"
_END_BATCH = "keyops.lifecycle._end_batch"
_START = "keyops.lifecycle._require_hosts"
#: It stands in for a skipped start. Under the strategy ``free``, several hosts may report that for one playbook.
_LATE_START = "keyops.lifecycle._refuse_mistakes"
_FINISH = "keyops.lifecycle._finish_run"
#: A host's turn in a batch begins with one of these.
_STEPS = ("keyops.lifecycle._apply", "keyops.lifecycle._rotate")


@dataclass
class HostProgress:
    """Where each host is.

    Attributes:
        causes: By host, why its last task that failed did so: ``unreachable``, ``silent`` if it has missed a deadline,
            an error class, or ``other``.
        awaited: The hosts with a task that has no result yet, each with its start on the monotonic clock.
        planned: The hosts of all batches of the job.
        in_batch: Those of them whose batch is running.
        finished: Those of them whose batch has ended.
        is_out_of_time: Whether a batch was not started because of the job's time limit.
        owes_verdict: Whether the running playbook has yet to give its verdict on the hosts.
        missed_verdicts: The number of earlier playbooks that have not given theirs.
        verdict: The number of hosts with each ending, summed over the playbooks.
        inventory: The hosts that the inventory has had at the start of any play, including those outside the limit.
        is_limited: Whether the run has a ``--limit``.
        unfinished: The hosts that the user's own tasks have ended.
    """

    causes: dict[str, str] = field(default_factory=dict)
    awaited: dict[str, float] = field(default_factory=dict)
    planned: list[str] = field(default_factory=list)
    in_batch: set[str] = field(default_factory=set)
    finished: set[str] = field(default_factory=set)
    is_out_of_time: bool = False
    owes_verdict: bool = False
    missed_verdicts: int = 0
    verdict: Counter[str] = field(default_factory=Counter)
    inventory: set[str] = field(default_factory=set)
    is_limited: bool = False

    def take_inventory(self, hosts: Iterable[str], is_limited: bool) -> None:
        """Record the inventory's hosts at the start of a play."""
        self.inventory.update(map(str, hosts))
        self.is_limited = is_limited

    unfinished: list[str] = field(default_factory=list)

    def start_task(self, host: str, action: str) -> None:
        """Record that Ansible has started a task for a host."""
        self.awaited[host] = time.monotonic()
        if action in _STEPS:
            self.in_batch.add(host)

    def end_task(self, host: str, action: str, result: Mapping[str, Any]) -> None:
        """Record a task's result."""
        self.awaited.pop(host, None)
        if action == _PLAN:
            self.planned += result.get("hosts", ())
        elif action == _END_BATCH and result.get("is_too_late"):
            self.is_out_of_time = True
        elif action == _START and result.get("owes_verdict"):
            self.missed_verdicts += self.owes_verdict
            self.owes_verdict = True
        elif action == _LATE_START and result.get("owes_verdict"):
            self.owes_verdict = True
        elif action == _FINISH and self.owes_verdict and "verdict" in result:
            self.verdict.update(result["verdict"])
            self.unfinished += result.get("unfinished_hosts", ())
            self.owes_verdict = False
        if result.get("failed") or result.get("unreachable"):
            self.causes[host] = _name_cause(result)

    def skip_task(self, host: str, action: str) -> None:
        """Record a skipped task. If the user's ``when`` skips the verdict, it has skipped the work too."""
        self.awaited.pop(host, None)
        if action == _FINISH:
            self.owes_verdict = False

    def is_unreachable(self, host: str) -> bool:
        """Return whether a host has failed because it did not answer."""
        return self.causes.get(host) in ("silent", "unreachable")

    def end_batch(self) -> None:
        """Record that a batch or play has ended."""
        self.finished |= self.in_batch
        self.in_batch.clear()
        self.awaited.clear()

    def dump(self) -> dict[str, object]:
        """Return the members for the statistics file."""
        planned = dict.fromkeys(self.planned)
        now = time.monotonic()
        return {
            "causes": self.causes,
            "silent_hsms": sorted(silent_hsms.list_all()),
            "awaited_seconds": {host: int(now - start) for host, start in sorted(self.awaited.items())},
            "visited_hosts": [host for host in planned if host in self.finished],
            "unvisited_hosts": [host for host in planned if host not in self.finished],
            "is_out_of_time": self.is_out_of_time,
            "missed_verdicts": self.missed_verdicts + self.owes_verdict,
            "verdict": self.verdict,
            "inventory_hosts": sorted(self.inventory),
            "is_limited": self.is_limited,
            "unfinished_hosts": self.unfinished,
        }


def _name_cause(result: Mapping[str, Any]) -> str:
    failure = Failure(str(result.get("msg")), str(result.get("error_class")))
    if result.get("unreachable") or unreachable_hosts.is_unreachable(failure):
        return "silent" if step_deadlines.SILENCE in failure.message else "unreachable"
    return failure.error_class if failure.is_any_of(KeyopsError) else "other"
