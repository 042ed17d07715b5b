# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Failures as values. A host keeps its problems while it serves its other keys, and fails once, when a role ends."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any, TypedDict

from ...module_utils import _remedies
from ...module_utils._errors import KeyopsError
from ...module_utils._protocol.common import TaskResult
from .._ansible import repeated_failures


class Problem(TypedDict):
    """The members of a failed result that describe the failure."""

    msg: str
    #: Empty if the failure is not from this collection.
    error_class: str
    remedies: list[_remedies.Remedy]


def find(result: Mapping[str, Any]) -> Problem | None:
    """Return the problem of a module's result, or None if it has not failed."""
    return read(result) if result.get("failed") else None


def read(result: Mapping[str, Any]) -> Problem:
    """Return the problem of a failed result."""
    return Problem(
        msg=str(result.get("msg") or ""),
        error_class=str(result.get("error_class") or ""),
        remedies=list(result.get("remedies") or ()),
    )


def of_error(error: KeyopsError) -> Problem:
    """Return the problem for an error that this process has raised."""
    return read(_remedies.attach({"msg": str(error), "error_class": type(error).__name__}))


def reword(problem: Problem, message: str) -> Problem:
    """Return a problem with another message, such as the part that concerns one key."""
    return Problem(msg=message, error_class=problem["error_class"], remedies=problem["remedies"])


def add_context(problem: Problem, context: str, default_class: type[KeyopsError] | None = None) -> Problem:
    """Return a problem whose message begins with ``context``."""
    error_class = problem["error_class"]
    if default_class and not error_class:
        error_class = default_class.__name__
    return Problem(msg=f"{context}: {problem['msg']}", error_class=error_class, remedies=problem["remedies"])


def build_result(problems: Sequence[Problem]) -> TaskResult:
    """Return the members with which a result reports these problems. A later task fails the host for them."""
    if not problems:
        return {}
    joined = repeated_failures.join(problems)
    members = {name: joined[name] for name in Problem.__annotations__ if name in joined}
    return {**members, "fails_later": True}
