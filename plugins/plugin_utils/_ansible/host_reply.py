# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The reply of a module on a host, and the interfaces through which the controller calls it."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Protocol

from ...module_utils._base import messages, remedies
from ...module_utils._base.errors import FormatError, KeyopsError
from ...module_utils._base.messages import Message
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.step import Step


class HostFailed(KeyopsError):
    """The module failed on its host; ``result`` has its return values."""

    def __init__(self, result: TaskResult) -> None:
        """Keep the failed module's return values, and use their ``msg`` as the error message."""
        super().__init__(str(result.get("msg", "the module failed")), remedies.read(result))
        self.result = result


class KeysFailed(HostFailed):
    """Only some keys or tokens have failed. The module has served the others, and ``result`` is complete."""


@dataclass(frozen=True)
class HostReply[ReplyT, RowT]:
    """The reply to one call of the module on the host, verified against its digest.

    Attributes:
        raw: All return values of the module, to pass on as the task's result.
        messages: Those of an inspection or a prediction, which are not reported yet. The operation that relies on
            the reply reports them.
    """

    changed: bool
    results: list[RowT]
    relay: ReplyT
    raw: TaskResult = field(repr=False)
    messages: Sequence[Message] = ()


#: A reply whose step is not known statically.
AnyHostReply = HostReply[Any, Any]


class SendStep(Protocol):
    """The untyped transport to one host. Only code that forwards or batches steps uses it directly."""

    def __call__(
        self, step: str | None, relay: Any = None, predicting: bool = False, **option_overrides: Any
    ) -> AnyHostReply:
        """Run the task's module on the host for the named step, and return its reply; raise HostFailed if it fails.

        Args:
            step: The part of the module's work to run, or None for a module that has no separate steps.
            relay: The step's input, which is sent in addition to the task's options.
            predicting: Run in check mode, even if the task does not.
            option_overrides: Options that replace the task's for this call.
        """


class CallStep(Protocol):
    """The type of ``ControllerTask.call``, for code that needs the host but not the task."""

    def __call__[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run the task's module on the host for one step, and return its reply; raise HostFailed if it fails.

        Args:
            relay: The step's input, which is sent in addition to the task's options.
            predicting: Run in check mode, even if the task does not.
            option_overrides: Options that replace the task's for this call.
        """


def hold_messages[ReplyT, RowT](call: Callable[[], HostReply[ReplyT, RowT]]) -> HostReply[ReplyT, RowT]:
    """Make a call whose reply a later step may supersede, and return that with its messages unreported."""
    with messages.hold() as held:
        reply = call()
    return replace(reply, messages=held)


@contextlib.contextmanager
def explain_malformed_reply(what: str) -> Iterator[None]:
    """Add advice for the user to any FormatError that the block raises while it validates a host's reply.

    ``what`` names the part of the reply that is being validated.
    """
    try:
        yield
    except FormatError as error:
        raise FormatError(
            f"the host's reply is malformed ({what}: {error.cause}) and was discarded; check the host's Python "
            "interpreter, and run again"
        ) from error
