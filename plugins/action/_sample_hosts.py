# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _sample_hosts."""

from __future__ import annotations

from ..module_utils._protocol._sample_hosts import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._sample_hosts import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, host_samples
from ..plugin_utils._ansible.ansible_internals import read_host_variables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Select hosts that have every value of some variables."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        if task.params["refuses_mistakes"]:
            self._check_before_work(self._read_play_hosts(), task.params["strict"])
        samples = host_samples.select((name, read_host_variables(name, self._variables)) for name in task.hosts)
        return {"changed": False, "samples": samples}
