# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of inventory_check."""

from __future__ import annotations

from ..module_utils._base import messages
from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.inventory_check import Options
from ..modules.inventory_check import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.audit_variables import AuditVariables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._workflows.validation import hidden_lists, inventory_mistakes
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Find mistakes in the variables of a play's hosts."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        if task.params["_for_audit"]:
            AuditVariables(self._templar, self._variables).validate_fleet_settings()
        if self._is_in_own_role():
            return {"changed": False, "results": []}

        is_first_check = task.params["only_if_strict"]
        if is_first_check and not self._runs_once:
            hosts = list(self._read_hosts([self._variables["inventory_hostname"]]))
        else:
            hosts = self._read_play_hosts()
        self._report_hiding_roles(hosts)
        messages.report(*hidden_lists.describe_unpassed_list(self._variables))
        if is_first_check:
            return self._check_before_work(hosts, task.params["strict"])
        return inventory_mistakes.check(hosts, task.params["strict"], spared=self._list_spared())
