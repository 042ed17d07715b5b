# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of recovery_agents."""

from __future__ import annotations

from typing import Any

from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.recovery_agents import Options
from ..modules.recovery_agents import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.host_policies import HostPolicies
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.recovery_agents import run


class ActionModule(LifecycleAction):
    """Converge the archive to the inventory's recovery groups."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(
        destroys=(guards.REPLACED_SHARES, guards.SHARES_OF_LOST_QUORUM, guards.UNRECOVERABLE_KEY),
        policy=(guards.GROUP_CHANGE,),
    )
    path_options = ("letters_dir",)
    recorded = ("codes",)
    vault_required = True
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        return run(task, HostPolicies(task.policy, self._templar, self._variables).find)

    def _open_vault(self, name: str, options: dict[str, Any] | None) -> Any:
        """Open the vault that an option names; ``destroyer_vault`` is optional."""
        if options is None and name == "destroyer_vault":
            return None
        return super()._open_vault(name, options)
