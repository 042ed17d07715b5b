# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of fleet_audit."""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.fleet_audit import Options
from ..modules.fleet_audit import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, task_messages
from ..plugin_utils._ansible.ansible_internals import read_registered
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._tasks.fleet_audit import run

#: Options that are left out of the result: they are large, and may contain passphrases from ``keyops_keys``.
_NOT_SHOWN = ("gathered", "declared", "tokens", "renewal")


class ActionModule(LifecycleAction):
    """Audit the private keys of all hosts."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    path_options = ("outcome_dir",)
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        """Audit the results in the option ``gathered``, or in the variable of each host that ``gathered_as`` names."""
        task_messages.require_not_from_facts(self._templar, self._variables)
        params = task.params.copy()
        params["gathered"] = self._gather(task.params)
        return run(replace(task, params=params))

    def _gather(self, params: Options) -> dict[str, Any]:
        """Return the results of private_key_info by host, from ``gathered`` or from the variable ``gathered_as``."""
        name = params["gathered_as"]
        if (name is None) == (params["gathered"] is None):
            raise OptionError("gathered, gathered_as: specify exactly one of them")
        if name is None:
            return params["gathered"] or {}
        results = {}
        for host in self._variables["ansible_play_hosts_all"]:
            results[host] = read_registered(host, self._variables, name)
        late = [host for host in self._variables.get("ansible_play_batch", ()) if results[host] is None]
        if late and self._lets_hosts_run_ahead():
            raise OptionError(
                f"gathered_as: {late[0]} has not answered yet, and the play's strategy does not wait for it; set "
                "'strategy: linear' on the play that audits"
            )
        return {host: result or {} for host, result in results.items()}

    def _mask(self, options: dict[str, Any]) -> dict[str, Any]:
        hidden: dict[str, object] = {name: {} for name in _NOT_SHOWN if isinstance(options.get(name), dict)}
        return {**super()._mask(options), **hidden}
