# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The Python side of the tasks in playbooks/tasks/errands/: which of them a host must run, and what they record."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from typing import Any, Final, TypedDict

from ....module_utils._base.errors import HostError, KeyopsError
from ..._ansible import run_files
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from . import order
from .board import Board, LoopTask
from .errand import Answer, HostErrand, Supplies

#: By routine, the variable in which its steps are registered.
RESULTS: Final = {
    "apply": "keyops_provisioned",
    "provision": "keyops_provisioned",
    "rotate": "keyops_rotation",
    "certify": "__keyops_certified",
    "people": "__keyops_people",
    "revoke": "__keyops_revocation",
    "serve": "__keyops_served",
}
_LOCKSTEP = "the last step was in lockstep"


class CaVisit(TypedDict):
    """An item of the task that is delegated to CAs."""

    number: int
    host: str
    label: str
    position: int | None


class Inclusion(TypedDict, total=False):
    """A task file to include. The hosts that have an equal item run it together."""

    file: str
    #: The index of the errand among the host's own.
    index: int
    #: Makes the item differ between hosts.
    host: str


class Work(TypedDict):
    """What one host must do in the present round."""

    at_hosts: list[CaVisit]
    at_controller: list[CaVisit]
    includes: list[Inclusion]
    #: The fields of each errand that runs on the host itself, the ``number`` of its assignment, and its ``reply``.
    own: list[dict[str, Any]]
    #: Whether the host has more to do once the CAs on hosts have been asked.
    continues: bool
    #: The task file with which it continues. It is the same for all hosts, which would otherwise leave the lockstep.
    next_file: str


def describe_work(routine: str, variables: Mapping[str, Any]) -> Work:
    """Plan the round if that is still to do, and return the part of the host that has these variables."""
    work = Work(at_hosts=[], at_controller=[], includes=[], own=[], continues=False, next_file="next_step.yml")
    host = str(variables["inventory_hostname"])
    board = Board(routine, host)
    board.plan(variables["ansible_play_batch"])
    for number, errand in enumerate(board.list_assignments()):
        if isinstance(errand, HostErrand):
            inclusion = Inclusion(file=errand.task_file, index=len(work["own"]))
            if errand.is_exclusive:
                inclusion["host"] = host
            work["includes"].append(inclusion)
            work["own"].append({**dataclasses.asdict(errand), "number": number, "reply": board.read_reply(number)})

    # After a step that was skipped, or has failed in a play that ignores errors, the posting is outdated.
    step = variables.get(RESULTS[routine], {})
    if not (step.get("waits") or step.get("_has_closing_tasks")):
        return work
    for number, ca in board.list_open_visits().items():
        visit = CaVisit(number=number, host=ca.host or "localhost", label=ca.label, position=ca.position)
        (work["at_hosts"] if ca.host else work["at_controller"]).append(visit)
    if work["at_controller"]:
        work["includes"].insert(0, Inclusion(file="ask_cas_on_controller.yml"))
    work["continues"] = board.must_continue()
    if not work["continues"]:
        return work
    # Closing tasks may end the play, so their host takes further steps for as long as any other does.
    if not _needs_round(board):
        work["next_file"] = "closing_tasks.yml"
    elif board.has_includes_in_round():
        work["next_file"] = "run_errands.yml"
    return work


def _needs_round(board: Board) -> bool:
    """Return whether any host needs a step. The last stage is served only when none does, whatever old postings say."""
    pause = board.read_pause()
    if board.needs_step():
        return True
    return pause is not None and pause.stage != order.END and board.has_other_host("step", Board.needs_step)


def note_strategy(lockstep: bool) -> None:
    """Record whether the play of the present step has lockstep, which a lookup cannot see."""
    if run_files.read(_LOCKSTEP) != lockstep:
        run_files.write(_LOCKSTEP, lockstep)


def can_run_once(routine: str, loop_task: LoopTask, variables: Mapping[str, Any]) -> bool:
    """Return whether no other host has work in a task of the loop, so that Ansible need not start it for them."""
    if not run_files.read(_LOCKSTEP):  # other strategies warn of run_once
        return False

    def has_work(board: Board) -> bool:
        board.plan(variables["ansible_play_batch"])
        if loop_task == "continue":
            return board.must_continue()
        return any(ca.host for ca in board.list_open_visits().values())

    own = Board(routine, str(variables["inventory_hostname"]))
    if loop_task == "continue" and has_work(own):  # a failure of this include must not fail the other hosts
        return False
    return not own.has_other_host(loop_task, has_work)


def perform(board: Board, number: int, supplies: Supplies) -> None:
    """Carry out an assignment. A failure is only recorded, because each host reports it for its own keys."""
    errands = board.read_assignment(number)
    try:
        answers = type(errands[0]).perform(errands, supplies)
    except KeyopsError as error:
        answers = [Answer(supplies.earlier_reply, Failure.of_error(error))] * len(errands)
    except HostUnreachable as error:
        answers = [Answer(supplies.earlier_reply, Failure.of_error(HostError(str(error))))] * len(errands)
    if supplies.play.has_changed:
        errands[0].note_change()
    board.record_answers(number, answers)


def record_failure(board: Board, number: int, failed_result: Mapping[str, Any], is_hidden: bool) -> None:
    """Record why one of the user's tasks has failed. Ansible passes its result on even if ``no_log`` hides it."""
    [errand] = board.read_assignment(number)
    if not isinstance(errand, HostErrand):
        raise TypeError(f"{type(errand).__name__} has no tasks that can fail")
    cause = Failure.read(failed_result)
    message = "" if is_hidden else cause.message
    failure = Failure(errand.describe_failure(message), cause.error_class)
    board.record_answers(number, [Answer(board.read_reply(number), failure)])
