# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The Python side of the tasks in playbooks/tasks/errands/: which of them a host must run, and what they record."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from ....module_utils._base import messages
from ....module_utils._base.errors import HostError, KeyopsError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ..._ansible.ansible_internals import is_marked_no_log
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from .board import Board
from .errand import Answer, CaErrand, HostErrand, Supplies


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

    includes: list[Inclusion]
    at_hosts: list[CaVisit]
    at_controller: list[CaVisit]
    #: The fields of each errand that runs on the host itself, the ``number`` of its assignment, and its ``reply``.
    own: list[dict[str, Any]]
    #: Whether the routine needs another step afterwards.
    continues: bool


def describe_work(routine: str, host: str, batch: Iterable[str]) -> Work:
    """Plan the round if that is still to do, and return a host's part in it."""
    board = Board(routine, host)
    board.plan(batch)
    work = Work(includes=[], at_hosts=[], at_controller=[], own=[], continues=board.must_continue())
    for number, errand in enumerate(board.list_assignments()):
        if isinstance(errand, HostErrand):
            inclusion = Inclusion(file=errand.task_file, index=len(work["own"]))
            if errand.is_exclusive:
                inclusion["host"] = host
            work["includes"].append(inclusion)
            work["own"].append({**dataclasses.asdict(errand), "number": number, "reply": board.read_reply(number)})
        elif isinstance(errand, CaErrand) and not board.is_answered(number):
            visit = CaVisit(
                number=number, host=errand.host or "localhost", label=errand.label, position=errand.position
            )
            (work["at_hosts"] if errand.host else work["at_controller"]).append(visit)
    if work["at_controller"]:
        work["includes"].insert(0, Inclusion(file="ask_cas_on_controller.yml"))
    if work["at_hosts"]:
        work["includes"].insert(0, Inclusion(file="ask_cas.yml"))
    return work


def perform(board: Board, number: int, supplies: Supplies) -> None:
    """Carry out an assignment. A failure is only recorded, because each host reports it for its own keys."""
    errands = board.read_assignment(number)
    try:
        answers = type(errands[0]).perform(errands, supplies)
    except KeyopsError as error:
        answers = [Answer(supplies.earlier_reply, Failure.of_error(error))] * len(errands)
    except HostUnreachable as error:
        answers = [Answer(supplies.earlier_reply, Failure.of_error(HostError(str(error))))] * len(errands)
    board.record_answers(number, answers)
    first = errands[0]
    if isinstance(first, CaErrand) and any(answer.failure for answer in answers):
        cause = f"Not done: {first.label}. The hosts that need it report the cause."
        messages.report(Message("ca-errand-failed", escape_controls(cause)))


def record_failure(board: Board, number: int, failed_result: Mapping[str, Any], is_hidden: bool) -> None:
    """Record why one of the user's tasks has failed. Ansible passes its result on even if ``no_log`` hides it."""
    [errand] = board.read_assignment(number)
    if not isinstance(errand, HostErrand):
        raise TypeError(f"{type(errand).__name__} has no tasks that can fail")
    cause = Failure.read(failed_result)
    message = "" if is_hidden or is_marked_no_log(failed_result) else cause.message
    failure = Failure(errand.describe_failure(message), cause.error_class)
    board.record_answers(number, [Answer(board.read_reply(number), failure)])
