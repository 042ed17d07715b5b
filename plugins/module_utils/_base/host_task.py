# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The input and output of a flow (a module's host side), whether Ansible or ``keyops-agent`` runs it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Generic, TypeVar, cast

from .._protocol.common import Diff
from .._protocol.step import ReplyT, RequestT, RowT, Step

OptionsT_co = TypeVar("OptionsT_co", covariant=True)


@dataclass(frozen=True)
class HostTask(Generic[OptionsT_co]):
    """The input of a flow, typed by the module's options.

    Attributes:
        params: The validated options, including secrets.
        check_mode: Whether to predict changes instead of applying them.
        step: The name of the step that the controller requests, or None for the default step.
        relay: The JSON value that the controller sent for this step. Read it with ``read_relay``.
        standalone: No earlier task of the run creates anything that this one needs.
    """

    params: OptionsT_co = field(repr=False)
    check_mode: bool = False
    step: str | None = None
    relay: object = field(default=None, repr=False)
    standalone: bool = False

    @property
    def presumes_keys(self) -> bool:
        """Whether a missing key counts as one that an earlier task would have generated."""
        return self.check_mode and not self.standalone

    def read_relay(self, step: Step[RequestT, Any, Any]) -> RequestT:
        """Return the data that the action plugin sent to the module, cast to ``step``'s input type, unvalidated."""
        return cast(RequestT, self.relay)


@dataclass(frozen=True)
class FlowResult(Generic[ReplyT, RowT]):
    """The output of a flow, typed by the step's relay and result row. It contains no secrets.

    Attributes:
        changed: Whether the host was changed, or would be in check mode.
        results: One row for each item that the task names.
        diff: The public facts before and after each change.
        relay: A JSON value for the controller, or None.
        extra: Additional return values of the module.
    """

    changed: bool
    results: list[RowT]
    diff: list[Diff] = field(default_factory=list)
    relay: ReplyT | None = None
    extra: Mapping[str, object] = field(default_factory=dict)


#: The result of a function that dispatches to steps with different types.
AnyFlowResult = FlowResult[Any, Any]
