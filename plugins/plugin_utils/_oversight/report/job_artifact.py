# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Set ``keyops_result`` as ``set_stats`` would.

1. A playbook's first task sets a failed result. Ansible can end a run at any later task, and ignores the statistics of
   a task that fails, so the result of an earlier playbook would otherwise remain.
2. The real result replaces it when all hosts have finished.
3. Later playbooks of the run leave a failed result alone, because they continue without the failed hosts.
"""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._protocol.common import TaskResult
from ..._ansible import run_heads, run_notes
from .job_result import JobResult

#: Topics of run notes. Each note is the number of a playbook in the run.
_STARTED = "started playbooks"
_FAILED = "failed playbooks"


def start(playbook: str, is_part: bool) -> TaskResult:
    """Return the members of a task's result that count a playbook as failed."""
    run_notes.add(_STARTED, str(_count_started() + 1))
    return _publish(JobResult(playbook, "failed"), is_part)


def finish(result: JobResult, is_part: bool) -> TaskResult:
    """Return the members of a task's result that set the real result.

    Args:
        is_part: Another playbook has imported this one and continues after it, so nothing is set.
    """
    if result.outcome == "failed":
        run_notes.add(_FAILED, str(_count_started()))
    return _publish(result, is_part)


def note_finished_host(host: str, active_hosts: Iterable[str]) -> bool:
    """Note that a host has finished the current playbook, and return whether all active hosts have."""
    topic = f"hosts that have finished playbook {_count_started()}"
    run_notes.add(topic, host)
    return run_notes.read(topic).issuperset(active_hosts)


def _count_started() -> int:
    return len(run_notes.read(_STARTED))


def _publish(result: JobResult, is_part: bool) -> TaskResult:
    earlier_failures = run_notes.read(_FAILED) - {str(_count_started())}
    if earlier_failures or is_part:
        return {}
    data = {"keyops_result": result.export(run_heads.find_newest())}
    return {"ansible_stats": {"data": data, "per_host": False, "aggregate": False}}
