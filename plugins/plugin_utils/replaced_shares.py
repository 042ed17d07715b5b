# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Old shares in whose place others are now, and the agents who have those: the heirs.

An agent's place is known by the digest of its share's values, which a succession leaves as it is. When a whole group
was replaced, all agents of the new one are heirs, and as many are needed as open the key. Nobody needs the old share
when its heirs open theirs. Who asks here learns what the vault proves of that:

1. No revision in use names the old share. Only a succession takes a revision out of use (successions.py).
2. An heir has signed a takeover of the very share that stands in the revision in use: it has opened it, and compared it
   with the record. So a revision that somebody forged replaces nobody's share.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import make_group_id
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.vault.contract import Vault


@dataclass(frozen=True)
class Heirs:
    """Who has taken the place of an old share in a revision in use, and how many of them must open theirs."""

    agents: tuple[RecordedAgent, ...]
    needed: int

    def are_enough(self, is_able: Callable[[RecordedAgent], bool]) -> bool:
        """Whether as many of them are able as are needed."""
        return sum(map(is_able, self.agents)) >= self.needed


class ReplacedShares:
    """Finds them, and reads each agent's takeovers once."""

    def __init__(self, vault: Vault) -> None:
        self._vault = vault
        self._taken: dict[tuple[str, str, bytes], frozenset[tuple[str, str]]] = {}

    def find(self, sound: Mapping[str, Sequence[Record]], present: handovers.Sound) -> dict[str, list[Heirs]]:
        """By the path of each old share without a post-quantum layer, its heirs in each revision in use.

        Args:
            sound: all sound revisions of some keys.
            present: those of them that are in use.
        """
        replaced: dict[str, list[Heirs]] = {}
        for key_id, revisions in sound.items():
            now = present.get(key_id, [])
            in_use = {agent.share for revision in now for group in revision.groups for agent in group.agents}
            former = _list_former(revisions)
            for revision in (revision for revision in revisions if revision not in now):
                groups = [each for item in now if item.sealed_key == revision.sealed_key for each in item.groups]
                for before in revision.groups:
                    after = [each for each in groups if (each.name, each.kek_id) == (before.name, before.kek_id)]
                    for agent in (agent for agent in before.agents if agent.share not in in_use):
                        heirs = [self._find_heirs(key_id, agent, group, former) for group in after]
                        if heirs and all(each.are_enough(lambda dummy: True) for each in heirs):
                            replaced[paths.share(agent.agent_id, agent.share)] = heirs
        return replaced

    def _find_heirs(self, key_id: str, old: RecordedAgent, group: RecordedGroup, former: Iterable[str]) -> Heirs:
        same = [agent for agent in group.agents if agent.share_digest == old.share_digest]
        taken = (agent for agent in same or group.agents if self._has_taken(key_id, agent, former))
        return Heirs(tuple(taken), len(same) or group.threshold)

    def _has_taken(self, key_id: str, heir: RecordedAgent, former: Iterable[str]) -> bool:
        return any((key_id, heir.share) in self._read(former_id, heir) for former_id in former)

    def _read(self, former_id: str, heir: RecordedAgent) -> frozenset[tuple[str, str]]:
        """Key ID and digest of all that this heir has taken over from a former agent, or as one of a new group."""
        pair = (former_id, heir.agent_id, heir.signing_certificate)
        if pair not in self._taken:
            shares = handovers.walk_signed_for(self._vault, former_id, heir, paths.takeover, paths.succession)
            self._taken[pair] = frozenset((share.key_id, share.share) for share in shares)
        return self._taken[pair]


def _list_former(revisions: Iterable[Record]) -> set[str]:
    """IDs of all agents and groups that one can have taken a share over from, or with."""
    former: set[str] = set()
    for group in (group for revision in revisions for group in revision.groups):
        ids = [agent.agent_id for agent in group.agents]
        former.update((*ids, make_group_id(group.name, group.threshold, ids)))
    return former
