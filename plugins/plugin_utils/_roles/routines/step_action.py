# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The base classes of the private actions that run other modules within their task: a routine's step, or an errand."""

from __future__ import annotations

from contextlib import closing
from typing import Any, ClassVar

from ....module_utils._base.errors import KeyopsError
from ....module_utils._protocol.common import TaskResult
from ..._ansible import late_warnings, misspelt_variables, module_runner, rotation_listeners
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import LifecycleAction
from ..._ansible.play_access import Entry, PlayAccess, StatResult
from ..._state.vault.task_clients import TaskClients
from . import routine

# Ansible's main process loads an action before it forks the task's workers, which run no exit handler.
late_warnings.display_at_exit()


class CallingAction(LifecycleAction):
    """An action that leaves all validation, and every use of the vault and the host, to the modules that it runs."""

    _requires_connection = False
    #: The modules that it runs on most hosts, which the main process therefore loads for all.
    usual_modules: ClassVar[tuple[str, ...]] = ()

    @classmethod
    def prepare_worker(cls) -> None:
        """Also load those modules, and the plugins for the role's later tasks."""
        module_runner.load_template_plugins()
        module_runner.load_actions(cls.usual_modules)
        super().prepare_worker()

    def work(self, play: PlayAccess, options: dict[str, Any]) -> TaskResult:
        """Do the task's work, and return its result."""
        raise NotImplementedError

    def _run_and_catch_errors(self) -> TaskResult:
        try:
            module_runner.require_evaluated(self._user_options)
            self.vault_clients = TaskClients()
            with closing(self.vault_clients):
                return self.work(self._access_play(self._variables), self._user_options)
        except KeyopsError as error:
            return {"changed": False, "failed": True, **Failure.of_error(error).dump()}

    def _access_play(self, variables: dict[str, Any]) -> PlayAccess:
        def run_action(
            name: str, options: dict[str, Any], entry: Entry | None, fails_if_unreachable: bool
        ) -> TaskResult:
            def configure(action: LifecycleAction) -> None:
                action.entry = entry
                action.is_called = True
                action.vault_clients = self.vault_clients
                action.fails_if_unreachable |= fails_if_unreachable

            return self.run_action(name, options, variables, configure)

        def stat(path: str) -> StatResult:
            options = {"path": path, "follow": True, "get_attributes": False, "get_checksum": False, "get_mime": False}
            result: Any = self.run_module("ansible.builtin.stat", options, variables)
            return result

        return PlayAccess(
            host=str(variables["inventory_hostname"]),
            check_mode=self._is_check_mode,
            lockstep=self._is_in_lockstep(),
            templar=self._templar,
            variables=variables,
            run_action=run_action,
            stat=stat,
            show=self._show,
            call_site=self._identify_call_site(),
            are_errors_fatal=self._are_errors_fatal,
            has_failure_limit=self._has_failure_limit,
            has_listener=rotation_listeners.has_any(),
        )


class StepAction(CallingAction):
    """Advance a routine until it is finished or must wait."""

    routine_class: ClassVar[type[routine.Routine[Any]]]

    def work(self, play: PlayAccess, options: dict[str, Any]) -> TaskResult:
        if not options.get("resumes"):
            misspelt_variables.require_no_refusal(play.variables)
        result = routine.advance(self.routine_class, play, options)
        if self._interpreter_facts:
            result["ansible_facts"] = {**result.get("ansible_facts", {}), **self._interpreter_facts}
        return {**result, "is_resumed": True} if options.get("resumes") else result
