# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of share_takeover for an agent of a new group, on its own machine.

What it has taken over before is left out, so a run that was ended goes on where it was.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNotFound
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths, record
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import awaited_takeovers, handovers, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.handed_over import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import handover_result, task_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recorded_members import Members

#: Handovers in one call: each may have some hundred shares.
_HANDOVERS = 4


def take_over(task: ControllerTask, own_id: str) -> dict:
    """Take over the new shares of this agent; a row for each that it had not, and who else is missing.

    Raises:
        AgentUnknown: no record has such a group.
        ObjectNotFound: this agent has got no new share.
    """
    name = task.params["group"]
    places, old_ids = _find_places(task, name)
    if not old_ids:
        Members(task.vault).require_group("group", name)
    groups: dict[NewGroup, _Inbox] = {}
    results: list[dict] = []
    for signer in sorted(old_ids):
        for dummy, dummy2, handover in handovers.walk_handovers(task.vault, paths.handover, own_id, signer):
            new = handover.successor
            if isinstance(new, NewGroup) and new.name == name and new not in groups:
                groups[new] = _Inbox(task, own_id, new, old_ids)
    for inbox in groups.values():
        waiting = inbox.walk_waiting(places)
        while some := list(islice(waiting, _HANDOVERS)):
            results += _take_some(task, inbox, some)
    if not groups:
        raise ObjectNotFound(
            f"nobody has made new shares of the group {name!r} for this agent (agent ID {own_id}). That takes the "
            "playbook reshare on the recipient's machine, with the certificates of this agent"
        )
    awaited = _find_awaited(task, own_id, groups, places, old_ids)
    return {**_conclude(task, results, groups.values(), awaited["awaited"]), **awaited}


def _conclude(task: ControllerTask, results: list[dict], inboxes: Collection[_Inbox], awaited: list[str]) -> dict:
    """A refused share is no failure once another recipient has supplied a valid one."""
    rows = [((row["key_id"], row["record"], row["group"]), row["problem"]) for row in results]
    taken = {place for place, problem in rows if not problem}.union(*(inbox.taken_places for inbox in inboxes))
    undone = {place[0]: problem for place, problem in rows if place not in taken}
    remedy = "If a share is wrong, the old agents must repeat reshare with another recipient"
    if awaited and any(inbox.own_id == inbox.new.prover_id for inbox in inboxes):
        remedy = f"{', '.join(awaited)} must run take_over first; then run it again. {remedy}"
    return handover_result.conclude(task, results, "taken over", undone, remedy)


def _find_awaited(
    task: ControllerTask, own_id: str, groups: Iterable[NewGroup], places: set[handovers.Place], old_ids: set[str]
) -> dict:
    """Names of the other agents of the newest group whose takeover is missing; and a warning for the prover, if any."""
    pairs = {(new.agent_id, agent_id) for new in groups for agent_id in old_ids}
    said = handovers.read_statements(task.vault, pairs)
    maker = awaited_takeovers.find_maker(
        (agent_id, envelope) for (dummy, agent_id), each in said.items() for envelope in each
    )
    if maker is None:
        return {"awaited": [], "warnings": []}
    maker_id, new = maker
    others = awaited_takeovers.list_awaited(task.vault, new, maker_id, places)
    names = [agent.name for agent in others if agent.agent_id != own_id]
    warnings = []
    if names and own_id == new.prover_id:
        warnings.append(
            f"you prove the new shares of the group {new.name}, and should be last: {', '.join(names)} must run the "
            "playbook take_over, too. Until then complete_handover changes nothing"
        )
    return {"awaited": names, "warnings": warnings}


def _find_places(task: ControllerTask, name: str) -> tuple[set[handovers.Place], set[str]]:
    """The places in use of all groups of this name, and the IDs of all agents that such a group has had."""
    places: set[handovers.Place] = set()
    agent_ids: set[str] = set()
    for sound, present in handovers.walk_present(task.vault):
        places |= {place for place, dummy in _list_groups(present, name)}
        agent_ids |= {agent.agent_id for dummy, group in _list_groups(sound, name) for agent in group.agents}
    return places, agent_ids


def _list_groups(revisions: handovers.Sound, name: str) -> Iterator[tuple[handovers.Place, RecordedGroup]]:
    return ((place, group) for place, group in handovers.list_groups(revisions) if group.name == name)


class _Inbox:
    """What this agent gets as one of a new group.

    Attributes:
        path_of: where its takeovers are. Those of the prover say who follows whom.
    """

    def __init__(self, task: ControllerTask, own_id: str, new: NewGroup, old_ids: set[str]) -> None:
        self.own_id, self.new = own_id, new
        self.path_of = paths.succession if own_id == new.prover_id else paths.takeover
        self._vault, self._old_ids = task.vault, old_ids
        taken = list(handovers.walk_taken(task.vault, new.agent_id, own_id, self.path_of))
        self._taken, self.taken_places = {share.share for share in taken}, {share.place for share in taken}
        self._released = HandedOver(task.vault, paths.replacement, own_id)
        if own_id == new.prover_id:
            self._released.add_signers((old_ids | {agent.agent_id for agent in new.agents}) - {own_id})
        said = handovers.read_statements(task.vault, {(new.agent_id, agent_id) for agent_id in old_ids})
        self.statements = {agent_id: list(map(canonical.encode, each)) for (dummy, agent_id), each in said.items()}

    def walk_waiting(self, places: set[handovers.Place]) -> Iterator[tuple[bytes, list[handovers.Place]]]:
        """Handovers that have something for this agent, and of what."""
        for signer in sorted(self._old_ids):
            for dummy, envelope, handover in handovers.walk_handovers(self._vault, paths.handover, self.own_id, signer):
                if handover.successor == self.new:
                    waiting = [share.place for share in handover.shares if share.digest not in self._taken]
                    if waiting := [place for place in waiting if place in places]:
                        yield envelope, waiting

    def read_released(self, places: list[handovers.Place]) -> dict[str, list[str]]:
        """By agent the statements that have shares of these places for the prover."""
        return {agent_id: list(map(canonical.encode, each)) for agent_id, each in self._released.read(places).items()}


def _take_some(task: ControllerTask, inbox: _Inbox, waiting: list[tuple[bytes, list[handovers.Place]]]) -> list[dict]:
    places = [place for dummy, each in waiting for place in each]
    walked = records.walk(task.vault, {key_id for key_id, *dummy in places})
    group_id = inbox.new.agent_id
    relay = {
        "predecessor_id": group_id,
        "handovers": [canonical.encode(envelope) for envelope, dummy in waiting],
        "records": {
            key_id: [canonical.encode(record.dump(item)) for item in series if isinstance(item, Record)]
            for key_id, series in walked.items()
        },
        **{"released": inbox.read_released(places), "statements": inbox.statements},
    }
    reply = task.call("take_over_group", relay)
    if reply.relay["takeovers"] and not task.check_mode:
        keys = [
            (row["key_id"], f"record {row['record']}: group {row['group']}") for row in reply.results if row["changed"]
        ]
        # The event comes first, as with an approval.
        what = "has proven the new shares" if inbox.own_id == inbox.new.prover_id else "has its new shares"
        detail = f"{task.params['agent']} ({inbox.own_id[:16]}) {what} of the group {inbox.new.name} ({group_id[:16]})"
        task_events.write(task, "take_over", "success", keys, detail)
        handovers.add_outgoing(task.vault, inbox.own_id, reply.relay, "")
        signed = [canonical.decode(text) for text in reply.relay["takeovers"]]
        handovers.add_takeovers(task.vault, group_id, inbox.own_id, signed, inbox.path_of)
    return list(reply.results)
