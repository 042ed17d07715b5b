# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _validate_inventory."""

from __future__ import annotations

from ..module_utils._protocol._validate_inventory import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._validate_inventory import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.ansible_internals import read_host_variables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._tasks._validate_inventory import run
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Check the variables of all hosts without secrets."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        written = ((name, read_host_variables(name, self._variables)) for name in task.hosts)
        return run(written, self._templar, self._variables)
