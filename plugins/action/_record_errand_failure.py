# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _record_errand_failure."""

from __future__ import annotations

from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._base.remedy_rows import offer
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
        if "ansible_failed_result" not in play.variables:
            # Ansible counts this host as failed whatever follows, so the failure is not deferred.
            remedy = offer("Correct the path that the error above names", "correct")
            raise OptionError(f"one of your task files cannot be loaded. {remedy}, and run this again")
        board = Board(options["routine"], play.host)
        failed_result = play.variables["ansible_failed_result"]
        running.record_failure(board, int(options["number"]), failed_result, bool(options.get("hidden")))
        return {"changed": False}
