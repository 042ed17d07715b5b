# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handed-over shares become part of the archive: on the controller, since agents may create no records and shares.

The event comes first, then the shares, then the revisions: a killed run leaves no change that the log does not have,
and no revision without its shares. A revision that cannot be completed fails the task, unless its key has been archived
again to today's whole group.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import make_new_group
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import handover_completion as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.post_quantum_layer import KemRecipient
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    current_revisions,
    key_summary,
    records,
    stored_shares,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import (
    handovers,
    missing_steps,
    new_revisions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.agent_change import make_change, read_taken
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.group_change import Reshared
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.new_revisions import Change
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import Members
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import assessment, explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Put the successors of an agent, or of a group, into its place."""
    if (task.params["agent"] is None) == (task.params["group"] is None):
        raise OptionError("specify either agent (the departing agent) or group (the group that was reshared)")
    return _replace_agents(task, task.params["agent"]) if task.params["agent"] else _replace_group(task)


def _replace_agents(task: ControllerTask[protocol.Options], name: str) -> TaskResult:
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    recipients, warnings = stored_shares.read_recipients(options, groups, None)
    successors = {agent.agent_id: agent for group in groups for agent in group.agents}
    members = Members(task.vault)
    named = members.resolve("agent", name)
    leaving = named - successors.keys()  # the successor may have the same name
    taken = {
        agent_id: [item for successor in successors.values() if (item := read_taken(task.vault, successor, agent_id))]
        for agent_id in leaving
    }
    results: list[protocol.Row] = []
    for sound, present in current_revisions.walk_present(task.vault):
        for agent_id, items in taken.items():
            for item in items:
                item.add_signers(handovers.colleagues_of(sound, agent_id))
        results += _complete(task, sound, present, make_change(name, taken, sound, present), recipients)
    if not leaving or (not results and named != leaving and missing_steps.has_successor(task.vault, named - leaving)):
        raise OptionError(
            f"recovery_groups: {name!r} is still an agent there, with the same keys. Replace that entry with the "
            "successor's agent.yml first, or hosts keep archiving to the departing agent"
        )
    result = _conclude(
        task,
        results,
        lambda group: any(agent.agent_id in leaving for agent in group.agents),
        lambda missing: missing_steps.explain_agent(task.vault, members.names, name, leaving, successors, missing),
    )
    return add_warnings(result, warnings)


def _replace_group(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Put the new group into the place of the old one."""
    name = task.params["group"] or ""
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    recipients, warnings = stored_shares.read_recipients(options, groups, None)
    wanted = next((group for group in groups if group.name == name), None)
    if wanted is None:
        nearest = suggest(name, [group.name for group in groups])
        raise OptionError(
            f"recovery_groups: there is no group {name!r}{nearest}; it must list the new agents and threshold"
        )
    members = Members(task.vault)
    members.require_group("group", name)
    reshared = Reshared(task.vault, wanted)
    change = Change(
        is_concerned=reshared.is_concerned,
        replace=reshared.replace,
        key_detail=f"group {name}: {wanted.threshold} of {len(wanted.agents)} agents",
        detail=f"the group {name} has different agents or a different threshold",
    )
    results: list[protocol.Row] = []
    for sound, present in current_revisions.walk_present(task.vault):
        reshared.add_signers(revision for series in sound.values() for revision in series)
        results += _complete(task, sound, present, change, recipients)
    return add_warnings(_conclude_group(task, results, make_new_group(wanted), members.names), warnings)


def _conclude_group(
    task: ControllerTask[protocol.Options], results: list[protocol.Row], new: NewGroup, names: Mapping[str, str]
) -> TaskResult:
    result = _conclude(
        task,
        results,
        lambda group: successions.is_concerned(group, "", new),
        lambda missing: missing_steps.explain_group(task.vault, names, new.name, new.agent_id, missing),
    )
    if result.get("failed") and task.check_mode and not missing_steps.read_about(task.vault, names, new.agent_id):
        # This is the first step of resharing: the administrator asks for the group ID.
        result = {"changed": False, "results": results, "summary": [], "warnings": [result["msg"]]}
    return {**result, "group_id": new.agent_id}


def _complete(
    task: ControllerTask[protocol.Options],
    sound: Sound,
    present: Sound,
    change: Change,
    recipients: Mapping[str, KemRecipient],
) -> list[protocol.Row]:
    rows, new, objects = new_revisions.plan(sound, present, change)
    if new and not task.check_mode:
        keys = [(revision.key_id, f"record {revision.number}: {change.key_detail}") for revision in new]
        task.log.write("hand_over", "success", keys, change.detail, new_keys=True)
        task.vault.create(stored_shares.add_layers(objects, recipients))
        _add(task.vault, new)
    return rows


def _add(vault: Vault, new: Iterable[Record]) -> None:
    """Add the revisions, a batch for the first of each key, for the second, and so on."""
    waiting = list(new)
    while waiting:
        batch = {revision.key_id: revision for revision in reversed(waiting)}
        waiting = [revision for revision in waiting if batch[revision.key_id] is not revision]
        records.add_many(vault, list(batch.values()))


def _conclude(
    task: ControllerTask[protocol.Options],
    rows: list[protocol.Row],
    is_old: Callable[[RecordedGroup], bool],
    explain: Callable[[list[protocol.Row]], str],
) -> TaskResult:
    """The result of handover_completion.

    Args:
        is_old: whether this handover changes a group.
        explain: who must do what for these rows.
    """
    survey = read_survey(task.vault, task.params["recovery_groups"] or []) if rows else Survey()
    skipped = [row for row in rows if row["state"] == "missing"]
    written_off = {row["key_id"]: "written off" for row in skipped if survey.keys[row["key_id"]].is_written_off}
    skipped = [row for row in skipped if row["key_id"] not in written_off]
    missing = [row for row in skipped if not _is_archived_again(survey, row, is_old)]
    undone = {row["key_id"]: _describe(survey, row) for row in missing}
    result = key_summary.conclude(rows, "completed", undone, explain(missing) if missing else "", task.check_mode)
    again = {row["key_id"]: "already archived to today's agents" for row in skipped if row["key_id"] not in undone}
    # With several changes at once, a key may need the other completions as well.
    blocked = {
        row["key_id"]: _describe(survey, row)
        for row in rows
        if row["changed"] and not task.check_mode and not survey.keys[row["key_id"]].is_recoverable
    }
    summary = [*result["summary"], *key_summary.list_keys(again), *key_summary.list_keys(written_off)]
    return {**result, "summary": summary, "warnings": key_summary.list_keys(blocked)}


def _is_archived_again(survey: Survey, row: protocol.Row, is_old: Callable[[RecordedGroup], bool]) -> bool:
    key = replace(survey.keys[row["key_id"]].key, freeze=None)  # a freeze does not change who holds the shares
    served = {
        route.group.name
        for route in assessment.assess(key, survey.roster).routes
        if len(route.holders) == len(route.group.agents) and not is_old(route.group)
    }
    groups = (group for revision in key.revisions if revision.number == row["record"] for group in revision.groups)
    return all(group.name in served for group in groups if is_old(group))


def _describe(survey: Survey, row: protocol.Row) -> str:
    found = survey.keys[row["key_id"]]
    if found.is_recoverable:
        return f"owner {row['key_owner']}, recoverable"
    return f"owner {row['key_owner']}, NOT recoverable: {explanations.explain_obstacle(found, survey.roster).text}"
