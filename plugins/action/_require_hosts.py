# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _require_hosts."""

from __future__ import annotations

from ..module_utils._protocol._require_hosts import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._require_hosts import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, required_hosts
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._oversight.report import job_artifact, job_result
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Check that a playbook has hosts to work on."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        runs_on = task.params["runs_on"]
        variables = task.params["variables"]
        warnings = self._require_hosts(runs_on, variables, task.hosts, task.params["needs_policy"])
        result: TaskResult = {"changed": False, "warnings": warnings}

        playbook = task.params["result_of"]
        if playbook and runs_on == "hosts" and required_hosts.excludes_all_targets(self._describe_run(variables)):
            result.update(job_artifact.finish(job_result.read_hosts(playbook, []), task.params["is_part"]))
        return result
