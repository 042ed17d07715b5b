# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The types with which a routine or an errand calls a module. _roles/errands/calls.py declares the calls.

A call passes through the module's action, which validates the options and applies the guards, the policy and the
masking. As with a ``Step``, the types are not checked at run time.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._protocol.common import TaskResult
from .failures import Failure

#: The member in which a called action reports ``CallResult.is_complete`` after a failure.
IS_COMPLETE = "_is_complete"
#: The members of a result that belong to the task that has returned it, or that describe its failure.
_OF_TASK = (
    "is_resumed",
    "fails_later",
    "_has_closing_tasks",
    "changed",
    "diff",
    "warnings",
    "failed",
    "exception",
    "msg",
    "error_class",
    "remedies",
    "waits",
)


@dataclass(frozen=True)
class CallResult[ValuesT]:
    """What a module has done.

    Attributes:
        values: The module's own return values. Any may be missing unless ``is_complete``.
        is_complete: The module has reached its end, so a failure concerns only some keys. Otherwise the options, the
            host or the vault have stopped it.
        raw: The whole result, with which the task fails if it cannot continue.
    """

    values: ValuesT
    changed: bool
    failure: Failure | None
    is_complete: bool
    raw: TaskResult = field(repr=False)


@dataclass(frozen=True)
class Call[OptionsT: Mapping[str, object], ValuesT]:
    """A call, typed by the options that the caller gives and by the module's return values.

    Attributes:
        common: The options of a routine's own task that the module gets too.
    """

    module: str
    common: Sequence[str] = ()

    def read(self, result: Mapping[str, Any]) -> CallResult[ValuesT]:
        """Return the typed form of the module's result."""
        raw = dict(result)
        failure = Failure.find(raw)
        is_complete = raw.pop(IS_COMPLETE, failure is None)
        values: Any = {name: value for name, value in raw.items() if name not in _OF_TASK}
        return CallResult(values, bool(raw.get("changed")), failure, is_complete, raw)
