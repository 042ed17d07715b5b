# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A successor takes the place of one agent in new revisions.

A share counts when the successor, whom ``recovery_groups`` names, has signed for it, and the leaving agent, whom the
record names; for a lost one, a quorum of its group (successions.py). What is missing stays with the leaving agent.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers, new_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.handovers import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.new_revisions import make_agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class _Taken:
    """What has been handed over to a successor of an agent, and the successor has taken.

    Attributes:
        successor: as ``recovery_groups`` names it.
    """

    def __init__(self, vault: Vault, successor: RecoveryAgent, shares: Mapping[Place, str]) -> None:
        self.successor = successor
        self._vault = vault
        self._shares = shares
        self._handed = HandedOver(vault, paths.handover, successor.agent_id)
        self._statements: dict[successions.Pair, list[bytes]] = {}

    def add_signers(self, signers: Collection[str]) -> None:
        """Look at what these agents have handed over, and whom they have named."""
        self._handed.add_signers(signers)
        pairs = {(self.successor.agent_id, signer) for signer in signers} - self._statements.keys()
        self._statements.update(current_revisions.read_statements(self._vault, pairs) if pairs else {})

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


def read_taken(vault: Vault, successor: RecoveryAgent, agent_id: str) -> _Taken | None:
    """What this successor has signed for; None where that is nothing."""
    shares = {each.place: each.share for each in handovers.walk_signed_for(vault, agent_id, successor, paths.takeover)}
    return _Taken(vault, successor, shares) if shares else None


def make_change(name: str, taken: Mapping[str, Sequence[_Taken]], sound: Sound, present: Sound) -> new_revisions.Change:
    """The change of these revisions; ``taken`` is by the ID of the leaving agent."""

    def list_sources(revision: Record) -> list[Record]:
        """The revisions whose shares were handed over: when another agent was followed meanwhile, an earlier one."""
        return [revision, *(sound[revision.key_id] if revision in present[revision.key_id] else ())]

    return new_revisions.Change(
        is_concerned=lambda revision: any(
            agent.agent_id in taken for group in revision.groups for agent in group.agents
        ),
        replace=lambda revision: _replace_agent(revision, taken, list_sources(revision)),
        key_detail=f"successor of {name}",
        detail=f"{name} is no longer an agent of these keys",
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
