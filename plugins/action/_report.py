# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _report."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.formats.names import escape_controls
from ..module_utils._protocol._report import Options
from ..module_utils._protocol.common import TaskResult
from ..modules._report import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction


class ActionModule(LifecycleAction):
    """Display a report, which Ansible would hide with ``display_ok_hosts=false`` if it were only a task's result."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        message = task.params["msg"]
        lines = [message] if isinstance(message, str) else message
        if lines:
            # A line may quote a host, which must not control the terminal.
            self._show_report([escape_controls(str(line)) for line in self._name_host(lines)])
        return {"changed": False, "msg": message}

    def _name_host(self, lines: list[str]) -> list[str]:
        """Return the lines with their host's name, if other hosts of the play have reports of their own."""
        if self._runs_once or len(self._variables.get("ansible_play_hosts_all", ())) < 2:
            return lines
        host = self._variables["inventory_hostname"]
        return [f"{host}: {lines[0]}"] if len(lines) == 1 else [f"{host}:", *lines]

    def _mask(self, options: dict[str, Any]) -> dict[str, Any]:
        """Keep a second copy of the report out of the result."""
        return {**options, "msg": ""}
