# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _refuse_mistakes."""

from __future__ import annotations

from ..module_utils._protocol._refuse_mistakes import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._refuse_mistakes import ARGUMENT_SPEC
from ..plugin_utils._ansible import batch_sizes, guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._oversight.report import roll_call
from ..plugin_utils._workflows.validation.inventory_action import InventoryAction


class ActionModule(InventoryAction):
    """Refuse mistakes before a play without batches."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        hosts = self._read_play_hosts()
        batch_sizes.require_unset({host.name: host.variables for host in hosts})
        result = self._check_before_work(hosts, task.params["strict"])

        # A "when" on the user's import may have skipped the first play, which runs on localhost, but not this one.
        if not roll_call.load().is_open:
            roll_call.begin()
            result["owes_verdict"] = True
        return result
