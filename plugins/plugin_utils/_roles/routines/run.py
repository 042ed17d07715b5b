# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let a routine be written as one sequence of steps, although Ansible runs it in several tasks.

A routine calls modules, sends errands and waits. ``wait`` ends the present task. The next task starts the routine from
its beginning again, and a *journal* supplies the results of the earlier calls and waits, so nothing is done twice.

A routine must therefore decide only from its inputs and from what ``Run`` returns. It passes anything else that may
change between tasks through ``remember``.
"""

from __future__ import annotations

import json
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from ....module_utils._base import messages
from ....module_utils._base.errors import OptionError, StateError
from ....module_utils._base.messages import Message
from ....module_utils._protocol.common import TaskResult
from ..._ansible.failures import Failure
from ..._ansible.lifecycle_action import HostUnreachable
from ..._ansible.module_calls import Call, CallResult
from ..._ansible.play_access import Entry, PlayAccess
from ..._ansible.variable_scope import VariableScope
from ..errands import order
from ..errands.board import Pause
from ..errands.errand import Answer, DumpedAnswer, Errand

#: The name and the result of each step so far, as JSON values.
Journal = list[tuple[str, Any]]

WAIT = "wait"


class Paused(Exception):
    """Ends a task whose routine waits."""

    def __init__(self, pause: Pause) -> None:
        super().__init__()
        self.pause = pause


class Stopped(Exception):
    """Fails a task at once, because its host or the vault has failed and no other key can be served."""

    def __init__(self, result: Mapping[str, Any]) -> None:
        super().__init__()
        self.result = dict(result)
        self.failure = Failure.read(result)


def require_success[ValuesT](result: CallResult[ValuesT]) -> ValuesT:
    """Return a module's values, or stop the routine if it has failed."""
    if result.failure:
        raise Stopped(result.raw)
    return result.values


class Ticket[ReplyT]:
    """An errand that was sent. It has its answer after the next wait."""

    def __init__(self, errand: Errand[ReplyT]) -> None:
        self.errand = errand
        self.answer: Answer[ReplyT] = Answer()


class Run:
    """The steps of one routine on one host.

    Attributes:
        stage: The stage at which the next wait ends (_roles/errands/order.py).
        scope: A name that only the hosts in the same run of the same routine share.
        has_changed: Whether any call so far has made a change, in this task or an earlier one.
        owes_notification: See ``Pause``. It applies to the next waits.
        lacks_vault: The vault does not answer, so the next calls and errands do without it.
    """

    def __init__(self, play: PlayAccess, common_options: Mapping[str, Any], journal: Journal, scope: str) -> None:
        self.play = play
        self.stage = order.FIRST
        self.scope = scope
        self.has_changed = False
        self.owes_notification = False
        self.lacks_vault = False
        self._common_options = common_options
        self._journal = journal
        self._position = 0
        self._reached_stage = order.FIRST
        self._tickets: list[Ticket[Any]] = []

    def call[OptionsT: Mapping[str, object], ValuesT](
        self,
        call: Call[OptionsT, ValuesT],
        options: OptionsT,
        duty: str | None = None,
        settings: Mapping[str, object] | None = None,
        entry: Entry | None = None,
    ) -> CallResult[ValuesT]:
        """Run a module once, and return its result, even if that is a failure.

        Args:
            duty: The module gets the vault with this login. Only then is that evaluated.
            settings: Further options of the user, which are passed on unread.
            entry: See ``PlayAccess.run_module``.

        Raises:
            HostUnreachable: The host does not answer.
        """

        def run_module() -> TaskResult:
            shared = {name: self._common_options[name] for name in call.common if name in self._common_options}
            try:
                vault = self.play.select_vault(duty) if duty and not self.lacks_vault else {}
            except OptionError as error:
                return {"changed": False, "failed": True, **Failure.of_error(error).dump()}
            try:
                return self.play.run_module(call.module, {**shared, **vault, **(settings or {}), **options}, entry)
            except HostUnreachable as error:  # journaled, because a routine may still wait before it passes that on
                return {"unreachable": True, "msg": str(error)}

        returned = self._take_step(call.module, run_module)
        if returned.get("unreachable"):
            raise HostUnreachable(returned["msg"])
        result = call.read(returned)
        self.has_changed |= result.changed
        return result

    def get_common_option(self, name: str) -> Any:
        """Return one of the task's options that all routines have, or None."""
        return self._common_options.get(name)

    def remember[ValueT](self, read: Callable[[], ValueT]) -> ValueT:
        """Call ``read`` once, and return the same JSON value whenever a later task replays this step."""
        return self._take_step("remember", read)

    def has_listener(self) -> bool:
        """Return whether the play's handlers must be notified. A replay ignores one that a task has added since."""
        return self.remember(lambda: self.play.has_listener)

    def report(self, *reported: Message) -> None:
        """Report messages, but not again when a later task replays this step."""
        if self._position == len(self._journal):
            messages.report(*reported)

    def show(self, line: str) -> None:
        """Display a line, but not again when a later task replays this step."""
        if self._position == len(self._journal):
            self.play.show(line)

    def find_unset(self, optional: Iterable[str]) -> list[str]:
        """Return the variables that count as not set because they use an undefined value, and report each."""
        scope = VariableScope(self.play.templar, self.play.variables)
        unset = [name for name in optional if scope.uses_undefined(name)]
        for name in unset:
            cause = f"{name} uses an undefined value, so it counts as not set"
            self.report(Message("undefined-optional-variable", cause, place=name))
        return unset

    def read_options(self, variables: Mapping[str, str], optional: Collection[str]) -> dict[str, str]:
        """Return, by option, the values of those variables that are not empty. See ``find_unset`` for ``optional``."""
        scope = VariableScope(self.play.templar, self.play.variables)
        unset = self.find_unset(name for name in variables.values() if name in optional)
        values = {option: scope.read(variable) for option, variable in variables.items() if variable not in unset}
        return {option: str(value) for option, value in values.items() if value not in (None, "")}

    def send[ReplyT](self, errand: Errand[ReplyT]) -> Ticket[ReplyT]:
        """Queue an errand, which runs when the routine next waits."""
        ticket = Ticket(errand)
        self._tickets.append(ticket)
        return ticket

    def wait(self, is_final: bool = False) -> None:
        """Wait until the errands are answered, and all hosts have finished the earlier stages. See ``Pause``."""
        if self._tickets or self.stage > self._reached_stage:
            self.wait_for_round(is_final)

    def wait_for_round(self, is_final: bool = False) -> None:
        """Wait as ``wait`` does, and at least until the other hosts have finished the present task."""
        stage = self.stage

        def pause() -> list[DumpedAnswer]:
            errands = [ticket.errand for ticket in self._tickets]
            raise Paused(Pause(errands, stage, is_final, self.owes_notification))

        answers = self._take_step(WAIT, pause)
        if len(answers) != len(self._tickets):
            raise _explain_changed_inputs()
        for ticket, answer in zip(self._tickets, answers, strict=True):
            ticket.answer = Answer.load(answer)
        self._tickets = []
        self._reached_stage = stage

    def _take_step[ValueT](self, name: str, perform: Callable[[], ValueT]) -> ValueT:
        """Return a step's result from the journal, after performing the step if no earlier task has."""
        if self._position == len(self._journal):
            self._journal.append((name, perform()))
        recorded_name, result = self._journal[self._position]
        if recorded_name != name:
            raise _explain_changed_inputs()
        self._position += 1
        # A copy, in the form in which later tasks will get it.
        copy: ValueT = json.loads(json.dumps(result, default=str))
        return copy


def _explain_changed_inputs() -> StateError:
    return StateError(
        "the role's variables have changed while it ran; keep them unchanged in your tasks, and run again"
    )
