# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a run's problems until Ansible ends, and then display them and set its exit status.

A failed task would skip its host's later roles, and with ``serial`` the later hosts, whose keys would then not be
renewed. So no task fails for a problem. The workers note it, and Ansible's main process fails the run.
"""

from __future__ import annotations

import json
import multiprocessing
import sys
from collections.abc import Callable
from dataclasses import asdict, dataclass
from typing import NoReturn

from ...module_utils._base import messages, remedies
from ...module_utils._base.formats.names import escape_controls, join_first
from ...module_utils._protocol.common import RemedyRow
from . import run_logins, run_notes

_TOPIC = "problems of the run"
#: Ansible's own status for a run in which a host has failed.
_FAILED = 2
_MAX_NAMED_HOSTS = 10
_LOST_NOTES = (
    "the run could not keep its notes, so its problems are unknown. Free some space in the temporary directory, and "
    "run again"
)

_last_reporters: list[Callable[[], None]] = []


@dataclass(frozen=True)
class Problem:
    """A problem of one host, or of the whole run if ``host`` is empty.

    Attributes:
        place: The key or file that it is about; empty for a whole host.
        lines: The cause and the remedy.
        acceptance: The sentence with the entry that would accept it; empty if none can.
        remedies: The remedy in the form that a program can follow.
    """

    host: str
    id: str
    place: str
    lines: list[str]
    acceptance: str
    remedies: list[RemedyRow]

    @property
    def text(self) -> str:
        """All that the user reads."""
        return _format([self])


def describe(host: str, message: messages.Message, is_acceptable: bool) -> Problem:
    """Return a message as the run displays it at its end."""
    return Problem(
        host=host,
        id=message.id,
        place=message.place,
        lines=remedies.break_lines(escape_controls(message.format())).split("\n"),
        acceptance=messages.explain_acceptance(message, host) if is_acceptable else "",
        remedies=remedies.list_steps([message.remedy]),
    )


def add(host: str, message: messages.Message, is_acceptable: bool) -> None:
    """Let the run fail at its end for this message."""
    run_logins.get_memory().report_problem()
    run_notes.add(_TOPIC, json.dumps(asdict(describe(host, message, is_acceptable))))


def read() -> list[Problem]:
    """Return the distinct problems so far, ordered by host."""
    if not run_logins.get_memory().has_problem:
        return []
    return [Problem(**json.loads(note)) for note in sorted(run_notes.read(_TOPIC))]


def call_before_exit(report: Callable[[], None]) -> None:
    """Let the main process call a function when Ansible exits, in time for the problems that it adds."""
    _last_reporters.append(report)


def fail_at_exit() -> None:
    """Let this process display the problems when Ansible exits, and turn a successful status into a failure.

    Ansible's command ends with ``sys.exit``. An ``atexit`` function could change the status only with ``os._exit``,
    which would skip Ansible's removal of its temporary files.
    """
    exit_process = sys.exit

    def exit_with_problems(status: str | int | None = None) -> NoReturn:
        if multiprocessing.parent_process() is not None:  # a worker
            exit_process(status)
        while _last_reporters:
            _last_reporters.pop()()
        if not run_logins.get_memory().has_problem:
            exit_process(status)
        _display(read())
        exit_process(status or _FAILED)

    sys.exit = exit_with_problems


def _display(problems: list[Problem]) -> None:
    """Display each problem once, with all hosts that have it."""
    # Not at the top: the agents' CLI lacks Ansible.
    from ansible import constants
    from ansible.utils.display import Display

    alike: dict[tuple[str, ...], list[Problem]] = {}
    for problem in problems:
        alike.setdefault(tuple(problem.lines), []).append(problem)
    texts = [_format(group) for group in alike.values()] or [_LOST_NOTES]
    for text in texts:
        Display().display(f"[ERROR]: {text}", color=constants.COLOR_ERROR, stderr=True)


def _format(alike: list[Problem]) -> str:
    """Return the text for a problem that one or more hosts have. The acceptance is that of the first."""
    first = alike[0]
    hosts = join_first([problem.host for problem in alike], _MAX_NAMED_HOSTS)
    cause, *remedy = first.lines
    prefix = f"{hosts}: " if hosts else ""
    lines = [f"{prefix}{cause} ({first.id})", *remedy, first.acceptance]
    return "\n  ".join(line for line in lines if line)
