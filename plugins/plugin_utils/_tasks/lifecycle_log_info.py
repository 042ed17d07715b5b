# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read and verify the event log for the user."""

from __future__ import annotations

from dataclasses import asdict

from ...module_utils._base.errors import EventLogError, FormatError, OptionError
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.formats.names import join_first
from ...module_utils._custody.sealing.agent_certificate import read_certificates
from ...module_utils._pki.statements.codec import Head
from ...module_utils._pki.statements.event_statement import Event
from ...module_utils._protocol import lifecycle_log_info as protocol
from ...module_utils._protocol.common import LogHead, TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.log import event_log
from .._state.log.event_check import Problem

_MAX_PROBLEMS_IN_MESSAGE = 5


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Verify the vault's event log, and return its events and problems.

    Raises:
        OptionError: The option ``expected_heads``, ``since`` or ``signing_certificates`` is invalid.
    """
    since = task.params["since"]
    if since < 1:
        raise OptionError("since: the first event has the number 1")

    certificates = read_certificates(task.params["signing_certificates"], "signing_certificates")
    report = event_log.verify(task.vault, _parse_expected_heads(task.params["expected_heads"]), certificates, since)
    task.log.remember_head(report.head)

    known_marks = {mark.lower() for mark in task.params["known_problems"]}
    problems = [_describe_problem(problem, known_marks) for problem in report.problems]
    new_problems = [problem for problem in problems if not problem["known"]]
    result: TaskResult = {
        "changed": False,
        "valid": not new_problems,
        "head": asdict(report.head),
        "problems": problems,
        "events": [_describe_event(event) for event in report.events],
    }

    if new_problems and task.params["fail_on_problems"]:
        summary = join_first([problem["text"] for problem in new_problems], _MAX_PROBLEMS_IN_MESSAGE, "; ")
        result.update(failed=True, error_class=EventLogError.__name__, msg=f"The log does not verify: {summary}")
    return result


def _parse_expected_heads(options: list[LogHead]) -> list[Head]:
    """Parse the option ``expected_heads``: the numbers and digests of events that the log must contain."""
    try:
        return [Head(item["number"], check_digest(item["digest"])) for item in options]
    except FormatError as error:
        raise OptionError("expected_heads: a digest is not 64 lower-case hexadecimal digits") from error


def _describe_problem(problem: Problem, known_marks: set[str]) -> protocol.ProblemRow:
    """Describe a problem in the event log for the module's result.

    ``known_marks`` has the identifiers of the problems that the user has accepted.
    """
    return {
        "kind": problem.kind,
        "number": problem.number,
        "text": problem.text,
        "mark": problem.mark,
        "known": problem.mark in known_marks,
    }


def _describe_event(event: Event) -> protocol.EventRow:
    """Return the fields of one log event, for the module's return value ``events``."""
    return {
        "number": event.number,
        "previous": event.previous,
        "time": event.time,
        "actor": event.actor,
        "host": event.host,
        "action": event.action,
        "outcome": event.outcome,
        "detail": event.detail,
        "signed_by": event.signed_by,
        "on_keys": [{"key_id": key_id, "detail": detail} for key_id, detail in event.keys],
    }
