# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The connection of provisioned_keys and rotated_keys, on which the steps of several operations share a call.

Nine tenths of a call is loading code, so a call ends only where the controller must act. It has up to three parts:

1. The queued writes, whose replies nobody needs.
2. The step that an operation calls.
3. The attached inspections, from which later operations plan without calls of their own.

The first call also inspects the host's disks. The messages of parts 1 and 2 are reported at once. Those of an
inspection stay in its reply, because it may be out of date before an operation uses it.
"""

from __future__ import annotations

import abc
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Generic

from ....module_utils._base import messages
from ....module_utils._base.errors import FormatError
from ....module_utils._protocol.batch import BatchReply, BatchStep, StepReply
from ....module_utils._protocol.disk_keys import DiskItem
from ....module_utils._protocol.passphrases import Change
from ....module_utils._protocol.step import AnyStep, ReplyT, RequestT, RowT, Step
from ..._ansible import task_messages
from ..._ansible.host_connection import HostConnection
from ..._ansible.host_reply import AnyHostReply, HostFailed, HostReply, SendStep, explain_malformed_reply
from ..._custody.disks import declared_disks


class WriteAbandoned(Exception):
    """The host could not make a tentative write, or a queued one before it, and has run no later step."""


class QueuedWriteFailed(HostFailed):
    """A queued write has failed, and the host has run no later step. The queue is empty."""


@dataclass
class StepCall:
    """A step with its input.

    Attributes:
        is_tentative: See ``BatchConnection.queue_tentative``.
        is_answered: Whether the host has reported on it.
    """

    step: AnyStep
    relay: object = field(repr=False)
    options: Mapping[str, Any] = field(repr=False)
    predicting: bool = False
    is_tentative: bool = False
    is_answered: bool = False

    def encode(self, options: Mapping[str, object]) -> BatchStep:
        """Return it as the host receives it, with these options."""
        return BatchStep(
            module=self.step.module,
            step=self.step.name,
            relay=self.relay,
            predict=self.predicting,
            options=dict(options),
        )


@dataclass
class Inspection(Generic[ReplyT, RowT]):
    """A step that changes nothing, and runs at the end of other steps' calls. ``BatchConnection.attach`` creates it.

    Attributes:
        answer: The host's latest answer; None if there is none, or if it is out of date.
    """

    call: StepCall
    after: Collection[AnyStep] | None
    is_stable: bool
    answer: StepReply | None = field(default=None, repr=False)
    is_attached: bool = True

    @property
    def reply(self) -> HostReply[ReplyT, RowT] | None:
        """The current reply. Without one, the operation runs the step itself, and so meets any error."""
        if self.answer is None or self.answer.get("failed"):
            return None
        return replace(_convert(self.answer), messages=task_messages.read_from_host(self.answer.get("messages")))

    @property
    def failure(self) -> HostFailed | None:
        """The error with which it has failed, if it has."""
        if self.answer is None or not self.answer.get("failed"):
            return None
        return HostFailed(_select_values(self.answer))

    def take(self) -> HostReply[ReplyT, RowT] | None:
        """Return the current reply and forget it, because the caller is about to change what it describes."""
        reply = self.reply
        self.answer = None
        return reply

    def detach(self) -> HostReply[ReplyT, RowT] | None:
        """Take the current reply, and end the inspection."""
        self.is_attached = False
        return self.take()

    def follows(self, steps: Sequence[StepCall]) -> bool:
        """Return whether it runs in a call with these steps."""
        if self.after is None:
            return not (self.is_stable and self.answer)
        return any(call.step in self.after for call in steps)


class BatchConnection(HostConnection, abc.ABC):
    """The calls to one host during one task. A subclass adds the parts of a batch that only its module has.

    Attributes:
        volumes: The host's unvalidated report on the disks, once a call has returned one.
        predicted_passphrases: In check mode, the changes of passphrases that each batch must presume.
    """

    def __init__(self, send: SendStep, disks: Sequence[DiskItem], withheld_options: Mapping[str, object]) -> None:
        """Start without a call.

        Args:
            disks: The disks that the first call inspects. It does not carry their credentials.
            withheld_options: Empty values for the task's options that a step outside a batch does not need.
        """
        super().__init__(send)
        self.volumes: object = None
        self.predicted_passphrases: list[Change] = []
        self._disks = declared_disks.list_to_inspect(disks)
        self._withheld_options = withheld_options
        self._queued: list[StepCall] = []
        self._inspections: list[Inspection[Any, Any]] = []

    def call(
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run a step with the queued writes and the inspections that follow it, and return its reply.

        A step that belongs in no batch, such as one that changes a disk, is a call of its own.

        Raises:
            HostFailed: The step has failed; QueuedWriteFailed if a queued one has.
            WriteAbandoned: See ``queue_tentative``.
        """
        if not step.module:
            return super().call(step, relay, predicting, **{**self._withheld_options, **option_overrides})
        answers = self._run([StepCall(step, relay, option_overrides, predicting)])
        return _convert(answers[-1])

    def queue(self, step: Step[RequestT, Any, Any], relay: RequestT, **option_overrides: object) -> None:
        """Have the next call begin with this step. The caller must ensure that there is one: see ``send_queued``."""
        self._queued.append(StepCall(step, relay, option_overrides))

    def queue_tentative(self, step: Step[RequestT, Any, Any], relay: RequestT, **option_overrides: object) -> StepCall:
        """Queue a write for which the caller has an alternative.

        If any queued write fails, the next call raises WriteAbandoned, and the others that are not done stay queued.
        """
        call = StepCall(step, relay, option_overrides, is_tentative=True)
        self._queued.append(call)
        return call

    def send_queued(self) -> None:
        """Send the queued writes, unless a call has taken them along."""
        if self._queued:
            self._run([])

    def attach(
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        keys: Sequence[object],
        after: Collection[AnyStep] | None = None,
        is_stable: bool = False,
        predicting: bool = False,
    ) -> Inspection[ReplyT, RowT]:
        """Have later calls end with an inspection of these keys, until it is detached.

        Args:
            after: The steps whose calls it follows; by default, any.
            is_stable: Its reply stays current during other calls. Without ``after``, it therefore runs only once.
            predicting: Run the step in check mode.
        """
        call = StepCall(step, relay, {"keys": list(keys)}, predicting)
        inspection: Inspection[ReplyT, RowT] = Inspection(call, after, is_stable)
        self._inspections.append(inspection)
        return inspection

    @abc.abstractmethod
    def _exchange(self, steps: Sequence[StepCall], inspections: Sequence[StepCall]) -> BatchReply:
        """Send these steps and inspections with ``_send_batch``, and return the host's reply."""

    def _send_batch(self, step: Step[RequestT, ReplyT, None], relay: RequestT, **options: object) -> ReplyT:
        """Make one call, and return its relay."""
        batch = super().call(step, relay, False, disks=self._disks, **options)
        if self._disks and isinstance(batch.relay, dict):
            self.volumes = batch.relay.get("volumes")
        self._disks = []
        return batch.relay

    def _run(self, calls: Sequence[StepCall]) -> list[StepReply]:
        """Run the queued writes and these steps. Return their answers, or raise the error of the one that fails."""
        queued = self._queued
        self._queued = []
        steps = [*queued, *calls]
        answers = self._fetch_answers(steps)
        for position, (call, answer) in enumerate(zip(steps, answers)):
            call.is_answered = True
            messages.report(*task_messages.read_from_host(answer.pop("messages", None)))
            if not answer.get("failed"):
                continue
            if position >= len(queued):
                raise HostFailed(dict(answer))
            if not any(write.is_tentative for write in queued):
                raise QueuedWriteFailed(dict(answer))
            self._queued = [write for write in queued[position:] if not write.is_tentative]
            raise WriteAbandoned
        with explain_malformed_reply("its steps"):
            if len(answers) != len(steps):
                raise FormatError("the replies do not match them")
        return answers

    def _fetch_answers(self, steps: Sequence[StepCall]) -> list[StepReply]:
        """Make one call with these steps and the inspections that follow them, and return the steps' answers."""
        self._inspections = [inspection for inspection in self._inspections if inspection.is_attached]
        following = []
        for inspection in self._inspections:
            if inspection.follows(steps):
                following.append(inspection)
                inspection.answer = None
            elif not inspection.is_stable:
                inspection.answer = None

        reply = self._exchange(steps, [inspection.call for inspection in following])
        for inspection, answer in zip(following, reply["inspections"]):
            inspection.answer = answer
        return reply["replies"]


def _convert(answer: StepReply) -> AnyHostReply:
    """Return a step's part of a batch as the reply of a single call."""
    return HostReply(bool(answer["changed"]), answer["results"], answer["relay"], _select_values(answer))


def _select_values(answer: StepReply) -> dict[str, Any]:
    return {name: value for name, value in answer.items() if name not in ("relay", "messages")}
