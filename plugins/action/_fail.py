# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _fail."""

from __future__ import annotations

from typing import Any

from ..module_utils._protocol._fail import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._fail import ARGUMENT_SPEC
from ..plugin_utils._ansible import failures, guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import HostUnreachable, LifecycleAction
from ..plugin_utils._oversight.report import unreachable_hosts


class ActionModule(LifecycleAction):
    """Fail a host for errors that were rescued or deferred."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    @staticmethod
    def process(task: ControllerTask[Options]) -> TaskResult:
        """Return one failed result for all the failures."""
        result = failures.repeat(task.params["failures"])
        failure = failures.Failure.read(result)
        if task.params["reports_unreachable"] and unreachable_hosts.is_unreachable(failure):
            raise HostUnreachable(failure.message)
        return result

    def _mask(self, options: dict[str, Any]) -> dict[str, Any]:
        """Hide the failures from callbacks, because a message from Ansible may quote a variable with a secret."""
        return {**options, "failures": []}
