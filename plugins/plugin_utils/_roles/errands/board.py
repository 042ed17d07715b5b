# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The run's open errands and their answers, and the election of the host that runs each.

1. A host whose routine cannot go on *posts* its errands, with the stage that it waits for (order.py).
2. The first task that asks for its work plans the *round* for all hosts of the batch: it releases the postings with the
   lowest stage, and assigns each batch of errands to the first host that has sent one.
3. The errands' tasks record their answers.
4. A released host collects its answers. Any other host posts again.

- A posting is planned only once, so a host that has left the loop, as after a failure, keeps no other waiting.
- In lockstep, each host that posts is a *candidate* for the loop's tasks, until it is found to have no work in them.
- Without lockstep, a round has only the asking host, which waits for no other.
- The board is in files on the controller (_ansible/run_files.py). It contains no secret, and no host can change it.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass
from typing import Any, Literal, TypedDict, get_args

from ..._ansible import run_files, run_notes
from . import errand, kinds, order
from .errand import Answer, CaErrand, DumpedErrand, Errand, HostErrand

#: The two tasks of errand_loop.yml, and the step that may follow them.
LoopTask = Literal["ask", "continue", "step"]


@dataclass(frozen=True)
class Pause:
    """What a host waits for.

    Attributes:
        is_final: The host has nothing else to do, and continues only if an answer is news to it.
        owes_notification: The host has changed a key, and the user's notify tasks or handlers have yet to run.
        has_closing_tasks: The role has tasks for the host that follow its routine, such as one that fails it.
    """

    errands: Sequence[Errand[Any]]
    stage: int
    is_final: bool = False
    owes_notification: bool = False
    has_closing_tasks: bool = False


class _Posting(TypedDict):
    id: str
    errands: list[DumpedErrand]
    stage: int
    is_final: bool
    owes_notification: bool
    has_closing_tasks: bool
    lockstep: bool


class _Assignment(TypedDict):
    """Errands that one task performs together, and the names under which their answers are expected."""

    errands: list[DumpedErrand]
    answer_names: list[str]


class _Plan(TypedDict):
    """One host's part in a round."""

    posting_id: str
    is_released: bool
    #: For each errand of the posting, the host that runs it.
    runners: list[str]
    assignments: list[_Assignment]
    #: Whether any host of the round has an errand that is not for a CA on a host.
    has_includes: bool


class Board:
    """One host's view of the errands of one routine, such as ``provision``."""

    def __init__(self, routine: str, host: str) -> None:
        self._routine = routine
        self._host = host

    def post(self, pause: Pause, lockstep: bool) -> None:
        """Replace the host's posting with a new one."""
        posting = _Posting(
            id=secrets.token_hex(16),
            errands=[sent.dump() for sent in pause.errands],
            stage=pause.stage,
            is_final=pause.is_final,
            owes_notification=pause.owes_notification,
            has_closing_tasks=pause.has_closing_tasks,
            lockstep=lockstep,
        )
        run_files.write(self._name("posting"), posting)
        if lockstep:
            self._become_candidate()

    def withdraw(self) -> None:
        """Remove the host's posting, if it has one."""
        if self._read_posting():
            run_files.write(self._name("posting"), None)

    def read_pause(self) -> Pause | None:
        """Return what the host has posted, or None."""
        posting = self._read_posting()
        if posting is None:
            return None
        errands = [errand.load(dumped) for dumped in posting["errands"]]
        return Pause(
            errands, posting["stage"], posting["is_final"], posting["owes_notification"], posting["has_closing_tasks"]
        )

    def plan(self, batch: Iterable[str]) -> None:
        """Plan the round, unless another host has done so. All hosts of the batch must have finished posting."""
        posting = self._read_new_posting()
        if posting is None:
            return
        hosts = dict.fromkeys([*batch, self._host]) if posting["lockstep"] else [self._host]
        with run_notes.lock(f"round of {self._routine}"):
            if not self._read_plan():
                _plan_round([Board(self._routine, host) for host in hosts])

    def has_other_host(self, loop_task: LoopTask, has_work: Callable[[Board], bool]) -> bool:
        """Return whether another host has work in a task. On average, this reads one host's files."""
        name = self._name_candidates(loop_task)
        candidates: list[str] = run_files.read(name) or []
        idle = set()
        is_found = False
        for host in candidates:
            if host == self._host:
                continue
            is_found = has_work(Board(self._routine, host))
            if is_found:
                break
            idle.add(host)
        if idle:  # this needs no lock, because no host posts during the loop's tasks
            run_files.write(name, [host for host in candidates if host not in idle])
        return is_found

    def has_includes_in_round(self) -> bool:
        """Return whether any host of the present round has an errand that is not for a CA on a host."""
        plan = self._read_plan()
        return plan is not None and plan["has_includes"]

    def list_open_visits(self) -> dict[int, CaErrand[Any]]:
        """Return, by number, the host's assignments at CAs that have no answer yet."""
        assignments = enumerate(self.list_assignments())
        return {
            number: first
            for number, first in assignments
            if isinstance(first, CaErrand) and not self.is_answered(number)
        }

    def list_assignments(self) -> list[Errand[Any]]:
        """Return the first errand of each assignment that this host runs. Its index is the assignment's number."""
        plan = self._read_plan()
        if plan is None:
            return []
        return [errand.load(assignment["errands"][0]) for assignment in plan["assignments"]]

    def is_answered(self, number: int) -> bool:
        """Return whether an assignment has been run, or an earlier round has the answer to it."""
        return _read_answer(self._get_assignment(number)["answer_names"][0]) is not None

    def read_reply(self, number: int) -> Any:
        """Return the reply that is recorded so far for the first errand of an assignment, or None."""
        answer = _read_answer(self._get_assignment(number)["answer_names"][0])
        return answer.reply if answer else None

    def read_assignment(self, number: int) -> list[Errand[Any]]:
        """Return the errands of one of this host's assignments."""
        return [errand.load(dumped) for dumped in self._get_assignment(number)["errands"]]

    def record_answers(self, number: int, answers: Sequence[Answer[Any]]) -> None:
        """Record an answer for each errand of an assignment."""
        for name, answer in zip(self._get_assignment(number)["answer_names"], answers, strict=True):
            run_files.write(name, answer.dump())

    def collect_answers(self) -> list[Answer[Any]] | None:
        """Return the answer to each errand that the host has posted, or None if it must wait for a later round."""
        posting = self._read_posting()
        plan = self._read_plan()
        if not (posting and plan and plan["is_released"]):
            return None
        answers = []
        for index, dumped in enumerate(posting["errands"]):
            sent = errand.load(dumped)
            answer = _read_answer(_name_answer(posting, index, sent))
            if answer is None and isinstance(sent, HostErrand) and sent.succeeds_silently:
                answer = Answer()
            answers.append(answer or Answer(failure=kinds.explain_silence(plan["runners"][index])))
        return answers

    def must_continue(self) -> bool:
        """Return whether the host needs another step, or its role's closing tasks."""
        posting = self._read_posting()
        return posting is not None and (posting["has_closing_tasks"] or self.needs_step())

    def needs_step(self) -> bool:
        """Return whether the host's routine needs another step."""
        pause = self.read_pause()
        if pause is None:
            return False
        answers = self.collect_answers() if pause.is_final else None
        if answers is None:
            return True
        return any(sent.is_news(answer) for sent, answer in zip(pause.errands, answers, strict=True))

    def _name(self, part: str) -> str:
        return f"{part} {self._routine} {self._host}"

    def _name_candidates(self, loop_task: LoopTask) -> str:
        return f"candidates {self._routine} {loop_task}"

    def _become_candidate(self) -> None:
        with run_notes.lock(f"candidates of {self._routine}"):
            for name in map(self._name_candidates, get_args(LoopTask)):
                candidates = run_files.read(name) or []
                if self._host not in candidates:
                    run_files.write(name, [*candidates, self._host])

    def _read_posting(self) -> _Posting | None:
        posting: _Posting | None = run_files.read(self._name("posting"))
        return posting

    def _read_new_posting(self) -> _Posting | None:
        return None if self._read_plan() else self._read_posting()

    def _read_plan(self) -> _Plan | None:
        """Return the plan for the host's present posting, or None if there is none yet."""
        posting = self._read_posting()
        plan: _Plan | None = run_files.read(self._name("plan"))
        if posting and plan and plan["posting_id"] == posting["id"]:
            return plan
        return None

    def _get_assignment(self, number: int) -> _Assignment:
        plan: _Plan = run_files.read(self._name("plan"))
        return plan["assignments"][number]


def _plan_round(boards: Sequence[Board]) -> None:
    """Write a plan for each of these hosts that has a new posting."""
    postings = {}
    for board in boards:
        posting = board._read_new_posting()
        if posting:
            postings[board] = posting
    stages = {posting["stage"] for posting in postings.values()}
    if any(posting["owes_notification"] for posting in postings.values()):
        stages.discard(order.FAILURE)
    lowest_stage = min(stages)

    plans = {}
    batches: dict[str, tuple[str, _Assignment]] = {}
    for board, posting in postings.items():
        is_released = posting["stage"] == lowest_stage
        plans[board] = _Plan(
            posting_id=posting["id"], is_released=is_released, runners=[], assignments=[], has_includes=False
        )
        if is_released:
            _assign(board._host, posting, plans[board], batches)
    first_errands = (errand.load(assignment["errands"][0]) for _runner, assignment in batches.values())
    has_includes = not all(isinstance(first, CaErrand) and first.host for first in first_errands)
    for board, plan in plans.items():
        plan["has_includes"] = has_includes
        run_files.write(board._name("plan"), plan)


def _assign(host: str, posting: _Posting, plan: _Plan, batches: dict[str, tuple[str, _Assignment]]) -> None:
    """Add each errand of a posting to its batch. ``batches`` has the round's batches so far, with their runners."""
    for index, dumped in enumerate(posting["errands"]):
        sent = errand.load(dumped)
        answer_name = _name_answer(posting, index, sent)
        batch = sent.batch or answer_name
        if batch not in batches:
            batches[batch] = (host, _Assignment(errands=[], answer_names=[]))
            plan["assignments"].append(batches[batch][1])
        runner, assignment = batches[batch]
        plan["runners"].append(runner)
        if answer_name not in assignment["answer_names"][:1]:  # otherwise it shares the first errand's answer
            assignment["errands"].append(dumped)
            assignment["answer_names"].append(answer_name)


def _name_answer(posting: _Posting, index: int, sent: Errand[Any]) -> str:
    if sent.has_common_answer:
        return f"answer {sent.batch}"
    return f"answer {posting['id']} {index}"


def _read_answer(name: str) -> Answer[Any] | None:
    recorded = run_files.read(name)
    return None if recorded is None else Answer.load(recorded)
