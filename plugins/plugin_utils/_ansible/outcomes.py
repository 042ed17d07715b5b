# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The typed outcome of an operation. Only at the end of a task does it become a result for Ansible.

An operation raises an error if it has nothing else to report. If it has finished some keys, it returns a failure.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Self

from ...module_utils._base import errors
from ...module_utils._protocol.common import Diff, TaskResult
from .failures import Failure
from .host_reply import HostFailed, HostReply

ErrorClasses = tuple[type[errors.KeyopsError], ...]

#: The return values that are attributes of an Outcome or of its Failure.
_TYPED_VALUES = ("changed", "results", "diff", "failed", "msg", "error_class", "remedies")


@dataclass(frozen=True)
class Outcome[RowT]:
    """What an operation has done, or would do in check mode.

    Attributes:
        rows: The return value ``results``.
        lost_keys: The IDs of the keys whose loss is the failure, by location. The other keys are done.
        is_skipped: There was no key for the operation.
        further_values: Return values that are passed on unread, such as the output of a killed module.
    """

    changed: bool = False
    rows: Sequence[RowT] = ()
    diff: Sequence[Diff] = ()
    failure: Failure | None = None
    lost_keys: Mapping[str, str] = field(default_factory=dict)
    is_skipped: bool = False
    further_values: Mapping[str, object] = field(default_factory=dict, repr=False)

    @classmethod
    def of_reply(cls, reply: HostReply[Any, Any]) -> Self:
        """Return the outcome that a step on the host has reported."""
        diff = reply.raw.get("diff", ())
        return cls(reply.changed, reply.results, diff, further_values=_select_further(reply.raw))

    @classmethod
    def attempt(cls, work: Callable[[], Self | None]) -> Self:
        """Return the function's outcome, an empty one if it returns None, or a failed one for its error."""
        try:
            return work() or cls()
        except errors.KeyopsError as error:
            return cls.of_error(error)

    @classmethod
    def of_error(cls, error: errors.KeyopsError) -> Self:
        """Return a failed outcome, with all that the host has reported."""
        if not isinstance(error, HostFailed):
            return cls(failure=Failure.of_error(error))
        return cls(
            changed=bool(error.result.get("changed")),
            rows=error.result.get("results", ()),
            diff=error.result.get("diff", ()),
            failure=Failure.of_error(error),
            further_values=_select_further(error.result),
        )

    def merge[OutcomeT: Outcome[Any]](self: OutcomeT, later: OutcomeT) -> OutcomeT:
        """Return one outcome for two attempts, without a failure. Each row must have the member ``key``."""
        rows = {row["key"]: row for row in self.rows}
        for row in later.rows:
            if not rows.get(row["key"], {}).get("changed"):  # a later attempt finds the change already made
                rows[row["key"]] = row
        return type(self)(
            changed=self.changed or later.changed,
            rows=list(rows.values()),
            diff=[*self.diff, *(entry for entry in later.diff if entry not in self.diff)],
            lost_keys={**self.lost_keys, **later.lost_keys},
        )

    def build_result(self) -> TaskResult:
        """Return the return values of the operation's module."""
        if self.is_skipped:
            return {"changed": False, "skipped": True}
        result = {
            **self.further_values,
            "changed": self.changed,
            "results": list(self.rows),
            "diff": list(self.diff),
        }
        if self.lost_keys:
            result["lost_keys"] = dict(self.lost_keys)
        if self.failure:
            result.update(self.failure.build_result())
        return result

    def report(self) -> TaskResult:
        """Return the task's result, or raise HostFailed with it if it is a failure."""
        result = self.build_result()
        if self.failure:
            raise HostFailed(result)
        return result


def _select_further(values: Mapping[str, object]) -> dict[str, object]:
    return {name: value for name, value in values.items() if name not in _TYPED_VALUES}
