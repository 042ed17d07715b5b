# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _require_hosts."""

from __future__ import annotations

from ..module_utils._base import messages
from ..module_utils._base.errors import StateError
from ..module_utils._base.messages import Message
from ..module_utils._protocol._require_hosts import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._require_hosts import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, required_hosts
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._oversight.report import job_artifact, job_result, roll_call
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Check that a playbook has hosts to work on."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        runs_on = task.params["runs_on"]
        variables = task.params["variables"]
        self._require_hosts(runs_on, variables, task.hosts, task.params["needs_policy"])
        owes_verdict = task.params["owes_verdict"] and self._has_active_target(runs_on)
        if owes_verdict:
            try:
                roll_call.begin()
            except StateError as error:  # a full disk must not stop an incident
                cause = f"a play that ends early may go unnoticed, because {error.cause}"
                messages.report(Message("early-end-unnoticed", cause, error.remedy))
        result: TaskResult = {"changed": False, "owes_verdict": owes_verdict}

        playbook = task.params["result_of"]
        if playbook and runs_on == "hosts" and required_hosts.excludes_all_targets(self._describe_run(variables)):
            result.update(job_artifact.finish(job_result.read_hosts(playbook, []), task.params["is_part"]))
        return result

    def _has_active_target(self, runs_on: str) -> bool:
        """Return whether a host is left on which the later plays can give a verdict."""
        run = self._describe_run(())
        if runs_on == "controller_and_hosts":
            return "localhost" in run.active
        return not set(run.active).isdisjoint(required_hosts.list_targets(runs_on, run))
