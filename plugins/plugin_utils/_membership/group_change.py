# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A new group takes the place of a whole recovery group in new revisions.

Of each key, the new group takes the old one's place when

1. m agents of the old group, whom the record names, have named the new one, which is that of ``recovery_groups``;
2. each new agent has signed that it has its share, and all have seen the same digests;
3. the prover, one of them, has signed that shares with these digests are right.

Until then the key keeps its old agents and their shares, and the task fails.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place, make_new_group
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.share_text import hash_values
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers, new_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.handovers import HandedOver
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Digests of a sealed share, and of the values in it.
_Taken = tuple[str, str]


class Reshared:
    """What the agents of both groups have signed for a new group."""

    def __init__(self, vault: Vault, wanted: RecoveryGroup) -> None:
        self._vault = vault
        self._wanted = make_new_group(wanted)
        self._agents = {agent.agent_id: agent for agent in wanted.agents}
        self._group_id = self._wanted.agent_id
        self._keys: dict[tuple[Place, str], tuple[Place, str]] = {}
        self._taken = {agent_id: self._read_taken(agent_id) for agent_id in self._agents}
        self._handed = {agent_id: HandedOver(vault, paths.handover, agent_id) for agent_id in self._agents}
        self._statements = current_revisions.read_statements(
            vault, {(self._group_id, agent_id) for agent_id in self._agents}
        )

    def _read_taken(self, agent_id: str) -> dict[tuple[Place, str], _Taken]:
        """What a new agent has signed for, by place and the digest of all shares' digests."""
        taken: dict[tuple[Place, str], _Taken] = {}
        series = (paths.takeover, paths.succession)  # the second is the prover's
        for share in handovers.walk_signed_for(self._vault, self._group_id, self._agents[agent_id], *series):
            key = (share.place, share.share_digests)  # all agents sign for the same places: these are in memory once
            taken[self._keys.setdefault(key, key)] = (share.share, share.share_digest)
        return taken

    def add_signers(self, revisions: Iterable[Record]) -> None:
        """Look at what the agents of the old groups have said and handed over."""
        signers = {
            agent.agent_id for revision in revisions for group in self._list_old(revision) for agent in group.agents
        }
        for handed in self._handed.values():
            handed.add_signers(signers)
        if pairs := {(self._group_id, signer) for signer in signers} - self._statements.keys():
            self._statements.update(current_revisions.read_statements(self._vault, pairs))

    def is_concerned(self, revision: Record) -> bool:
        """Whether a revision has a group that the new one replaces."""
        return bool(self._list_old(revision))

    def _list_old(self, revision: Record) -> list[RecordedGroup]:
        return [group for group in revision.groups if successions.is_concerned(group, "", self._wanted)]

    def replace(self, revision: Record) -> tuple[tuple[RecordedGroup, ...], Mapping[str, bytes]]:
        """The groups with the new one in its place, if everybody has signed who must; and its shares."""
        objects: dict[str, bytes] = {}
        old = self._list_old(revision)
        groups = tuple(self._succeed(revision, group, objects) if group in old else group for group in revision.groups)
        return groups, objects

    def _succeed(self, revision: Record, before: RecordedGroup, objects: dict[str, bytes]) -> RecordedGroup:
        place = (revision.key_id, revision.number, before.name)
        for new in successions.list_agreed(before, self._group_id, self._statements):  # 1
            if replace(new, prover_id="", prover_layer=b"") != self._wanted:
                continue
            for digests in sorted(successions.find_proven(new, self._statements).get(place, ())):  # 3
                shares = [self._find_share(agent.agent_id, place, digests, before) for agent in new.agents]  # 2
                own = tuple(share_digest for share_digest, dummy in filter(None, shares))
                if len(own) == len(new.agents) and hash_values(own) == digests:
                    agents = tuple(
                        self._name_agent(agent.agent_id, *share, bool(revision.wrapping), objects)
                        for agent, share in zip(new.agents, filter(None, shares))
                    )
                    return RecordedGroup(before.name, new.threshold, before.kek_id, agents)
        return before

    def _find_share(
        self, agent_id: str, place: Place, digests: str, before: RecordedGroup
    ) -> tuple[str, HandedShare] | None:
        """The digest of the share that a new agent has signed for, and the sealed share, if it was handed over."""
        taken = self._taken[agent_id].get((place, digests))
        signers = {agent.agent_id: agent.signing_certificate for agent in before.agents}
        for signer_id, envelope, share in self._handed[agent_id].find(place) if taken else ():
            is_signed = signer_id in signers and successions.read_word(envelope, signers[signer_id])
            if taken and is_signed and share.digest == taken[0]:
                return taken[1], share
        return None

    def _name_agent(
        self, agent_id: str, share_digest: str, share: HandedShare, is_wrapped: bool, objects: dict[str, bytes]
    ) -> RecordedAgent:
        path_of = paths.layered_share if share.message_digest else paths.share
        objects[path_of(agent_id, share.digest)] = share.message
        agent = self._agents[agent_id]
        wrapping = agent.wrapping_certificate if is_wrapped else b""
        return new_revisions.make_agent(agent, wrapping, share_digest, share.digest)
