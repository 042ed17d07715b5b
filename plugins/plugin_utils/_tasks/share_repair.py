# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of share_repair, on the machine of each agent who replaces a lost one, or a whole group."""

from __future__ import annotations

from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AgentUnknown, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import change_options, successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import share_repair as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import vault_contents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, key_summary
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.handovers import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.recorded_members import Members
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """Release this agent's shares to the recipient, or work out the others' as the recipient."""
    remarks = task.vault.remarks()  # asked first: what was done must not fail for a remark
    with task.log.refusals_recorded(_name_action(task), []):
        task.require_own_machine("share_repair")
        return add_warnings(_repair(task), remarks)


def _name_action(task: ControllerTask[protocol.Options]) -> str:
    return "reshare" if task.params["new_group"] else "replace_agent"


def _repair(task: ControllerTask[protocol.Options]) -> TaskResult:
    params = task.params
    successor, dummy = change_options.read(params)
    pairs = _make_pairs(task, successor)
    results: list[protocol.Row] = []
    is_pending = False
    old_id = cast(protocol.LetterOptions, params).get("old_group_id")  # from a letter
    for dummy2, present in current_revisions.walk_present(task.vault):
        if old_id:
            present = {key_id: _select(revisions, old_id) for key_id, revisions in present.items()}
        for pair in pairs:
            is_pending = is_pending or pair.is_pending(present)
            pair.add_agents(present)
            if wanted := pair.find_wanted(present):
                results += _repair_some(task, wanted, pair)
    ids = {pair.recipient_id for pair in pairs if pair.groups}
    if is_pending and not ids:
        raise AgentUnknown(
            f"no group that still needs this change has both {params['agent']!r} and the recipient "
            f"{params['recipient']!r}; the playbook status lists the agents of each key"
        )
    undone = {row["key_id"]: row["problem"] for row in results if row["problem"]}
    remedy = f"Another agent of the group must run {_name_action(task)} instead"
    if awaited := sorted(set().union(*(pair.awaited for pair in pairs))):
        remedy = f"{' or '.join(awaited)} must run {_name_action(task)} first; then {params['agent']} runs it again"
    verb = "handed over" if any(pair.own_id == pair.recipient_id for pair in pairs) else "released"
    groups = sorted(set().union(*(pair.groups for pair in pairs)))
    return {
        **key_summary.conclude(results, verb, undone, remedy, task.check_mode),
        "successor": successor.name,
        "successor_id": successor.agent_id,
        "recipient_ids": sorted(ids),
        "groups": [
            protocol.GroupRow(name=name, threshold=threshold, agents=list(agents)) for name, threshold, agents in groups
        ],
    }


def _select(revisions: list[record.Record], group_id: str) -> list[record.Record]:
    return [item for item in revisions if group_id in map(successions.identify_group, item.groups)]


def _make_pairs(task: ControllerTask[protocol.Options], successor: Successor | NewGroup) -> list[_Pair]:
    """Resolve every typed name before anything is released."""
    members = Members(task.vault)
    if isinstance(successor, NewGroup):
        members.require_group("new_group", successor.name)
        lost_ids = {successor.agent_id}
    else:
        lost_ids = members.resolve("lost", task.params["lost"] or "") - {successor.agent_id}
    if not lost_ids:
        raise OptionError("successor: has the keys of the lost agent; use the agent.yml from the new enrolment")
    recipient_ids = members.resolve("recipient", task.params["recipient"]) - lost_ids
    if not recipient_ids:
        raise OptionError("recipient: is the lost agent; choose an agent who still has their keys")
    own_id = task.call(protocol.IDENTIFY, None).relay["agent_id"]
    members.require_own(task.params["agent"], own_id)
    return [_Pair(task.vault, successor, own_id, lost, to) for lost in sorted(lost_ids) for to in sorted(recipient_ids)]


class _Pair:
    """An agent or a group that is replaced, and the recipient; what others have released for them, and what is done.

    Attributes:
        groups: name, threshold and agents' names of the groups in use that have the recipient and are to change.
    """

    def __init__(
        self, vault: Vault, successor: Successor | NewGroup, own_id: str, lost_id: str, recipient_id: str
    ) -> None:
        # Shares go to one agent after the other. Who has got them from this one last has them when all have.
        self.last_id = successor.prover_id if isinstance(successor, NewGroup) else successor.agent_id
        if self.last_id == recipient_id:
            raise OptionError(
                "recipient: computes the shares, so cannot also be the successor or the prover; choose another agent"
            )
        self.successor = successor
        self.lost_id = lost_id
        self.recipient_id = recipient_id
        self.groups: set[tuple[str, int, tuple[str, ...]]] = set()
        self.own_id = own_id
        self.awaited: set[str] = set()
        self._released = HandedOver(vault, paths.replacement, recipient_id)
        path_of, to_id = (paths.handover, self.last_id) if own_id == recipient_id else (paths.replacement, recipient_id)
        self._done = {
            share.place
            for *dummy, handover in handovers.walk_handovers(vault, path_of, to_id, own_id)
            if (handover.agent_id, handover.successor) == (lost_id, successor)
            for share in handover.shares
        }

    def is_pending(self, present: Sound) -> bool:
        """Whether any of these revisions still needs the change."""
        groups = handovers.list_groups(present)
        return any(successions.is_concerned(group, self.lost_id, self.successor) for dummy, group in groups)

    def note_awaited(self, wanted: Sound, rows: list[protocol.Row]) -> None:
        """Note who has not released a share that the recipient lacks."""
        groups = dict(handovers.list_groups(wanted))
        for row in rows:
            if row["problem"] and self.own_id == self.recipient_id:
                place = (row["key_id"], row["record"], row["group"])
                settled = {self.own_id, self.lost_id, *self._released.read([place])}
                self.awaited.update(agent.name for agent in groups[place].agents if agent.agent_id not in settled)

    def add_agents(self, present: Sound) -> None:
        """As the recipient, read what the agents of these revisions have released."""
        if self.recipient_id == self.own_id:
            colleagues = {
                agent.agent_id
                for series in present.values()
                for revision in series
                for group in self._list_groups(revision)
                for agent in group.agents
            }
            self._released.add_signers(colleagues - {self.lost_id, self.recipient_id})

    def find_wanted(self, present: Sound) -> Sound:
        """The revisions of which this agent has not done its part."""
        wanted = {key_id: [item for item in series if self._is_wanted(item)] for key_id, series in present.items()}
        return {key_id: series for key_id, series in wanted.items() if series}

    def _is_wanted(self, revision: record.Record) -> bool:
        groups = self._list_groups(revision)
        self.groups.update(
            (group.name, group.threshold, tuple(sorted(agent.name for agent in group.agents))) for group in groups
        )
        return any((revision.key_id, revision.number, group.name) not in self._done for group in groups)

    def _list_groups(self, revision: record.Record) -> list[RecordedGroup]:
        """Those that change, and have this agent and the recipient."""
        return [
            group
            for group in revision.groups
            if successions.is_concerned(group, self.lost_id, self.successor)
            and {self.own_id, self.recipient_id} <= {agent.agent_id for agent in group.agents}
        ]

    def read_released(self, wanted: Sound) -> dict[str, list[str]]:
        """By agent the statements that have shares of these revisions."""
        places = [
            (item.key_id, item.number, group.name)
            for series in wanted.values()
            for item in series
            for group in item.groups
        ]
        return {
            agent_id: [canonical.encode(envelope) for envelope in envelopes]
            for agent_id, envelopes in self._released.read(places).items()
        }


def _repair_some(task: ControllerTask[protocol.Options], wanted: Sound, pair: _Pair) -> list[protocol.Row]:
    keys = vault_contents.read_for_agent(task.vault, wanted, pair.own_id)
    request = protocol.RepairRequest(
        lost_id=pair.lost_id, recipient_id=pair.recipient_id, keys=keys, released=pair.read_released(wanted)
    )
    reply = task.call(protocol.REPAIR, request)
    pair.note_awaited(wanted, reply.results)
    if any(row["changed"] for row in reply.results) and not task.check_mode:
        done = [(row["key_id"], f"record {row['record']}") for row in reply.results if row["changed"]]
        who = f"{task.params['lost']} ({pair.lost_id[:16]}) is lost; successor {pair.successor.agent_id[:16]}"
        if isinstance(pair.successor, NewGroup):
            new = pair.successor
            who = f"group {new.name} is to have {new.threshold} of {len(new.agents)} agents ({pair.lost_id[:16]})"
        # The event comes first, as with an approval.
        task.log.write(_name_action(task), "success", done, f"{who}, by {task.params['agent']}")
        handovers.add_outgoing(task.vault, reply.relay["agent_id"], reply.relay, pair.last_id)
    return list(reply.results)
