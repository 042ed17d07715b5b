# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A failure as a value, for operations, routines, errands, the summary and ``keyops_result``.

A host keeps its failures while it serves its other keys, and fails once, when a role ends.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, TypedDict

from ...module_utils._base import errors as error_classes
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.remedies import Remedy, join_failures, join_lines, list_steps
from ...module_utils._protocol.common import ErrorRow, RemedyRow, TaskResult
from .host_reply import HostFailed

_NO_MESSAGE = "See the error above."


class FailureValues(TypedDict, total=False):
    """The return values with which any task reports a failure."""

    failed: bool
    unreachable: bool
    #: The task has not failed, but a later one fails the host with these values.
    fails_later: bool
    msg: str
    error_class: str
    remedies: list[RemedyRow]


@dataclass(frozen=True)
class Failure:
    """Why something has failed.

    Attributes:
        error_class: Empty if the failure is not from this collection, or its module was killed.
        key: The key, disk or person concerned; empty for several, or for a whole host.
        remedies: The steps that the message offers.
    """

    message: str = ""
    error_class: str = ""
    key: str = ""
    remedies: Sequence[RemedyRow] = field(default=(), compare=False)

    @classmethod
    def of_error(cls, error: error_classes.KeyopsError) -> Failure:
        """Return the failure for an error on the controller or on the host."""
        error_class = type(error).__name__
        if isinstance(error, HostFailed):
            error_class = error.result.get("error_class") or ""
        return cls(str(error), error_class, remedies=error.remedy.steps)

    @classmethod
    def of_row(cls, error: ErrorRow, key: str = "") -> Failure:
        """Return the failure in a row of a result."""
        return cls(_read_message(error), error["class"], key, error.get("remedies", ()))

    @classmethod
    def of_keys(cls, errors: Mapping[str, ErrorRow]) -> Failure:
        """Return the failure that names each of these keys; keys with the same message share it."""
        keys_by_message: dict[str, list[str]] = {}
        for key, error in errors.items():
            keys_by_message.setdefault(_read_message(error), []).append(key)

        messages = []
        for message, keys in keys_by_message.items():
            unnamed = [key for key in keys if key not in message]
            messages.append(f"{', '.join(unnamed)}: {message}" if unnamed else message)
        first_error = next(iter(errors.values()))
        steps = _list_distinct(step for error in errors.values() for step in error.get("remedies", ()))
        return cls(join_failures(messages), first_error["class"], remedies=steps)

    @classmethod
    def read(cls, result: Mapping[str, Any]) -> Failure:
        """Return the failure that a result describes."""
        message = join_lines(str(result.get("msg") or ""))
        return cls(message, str(result.get("error_class") or ""), remedies=list(result.get("remedies") or ()))

    @classmethod
    def find(cls, result: Mapping[str, Any]) -> Failure | None:
        """Return the failure of a result, or None if it has not failed."""
        return cls.read(result) if result.get("failed") else None

    @classmethod
    def join(cls, failures: Sequence[Failure]) -> Failure | None:
        """Return one failure with all distinct messages, all remedies and the first class; None if there is none."""
        if not failures:
            return None
        messages = list(dict.fromkeys(failure.message or _NO_MESSAGE for failure in failures))
        error_class = next((failure.error_class for failure in failures if failure.error_class), "")
        steps = _list_distinct(step for failure in failures for step in failure.remedies)
        return cls(join_failures(messages), error_class, remedies=steps)

    @property
    def remedy(self) -> Remedy:
        """The steps, for an error or a message that quotes this failure's text."""
        return Remedy(steps=tuple(self.remedies))

    def add_context(self, context: str, default_class: type[error_classes.KeyopsError] | None = None) -> Failure:
        """Return a copy whose message begins with ``context``."""
        error_class = self.error_class
        if default_class and not error_class:
            error_class = default_class.__name__
        return replace(self, message=f"{context}: {self.message}", error_class=error_class)

    def is_any_of(self, *classes: type[error_classes.KeyopsError]) -> bool:
        """Return whether it has one of these error classes, or a subclass."""
        error_class = getattr(error_classes, self.error_class, None)
        return isinstance(error_class, type) and issubclass(error_class, classes)

    def build_row(self) -> ErrorRow:
        """Return it as the error of one key."""
        row: ErrorRow = {"class": self.error_class or error_classes.HostError.__name__, "message": self.message}
        if self.remedies:
            row["remedies"] = list(self.remedies)
        return row

    def build_result(self) -> TaskResult:
        """Return the members that make a module's result a failure."""
        return {"failed": True, **self.dump()}

    def dump(self) -> FailureValues:
        """Return the JSON values from which a later task can ``read`` it. They do not have the key."""
        values = FailureValues(msg=self.message)
        if self.error_class:
            values["error_class"] = self.error_class
        if self.remedies:
            values["remedies"] = list(self.remedies)
        return values


def defer(failures: Sequence[Failure | None]) -> FailureValues:
    """Return the members with which a routine's result reports these failures. A later task fails the host."""
    joined = Failure.join([failure for failure in failures if failure])
    return {**joined.dump(), "fails_later": True} if joined else {}


def repeat(results: Sequence[Mapping[str, Any]]) -> TaskResult:
    """Return a failed result for rescued or deferred ones. Unlike ``fail``, it keeps their class and remedies."""
    joined = Failure.join([Failure.read(result) for result in results]) or Failure(_NO_MESSAGE)
    return {"failed": True, "changed": False, **joined.dump()}


def _read_message(error: ErrorRow) -> str:
    """Return the message of a row as one printable line, since a host may have chosen it."""
    return escape_controls(" ".join(str(error["message"]).splitlines()))


def _list_distinct(steps: Iterable[RemedyRow]) -> list[RemedyRow]:
    return list_steps([Remedy(steps=tuple(steps))])
