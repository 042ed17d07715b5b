# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of _run_errand."""

from __future__ import annotations

from typing import Any

from ..module_utils._protocol.common import TaskResult
from ..modules._run_errand import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards
from ..plugin_utils._ansible.play_access import PlayAccess
from ..plugin_utils._roles.errands import running
from ..plugin_utils._roles.errands.board import Board
from ..plugin_utils._roles.errands.errand import Supplies
from ..plugin_utils._roles.routines.step_action import CallingAction


class ActionModule(CallingAction):
    """Carry out an errand, and record its answer."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())  # the modules that it runs have their own
    usual_modules = ("signed_certificates", "revoked_certificates")

    def work(self, play: PlayAccess, options: dict[str, Any]) -> TaskResult:
        board = Board(options["routine"], play.host)
        number = int(options["number"])
        supplies = Supplies(play, options.get("issuer", {}), options, board.read_reply(number))
        running.perform(board, number, supplies)
        return play.add_changes({})
