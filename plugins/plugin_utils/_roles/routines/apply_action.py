# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The base class of the actions of the roles apply, provision and rotate.

In the user's own play, their steps also do what would otherwise take further tasks:

- The first step validates the role's variables.
- The first host to take it checks the inventory for all hosts. Under ``keyops_strict``, a mistake fails its host
  before it changes anything. Otherwise the problems and the advice are displayed when the run ends.
- The last step displays a line for each key that has changed or needs attention.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Any, cast

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError
from ....module_utils._protocol.common import TaskResult
from ..._ansible import late_warnings, run_files, run_notes
from ..._ansible.failures import Failure, FailureValues
from ..._ansible.play_access import PlayAccess
from ..._ansible.role_variables import RoleVariables
from ..._oversight.report import summary
from ..._workflows.validation import hidden_lists
from ..._workflows.validation.inventory_action import InventoryAction
from ..errands.board import Board
from ..errands.running import RESULTS
from . import apply_inputs
from .step_action import StepAction

if TYPE_CHECKING:
    from ..._oversight.report.registered import Variables


class ApplyAction(StepAction, InventoryAction):
    """Take one step of the routine in apply.py."""

    usual_modules = ("applied_keys",)

    def work(self, play: PlayAccess, options: dict[str, Any]) -> TaskResult:
        role = self.routine_class.name
        variables = RoleVariables(play.templar, play.variables)
        is_called_by_user = variables.is_true("__keyops_called_by_user")
        is_first_step = not options.get("resumes")
        if is_called_by_user and is_first_step:
            variables.validate(role)
            mistake = self._check_inventory_once(play, variables.is_true("keyops_strict"))
            if mistake:
                return {"changed": False, "failed": True, **mistake}

        inputs = apply_inputs.read(role, variables)
        result = super().work(play, {**options, "inputs": inputs})
        if "earlier_result" in inputs:
            result["is_resumed"] = True
        if is_called_by_user:
            self._show_keys(play, result, is_first_step)
        return result

    def _check_inventory_once(self, play: PlayAccess, is_strict: bool) -> FailureValues:
        """Return the failure for the inventory's mistakes; nothing if the call may proceed."""
        if self._is_in_own_role():
            return FailureValues()
        messages.report(*hidden_lists.describe_unpassed_list(self._variables))
        name = f"inventory check {play.call_site} {is_strict}"
        with run_notes.lock(name):
            failure: FailureValues | None = run_files.read(name)
            if failure is None:
                failure = self._find_mistakes(is_strict)
                run_files.write(name, failure)
        return failure

    def _find_mistakes(self, is_strict: bool) -> FailureValues:
        failure = FailureValues()
        with messages.hold() as found:
            try:
                hosts = self._read_play_hosts()
                self._report_hiding_roles(hosts)
                self._check_before_work(hosts, is_strict, only_if_strict=False)
            except KeyopsError as error:
                failure = Failure.of_error(error).dump()
        for message in found:
            late_warnings.report_at_end(message)
        return failure

    def _show_keys(self, play: PlayAccess, result: TaskResult, is_first_step: bool) -> None:
        """Display the lines if this step may be the last. Should another follow, it displays only those that differ."""
        role = self.routine_class.name
        name = f"shown lines {role} {play.host}"
        shown: list[str] = [] if is_first_step else run_files.read(name) or []
        pause = Board(role, play.host).read_pause()
        if not result.get("waits") or (pause and pause.is_final):
            registered = cast("Variables", {RESULTS[role]: result})
            lines = summary.format_call(play.host, registered, role, play.check_mode)
            new_lines = [line for line in lines if line not in shown]
            if new_lines:
                self._show_report(new_lines)
            shown += new_lines
        run_files.write(name, shown)
