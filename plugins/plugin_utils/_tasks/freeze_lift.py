# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of freeze_lift, which runs on the agent's own machine."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from ...module_utils._base.errors import ObjectNotFound, VaultForbidden
from ...module_utils._base.formats import canonical, paths, record
from ...module_utils._base.formats.record import Record, check_id
from ...module_utils._protocol import freeze_lift as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals.vault_contents import report_invalid_records
from .._custody.membership.recorded_members import require_agent
from .._state.ledger import records
from .._state.ledger.entries import freezes
from .._state.log import event_log
from .._state.vault.contract import Vault
from .._state.vault.suggestion import suggest_stored

#: The signed approvals to unfreeze a key, by agent ID.
_UnfreezeApprovals = Mapping[str, Sequence[bytes]]


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Approve, as one recovery agent, lifting the block (freeze) on the recovery of an archived key."""
    # Check first, so that an error here cannot fail a completed approval.
    task.vault.report_expiring_credential()
    return _approve_unfreezing(task)


def _approve_unfreezing(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Have a recovery agent sign an approval to lift the block on an archived key's recovery, and store it."""
    key_id = check_id(task.params["key_id"], "key_id")
    freeze_id = check_id(task.params["freeze_id"], "freeze_id")
    with task.log.refusals_recorded("lift", [key_id]):
        stored_freezes = freezes.read_contents(task.vault, [key_id])[key_id]
        if not stored_freezes:
            raise ObjectNotFound(
                f"key {key_id} is not frozen in this vault{suggest_stored(task.vault, paths.RECORDS, key_id)}"
            )
        revisions = records.read_revisions(task.vault, [key_id])[key_id]
        valid = records.list_valid(revisions)
        require_agent(task.params["agent"], {agent.name for agent in records.list_agents(valid)})

        approvals = _read_approvals(task.vault, key_id, freeze_id, valid)
        head = event_log.read_head(task.vault)
        relay: protocol.UnfreezeRequest = {
            "freezes": [canonical.encode_base64(freeze) for freeze in stored_freezes],
            "records": [canonical.encode_base64(record.dump(revision)) for revision in valid],
            "lifts": _encode_approvals(approvals),
            "head": {"number": head.number, "digest": head.digest},
        }
        reply = task.call(protocol.UNFREEZE, relay)

    if not task.check_mode and reply.relay["lifts"]:
        # The event comes first: an interruption leaves one event too many, never an approval without its event.
        detail = f"freezes {freeze_id}: {task.params['reason']}"
        task.log.write("lift", "success", [(key_id, f"agent {task.params['agent']}")], detail)
        _store_approvals(task.vault, key_id, freeze_id, reply.relay["lifts"])
    report_invalid_records([revisions])
    return {"changed": reply.changed}


def _read_approvals(vault: Vault, key_id: str, freeze_id: str, valid: Sequence[Record]) -> _UnfreezeApprovals:
    """Return, by agent ID, the stored and unverified approvals to lift the blocks on an archived key's recovery.

    ``freeze_id`` is the digest of these blocks. ``valid`` has the revisions of the key's archive record, which list the
    recovery agents.
    """
    agent_ids = records.collect_agent_ids(valid)
    return freezes.read_unfreeze_approvals(vault, {key_id: freeze_id}, {key_id: agent_ids})[key_id]


def _encode_approvals(approvals: _UnfreezeApprovals) -> dict[str, list[str]]:
    """Return each recovery agent's signed approvals in base64, by agent ID."""
    encoded = {}
    for agent_id, envelopes in approvals.items():
        encoded[agent_id] = [canonical.encode_base64(envelope) for envelope in envelopes]
    return encoded


def _store_approvals(vault: Vault, key_id: str, freeze_id: str, signed: Mapping[str, str]) -> None:
    """Store a recovery agent's approvals to lift the blocks on a key's recovery, whose digest is ``freeze_id``.

    ``signed`` has a base64 approval for each of the agent's IDs. IDs for which the vault credential may not write are
    skipped.

    Raises:
        VaultForbidden: The credential belongs to none of these IDs.
    """
    refusals: list[VaultForbidden] = []
    for agent_id, encoded_approval in signed.items():
        try:
            freezes.add_unfreeze_approval(vault, key_id, freeze_id, agent_id, canonical.decode_base64(encoded_approval))
        except VaultForbidden as error:
            refusals.append(error)
    if len(refusals) == len(signed):
        raise refusals[0]
