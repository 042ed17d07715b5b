# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The typed connection through which operations reach a host.

An operation does not know whether each of its steps is a call of its own, as in a single module, or shares a call with
the steps of other operations (_lifecycle/operations/batch_connection.py).
"""

from __future__ import annotations

from typing import Any

from ...module_utils._protocol.step import Step
from .host_reply import HostReply, SendStep


class HostConnection:
    """A connection that runs each step as one call of the task's module."""

    def __init__(self, send: SendStep) -> None:
        """Use the task's transport."""
        self._send = send

    def call[RequestT, ReplyT, RowT](
        self,
        step: Step[RequestT, ReplyT, RowT],
        relay: RequestT,
        predicting: bool = False,
        **option_overrides: object,
    ) -> HostReply[ReplyT, RowT]:
        """Run a step on the host, and return its reply. The arguments are those of ``CallStep``.

        Raises:
            HostFailed: The step has failed, or a queued one before it.
        """
        return self._send(step.name, relay, predicting, **option_overrides)

    def queue[RequestT](self, step: Step[RequestT, Any, Any], relay: RequestT, **option_overrides: object) -> None:
        """Have the host run a step whose reply is not needed: now, or at the start of the next call."""
        self.call(step, relay, False, **option_overrides)
