# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of share_takeover, on the successor's own machine."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from itertools import islice
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import share_takeover as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, key_summary, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import (
    group_takeover,
    handovers,
    missing_steps,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.group_takeover import Inbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import Members
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Handovers in one call: each may have some hundred shares.
_HANDOVERS = 4


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Take over the shares that a leaving agent has handed to this one."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    with task.log.refusals_recorded("take_over", []):
        task.require_own_machine("share_takeover")
        return add_warnings(_take_over(task), remarks)


def _take_over(task: ControllerTask[protocol.Options]) -> TaskResult:
    if (task.params["predecessor"] is None) == (task.params["group"] is None):
        raise OptionError(
            "specify either predecessor (the agent you replace) or group (the group that is being reshared)"
        )
    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    take = _take_for_group if task.params["group"] else _take_from_predecessor
    return {**take(task, own_id), "agent_id": own_id}


def _take_from_predecessor(task: ControllerTask[protocol.Options], own_id: str) -> TaskResult:
    name = task.params["predecessor"] or ""
    members = Members(task.vault)
    leaving = members.resolve("predecessor", name) - {own_id}
    outcomes = [outcome for agent_id in sorted(leaving) if (outcome := _take_from(task, own_id, agent_id))]
    if not outcomes:
        raise ObjectNotFound(
            f"{name!r} has not handed over any shares to this agent (agent ID {own_id}): "
            f"{missing_steps.explain_nothing_handed(task.vault, members.names, name, leaving, own_id)}"
        )
    results = [row for rows, dummy in outcomes for row in rows]
    problems = {row["key_id"]: row["problem"] for row in results if row["problem"]}
    undone = {key_id: problems.get(key_id, "not handed over yet") for dummy, left in outcomes for key_id in left}
    remedy = (
        f"{name} must run hand_over again; for a lost agent, the others repeat replace_agent (with another recipient "
        "if a share was wrong). Then run take_over again"
    )
    return key_summary.conclude(results, "taken over", undone, remedy, task.check_mode)


def _take_from(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str
) -> tuple[list[protocol.Row], set[str]] | None:
    """The rows, and the IDs of the keys that are left; None if nothing of this predecessor was handed over."""
    signers, shares, wanted = _find_shares(task, own_id, predecessor_id)
    # By digest: a successor with renewed certificates gets the same places again.
    signed = {share.share: share.place for share in handovers.walk_taken(task.vault, predecessor_id, own_id)}
    taken = set(signed.values())
    handed = (
        (envelope, {share.digest: share.place for share in handover.shares})
        for signer in sorted(signers)
        for dummy, envelope, handover in handovers.walk_handovers(task.vault, paths.handover, own_id, signer)
        if handover.agent_id == predecessor_id
    )
    rows: list[protocol.Row] = []
    groups: set[str] = set()  # in other groups the predecessor may have another successor
    while some := list(islice(handed, _HANDOVERS)):
        groups.update(place[2] for dummy, places in some for place in places.values())
        if waiting := {envelope: places for envelope, places in some if not places.keys() <= signed.keys()}:
            key_ids = {place[0] for places in waiting.values() for place in places.values()}
            rows += _take_some(task, own_id, predecessor_id, list(waiting), key_ids)
    taken |= {(row["key_id"], row["record"], row["group"]) for row in rows if row["changed"]}
    # By share: when another agent's handover is completed meanwhile, the same share is in a later revision.
    received = {shares.get(place) for place in taken}
    left = {place[0] for place in wanted if place[2] in groups and shares[place] not in received}
    return (rows, left) if groups else None


def _find_shares(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str
) -> tuple[set[str], dict[Place, str], set[Place]]:
    """Who may sign the predecessor's handover; the digests of their shares; and which of these this agent needs."""
    signers: set[str] = set()
    shares: dict[Place, str] = {}
    wanted: set[Place] = set()
    for valid, present in current_revisions.walk_present(task.vault):
        in_use = dict(handovers.list_groups(present))
        for place, group in handovers.list_groups(valid):
            held = {agent.agent_id: agent.share for agent in group.agents}
            if predecessor_id in held:
                signers.update(held)
                shares[place] = held[predecessor_id]
                if place in in_use and own_id not in held:
                    wanted.add(place)
    return signers, shares, wanted


def _take_some(
    task: ControllerTask[protocol.Options], own_id: str, predecessor_id: str, envelopes: list[bytes], key_ids: set[str]
) -> list[protocol.Row]:
    reply = task.call(protocol.TAKE_OVER, _make_relay(task.vault, predecessor_id, envelopes, key_ids))
    if reply.relay["takeovers"] and not task.check_mode:
        # The event comes first, as with an approval.
        detail = f"{task.params['agent']} ({own_id[:16]}) from {task.params['predecessor']} ({predecessor_id[:16]})"
        task.log.write("take_over", "success", _list_taken(reply.results), detail)
        signed = [canonical.decode(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, predecessor_id, own_id, signed)
    return list(reply.results)


def _take_for_group(task: ControllerTask[protocol.Options], own_id: str) -> TaskResult:
    """Take over the new shares of this agent; a row for each that it had not, and who else is missing.

    Raises:
        AgentUnknown: no record has such a group.
        ObjectNotFound: this agent has got no new share.
    """
    name = task.params["group"] or ""
    only = cast(protocol.LetterOptions, task.params).get("confirmed_group")  # keyops-agent has confirmed its prover
    places, old_ids = group_takeover.find_places(task.vault, name)
    if not old_ids:
        Members(task.vault).require_group("group", name)
    groups: dict[NewGroup, Inbox] = {}
    results: list[protocol.Row] = []
    for signer in sorted(old_ids):
        for dummy, dummy2, handover in handovers.walk_handovers(task.vault, paths.handover, own_id, signer):
            new = handover.successor
            if isinstance(new, NewGroup) and new.name == name and new not in groups and only in (None, new):
                groups[new] = Inbox(task.vault, own_id, new, old_ids)
    for inbox in groups.values():
        waiting = inbox.walk_waiting(places)
        while some := list(islice(waiting, _HANDOVERS)):
            results += _take_new_shares(task, inbox, some)
    if not groups:
        raise ObjectNotFound(
            f"the group {name!r} has no new shares for this agent (agent ID {own_id}). The recipient must run the "
            "playbook reshare with this agent's certificates"
        )
    awaited = group_takeover.find_awaited(task.vault, own_id, groups, places, old_ids)
    return {**_conclude_group(task, results, groups.values(), awaited["awaited"]), **awaited}


def _conclude_group(
    task: ControllerTask[protocol.Options], results: list[protocol.Row], inboxes: Collection[Inbox], awaited: list[str]
) -> TaskResult:
    """A refused share is no failure once another recipient has supplied a valid one."""
    rows = [((row["key_id"], row["record"], row["group"]), row["problem"]) for row in results]
    taken = {place for place, problem in rows if not problem}.union(*(inbox.taken_places for inbox in inboxes))
    undone = {place[0]: problem for place, problem in rows if problem and place not in taken}
    remedy = "If a share is wrong, the old agents must repeat reshare with another recipient"
    if awaited and any(inbox.own_id == inbox.new.prover_id for inbox in inboxes):
        remedy = f"{', '.join(awaited)} must run take_over first; then run it again. {remedy}"
    return key_summary.conclude(results, "taken over", undone, remedy, task.check_mode)


def _take_new_shares(
    task: ControllerTask[protocol.Options], inbox: Inbox, waiting: list[tuple[bytes, list[Place]]]
) -> list[protocol.Row]:
    places = [place for dummy, each in waiting for place in each]
    group_id = inbox.new.agent_id
    relay = _make_relay(task.vault, group_id, (envelope for envelope, dummy in waiting), {place[0] for place in places})
    request = protocol.TakeOverGroupRequest(**relay, released=inbox.read_released(places), statements=inbox.statements)
    reply = task.call(protocol.TAKE_OVER_GROUP, request)
    if reply.relay["takeovers"] and not task.check_mode:
        # The event comes first, as with an approval.
        what = "has proven the new shares" if inbox.own_id == inbox.new.prover_id else "has its new shares"
        detail = f"{task.params['agent']} ({inbox.own_id[:16]}) {what} of the group {inbox.new.name} ({group_id[:16]})"
        task.log.write("take_over", "success", _list_taken(reply.results), detail)
        handovers.add_outgoing(task.vault, inbox.own_id, reply.relay, "")
        signed = [canonical.decode(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, group_id, inbox.own_id, signed, inbox.path_of)
    return list(reply.results)


def _make_relay(
    vault: Vault, predecessor_id: str, envelopes: Iterable[bytes], key_ids: set[str]
) -> protocol.TakeOverRequest:
    valid = records.read_valid(vault, key_ids)
    return {
        "predecessor_id": predecessor_id,
        "handovers": list(map(canonical.encode, envelopes)),
        "records": {key_id: vault_contents.encode_records(series) for key_id, series in valid.items()},
    }


def _list_taken(rows: list[protocol.Row]) -> list[tuple[str, str]]:
    return [(row["key_id"], f"record {row['record']}: group {row['group']}") for row in rows if row["changed"]]
