# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Follow the calls of the role apply through a scheduled run, which may be the user's own play.

That play has no verdict, and Ansible's final counts leave out the failures that it has rescued or ignored. The runner
therefore needs to know where the role has run and failed (roles/schedule/files/keyops_job/job_apply.py).

Only host names are kept. job_statistics.py follows the keys.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from .job_statistics import APPLY

#: Ansible puts the role's name before the name of each of its tasks.
_TASK_PREFIX = "keyops.lifecycle.apply : "
#: The role's other action whose failure ends a call. It also reports the rescued failures of errands.
_FAIL = "keyops.lifecycle._fail"
#: The role's own condition, which skips a host without keys, names this variable. A user's condition does not.
_KEYS_VARIABLE = "__keyops_keys"


@dataclass
class ApplyStatistics:
    """The calls so far.

    Attributes:
        is_called: Whether the role has begun on any host.
        reached: The hosts that have answered a call, or for which a call had no keys.
        failed: The hosts on which a call has failed.
        interrupted: The hosts on which any task has failed or was unreachable, so that a call may not have run.
        has_empty_play: Whether a play has matched no host.
    """

    is_called: bool = False
    reached: set[str] = field(default_factory=set)
    failed: set[str] = field(default_factory=set)
    interrupted: set[str] = field(default_factory=set)
    has_empty_play: bool = False

    def end_task(self, host: str, action: str, task_name: str, result: Mapping[str, Any]) -> None:
        """Record the result of any task."""
        if action == APPLY:
            self.is_called = True
            if not result.get("unreachable"):
                self.reached.add(host)
        is_of_role = action == APPLY or (action == _FAIL and task_name.startswith(_TASK_PREFIX))
        if is_of_role and result.get("failed") and not result.get("unreachable"):
            self.is_called = True
            self.failed.add(host)

    def skip_task(self, host: str, action: str, result: Mapping[str, Any]) -> None:
        """Record a skipped task. A call without keys counts, but one that the user's ``when`` skips does not."""
        if action == APPLY and _KEYS_VARIABLE in str(result.get("false_condition")):
            self.is_called = True
            self.reached.add(host)

    def dump(self, hosts_with_failed_keys: Iterable[str]) -> dict[str, object]:
        """Return the member ``apply`` for the statistics file, or nothing if the run has not called the role."""
        if not self.is_called:
            return {}
        calls = {
            "reached_hosts": sorted(self.reached),
            "failed_hosts": sorted(self.failed.union(hosts_with_failed_keys)),
            "interrupted_hosts": sorted(self.interrupted),
            "has_empty_play": self.has_empty_play,
        }
        return {"apply": calls}
