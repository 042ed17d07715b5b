# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of share_takeover, on the successor's own machine; for a new group with group_takeover.py."""

from __future__ import annotations

from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import handovers, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import (
    group_takeover,
    handover_result,
    missing_steps,
    task_events,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.own_machine import require_own_machine
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.vault_contents import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recorded_members import Members

#: Handovers in one call: each may have some hundred shares.
_HANDOVERS = 4


def run(task: ControllerTask) -> dict:
    """Take over the shares that a leaving agent has handed to this one."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    with task_events.refusals_recorded(task, "take_over", []):
        require_own_machine(task, "share_takeover")
        return add_warnings(_take_over(task), remarks)


def _take_over(task: ControllerTask) -> dict:
    if (task.params["predecessor"] is None) == (task.params["group"] is None):
        raise OptionError("name predecessor, whose place you take, or group, which gets new shares")
    own_id = task.call("identify").relay["agent_id"]
    take = group_takeover.take_over if task.params["group"] else _take_from_predecessor
    return {**take(task, own_id), "agent_id": own_id}


def _take_from_predecessor(task: ControllerTask, own_id: str) -> dict:
    name, members = task.params["predecessor"], Members(task.vault)
    leaving = members.resolve("predecessor", name) - {own_id}
    outcomes = [outcome for agent_id in sorted(leaving) if (outcome := _take_from(task, own_id, agent_id))]
    if not outcomes:
        raise ObjectNotFound(
            f"{name!r} has handed nothing to this agent (agent ID {own_id}): "
            f"{missing_steps.explain_nothing_handed(task.vault, members.names, name, leaving, own_id)}"
        )
    results = [row for rows, dummy in outcomes for row in rows]
    problems = {row["key_id"]: row["problem"] for row in results if row["problem"]}
    undone = {key_id: problems.get(key_id, "not handed over yet") for dummy, left in outcomes for key_id in left}
    remedy = (
        f"{name} must run hand_over again; for a lost agent, the others repeat replace_agent (with another recipient "
        "if a share was wrong). Then run take_over again"
    )
    return handover_result.conclude(task, results, "taken over", undone, remedy)


def _take_from(task: ControllerTask, own_id: str, predecessor_id: str) -> tuple[list[dict], set[str]] | None:
    """The rows, and the IDs of the keys that are left; None if nothing of this predecessor was handed over."""
    signers, shares, wanted = _find_shares(task, own_id, predecessor_id)
    taken = {share.place for share in handovers.walk_taken(task.vault, predecessor_id, own_id)}
    handed = (
        (envelope, {share.place for share in handover.shares})
        for signer in sorted(signers)
        for dummy, envelope, handover in handovers.walk_handovers(task.vault, paths.handover, own_id, signer)
        if handover.agent_id == predecessor_id
    )
    rows: list[dict] = []
    groups: set[str] = set()  # in other groups the predecessor may have another successor
    while some := list(islice(handed, _HANDOVERS)):
        groups.update(place[2] for dummy, places in some for place in places)
        if waiting := {envelope: places for envelope, places in some if places - taken}:
            key_ids = {place[0] for places in waiting.values() for place in places - taken}
            rows += _take_some(task, own_id, predecessor_id, list(waiting), key_ids)
    taken |= {(row["key_id"], row["record"], row["group"]) for row in rows if row["changed"]}
    # By share: when another agent's handover is completed meanwhile, the same share is in a later revision.
    received = {shares.get(place) for place in taken}
    left = {place[0] for place in wanted if place[2] in groups and shares[place] not in received}
    return (rows, left) if groups else None


def _find_shares(
    task: ControllerTask, own_id: str, predecessor_id: str
) -> tuple[set[str], dict[handovers.Place, str], set[handovers.Place]]:
    """Who may sign the predecessor's handover; the digests of their shares; and which of these this agent needs."""
    signers: set[str] = set()
    shares: dict[handovers.Place, str] = {}
    wanted: set[handovers.Place] = set()
    for valid, present in handovers.walk_present(task.vault):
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
    task: ControllerTask, own_id: str, predecessor_id: str, envelopes: list[bytes], key_ids: set[str]
) -> list[dict]:
    relay = {
        "predecessor_id": predecessor_id,
        "handovers": [canonical.encode(envelope) for envelope in envelopes],
        "records": {
            key_id: [canonical.encode(record.dump(item)) for item in series if isinstance(item, Record)]
            for key_id, series in records.walk(task.vault, key_ids).items()
        },
    }
    reply = task.call("take_over", relay)
    if reply.relay["takeovers"] and not task.check_mode:
        keys = [
            (row["key_id"], f"record {row['record']}: group {row['group']}") for row in reply.results if row["changed"]
        ]
        # The event comes first, as with an approval.
        detail = f"{task.params['agent']} ({own_id[:16]}) from {task.params['predecessor']} ({predecessor_id[:16]})"
        task_events.write(task, "take_over", "success", keys, detail)
        signed = [canonical.decode(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, predecessor_id, own_id, signed)
    return list(reply.results)
