# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add handed-over shares to the archive. This runs on the controller, because agents may create no records or shares.

The event is written first, then the shares, and then the revisions. An interrupted run therefore leaves no change that
the log lacks, and no revision without its shares. recovery_agents calls it when a change has all its
signatures, and has passed the policies.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import chain

from ...module_utils._base import messages
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats.record import Record
from ...module_utils._custody.sealing.groups import parse_groups
from ...module_utils._custody.sealing.post_quantum_layer import KemRecipient
from ...module_utils._protocol import handover_completion as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.archive import key_summary
from .._custody.membership import handovers, new_revisions
from .._custody.membership.agent_change import build_agent_change, read_takeover
from .._custody.membership.group_change import Resharing
from .._custody.membership.new_revisions import MembershipChange
from .._custody.membership.recorded_members import RecordedMembers
from .._state.ledger import current_revisions, records, stored_shares
from .._state.ledger.records import ValidRevisions
from .._state.vault.contract import Vault

_REMEDY = "To begin the change again, have a new agent enrol with new keys, and put these into recovery_groups"


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Complete a change of recovery agents by adding revisions with the new agents to the keys' archive records.

    The option ``agent`` names a departing agent. Alternatively, ``group`` names a recovery group that has created new
    secret shares for other agents or another threshold.
    """
    task.vault.require_every_read()
    if task.params["agent"]:
        return _replace_agents(task, task.params["agent"])
    return _replace_group(task)


def _replace_agents(task: ControllerTask[protocol.Options], name: str) -> TaskResult:
    """Replace the named recovery agent with their successor in all keys' archive records; return the task's result.

    Records are never modified, so each one gets a new revision.
    """
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    kem_recipients, missing_layers = stored_shares.read_recipients(options, groups, None)
    messages.report(*missing_layers)
    successors = {}
    for group in groups:
        for agent in group.agents:
            successors[agent.agent_id] = agent

    members = RecordedMembers(task.vault)
    departing_ids = members.resolve("agent", name) - successors.keys()  # the successor may have the same name
    if not departing_ids:
        raise OptionError(
            f"recovery_groups: {name!r} is still an agent there, with the same keys. Replace that entry with the "
            "successor's agent.yml first, or hosts keep archiving to the departing agent"
        )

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
        results += _apply_change(task, valid, in_use, change, kem_recipients)

    return _build_result(task, results)


def _replace_group(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Add archive record revisions that replace a recovery group with its new definition in the inventory.

    The option ``group`` names the group. Return the task's result.
    """
    name = task.params["group"] or ""
    options = task.params["recovery_groups"] or []
    groups = parse_groups(options, task.params["minimum_threshold"], None)
    kem_recipients, missing_layers = stored_shares.read_recipients(options, groups, None)
    messages.report(*missing_layers)
    desired = next(group for group in groups if group.name == name)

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
        results += _apply_change(task, valid, in_use, change, kem_recipients)

    return _build_result(task, results)


def _apply_change(
    task: ControllerTask[protocol.Options],
    valid: ValidRevisions,
    in_use: ValidRevisions,
    change: MembershipChange,
    kem_recipients: Mapping[str, KemRecipient],
) -> list[protocol.Row]:
    """Apply a change of recovery agents to a batch of keys, and return the entries for the step's ``results``.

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


def _build_result(task: ControllerTask[protocol.Options], rows: list[protocol.Row]) -> TaskResult:
    """Return the result, which is a failure if the change is incomplete for a revision."""
    key_ids = [row["key_id"] for row in rows if row["state"] == "missing"]
    unfinished = dict.fromkeys(key_ids, "a valid share or signed statement is missing")
    return key_summary.build_handover_result(rows, "completed", unfinished, _REMEDY, task.check_mode)
