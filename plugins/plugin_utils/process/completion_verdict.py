# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a handover is complete, according to the recoverability of its keys by today's agents.

A revision that could not be completed fails the step, unless its key has been archived again to today's whole group.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import handover_result
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recoverability import assessment, explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recoverability.survey import Survey, read_survey


def conclude(
    task: ControllerTask,
    rows: list[dict],
    is_old: Callable[[RecordedGroup], bool],
    explain: Callable[[list[dict]], str],
) -> dict:
    """The result of handover_completion.

    Args:
        is_old: whether this handover changes a group.
        explain: who must do what for these rows.
    """
    survey = read_survey(task.vault, task.params["recovery_groups"]) if rows else Survey()
    skipped = [row for row in rows if row["state"] == "missing"]
    missing = [row for row in skipped if not _is_archived_again(survey, row, is_old)]
    undone = {row["key_id"]: _describe(survey, row) for row in missing}
    result = handover_result.conclude(task, rows, "completed", undone, explain(missing) if missing else "")
    again = {row["key_id"]: "already archived to today's agents" for row in skipped if row["key_id"] not in undone}
    # With several changes at once, a key may need the other completions as well.
    blocked = {
        row["key_id"]: _describe(survey, row)
        for row in rows
        if row["changed"] and not task.check_mode and not survey.keys[row["key_id"]].is_recoverable
    }
    summary = [*result["summary"], *handover_result.list_keys(again)]
    return {**result, "summary": summary, "warnings": handover_result.list_keys(blocked)}


def _is_archived_again(survey: Survey, row: dict, is_old: Callable[[RecordedGroup], bool]) -> bool:
    key = replace(survey.keys[row["key_id"]].key, freeze=None)  # a freeze does not change who holds the shares
    served = {
        route.group.name
        for route in assessment.assess(key, survey.roster).routes
        if len(route.holders) == len(route.group.agents) and not is_old(route.group)
    }
    groups = (group for revision in key.revisions if revision.number == row["record"] for group in revision.groups)
    return all(group.name in served for group in groups if is_old(group))


def _describe(survey: Survey, row: dict) -> str:
    found = survey.keys[row["key_id"]]
    if found.is_recoverable:
        return f"owner {row['key_owner']}, recoverable"
    return f"owner {row['key_owner']}, NOT recoverable: {explanations.explain_obstacle(found, survey.roster).text}"
