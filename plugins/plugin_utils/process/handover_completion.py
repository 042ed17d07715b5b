# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Handed-over shares become part of the archive: the controller alone, since agents may create no records and shares.

1. A share counts when the successor, whom ``recovery_groups`` names, has signed for it, and the leaving agent, whom the
   record names; for a lost one, a quorum of its group (successions.py).
2. The shares are created, then a new revision of each record: the same sealed key, groups and shares, with the
   successor in the place of the leaving agent. What is missing stays with the leaving agent, and the task fails.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.groups import parse_groups
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import handovers, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.handed_over import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.handovers import Place
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import (
    completion_verdict,
    group_completion,
    missing_steps,
    new_revisions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.new_revisions import make_agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process.vault_contents import add_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recorded_members import Members
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault


class _Taken:
    """What has been handed over to a successor of an agent, and the successor has taken.

    Attributes:
        successor: as ``recovery_groups`` names it.
    """

    def __init__(self, vault: Vault, successor: RecoveryAgent, shares: Mapping[Place, str]) -> None:
        self.successor = successor
        self._vault, self._shares = vault, shares
        self._handed = HandedOver(vault, paths.handover, successor.agent_id)
        self._statements: dict[successions.Pair, list[bytes]] = {}

    def add_signers(self, signers: Collection[str]) -> None:
        """Look at what these agents have handed over, and whom they have named."""
        self._handed.add_signers(signers)
        pairs = {(self.successor.agent_id, signer) for signer in signers} - self._statements.keys()
        self._statements.update(handovers.read_statements(self._vault, pairs) if pairs else {})

    def find_share(self, place: Place, group: RecordedGroup, leaving: RecordedAgent) -> HandedShare | None:
        """The sealed share for the successor, if all have signed for it who must."""
        digest = self._shares.get(place)
        for signer_id, envelope, share in self._handed.find(place) if digest else ():
            if share.digest == digest and any(
                self._is_signed(envelope, group, leaving, agent)
                for agent in group.agents
                if agent.agent_id == signer_id
            ):
                return share
        return None

    def _is_signed(self, envelope: bytes, group: RecordedGroup, leaving: RecordedAgent, signer: RecordedAgent) -> bool:
        successor = successions.find_successor(envelope, group, leaving, signer, self._statements)
        return successor is not None and successor.is_agent(make_agent(self.successor, successor.wrapping_certificate))


def run(task: ControllerTask) -> dict:
    """Put the successors of an agent, or of a group, into its place."""
    if (task.params["agent"] is None) == (task.params["group"] is None):
        raise OptionError("name agent, who leaves, or group, which has got new shares")
    return _replace_agents(task, task.params["agent"]) if task.params["agent"] else group_completion.run(task)


def _replace_agents(task: ControllerTask, name: str) -> dict:
    groups = parse_groups(task.params["recovery_groups"], task.params["minimum_threshold"], times.now())
    recipients, warnings = stored_shares.read_recipients(task.params["recovery_groups"], groups, times.now())
    successors = {agent.agent_id: agent for group in groups for agent in group.agents}
    members = Members(task.vault)
    named = members.resolve("agent", name)
    leaving = named - successors.keys()  # the successor may have the same name
    taken = {
        agent_id: [item for successor in successors.values() if (item := _read_taken(task.vault, successor, agent_id))]
        for agent_id in leaving
    }
    results: list[dict] = []
    for sound, present in handovers.walk_present(task.vault):
        for agent_id, items in taken.items():
            for item in items:
                item.add_signers(handovers.colleagues_of(sound, agent_id))
        results += new_revisions.add(task, sound, present, _make_change(name, taken, sound, present), recipients)
    if not leaving or (not results and named != leaving and missing_steps.has_successor(task.vault, named - leaving)):
        raise OptionError(
            f"recovery_groups: {name!r} is still an agent there, with the same keys. Replace that entry with the "
            "successor's agent.yml first, or hosts keep archiving to the agent who leaves"
        )
    result = completion_verdict.conclude(
        task,
        results,
        lambda group: any(agent.agent_id in leaving for agent in group.agents),
        lambda missing: missing_steps.explain_agent(task.vault, members.names, name, leaving, successors, missing),
    )
    return add_warnings(result, warnings)


def _read_taken(vault: Vault, successor: RecoveryAgent, agent_id: str) -> _Taken | None:
    """What this successor has signed for; None where that is nothing."""
    shares = {each.place: each.share for each in handovers.walk_signed_for(vault, agent_id, successor, paths.takeover)}
    return _Taken(vault, successor, shares) if shares else None


def _make_change(
    name: str, taken: Mapping[str, Sequence[_Taken]], sound: handovers.Sound, present: handovers.Sound
) -> new_revisions.Change:
    def list_sources(revision: Record) -> list[Record]:
        """The revisions whose shares were handed over: when another agent was followed meanwhile, an earlier one."""
        return [revision, *(sound[revision.key_id] if revision in present[revision.key_id] else ())]

    return new_revisions.Change(
        is_concerned=lambda revision: any(
            agent.agent_id in taken for group in revision.groups for agent in group.agents
        ),
        replace=lambda revision: _replace_agent(revision, taken, list_sources(revision)),
        key_detail=f"successor of {name}",
        detail=f"{name} is no agent of these keys any more",
    )


def _find_share(item: _Taken, sources: Iterable[Record], name: str, leaving: RecordedAgent) -> HandedShare | None:
    """What the successor gets for this very share of the leaving agent, in whichever of these revisions it stood."""
    for revision in sources:
        for group in revision.groups:
            if group.name == name and leaving in group.agents:
                share = item.find_share((revision.key_id, revision.number, name), group, leaving)
                if share:
                    return share
    return None


def _replace_agent(
    revision: Record, taken: Mapping[str, Sequence[_Taken]], sources: Sequence[Record]
) -> tuple[tuple[RecordedGroup, ...], dict[str, bytes]]:
    """The groups with successors in the agent's places, as far as they have taken its shares; and these shares."""
    objects: dict[str, bytes] = {}

    def succeed(group: RecordedGroup, agent: RecordedAgent) -> RecordedAgent:
        for item in taken.get(agent.agent_id, ()):
            if share := _find_share(item, sources, group.name, agent):
                path_of = paths.layered_share if share.message_digest else paths.share
                objects[path_of(item.successor.agent_id, share.digest)] = share.message
                wrapping = item.successor.wrapping_certificate if revision.wrapping else b""
                return make_agent(item.successor, wrapping, agent.share_digest, share.digest)
        return agent

    groups = tuple(
        replace(group, agents=tuple(succeed(group, agent) for agent in group.agents)) for group in revision.groups
    )
    return groups, objects
