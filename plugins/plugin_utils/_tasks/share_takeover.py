# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of share_takeover, which runs on the successor's own machine."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import cast

from ...module_utils._base.errors import ObjectNotFound, OptionError
from ...module_utils._base.formats import canonical, paths
from ...module_utils._custody.membership import successions
from ...module_utils._custody.membership.successions import GroupRef
from ...module_utils._pki.statements.successors import NewGroup
from ...module_utils._protocol import share_takeover as protocol
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.approvals import vault_contents
from .._custody.archive import key_summary
from .._custody.membership import group_takeover, handovers, missing_steps
from .._custody.membership.group_takeover import IncomingShares
from .._custody.membership.recorded_members import RecordedMembers
from .._state.ledger import current_revisions, records
from .._state.vault.contract import Vault

#: The number of handovers in one call to the host. Each may have hundreds of shares.
_HANDOVERS_PER_CALL = 4


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Verify and accept the secret shares that a recovery agent got from a departing agent or for a new group."""
    # Check first, so that an error here cannot fail work that is already done.
    task.vault.report_expiring_credential()
    with task.log.refusals_recorded("take_over", []):
        return _take_over(task)


def _take_over(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Identify this recovery agent, and accept their new secret shares; return the task's result.

    The option ``predecessor`` names the agent whom they replace. Alternatively, ``group`` names a recovery group that
    gets new agents or a new threshold.
    """
    if (task.params["predecessor"] is None) == (task.params["group"] is None):
        raise OptionError(
            "specify either predecessor (the agent you replace) or group (the group that is being reshared)"
        )
    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    result = _take_from_resharing(task, own_id) if task.params["group"] else _take_from_predecessor(task, own_id)
    return {**result, "agent_id": own_id}


def _take_from_predecessor(task: ControllerTask[protocol.Options], own_id: str) -> TaskResult:
    """Accept the secret shares of the recovery agent whom this agent replaces, and return the task's result.

    The option ``predecessor`` gives that agent's name, which can stand for several agent IDs.

    Raises:
        ObjectNotFound: The predecessor has handed over no shares to this agent.
    """
    name = task.params["predecessor"] or ""
    members = RecordedMembers(task.vault)
    departing_ids = members.resolve("predecessor", name) - {own_id}

    has_handover = False
    results: list[protocol.Row] = []
    remaining_key_ids: set[str] = set()
    for departing_id in sorted(departing_ids):
        outcome = _take_from_agent_id(task, own_id, departing_id)
        if outcome is not None:
            rows, key_ids = outcome
            has_handover = True
            results += rows
            remaining_key_ids |= key_ids
    if not has_handover:
        next_step = missing_steps.explain_missing_handover(task.vault, members.names, name, departing_ids, own_id)
        raise ObjectNotFound(f"{name!r} has not handed over any shares to this agent (agent ID {own_id}): {next_step}")

    problems = {row["key_id"]: row["problem"] for row in results if row["problem"]}
    unfinished = {key_id: problems.get(key_id, "not handed over yet") for key_id in remaining_key_ids}
    remedy = (
        f"The shares of {name} must be handed over or restored again. {missing_steps.LETTERS_ADVICE}. If a restored "
        "share was wrong, first set another recipient in recovery_groups"
    )
    return key_summary.build_handover_result(results, "taken over", unfinished, remedy, task.check_mode)


def _take_from_agent_id(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str
) -> tuple[list[protocol.Row], set[str]] | None:
    """Accept the secret shares that the recovery agent ``own_id`` inherits from the agent ``predecessor_id``.

    Returns:
        The result entries, and the IDs of the keys whose shares are still missing; or None if nothing was transferred.
    """
    signer_ids, old_digests, needed = _find_predecessor_shares(task, own_id, predecessor_id)
    # Shares are compared by digest, because a successor with renewed certificates gets the same groups' shares again.
    signed_for = {
        share.share: share.group_ref
        for share in handovers.walk_unverified_accepted_shares(task.vault, predecessor_id, own_id)
    }

    rows: list[protocol.Row] = []
    group_names: set[str] = set()  # in other groups, the predecessor may have another successor
    incoming = _iter_incoming_handovers(task.vault, own_id, predecessor_id, signer_ids)
    while batch := list(islice(incoming, _HANDOVERS_PER_CALL)):
        envelopes = []
        key_ids = set()
        for envelope, shares in batch:
            has_new_shares = not shares.keys() <= signed_for.keys()
            if has_new_shares and envelope not in envelopes:
                envelopes.append(envelope)
            for key_id, _number, group_name in shares.values():
                group_names.add(group_name)
                if has_new_shares:
                    key_ids.add(key_id)
        if envelopes:
            rows += _take_over_batch(task, own_id, predecessor_id, envelopes, key_ids)
    if not group_names:
        return None

    accepted = set(signed_for.values())
    accepted.update(_get_group_ref(row) for row in rows if row["changed"])
    # If another agent's handover was completed meanwhile, a later revision has the same share; so compare digests.
    received_digests = {old_digests.get(group_ref) for group_ref in accepted}
    remaining_key_ids = set()
    for group_ref in needed:
        key_id, _number, group_name = group_ref
        if group_name in group_names and old_digests[group_ref] not in received_digests:
            remaining_key_ids.add(key_id)
    return rows, remaining_key_ids


def _iter_incoming_handovers(
    vault: Vault, own_id: str, predecessor_id: str, signer_ids: set[str]
) -> Iterator[tuple[bytes, dict[str, GroupRef]]]:
    """Yield each signed message that transfers the secret shares of recovery agent ``predecessor_id`` to ``own_id``.

    Only messages stored under the names of the agents ``signer_ids`` are read. Each comes with a map from share digest
    to the share's key ID, archive record number and recovery group name.
    """
    for signer_id in sorted(signer_ids):
        for _path, envelope, handover in handovers.walk_handovers(vault, paths.handover, own_id, signer_id):
            if handover.agent_id == predecessor_id:
                yield envelope, {share.digest: share.group_ref for share in handover.shares}


def _get_group_ref(row: protocol.Row) -> GroupRef:
    """Return the key ID, archive record number and recovery group name in the result entry for a secret share."""
    return row["key_id"], row["record"], row["group"]


def _find_predecessor_shares(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str
) -> tuple[set[str], dict[GroupRef, str], set[GroupRef]]:
    """Search all archive records for the secret shares of the recovery agent whom the agent ``own_id`` replaces.

    In the result, each share is identified by key ID, archive record number and recovery group name.

    Returns:
        The IDs of the agents who may sign the transfer of these shares, the digest of each encrypted share, and the
        shares that are still in use and that the new agent needs.
    """
    signer_ids: set[str] = set()
    digests: dict[GroupRef, str] = {}
    needed: set[GroupRef] = set()
    for valid, in_use in current_revisions.iterate_valid_and_current(task.vault):
        groups_in_use = dict(handovers.list_groups(in_use))
        unrepeated = {key_id: successions.exclude_repeated(revisions) for key_id, revisions in valid.items()}
        for group_ref, group in handovers.list_groups(unrepeated):
            digest_by_agent = {agent.agent_id: agent.share for agent in group.agents}
            if predecessor_id not in digest_by_agent:
                continue
            signer_ids.update(digest_by_agent)
            digests[group_ref] = digest_by_agent[predecessor_id]
            if group_ref in groups_in_use and own_id not in digest_by_agent:
                needed.add(group_ref)
    return signer_ids, digests, needed


def _take_over_batch(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str, envelopes: list[bytes], key_ids: set[str]
) -> list[protocol.Row]:
    """Have a recovery agent verify the secret shares that they inherit, and store their signed acceptances.

    ``envelopes`` are the signed transfers of the shares of ``predecessor_id``, the agent whom they replace.
    """
    request = _build_request(task.vault, predecessor_id, envelopes, key_ids)
    reply = task.call(protocol.TAKE_OVER, request)
    if reply.relay["takeovers"] and not task.check_mode:
        # The event is written first, so that the vault has no takeover that the log lacks.
        detail = f"{task.params['agent']} ({own_id[:16]}) from {task.params['predecessor']} ({predecessor_id[:16]})"
        task.log.write("take_over", "success", _describe_accepted_shares(reply.results), detail)
        signed = [canonical.decode_base64(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, predecessor_id, own_id, signed)
    return list(reply.results)


def _take_from_resharing(task: ControllerTask[protocol.Options], own_id: str) -> TaskResult:
    """Accept this agent's new secret shares in a recovery group that gets other agents or another threshold.

    The result also names the agents who have yet to accept theirs.

    Raises:
        AgentUnknown: No archive record has a group with this name.
        ObjectNotFound: This agent has received no new share.
    """
    name = task.params["group"] or ""
    group_refs, old_ids = group_takeover.find_recorded_groups(task.vault, name)
    if not old_ids:
        RecordedMembers(task.vault).require_group("group", name)

    inboxes = _read_inboxes(task, own_id, name, old_ids)
    if not inboxes:
        raise ObjectNotFound(
            f"the group {name!r} has no new shares for this agent (agent ID {own_id}). The recipient must create "
            f"them for this agent's certificates. {missing_steps.LETTERS_ADVICE}"
        )

    results: list[protocol.Row] = []
    for inbox in inboxes.values():
        pending = inbox.iter_pending_handovers(group_refs)
        while batch := list(islice(pending, _HANDOVERS_PER_CALL)):
            results += _take_new_shares(task, inbox, batch)

    awaited = group_takeover.find_pending_agents(task.vault, own_id, inboxes, group_refs, old_ids)
    result = _build_resharing_result(task, results, inboxes.values(), awaited)
    return {**result, "awaited": awaited}


def _read_inboxes(
    task: ControllerTask[protocol.Options], own_id: str, name: str, old_ids: set[str]
) -> dict[NewGroup, IncomingShares]:
    """Return the new secret shares that were sent to the recovery agent ``own_id``, by proposed recovery group.

    Only groups called ``name`` count, and only shares from the old group's agents, ``old_ids``.
    """
    # keyops-agent limits the task to the group whose prover the agent has confirmed.
    confirmed_group = cast(protocol.LetterOptions, task.params).get("confirmed_group")
    inboxes: dict[NewGroup, IncomingShares] = {}
    for signer_id in sorted(old_ids):
        for _path, _envelope, handover in handovers.walk_handovers(task.vault, paths.handover, own_id, signer_id):
            new_group = handover.successor
            if not isinstance(new_group, NewGroup) or new_group.name != name or new_group in inboxes:
                continue
            if confirmed_group is None or confirmed_group == new_group:
                inboxes[new_group] = IncomingShares(task.vault, own_id, new_group, old_ids)
    return inboxes


def _build_resharing_result(
    task: ControllerTask[protocol.Options],
    results: list[protocol.Row],
    inboxes: Collection[IncomingShares],
    awaited: list[str],
) -> TaskResult:
    """Return the task's result after a recovery agent has verified the secret shares sent to them for a new group.

    ``results`` has an entry for each checked share, and ``inboxes`` all shares that the agent was sent. A rejected
    share is not a failure if a valid one was also supplied. ``awaited`` names the agents who have yet to accept theirs.
    """
    accepted = {_get_group_ref(row) for row in results if not row["problem"]}
    for inbox in inboxes:
        accepted |= inbox.accepted_groups

    problems = {}
    for row in results:
        if row["problem"] and _get_group_ref(row) not in accepted:
            problems[row["key_id"]] = row["problem"]

    remedy = "If a share is wrong, the officer must set another recipient in recovery_groups"
    if awaited and any(inbox.own_id == inbox.new_group.prover_id for inbox in inboxes):
        remedy = f"{', '.join(awaited)} must take over their shares first; then answer a new letter. {remedy}"
    return key_summary.build_handover_result(results, "taken over", problems, remedy, task.check_mode)


def _take_new_shares(
    task: ControllerTask[protocol.Options], inbox: IncomingShares, batch: list[tuple[bytes, list[GroupRef]]]
) -> list[protocol.Row]:
    """Have a recovery agent verify their secret shares for a new recovery group, and store the signed acceptances.

    ``batch`` has signed transfers of shares, each with references to its shares that are not accepted yet.
    """
    envelopes = []
    group_refs = []
    for envelope, pending_refs in batch:
        envelopes.append(envelope)
        group_refs += pending_refs
    key_ids = {key_id for key_id, _number, _group_name in group_refs}

    group_id = inbox.new_group.agent_id
    relay = _build_request(task.vault, group_id, envelopes, key_ids)
    released = inbox.read_released(group_refs)
    request = protocol.TakeOverGroupRequest(**relay, released=released, statements=inbox.statements)
    reply = task.call(protocol.TAKE_OVER_GROUP, request)

    if reply.relay["takeovers"] and not task.check_mode:
        # The event is written first, so that the vault has no takeover that the log lacks.
        verb = "has proven the new shares" if inbox.own_id == inbox.new_group.prover_id else "has its new shares"
        detail = (
            f"{task.params['agent']} ({inbox.own_id[:16]}) {verb} of the group {inbox.new_group.name} ({group_id[:16]})"
        )
        task.log.write("take_over", "success", _describe_accepted_shares(reply.results), detail)
        handovers.add_outgoing(task.vault, inbox.own_id, reply.relay, "")
        signed = [canonical.decode_base64(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, group_id, inbox.own_id, signed, inbox.takeover_path)
    return list(reply.results)


def _build_request(
    vault: Vault, predecessor_id: str, envelopes: Iterable[bytes], key_ids: set[str]
) -> protocol.TakeOverRequest:
    """Return the data that a recovery agent's machine needs to verify signed transfers of secret shares.

    These are the transfers (``envelopes``), the ID of the replaced agent or the new group, and the keys' valid archive
    records.
    """
    valid = records.read_valid(vault, key_ids)
    return {
        "predecessor_id": predecessor_id,
        "handovers": [canonical.encode_base64(envelope) for envelope in envelopes],
        "records": {key_id: vault_contents.encode_records(revisions) for key_id, revisions in valid.items()},
    }


def _describe_accepted_shares(rows: list[protocol.Row]) -> list[tuple[str, str]]:
    """Return the key ID and a description of each secret share that a recovery agent accepted, for the event log."""
    return [(row["key_id"], f"record {row['record']}: group {row['group']}") for row in rows if row["changed"]]
