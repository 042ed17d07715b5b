# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Set ``keyops_result`` as ``set_stats`` would. Playbooks call inventory_check with the private variable ``REQUEST``.

1. A playbook's first task sets a failed result. Ansible can end a run at any later task, and ignores the statistics of
   a task that fails, so the result of an earlier playbook would otherwise remain.
2. The real result replaces it when all hosts have finished.
3. Later playbooks of the run leave a failed result alone, because they continue without the failed hosts.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_heads, run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ansible_internals import read_host_variables
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report import job_result
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report.job_result import Host, JobResult

#: The task variable that selects the step: ``start`` or ``finish``.
REQUEST = "__keyops_result_step"
#: The variable with the playbook's name.
PLAYBOOK = "__keyops_result_of"
#: A playbook that continues after an imported one sets this variable.
_IS_PART = "__keyops_sets_no_result"
_AFTER_BATCHES = "__keyops_after_batches"
#: Topics of run notes. Each note is the number of a playbook in the run.
_STARTED = "started playbooks"
_FAILED = "failed playbooks"


def run(variables: Mapping[str, Any], evaluate: Callable[[str], object], lockstep: bool) -> TaskResult:
    """Run the step that the task's variables select. ``evaluate`` returns the value of one of them."""
    playbook = str(evaluate(PLAYBOOK))
    number = len(run_notes.read(_STARTED))
    if variables[REQUEST] == "start":
        run_notes.add(_STARTED, str(number + 1))
        return _publish(variables, JobResult(playbook, "failed"))

    if not lockstep:  # such strategies ignore run_once
        topic = f"hosts that have finished playbook {number}"
        run_notes.add(topic, variables["inventory_hostname"])
        if not run_notes.read(topic).issuperset(variables["ansible_play_hosts"]):
            return {"changed": False, "results": []}

    result = _read_result(playbook, variables, evaluate)
    if result.outcome == "failed":
        run_notes.add(_FAILED, str(number))
    return _publish(variables, result)


def finish_without_hosts(variables: Mapping[str, Any]) -> TaskResult:
    """Set the result of a playbook whose plays Ansible will skip, because the limit excludes all their hosts."""
    return _publish(variables, job_result.read_hosts(str(variables[PLAYBOOK]), []))


def _publish(variables: Mapping[str, Any], result: JobResult) -> TaskResult:
    current = str(len(run_notes.read(_STARTED)))
    earlier_failures = run_notes.read(_FAILED) - {current}
    if earlier_failures or variables.get(_IS_PART):
        return {"changed": False, "results": []}
    data = {"keyops_result": result.export(run_heads.find_newest())}
    return {"changed": False, "results": [], "ansible_stats": {"data": data, "per_host": False, "aggregate": False}}


def _read_result(playbook: str, variables: Mapping[str, Any], evaluate: Callable[[str], object]) -> JobResult:
    has_failed = len(variables["ansible_play_hosts"]) < len(variables["ansible_play_hosts_all"])
    host = Host(variables["inventory_hostname"], variables, has_failed)
    if playbook == "audit":
        return job_result.read_audit(host, str(evaluate("keyops_audit_fail_at")))
    if playbook == "status":
        return job_result.read_status(host)
    if playbook == "request":
        return job_result.read_request(host)
    if playbook == "recover":
        return job_result.read_recovery(host, str(evaluate("keyops_request_id") or ""))
    return job_result.read_hosts(playbook, _read_hosts(variables))


def _read_hosts(variables: Mapping[str, Any]) -> Iterator[Host]:
    active = set(variables["ansible_play_hosts"])
    for name in variables["ansible_play_hosts_all"]:
        own = read_host_variables(name, variables)
        will_fail = _AFTER_BATCHES in variables and _has_deferred_failure(own)
        yield Host(name, own, will_fail or name not in active)


def _has_deferred_failure(variables: Mapping[str, Any]) -> bool:
    """Return whether playbooks/tasks/after_batches.yml is about to fail a host."""
    if variables.get("__keyops_host_failure") or variables.get("__keyops_service_down"):
        return True
    return not variables.get("__keyops_batch_succeeded")
