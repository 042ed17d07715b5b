# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A routine is all that a role does on one host. Each task of the role advances it to its next wait (run.py)."""

from __future__ import annotations

import abc
import dataclasses
import time
from collections.abc import Mapping
from typing import Any, ClassVar, TypedDict

from ....module_utils._base.errors import KeyopsError
from ....module_utils._protocol.common import TaskResult
from ..._ansible import run_files
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._ansible.play_access import PlayAccess
from ..errands import order, running
from ..errands.board import Board, Pause
from .run import WAIT, Journal, Paused, Run, Stopped


class Routine[InputsT](abc.ABC):
    """The work of one role on one host, with the role's variables as its inputs."""

    #: The value of ``__keyops_routine``.
    name: ClassVar[str]
    #: Whether it may have to run the user's notify tasks or handlers.
    notifies: ClassVar[bool] = False

    def __init__(self, run: Run, inputs: InputsT) -> None:
        self.run = run
        self.inputs = inputs

    @abc.abstractmethod
    def proceed(self) -> None:
        """Do the work, from its beginning."""

    @abc.abstractmethod
    def build_result(self) -> Mapping[str, object]:
        """Return the result of all steps so far, which the role registers (_oversight/report/registered.py)."""

    def has_closing_tasks(self, result: Mapping[str, object]) -> bool:
        """Return whether the role's file ``NAME_end.yml`` must follow this result, once all hosts are finished."""
        return False


class _State(TypedDict):
    """The state that one task of a routine passes to the next."""

    journal: Journal
    result: TaskResult
    #: See ``Run.scope``.
    scope: str
    #: By call site, how often the host has started this routine.
    starts: dict[str, int]
    #: When the routine has started, on the monotonic clock.
    start: float
    #: The result with which the host fails when its wait ends.
    failure: TaskResult | None


def advance(routine_class: type[Routine[Any]], play: PlayAccess, options: Mapping[str, Any]) -> TaskResult:
    """Start or resume a routine, and return the task's result. It has ``waits`` if the loop of errands must follow."""
    board = Board(routine_class.name, play.host)
    state_name = _name_state(routine_class.name, play.host)
    state: _State = run_files.read(state_name)
    if state and options.get("resumes"):
        answers = board.collect_answers()
        if answers is None:
            return _keep_waiting(board, play, state)
        state["journal"].append((WAIT, [answer.dump() for answer in answers]))
    else:
        state = _start(routine_class.name, play, state)
        running.note_strategy(play.lockstep)

    board.withdraw()
    if state["failure"]:
        return _fail(state["failure"])

    run = Run(play, options, state["journal"], state["scope"])
    failure = _proceed(routine_class(run, options["inputs"]), board, state)
    if failure:
        failure = play.add_changes(failure)
        if not (routine_class.notifies and _may_end_play(play)):
            run_files.write(state_name, state)  # a rescued host must count this start, as the others do
            return _fail(failure)
        # Another host may have switched a key in this task, and must still run its handlers.
        state["failure"] = failure
        state["result"] = {"waits": True}
        board.post(Pause([], order.FAILURE), play.lockstep)
    run_files.write(state_name, state)
    return play.add_changes(state["result"])


def has_started(routine: str, host: str, since: float) -> bool:
    """Return whether a host has taken a step of a routine that began after this time on the monotonic clock."""
    state: _State | None = run_files.read(_name_state(routine, host))
    return state is not None and state["start"] >= since


def _name_state(routine: str, host: str) -> str:
    return f"state {routine} {host}"


def _start(routine: str, play: PlayAccess, earlier: _State | None) -> _State:
    """Return the state of a routine that starts now. It counts the starts, because a loop repeats one call site."""
    starts = dict(earlier["starts"]) if earlier else {}
    starts[play.call_site] = starts.get(play.call_site, 0) + 1
    scope = f"{play.call_site} {routine} {starts[play.call_site]}"
    return _State(journal=[], result={}, scope=scope, starts=starts, start=time.monotonic(), failure=None)


def _proceed(routine: Routine[Any], board: Board, state: _State) -> TaskResult | None:
    """Run a routine to its next wait or its end, and update the state. Return its failure if it cannot continue."""
    try:
        routine.proceed()
    except Paused as interruption:
        state["result"] = {**routine.build_result(), "waits": True}
        pause = dataclasses.replace(interruption.pause, has_closing_tasks=routine.has_closing_tasks(state["result"]))
        board.post(pause, routine.run.play.lockstep)
    except Stopped as interruption:
        return interruption.result
    except KeyopsError as error:
        return {"failed": True, **Failure.of_error(error).dump()}
    except HostUnreachable as error:
        return {"unreachable": True, "msg": str(error)}
    else:
        state["result"] = dict(routine.build_result())
        state["journal"] = []
        if routine.has_closing_tasks(state["result"]):
            state["result"]["_has_closing_tasks"] = True
            board.post(Pause([], order.END, is_final=True, has_closing_tasks=True), routine.run.play.lockstep)
    return None


def _may_end_play(play: PlayAccess) -> bool:
    """Return whether a failure of this host may end the play for the others."""
    return play.lockstep and (play.are_errors_fatal or play.has_failure_limit)


def _fail(failure: TaskResult) -> TaskResult:
    """Return a failed result, or raise HostUnreachable if it describes that."""
    if failure.get("unreachable"):
        raise HostUnreachable(failure["msg"])
    return failure


def _keep_waiting(board: Board, play: PlayAccess, state: _State) -> TaskResult:
    """Return the previous result again, for a host that waits for a later round or has already finished."""
    pause = board.read_pause()
    if pause:
        board.post(pause, play.lockstep)
    return play.add_changes(state["result"])
