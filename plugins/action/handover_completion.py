# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of handover_completion."""

from __future__ import annotations

from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.handover_completion import Options
from ..modules.handover_completion import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.host_policies import HostPolicies
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.handover_completion import run


class ActionModule(LifecycleAction):
    """Complete the handover of a departing agent's shares to their successors."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=(guards.GROUP_CHANGE,))
    vault_required = True
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        return run(task, HostPolicies(task.policy, self._templar, self._variables).find)
