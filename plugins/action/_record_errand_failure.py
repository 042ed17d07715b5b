# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _record_errand_failure."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._base.remedies import offer
from ..module_utils._protocol.common import TaskResult
from ..modules._record_errand_failure import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.play_access import PlayAccess
from ..plugin_utils._roles.errands import running
from ..plugin_utils._roles.errands.board import Board
from ..plugin_utils._roles.routines.step_action import CallingAction


class ActionModule(CallingAction):
    """Record why the user's tasks of an errand have failed."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())

    def work(self, play: PlayAccess, options: dict[str, Any]) -> TaskResult:
        # If a task file cannot be loaded, or a task with run_once fails on another host, Ansible drops this host even
        # in a rescue section, and does not update ansible_failed_result. Deferring that could end the run with 0.
        is_dropped = play.variables["inventory_hostname"] not in play.variables["ansible_play_hosts"]
        if is_dropped or "ansible_failed_result" not in play.variables:
            remedy = offer("Correct the error above", "correct")
            raise OptionError("your tasks cannot be loaded, or failed for all hosts", remedy + ", and run this again")
        board = Board(options["routine"], play.host)
        failed_result = play.variables["ansible_failed_result"]
        running.record_failure(board, int(options["number"]), failed_result, bool(options.get("hidden")))
        return {"changed": False}
