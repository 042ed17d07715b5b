# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A routine is all that a role does on one host. Each task of the role advances it to its next wait (run.py)."""

from __future__ import annotations

import abc
import dataclasses
from collections.abc import Mapping
from typing import Any, ClassVar, Generic, TypedDict, TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_files, run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.play_access import PlayAccess
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._errands import problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._errands.board import Board
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._routines.run import WAIT, Journal, Paused, Run, Stopped

InputsT = TypeVar("InputsT")

#: The members of a module's result that belong to the task that has run it, or that describe its failure.
_OF_TASK = (
    "is_resumed",
    "fails_later",
    "changed",
    "diff",
    "warnings",
    "failed",
    "exception",
    "msg",
    "error_class",
    "remedies",
    "waits",
)


class Routine(abc.ABC, Generic[InputsT]):
    """The work of one role on one host, with the option ``inputs`` of its task."""

    #: The value of ``__keyops_routine``.
    name: ClassVar[str]

    def __init__(self, run: Run, inputs: InputsT) -> None:
        self.run = run
        self.inputs = inputs

    @abc.abstractmethod
    def proceed(self) -> None:
        """Do the work, from its beginning."""

    @abc.abstractmethod
    def build_result(self) -> TaskResult:
        """Return the result of all steps so far. It has ``fails_later`` if there is a problem."""


class _State(TypedDict):
    """The state that one task of a routine passes to the next."""

    journal: Journal
    result: TaskResult
    play: str
    #: How often the host has started this routine in that play.
    starts: int


def advance(routine_class: type[Routine[Any]], play: PlayAccess, options: Mapping[str, Any]) -> TaskResult:
    """Start or resume a routine, and return the task's result. It has ``waits`` if the loop of errands must follow."""
    board = Board(routine_class.name, play.host)
    state_name = f"state {routine_class.name} {play.host}"
    state: _State = run_files.read(state_name)
    if state and options.get("resumes"):
        answers = board.collect_answers()
        if answers is None:
            return _keep_waiting(board, play, state)
        state["journal"].append((WAIT, [dataclasses.asdict(answer) for answer in answers]))
    else:
        state = _start(play, state)

    board.withdraw()
    run = Run(play, options, state["journal"], f"{state['play']} {routine_class.name} {state['starts']}")
    routine = routine_class(run, options["inputs"])
    try:
        routine.proceed()
    except Paused as interruption:
        state["result"] = {**routine.build_result(), "waits": True}
        board.post(interruption.pause, play.lockstep)
    except Stopped as interruption:
        return play.add_changes(interruption.result)
    except KeyopsError as error:
        return play.add_changes({"failed": True, **problems.of_error(error)})
    else:
        state["result"] = routine.build_result()
        state["journal"] = []
    run_files.write(state_name, state)
    return play.add_changes(state["result"])


def select_values(result: Mapping[str, Any]) -> TaskResult:
    """Return those members of a module's result that later tasks of a routine return again."""
    return {name: value for name, value in result.items() if name not in _OF_TASK}


def _start(play: PlayAccess, earlier: _State | None) -> _State:
    play_name = run_notes.name_play(play.variables)
    earlier_starts = earlier["starts"] if earlier and earlier["play"] == play_name else 0
    return _State(journal=[], result={}, play=play_name, starts=earlier_starts + 1)


def _keep_waiting(board: Board, play: PlayAccess, state: _State) -> TaskResult:
    """Return the previous result again, for a host that waits for a later round or has already finished."""
    pause = board.read_pause()
    if pause:
        board.post(pause, play.lockstep)
    return play.add_changes(state["result"])
