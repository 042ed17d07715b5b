# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of freeze_lift, which runs on the agent's own machine like an approval."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    ApprovalMismatch,
    ObjectNotFound,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.freeze import freeze_id as id_of
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, check_id
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import freeze_lift as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll, count_votes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals.vault_contents import describe_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, freezes, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import require_agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest_stored

#: Signed lifts by agent ID.
_Lifts = Mapping[str, Sequence[bytes]]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Sign, as one agent, that a key's freezes no longer hold."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    return add_warnings(_lift(task), remarks)


def _lift(task: ControllerTask[protocol.Options]) -> TaskResult:
    key_id = check_id(task.params["key_id"], "key_id")
    freeze_id = check_id(task.params["freeze_id"], "freeze_id")
    with task.log.refusals_recorded("lift", [key_id]):
        task.require_own_machine("freeze_lift")
        contents = freezes.read_contents(task.vault, [key_id])[key_id]
        if not contents:
            raise ObjectNotFound(
                f"key {key_id} is not frozen in this vault{suggest_stored(task.vault, 'records/', key_id)}"
            )
        revisions = records.walk(task.vault, [key_id])[key_id]
        sound = records.list_valid(revisions)
        require_agent(task.params["agent"], {agent.name for agent in records.list_agents(sound)})
        lifts = _read_lifts(task.vault, key_id, freeze_id, sound)
        head = event_log.read_head(task.vault)
        relay: protocol.LiftRequest = {
            "freezes": [canonical.encode(freeze) for freeze in contents],
            "records": [canonical.encode(record.dump(revision)) for revision in sound],
            "lifts": {agent_id: [canonical.encode(lift) for lift in signed] for agent_id, signed in lifts.items()},
            "head": {"number": head.number, "digest": head.digest},
        }
        reply = task.call(protocol.LIFT, relay)
    if not task.check_mode and reply.relay["lifts"]:
        # The event comes first, as with an approval.
        detail = f"freezes {freeze_id}: {task.params['reason']}"
        task.log.write("lift", "success", [(key_id, f"agent {task.params['agent']}")], detail)
        _create(task.vault, key_id, freeze_id, reply.relay["lifts"])
        lifts = _read_lifts(task.vault, key_id, freeze_id, sound)
        contents = freezes.read_contents(task.vault, [key_id])[key_id]  # another freeze may have come meanwhile
    is_same = id_of(key_id, contents) == freeze_id
    superseded = current_revisions.find_superseded(task.vault, {key_id: sound})[key_id]
    poll = lift_statement.make_poll(key_id, freeze_id, lifts)
    lifted_for = freezes.find_lifted_revisions(sound, poll, superseded) if is_same else frozenset()
    signers = _list_signers(sound, poll)
    rows: list[protocol.LiftRow] = reply.raw["results"]
    results: list[protocol.Row] = [{**row, "lifted_for": sorted(lifted_for), "signed_by": signers} for row in rows]
    return add_warnings({**reply.raw, "results": results}, describe_problems([revisions]))


def _read_lifts(vault: Vault, key_id: str, freeze_id: str, sound: Sequence[Record]) -> _Lifts:
    return freezes.read_lifts(vault, {key_id: freeze_id}, {key_id: freezes.agents_of(sound)})[key_id]


def _list_signers(sound: Sequence[Record], poll: Poll) -> list[protocol.GroupSigners]:
    return [
        {
            "record": revision.number,
            "group": group.name,
            "threshold": group.threshold,
            "agents": [agent.name for agent in count_votes(group, poll).votes],
        }
        for revision in sound
        for group in revision.groups
    ]


def _create(vault: Vault, key_id: str, freeze_id: str, signed: Mapping[str, str]) -> None:
    """Store the lifts under every ID of the agent that this credential is for.

    Raises:
        VaultForbidden: when it is for none of them.
    """
    refusals: list[VaultForbidden] = []
    for agent_id, text in signed.items():
        try:
            _create_lift(vault, key_id, freeze_id, agent_id, canonical.decode(text))
        except VaultForbidden as error:
            refusals.append(error)
    if len(refusals) == len(signed):
        raise refusals[0]


def _create_lift(vault: Vault, key_id: str, freeze_id: str, agent_id: str, envelope: bytes) -> None:
    for number in range(1, freezes.MOST_LIFTS + 1):
        if vault.create({paths.lift(key_id, freeze_id, agent_id, number): envelope}):
            return
    raise ApprovalMismatch(
        f"the vault already has {freezes.MOST_LIFTS} unfreeze approvals under this agent's name, none of them valid; "
        "find out who wrote them"
    )
