# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _check_sudo."""

from __future__ import annotations

from ..module_utils._base import messages
from ..module_utils._base.errors import HostError
from ..module_utils._protocol._check_sudo import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._check_sudo import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, missing_results, sudo_settings
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction


class ActionModule(LifecycleAction):
    """Check a host's settings of sudo."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        """Report an input log and ``requiretty``, or raise HostError."""
        refusal = sudo_settings.explain_failure(task.params) or missing_results.explain(task.params)
        if refusal:
            raise HostError(refusal)
        if input_log := sudo_settings.find_input_log(task.params["stdout"], self._variables):
            messages.report(input_log)
        if requiretty := sudo_settings.find_requiretty(task.params["stdout"]):
            messages.report(requiretty)
        return {"changed": False}
