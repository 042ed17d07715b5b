# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _check_wrapper."""

from __future__ import annotations

from ..module_utils._protocol._check_wrapper import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._check_wrapper import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Warn of ignored variables next to the user's playbook."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, _task: ControllerTask[Options]) -> TaskResult:
        self._check_wrapper(lambda: self._variables["ansible_play_hosts_all"])
        return {"changed": False}
