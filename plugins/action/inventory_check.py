# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of inventory_check."""

from __future__ import annotations

from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.inventory_check import Options
from ..modules.inventory_check import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.audit_variables import AuditVariables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Find mistakes in the variables of a play's hosts."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        if task.params["_for_audit"]:
            AuditVariables(self._templar, self._variables).validate_fleet_settings()
        return self._check_inventory(task.params["strict"], task.params["only_if_strict"])
