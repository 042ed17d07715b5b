# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add handed-over shares to the archive. This runs on the controller, because agents may create no records or shares.

The event is written first, then the shares, and then the revisions. An interrupted run therefore leaves no change that
the log lacks, and no revision without its shares. A revision that cannot be completed fails the task, unless its key
has been archived again to the whole current group.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import replace
from itertools import chain

from ...module_utils._base.errors import OptionError, PolicyRefused
from ...module_utils._base.formats.record import Record, RecordedGroup
from ...module_utils._custody.membership import successions
from ...module_utils._custody.membership.successions import build_new_group
from ...module_utils._custody.sealing.groups import parse_groups
from ...module_utils._custody.sealing.post_quantum_layer import KemRecipient
from ...module_utils._custody.sealing.sealed_keys import RecoveryGroup
from ...module_utils._pki.statements.successors import NewGroup
from ...module_utils._protocol import handover_completion as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import add_warnings
from .._custody.archive import key_summary
from .._custody.membership import group_policy, handovers, missing_steps, new_revisions
from .._custody.membership.agent_change import build_agent_change, read_takeover
from .._custody.membership.group_change import Resharing
from .._custody.membership.group_policy import FindPolicy
from .._custody.membership.new_revisions import MembershipChange
from .._custody.membership.recorded_members import RecordedMembers
from .._custody.recoverability import assessment, explanations
from .._custody.recoverability.survey import Survey, read_survey
from .._state.ledger import current_revisions, records, stored_shares
from .._state.ledger.records import ValidRevisions
from .._state.vault.contract import Vault
from .._state.vault.suggestion import suggest


def run(task: ControllerTask[protocol.Options], find_policy: FindPolicy | None = None) -> TaskResult:
    """Complete a change of recovery agents by adding revisions with the new agents to the keys' archive records.

    The option ``agent`` names a departing agent. Alternatively, ``group`` names a recovery group that has created new
    secret shares for other agents or another threshold.

    Args:
        find_policy: Returns the policy of a host's keys; by default, the task's.
    """
    task.vault.require_every_read()
    if (task.params["agent"] is None) == (task.params["group"] is None):
        raise OptionError("specify either agent (the departing agent) or group (the group that was reshared)")
    find_policy = find_policy or (lambda _host: task.policy)
    if task.params["agent"]:
        return _replace_agents(task, task.params["agent"], find_policy)
    return _replace_group(task, find_policy)


def _replace_agents(task: ControllerTask[protocol.Options], name: str, find_policy: FindPolicy) -> TaskResult:
    """Replace the named recovery agent with their successor in all keys' archive records; return the task's result.

    Records are never modified, so each one gets a new revision.
    """
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    kem_recipients, warnings = stored_shares.read_recipients(options, groups, None)
    successors = {}
    for group in groups:
        for agent in group.agents:
            successors[agent.agent_id] = agent

    members = RecordedMembers(task.vault)
    named_ids = members.resolve("agent", name)
    departing_ids = named_ids - successors.keys()  # the successor may have the same name
    takeovers = {}
    for departing_id in departing_ids:
        accepted = []
        for successor in successors.values():
            takeover = read_takeover(task.vault, successor, departing_id)
            if takeover:
                accepted.append(takeover)
        takeovers[departing_id] = accepted

    results: list[protocol.Row] = []
    for valid, in_use in current_revisions.iterate_valid_and_current(task.vault):
        for departing_id, accepted in takeovers.items():
            for takeover in accepted:
                takeover.add_signers(handovers.list_group_member_ids(valid, departing_id))
        change = build_agent_change(name, takeovers, valid, in_use)
        warnings += _check_policy(task, find_policy, groups, _find_groups_with(departing_ids, in_use), in_use)
        results += _apply_change(task, valid, in_use, change, kem_recipients)

    still_listed = named_ids - departing_ids
    if not departing_ids or (not results and still_listed and missing_steps.has_successor(task.vault, still_listed)):
        raise OptionError(
            f"recovery_groups: {name!r} is still an agent there, with the same keys. Replace that entry with the "
            "successor's agent.yml first, or hosts keep archiving to the departing agent"
        )

    def has_departing_agent(group: RecordedGroup) -> bool:
        return any(agent.agent_id in departing_ids for agent in group.agents)

    def explain_missing(rows: list[protocol.Row]) -> str:
        return missing_steps.explain_agent(task.vault, members.names, name, departing_ids, successors, rows)

    result = _build_result(task, results, has_departing_agent, explain_missing)
    return add_warnings(result, warnings)


def _replace_group(task: ControllerTask[protocol.Options], find_policy: FindPolicy) -> TaskResult:
    """Add archive record revisions that replace a recovery group with its new definition in the inventory.

    The option ``group`` names the group. Return the task's result.
    """
    name = task.params["group"] or ""
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    kem_recipients, warnings = stored_shares.read_recipients(options, groups, None)
    desired = _get_group(groups, name)
    members = RecordedMembers(task.vault)
    members.require_group("group", name)

    resharing = Resharing(task.vault, desired)
    change = MembershipChange(
        affects=resharing.affects,
        replace_groups=resharing.replace_groups,
        key_detail=f"group {name}: {desired.threshold} of {len(desired.agents)} agents",
        detail=f"the group {name} has different agents or a different threshold",
    )
    results: list[protocol.Row] = []
    for valid, in_use in current_revisions.iterate_valid_and_current(task.vault):
        resharing.add_signers(chain.from_iterable(valid.values()))
        warnings += _check_policy(task, find_policy, groups, {name}, in_use)
        results += _apply_change(task, valid, in_use, change, kem_recipients)

    result = _build_resharing_result(task, results, build_new_group(desired), members.names)
    return add_warnings(result, warnings)


def _find_groups_with(agent_ids: Set[str], in_use: ValidRevisions) -> set[str]:
    """Return the names of the groups in which a current revision lists one of these agents."""
    names = set()
    for _group_ref, group in handovers.list_groups(in_use):
        if any(agent.agent_id in agent_ids for agent in group.agents):
            names.add(group.name)
    return names


def _check_policy(
    task: ControllerTask[protocol.Options],
    find_policy: FindPolicy,
    groups: Sequence[RecoveryGroup],
    names: Set[str],
    in_use: ValidRevisions,
) -> list[str]:
    """Raise PolicyRefused if a policy forbids the change of a named group for a batch of keys; else return warnings."""
    named_groups = [group for group in groups if group.name in names]
    named_options = [option for option in task.params["recovery_groups"] or [] if option["name"] in names]
    verdict = group_policy.evaluate(find_policy, named_groups, named_options, in_use)
    if verdict.refusals:
        raise PolicyRefused(" ".join(verdict.explain_refusal(name) for name in verdict.refusals))
    return verdict.warnings


def _get_group(groups: Sequence[RecoveryGroup], name: str) -> RecoveryGroup:
    """Return the recovery group with this name, or raise OptionError with the nearest match."""
    for group in groups:
        if group.name == name:
            return group
    nearest = suggest(name, [group.name for group in groups])
    raise OptionError(
        f"recovery_groups: there is no group {name!r}{nearest}; it must list the new agents and threshold"
    )


def _build_resharing_result(
    task: ControllerTask[protocol.Options], results: list[protocol.Row], new_group: NewGroup, names: Mapping[str, str]
) -> TaskResult:
    """Return the task's result after splitting the archived keys' secrets anew for other recovery agents or threshold.

    ``results`` has the entries for the keys, and ``names`` the agents' names by ID. Check mode does not fail if no
    agent has started to create the new secret shares yet.
    """

    def is_old_group(group: RecordedGroup) -> bool:
        return successions.is_affected(group, "", new_group)

    def explain_missing(rows: list[protocol.Row]) -> str:
        return missing_steps.explain_group(task.vault, names, new_group.name, new_group.agent_id, rows)

    result = _build_result(task, results, is_old_group, explain_missing)
    if (
        result.get("failed")
        and task.check_mode
        and not missing_steps.read_statements_about(task.vault, names, new_group.agent_id)
    ):
        # This is the first step of a resharing, in which the administrator only wants to learn the group ID.
        result = {"changed": False, "results": results, "summary": [], "warnings": [result["msg"]]}
    return {**result, "group_id": new_group.agent_id}


def _apply_change(
    task: ControllerTask[protocol.Options],
    valid: ValidRevisions,
    in_use: ValidRevisions,
    change: MembershipChange,
    kem_recipients: Mapping[str, KemRecipient],
) -> list[protocol.Row]:
    """Apply a change of recovery agents to a batch of keys, and return the entries for the module's ``results``.

    Except in check mode, the change is logged, and the new secret shares and archive record revisions are stored.
    ``valid`` has all valid revisions by key ID, and ``in_use`` those that are not superseded. ``kem_recipients`` has
    the agents' post-quantum (ML-KEM) keys.
    """
    rows, revisions, shares = new_revisions.plan(valid, in_use, change)
    if revisions and not task.check_mode:
        keys = [(revision.key_id, f"record {revision.number}: {change.key_detail}") for revision in revisions]
        task.log.write("hand_over", "success", keys, change.detail, new_keys=True)
        task.vault.create(stored_shares.add_layers(shares, kem_recipients))
        _store_revisions(task.vault, revisions)
    return rows


def _store_revisions(vault: Vault, revisions: Iterable[Record]) -> None:
    """Store revisions of archive records in batches: the first new revision of each key, then the second, and so on."""
    remaining = list(revisions)
    while remaining:
        # The reversal lets each key's first remaining revision overwrite its later ones.
        batch = {revision.key_id: revision for revision in reversed(remaining)}
        remaining = [revision for revision in remaining if batch[revision.key_id] is not revision]
        records.add_many(vault, list(batch.values()))


def _build_result(
    task: ControllerTask[protocol.Options],
    rows: list[protocol.Row],
    is_old: Callable[[RecordedGroup], bool],
    explain: Callable[[list[protocol.Row]], str],
) -> TaskResult:
    """Return the task's result, which is a failure if a change of recovery agents is incomplete for a key needing it.

    A key does not need it if it was declared unrecoverable, or archived again to the current agents.

    Args:
        is_old: Returns whether the change affects a recovery group.
        explain: Returns who must do what to complete the change for these result entries.
    """
    survey = read_survey(task.vault, task.params["recovery_groups"] or []) if rows else Survey()
    written_off = {}
    archived_again = {}
    missing = []
    for row in rows:
        if row["state"] != "missing":
            continue
        if survey.keys[row["key_id"]].is_written_off:
            written_off[row["key_id"]] = "written off"
        elif _is_archived_again(survey, row, is_old):
            archived_again[row["key_id"]] = "already archived to today's agents"
        else:
            missing.append(row)

    unfinished = {}
    for row in missing:
        unfinished[row["key_id"]] = _describe_recoverability(survey, row)
        archived_again.pop(row["key_id"], None)  # a key can have several revisions, and thus several rows
    remedy = explain(missing) if missing else ""
    result = key_summary.build_handover_result(rows, "completed", unfinished, remedy, task.check_mode)

    # With several changes at once, a key may be recoverable only after the other ones are completed too.
    unrecoverable = {}
    for row in rows:
        if row["changed"] and not task.check_mode and not survey.keys[row["key_id"]].is_recoverable:
            unrecoverable[row["key_id"]] = _describe_recoverability(survey, row)

    summary = (
        result["summary"] + key_summary.format_key_lines(archived_again) + key_summary.format_key_lines(written_off)
    )
    return {**result, "summary": summary, "warnings": key_summary.format_key_lines(unrecoverable)}


def _is_archived_again(survey: Survey, row: protocol.Row, is_old: Callable[[RecordedGroup], bool]) -> bool:
    """Return whether a key needs no change of recovery agents, because it was archived again to the current ones.

    ``row`` names the key and a revision of its archive record, and ``survey`` describes all archived keys. ``is_old``
    returns whether a group of recovery agents is outdated. For each outdated group in that revision, the key must have
    an up-to-date group of the same name in which all agents hold their secret shares.
    """
    key = replace(survey.keys[row["key_id"]].key, freeze=None)  # a freeze does not change who holds the shares
    complete_groups = set()
    for route in assessment.assess(key, survey.roster).routes:
        if len(route.holders) == len(route.group.agents) and not is_old(route.group):
            complete_groups.add(route.group.name)

    for revision in key.revisions:
        if revision.number != row["record"]:
            continue
        for group in revision.groups:
            if is_old(group) and group.name not in complete_groups:
                return False
    return True


def _describe_recoverability(survey: Survey, row: protocol.Row) -> str:
    """Return a line of text with the owner of the archived key that ``row`` names, and whether it can be recovered.

    If it cannot, the line gives the reason. ``survey`` has the state of all archived keys.
    """
    status = survey.keys[row["key_id"]]
    if status.is_recoverable:
        return f"owner {row['key_owner']}, recoverable"
    obstacle = explanations.explain_obstacle(status, survey.roster)
    return f"owner {row['key_owner']}, NOT recoverable: {obstacle.text}"
