# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine the results of the modules that provisioned_keys runs into its own."""

from __future__ import annotations

from collections.abc import Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyLost
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as archive_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.isolation import PassResult

#: The steps that have a return value.
_REPORTED_STEPS = ("generated", "archived", "requested", "certified")


def merge_archives(first: TaskResult, second: TaskResult) -> TaskResult:
    """Combine two results of the module key_archive into one that names each key's latest archive record."""
    first_rows: list[archive_protocol.Row] = first.get("results", [])
    second_rows: list[archive_protocol.Row] = second.get("results", [])
    updated_rows = {row["key"]: row for row in second_rows if row["changed"] or row["refusal"]}
    warnings = [*first.get("warnings", ()), *second.get("warnings", ())]

    merged = dict(first)
    for name in ("failed", "msg", "error_class"):
        if name in second:
            merged[name] = second[name]
    merged["changed"] = first["changed"] or second["changed"]
    merged["results"] = [updated_rows.get(row["key"], row) for row in first_rows]
    merged["diff"] = [*first.get("diff", ()), *second.get("diff", ())]
    merged["warnings"] = list(dict.fromkeys(warnings))
    return merged


def combine(outcome: PassResult) -> TaskResult:
    """Return the task's result: each step's result under its name, with all diffs, warnings and failures."""
    result: TaskResult = {"changed": any(step.get("changed") for step in outcome.steps.values())}
    for name, step in outcome.steps.items():
        if name in _REPORTED_STEPS:
            result[name] = dict(step)
            result[name].pop("diff", None)
        for member in ("diff", "warnings"):
            if step.get(member):
                result.setdefault(member, []).extend(step[member])
    if "certified" in result:
        result["certified"].pop("msg", None)  # the task's own message repeats it

    failures = _select_failures(outcome.steps.values())
    if failures:
        result["failed"] = True
        result["failed_keys"] = sorted(outcome.errors)
        result["msg"] = ". ".join(str(failure.get("msg")) for failure in failures)
        if "error_class" in failures[0]:
            result["error_class"] = failures[0]["error_class"]
    return result


def _select_failures(step_results: Iterable[TaskResult]) -> list[TaskResult]:
    """Return the failed results to report. Two steps report the same lost keys, which are named once, at the end."""
    failures = []
    lost_key_reports = []
    for step in step_results:
        if step.get("error_class") == KeyLost.__name__:
            lost_key_reports.append(step)
        elif step.get("failed"):
            failures.append(step)
    if len(lost_key_reports) == 2 and lost_key_reports[0]["lost_keys"] == lost_key_reports[1]["lost_keys"]:
        lost_key_reports.pop()
    return failures + lost_key_reports
