# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_services."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from functools import partial
from typing import Any

from ..module_utils._base.formats.names import escape_controls
from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.key_services import CONFIRM, Options
from ..modules.key_services import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.host_reply import KeysFailed
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._ansible.step_deadlines import ServiceOverdue
from ..plugin_utils._lifecycle.provisioning import service_reloads, service_states
from ..plugin_utils._tasks.key_services import run


class ActionModule(LifecycleAction):
    """Update copies of certificates, and report which services must reload their keys."""

    argument_spec = ARGUMENT_SPEC
    opens_tokens = False
    declared_guards = guards.Guards(destroys=(), policy=(guards.CHECKED_CERTIFICATE,))
    accepts_missing_vault = True

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        if not task.params["manage_services"]:
            return run(task)
        settling_time = task.params["settling_time"]
        service_reloads.check_settling_time(settling_time)
        pending = _run_step(task, task.params["observed"])
        result = service_reloads.reload(pending, partial(_run_step, task), self._manage, settling_time, task.check_mode)
        if result.get("failed"):
            raise KeysFailed(result)
        return result

    def _sum_configured_waits(self, options: Mapping[str, Any]) -> int:
        if options.get("step") != CONFIRM.name:
            return 0
        return sum(item["verify"]["timeout"] for item in options["keys"] if item.get("verify"))

    def _send_arguments(self, module: str, arguments: dict[str, Any], logins: str | None) -> TaskResult:
        is_check = arguments.get("step") == CONFIRM.name and any(item.get("verify") for item in arguments["keys"])
        if not is_check:
            return super()._send_arguments(module, arguments, logins)
        with self._wait_for_service("the check of a service"):
            return super()._send_arguments(module, arguments, logins)

    def _manage(self, name: str, state: str, is_query: bool) -> TaskResult:
        """Run the service manager, and show what it has changed."""
        try:
            if state == service_reloads.RESET:
                return self._reset_failed_state(name)
            result = self._run_service_module(name, state, is_query)
        except ServiceOverdue as overdue:
            finding = "did not report its state" if is_query else f"was not {state}"
            return service_states.build_overdue_result(f"{finding} within {overdue.seconds} seconds")
        is_ignored = service_states.is_reloading(result) and not self._is_check_mode
        if not (is_query or is_ignored or result.get("failed")):
            verb = "would be" if self._is_check_mode else "was"
            self._show(escape_controls(f"{self._get_target_host()}: {name} {verb} {state}"))
        return result

    def _reset_failed_state(self, unit: str) -> TaskResult:
        """Have systemd forget a unit's failure and its recent starts. No module of Ansible does that."""
        with self._wait_for_service(f"the service {unit}"):
            options = {"argv": ["systemctl", "reset-failed", "--", unit]}
            result = self.run_action("ansible.builtin.command", options, self._variables)
        return {"failed": bool(result.get("failed")), "msg": result.get("stderr") or result.get("msg")}


def _run_step(task: ControllerTask[Options], observed: dict[str, Any] | None) -> TaskResult:
    """Run one step. A key's problem is returned, so that the services of the other keys are still notified."""
    params = task.params.copy()
    params["observed"] = observed
    try:
        return run(replace(task, params=params))
    except KeysFailed as failure:
        return failure.result
