# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _require_reachable."""

from __future__ import annotations

from ..module_utils._protocol._require_reachable import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._require_reachable import ARGUMENT_SPEC
from ..plugin_utils._ansible import failures, guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction


class ActionModule(LifecycleAction):
    """Fail a host that did not answer, unless it may be offline."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    @staticmethod
    def process(task: ControllerTask[Options]) -> TaskResult:
        """Return a failure that a playbook can rescue, which an unreachable host is not."""
        if task.is_offline_host(task.host):
            return {"changed": False}
        message = f"the host is unreachable: {task.params['cause']}"
        return failures.repeat([{"error_class": "HostError", "msg": message}])
