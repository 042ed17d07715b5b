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

from collections.abc import Callable, Iterable, Mapping, Sequence, Set
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import make_group_id
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import records, stored_shares
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound, list_agents
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import handed_messages
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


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

    def find(self, sound: Mapping[str, Sequence[Record]], present: Sound) -> dict[str, list[Heirs]]:
        """By the path of each old share without a post-quantum layer, its heirs in each revision in use.

        Args:
            sound: all sound revisions of some keys.
            present: those of them that are in use.
        """
        replaced: dict[str, list[Heirs]] = {}
        for key_id, revisions in sound.items():
            now = present.get(key_id, [])
            in_use = {agent.share for agent in records.list_agents(now)}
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


class NamedShares:
    """What a decision to ``protect`` or ``retire`` names: shares that can go, and those that replace them.

    The machines of their agents open these before they approve. old_shares.py carries the decision out.
    """

    def __init__(self, vault: Vault, purpose: str = "protect") -> None:
        self._vault = vault
        self._retires = purpose == "retire"
        self._replaced = ReplacedShares(vault)
        self._messages = handed_messages.read(vault, self._retires).values()
        self._handed = {seat for handed in self._messages for seat in handed.seats}
        self._taken: set[handed_messages.Seat] = set()
        self._has_shares = False

    def has_work(self) -> bool:
        """Whether the decision would destroy anything of the keys that ``find`` has seen."""
        return self._has_shares or any(handed.seats <= self._taken for handed in self._messages)

    def find(self, sound: Sound, present: Sound) -> dict[str, tuple[str, ...]]:
        """By key ID, the digests that a decision about these keys names.

        Args:
            sound: all sound revisions of the keys.
            present: those of them that are in use.
        """
        own = {key_id: list_shares(revisions) for key_id, revisions in present.items()}
        going = stored_shares.find_twins(self._vault, () if self._retires else frozenset[str]().union(*own.values()))
        self._has_shares |= bool(going)
        named = {key_id: set(own.get(key_id, frozenset()) & going) for key_id in sound}
        replaced = self._replaced.find(sound, present)
        existing = stored_shares.find(self._vault, replaced) if self._retires else self._vault.exists(replaced)
        heirs = {path: {agent for some in each for agent in some.agents} for path, each in replaced.items()}
        able = find_stored(self._vault, frozenset().union(*heirs.values()), self._retires)
        for key_id, revisions in sound.items():
            handed = self._list_handed(revisions)
            for path in list_shares(revisions) & replaced.keys():
                if (path in existing or path in handed) and all(
                    each.are_enough(able.__contains__) for each in replaced[path]
                ):
                    named[key_id].update({path, *map(path_of, able & heirs[path])})
                    self._has_shares |= path in existing
            gone = {path for path in named[key_id] if path in replaced}
            self._taken.update(seat for item in revisions for seat in handed_messages.list_taken(item, gone))
        return {key_id: tuple(sorted({name_digest(path) for path in shares})) for key_id, shares in named.items()}

    def _list_handed(self, revisions: Iterable[Record]) -> set[str]:
        """The shares of those whose places somebody has handed over without the layer."""
        return {
            path_of(agent) for revision in revisions for agent in handed_messages.list_seated(revision, self._handed)
        }


def find_stored(vault: Vault, heirs: Set[RecordedAgent], retires: bool) -> set[RecordedAgent]:
    """The heirs whose shares are in the vault; to ``protect``, with the post-quantum layer."""
    stored = (stored_shares.find if retires else stored_shares.find_layered)(vault, map(path_of, heirs))
    return {heir for heir in heirs if path_of(heir) in stored}


def list_shares(revisions: Iterable[Record]) -> frozenset[str]:
    """Where the shares of these revisions are without the layer."""
    return frozenset(map(path_of, list_agents(revisions)))


def path_of(agent: RecordedAgent) -> str:
    """Where the agent's share is without the layer."""
    return paths.share(agent.agent_id, agent.share)


def name_digest(path: str) -> str:
    """By which a decision names a share."""
    return path.rsplit("/", 1)[1]
