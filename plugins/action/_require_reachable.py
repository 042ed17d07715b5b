# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _require_reachable."""

from __future__ import annotations

from ..module_utils._protocol._require_reachable import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._require_reachable import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import HostUnreachable, LifecycleAction


class ActionModule(LifecycleAction):
    """Fail a host that did not answer, unless it may be offline."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        try:
            # The role may have to install Python first. Only the connection counts, and not the command's result.
            self.run_action("ansible.builtin.raw", {"_raw_params": "true"}, self._variables)
        except HostUnreachable:
            if not task.is_offline_host(task.host):
                raise
        return {"changed": False}
