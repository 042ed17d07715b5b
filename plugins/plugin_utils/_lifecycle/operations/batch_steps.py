# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps and inspections of a batch (batch_connection.py), and their replies."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ....module_utils._protocol.batch import BatchStep, StepReply
from ....module_utils._protocol.step import AnyStep
from ..._ansible import task_messages
from ..._ansible.host_reply import AnyHostReply, HostFailed, HostReply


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

    def is_answered_by(self, other: StepCall) -> bool:
        """Return whether another call asks the same. ``announce`` has no effect on a step that changes nothing."""
        is_same_step = self.step is other.step and self.options == other.options
        return is_same_step and _without_announcement(self.relay) == _without_announcement(other.relay)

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
class Inspection[ReplyT, RowT]:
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
        return replace(convert(self.answer), messages=task_messages.read_from_host(self.answer.get("messages")))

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


def convert(answer: StepReply) -> AnyHostReply:
    """Return a step's part of a batch as the reply of a single call."""
    return HostReply(bool(answer["changed"]), answer["results"], answer["relay"], _select_values(answer))


def _select_values(answer: StepReply) -> dict[str, Any]:
    return {name: value for name, value in answer.items() if name not in ("relay", "messages")}


def _without_announcement(relay: object) -> object:
    if not isinstance(relay, Mapping):
        return relay
    return {name: value for name, value in relay.items() if name != "announce"} or None
