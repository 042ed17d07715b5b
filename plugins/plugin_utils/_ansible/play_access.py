# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a routine or an errand may use of the play within its task: other modules, and the host's variables."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, TypedDict

from ...module_utils._protocol.common import TaskResult
from . import joined_results, vault_selection
from .failures import FailureValues

#: Takes the place of the function ``run`` in a module's entry file.
Entry = Callable[[Any], TaskResult]
#: Runs the action with this name and these options; see ``PlayAccess.run_module`` for the other arguments.
RunAction = Callable[[str, dict[str, Any], Entry | None, bool], TaskResult]


class _FileStatus(TypedDict):
    exists: bool


class StatResult(FailureValues):
    """The result of ``ansible.builtin.stat``. It lacks ``stat`` after a failure."""

    stat: _FileStatus


@dataclass(frozen=True)
class PlayAccess:
    """One task of one host.

    Attributes:
        host: The host's inventory name, also if the task is delegated.
        lockstep: Whether all hosts of the batch finish a task before any host starts the next.
        variables: The task's unevaluated variables, which ``templar`` evaluates.
        stat: Runs ``ansible.builtin.stat`` for a path.
        show: Displays a line immediately.
        call_site: Identifies the play, and the place in it from which the role was called.
        are_errors_fatal: Whether ``any_errors_fatal`` applies to the task.
        has_failure_limit: Whether the play has ``max_fail_percentage``.
        has_listener: Whether the play has a handler of its own for ``keyops key rotated``.
    """

    host: str
    check_mode: bool
    lockstep: bool
    templar: Any = field(repr=False)
    variables: dict[str, Any] = field(repr=False)
    run_action: RunAction = field(repr=False)
    stat: Callable[[str], StatResult] = field(repr=False)
    show: Callable[[str], None] = field(repr=False)
    call_site: str = ""
    are_errors_fatal: bool = False
    has_failure_limit: bool = False
    has_listener: bool = False
    _results: list[TaskResult] = field(default_factory=list, repr=False)

    @property
    def has_changed(self) -> bool:
        """Whether a module that the task has run has reported a change."""
        return any(result.get("changed") for result in self._results)

    def run_module(
        self, name: str, options: Mapping[str, Any], entry: Entry | None = None, fails_if_unreachable: bool = False
    ) -> TaskResult:
        """Run a module of this collection as if it were a task, and return its result, even if that is a failure.

        Args:
            entry: Does the work instead of the module's entry file, with the same options, vault and connection.
            fails_if_unreachable: An unreachable host is a failure too. Otherwise it raises HostUnreachable.
        """
        result = self.run_action(f"keyops.lifecycle.{name}", dict(options), entry, fails_if_unreachable)
        result.pop("invocation", None)
        self._results.append(result)
        return result

    def select_vault(self, duty: str) -> dict[str, Any]:
        """Return the option ``vault`` with the login of a duty; nothing without ``keyops_vault``.

        Raises:
            OptionError: The variable cannot be evaluated, or has no such login.
        """
        vault = vault_selection.find(self.templar, self.variables, duty)
        return {} if vault is None else {"vault": vault}

    def add_changes(self, result: TaskResult) -> TaskResult:
        """Return the task's result with the changes, warnings and remedies of the modules that it has run."""
        return joined_results.join(self._results, result)
