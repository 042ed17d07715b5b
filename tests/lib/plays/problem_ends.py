# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show that a problem fails a run, and that its remedy and its acceptance each end that failure.

tests/unit/test_catalogue.py requires a call of ``check`` for each problem of the catalogue.
"""

from __future__ import annotations

import datetime
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

import yaml

from ansible_collections.keyops.lifecycle.plugins.module_utils._base import messages, remedies
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.run_problems import Problem
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages import accepted_messages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue import entries
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._messages.catalogue.entry import Kind


class Verdict(Protocol):
    """How a run has ended. The simulation's ``Outcome`` is one."""

    succeeded: bool
    problems: list[Problem]


@dataclass
class CallVerdict:
    """How a run would end that consists of one call of a module or function."""

    succeeded: bool
    problems: list[Problem]


#: Runs the same work each time, with these variables in addition to its own.
Runner = Callable[[dict], Verdict]


def check(problem_id: str, run: Runner, printed: str, follow_remedy: Callable[[Problem], object]) -> None:
    """Require that a run fails for this problem alone, until it is accepted or its remedy is followed.

    Args:
        problem_id: Written as a literal.
        printed: The part of the problem's text that tells the operator to do what ``follow_remedy`` does.
    """
    problems = _require_failure(problem_id, run({}))
    assert printed in " ".join(problems[0].lines), problems[0].text

    if entries.BY_ID[problem_id].is_acceptable:
        today = times.now().date()
        _require_success(run(_accept(problems, last_day=today)))
        problems = _require_failure(problem_id, run(_accept(problems, last_day=today - datetime.timedelta(days=1))))

    follow_remedy(problems[0])
    _require_success(run({}))


def call(work: Callable[[], object], host: str = "web1") -> Runner:
    """Return a runner for work that needs no playbook, such as a module of ``story``."""

    def run(variables: dict) -> CallVerdict:
        items = variables.get(accepted_messages.VARIABLE, [])
        with messages.collect(accepted_messages.select(items, host, times.now().date())) as collector:
            work()
        problems = [
            run_problems.describe(host, entries.complete(message), entries.BY_ID[message.id].is_acceptable)
            for message in collector.reported
            if entries.BY_ID[message.id].kind is not Kind.ADVICE
        ]
        return CallVerdict(not problems, problems)

    return run


def _require_failure(problem_id: str, verdict: Verdict) -> list[Problem]:
    assert not verdict.succeeded
    assert {problem.id for problem in verdict.problems} == {problem_id}, _describe(verdict)
    return verdict.problems


def _require_success(verdict: Verdict) -> None:
    assert verdict.succeeded, _describe(verdict)


def _describe(verdict: Verdict) -> str:
    return getattr(verdict, "message", "") or "\n".join(problem.text for problem in verdict.problems)


def _accept(problems: list[Problem], last_day: datetime.date) -> dict:
    """Return the variable with the entries that the problems have printed."""
    printed = [problem.acceptance.removeprefix(remedies.ACCEPTANCE_LABEL) for problem in problems]
    items = [{**yaml.safe_load(entry), "expires": last_day.isoformat()} for entry in printed]
    return {accepted_messages.VARIABLE: items}
