# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _warn."""

from __future__ import annotations

from ..module_utils._base import messages
from ..module_utils._protocol._warn import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._warn import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._messages import task_advice


class ActionModule(LifecycleAction):
    """Report the advice or problem of a role's task."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    @staticmethod
    def process(task: ControllerTask[Options]) -> TaskResult:
        """Report the message with this ID."""
        messages.report(task_advice.build(task.params["id"], task.params["details"]))
        return {"changed": False}
