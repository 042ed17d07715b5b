# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the old shares that other shares have replaced, and the successors who hold those.

A single agent's successor is recognized by the digest of the share's values, which a handover does not change. If a
whole group was replaced, all agents of the new group are successors, and a quorum of them is needed. An old share is no
longer needed once its successors can decrypt their shares. This file reports what the vault proves about that:

1. No revision in use lists the old share. Only a succession takes a revision out of use (successions.py).
2. A successor has signed a takeover of exactly the share that the revision in use lists, so they have decrypted it and
   compared it with the record. A forged revision therefore replaces no share.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._pki.statements.successors import compute_group_id
from ..._state.ledger import records, stored_shares
from ..._state.ledger.records import ValidRevisions, list_agents
from ..._state.vault.contract import Vault
from ..membership import handovers
from . import share_statements


@dataclass(frozen=True)
class ShareSuccessors:
    """The successors of an old share in one revision in use, and how many of them must be able to decrypt theirs."""

    agents: tuple[RecordedAgent, ...]
    needed: int

    def are_enough(self, eligible: Set[RecordedAgent]) -> bool:
        """Return whether ``eligible`` has enough of the new recovery agents who replace an old secret share's holder.

        That is the successor of a single agent, or a quorum if the whole group was replaced.
        """
        return sum(agent in eligible for agent in self.agents) >= self.needed


def have_enough_successors(successor_sets: Iterable[ShareSuccessors], eligible: Set[RecordedAgent]) -> bool:
    """Return whether ``eligible`` has enough of the new recovery agents who replace the holder of an old secret share.

    Each item of ``successor_sets`` has these agents, and how many of them are needed, for one current version of the
    key's archive record. All items must be satisfied.
    """
    return all(successors.are_enough(eligible) for successors in successor_sets)


def collect_successors(successor_sets: Iterable[ShareSuccessors]) -> set[RecordedAgent]:
    """Return all recovery agents whose key shares replace an old share in any current archive record."""
    agents: set[RecordedAgent] = set()
    for successors in successor_sets:
        agents.update(successors.agents)
    return agents


class ReplacedShares:
    """Finds the shares of former agents that successors have replaced. Each agent's takeovers are read only once."""

    def __init__(self, vault: Vault) -> None:
        """Prepare to search the vault for former recovery agents' secret shares that new agents have taken over."""
        self._vault = vault
        self._accepted_cache: dict[tuple[str, str, bytes], frozenset[tuple[str, str]]] = {}

    def find(self, valid: Mapping[str, Sequence[Record]], in_use: ValidRevisions) -> dict[str, list[ShareSuccessors]]:
        """Find the secret shares of former recovery agents that new agents' shares have replaced.

        Return a list by the vault path of each old share. For each current version of the key's archive record, it has
        the new agents and how many of them are needed to do without the old share.

        Args:
            valid: All valid versions of some keys' archive records, by key ID.
            in_use: The versions that no later change of agents has replaced.
        """
        replaced: dict[str, list[ShareSuccessors]] = {}
        for key_id, revisions in valid.items():
            replaced.update(self._find_for_key(key_id, revisions, in_use.get(key_id, [])))
        return replaced

    def _find_for_key(
        self, key_id: str, valid: Sequence[Record], in_use: Sequence[Record]
    ) -> dict[str, list[ShareSuccessors]]:
        """Return, by the vault path of each former agent's share of one key, the agents whose shares replace it.

        ``valid`` has all valid revisions of the key's archive record, and ``in_use`` those that are not superseded.
        """
        shares_in_use = {agent.share for agent in records.list_agents(in_use)}
        predecessor_ids = _list_predecessor_ids(valid)
        replaced = {}
        for revision in valid:
            if revision in in_use:
                continue
            for old_group in revision.groups:
                current_groups = _find_current_groups(revision, old_group, in_use)
                for agent in old_group.agents:
                    if agent.share in shares_in_use or not current_groups:
                        continue
                    successor_sets = []
                    for group in current_groups:
                        successor_sets.append(self._find_successors(key_id, agent, group, predecessor_ids))
                    if all(len(successors.agents) >= successors.needed for successors in successor_sets):
                        replaced[paths.share(agent.agent_id, agent.share)] = successor_sets
        return replaced

    def _find_successors(
        self, key_id: str, old: RecordedAgent, group: RecordedGroup, predecessor_ids: Iterable[str]
    ) -> ShareSuccessors:
        """Return the agents of a current recovery group who have accepted key shares that replace the ``old`` agent's.

        ``predecessor_ids`` has the IDs of the agents and recovery groups that their signed confirmations may refer to.
        """
        candidates: Sequence[RecordedAgent] = [
            agent for agent in group.agents if agent.share_digest == old.share_digest
        ]
        needed = len(candidates)
        if not candidates:  # the whole group has new shares
            candidates = group.agents
            needed = group.threshold
        successors = tuple(agent for agent in candidates if self._has_accepted_share(key_id, agent, predecessor_ids))
        return ShareSuccessors(successors, needed)

    def _has_accepted_share(self, key_id: str, successor: RecordedAgent, predecessor_ids: Iterable[str]) -> bool:
        """Return whether a new recovery agent has signed a confirmation that they received their share of this key.

        The confirmation must refer to one of the agents or recovery groups in ``predecessor_ids``.
        """
        for predecessor_id in predecessor_ids:
            if (key_id, successor.share) in self._read_accepted_shares(predecessor_id, successor):
                return True
        return False

    def _read_accepted_shares(self, predecessor_id: str, successor: RecordedAgent) -> frozenset[tuple[str, str]]:
        """Return the key ID and digest of each key share whose receipt a new recovery agent has confirmed.

        ``predecessor_id`` is the ID of the agent whom they replace, or of the new recovery group that they join.
        """
        cache_key = (predecessor_id, successor.agent_id, successor.signing_certificate)
        if cache_key not in self._accepted_cache:
            shares = handovers.walk_accepted_shares(
                self._vault, predecessor_id, successor, paths.takeover, paths.succession
            )
            self._accepted_cache[cache_key] = frozenset((share.key_id, share.share) for share in shares)
        return self._accepted_cache[cache_key]


def _find_current_groups(revision: Record, old_group: RecordedGroup, in_use: Iterable[Record]) -> list[RecordedGroup]:
    """Return the current versions of a recovery group whose agents have changed.

    ``old_group`` is from the outdated archive record ``revision``, and ``in_use`` has the key's current records. A
    group in them matches if it protects the same encrypted copy of the key, and has the same name and key-encryption
    key.
    """
    groups = []
    for current in in_use:
        if current.sealed_key != revision.sealed_key:
            continue
        for group in current.groups:
            if (group.name, group.kek_id) == (old_group.name, old_group.kek_id):
                groups.append(group)
    return groups


def _list_predecessor_ids(revisions: Iterable[Record]) -> set[str]:
    """Return the IDs of all recovery agents and recovery groups in these archive records.

    A new agent's signed confirmation of received key shares may refer to any of them.
    """
    predecessor_ids: set[str] = set()
    for revision in revisions:
        for group in revision.groups:
            agent_ids = [agent.agent_id for agent in group.agents]
            predecessor_ids.update(agent_ids)
            predecessor_ids.add(compute_group_id(group.name, group.threshold, agent_ids))
    return predecessor_ids


class DecisionShares:
    """Selects the shares that a decision to ``protect`` or ``retire`` names: those to destroy, and their replacements.

    Each agent's machine decrypts that agent's named shares before it approves. old_shares.py carries out the decision.
    """

    def __init__(self, vault: Vault, purpose: str = "protect", departed: Set[RecordedAgent] = frozenset()) -> None:
        """Prepare to select the old key shares for a decision to destroy them.

        The purpose ``protect`` selects shares that lack post-quantum encryption, and ``retire`` selects the replaced
        shares of former agents. The ``departed`` agents will never confirm their shares, which so replace no others.
        """
        self._departed = departed
        self._vault = vault
        self._is_retiring = purpose == "retire"
        self._replaced = ReplacedShares(vault)
        self._statements = share_statements.read(vault, self._is_retiring).values()
        #: The recorded agents and groups for whose replacement a statement still contains shares.
        self._members_in_statements: set[share_statements.MemberRef] = set()
        for statement in self._statements:
            self._members_in_statements.update(statement.members)
        #: The recorded agents and groups whose replaced shares the decision names.
        self._replaced_members: set[share_statements.MemberRef] = set()
        self._has_shares_to_destroy = False

    def would_destroy_anything(self) -> bool:
        """Return whether there is anything to destroy for the keys that were passed to ``find``.

        That is an old key share, or a signed transfer of shares between agents that is no longer needed.
        """
        return self._has_shares_to_destroy or any(
            statement.members <= self._replaced_members for statement in self._statements
        )

    def find(self, valid: ValidRevisions, in_use: ValidRevisions) -> dict[str, tuple[str, ...]]:
        """Return, by key ID, the digests of the old key shares to destroy and of the shares that replace them.

        The decision on which the recovery agents vote lists these digests.

        Args:
            valid: All valid versions of the keys' archive records, by key ID.
            in_use: The versions that no later change of agents has replaced.
        """
        named_paths = self._find_duplicates(valid, in_use)

        replaced = self._replaced.find(valid, in_use)
        # To retire, a replaced share counts with or without the post-quantum layer; to protect, only without it.
        existing = stored_shares.find(self._vault, replaced) if self._is_retiring else self._vault.exists(replaced)
        successors: set[RecordedAgent] = set()
        for successor_sets in replaced.values():
            successors |= collect_successors(successor_sets)
        successors.difference_update(self._departed)
        holders = find_successors_with_shares(self._vault, successors, allow_unlayered=self._is_retiring)

        digests = {}
        for key_id, revisions in valid.items():
            named = named_paths[key_id]
            in_statements = self._list_shares_with_statements(revisions)
            for path in list_share_paths(revisions) & replaced.keys():
                if path not in existing and path not in in_statements:
                    continue
                if not have_enough_successors(replaced[path], holders):
                    continue
                named.add(path)
                for successor in holders & collect_successors(replaced[path]):
                    named.add(get_share_path(successor))
                if path in existing:
                    self._has_shares_to_destroy = True

            paths_to_destroy = {path for path in named if path in replaced}
            for revision in revisions:
                self._replaced_members.update(share_statements.iter_replaced_members(revision, paths_to_destroy))
            digests[key_id] = tuple(sorted({get_share_digest(path) for path in named}))
        return digests

    def _find_duplicates(self, key_ids: Iterable[str], in_use: ValidRevisions) -> dict[str, set[str]]:
        """Return, by key ID, the paths of current key shares that exist both with and without post-quantum encryption.

        The sets are empty if only former agents' shares are to be destroyed (the purpose ``retire``).
        """
        paths_by_key = {key_id: list_share_paths(revisions) for key_id, revisions in in_use.items()}
        candidates: set[str] = set()
        if not self._is_retiring:
            for share_paths in paths_by_key.values():
                candidates.update(share_paths)
        candidates.difference_update(get_share_path(agent) for agent in self._departed)

        duplicates = stored_shares.find_stored_in_both_forms(self._vault, candidates)
        if duplicates:
            self._has_shares_to_destroy = True
        return {key_id: set(paths_by_key.get(key_id, frozenset()) & duplicates) for key_id in key_ids}

    def _list_shares_with_statements(self, revisions: Iterable[Record]) -> set[str]:
        """Return the vault paths of former agents' key shares whose transfer to a successor is still stored.

        A transfer counts if one of its signed statements in the vault contains encrypted shares.
        """
        share_paths = set()
        for revision in revisions:
            for agent in share_statements.iter_referenced_agents(revision, self._members_in_statements):
                share_paths.add(get_share_path(agent))
        return share_paths


def find_successors_with_shares(
    vault: Vault, successors: Set[RecordedAgent], allow_unlayered: bool
) -> set[RecordedAgent]:
    """Return the new recovery agents whose key shares are stored in the vault with post-quantum encryption.

    With ``allow_unlayered``, shares without post-quantum encryption count too.
    """
    share_paths = [get_share_path(agent) for agent in successors]
    find_shares = stored_shares.find if allow_unlayered else stored_shares.find_layered
    stored = find_shares(vault, share_paths)
    return {agent for agent in successors if get_share_path(agent) in stored}


def list_share_paths(revisions: Iterable[Record]) -> frozenset[str]:
    """Return the vault paths that the key shares in these archive records have without post-quantum encryption."""
    return frozenset(get_share_path(agent) for agent in list_agents(revisions))


def get_share_path(agent: RecordedAgent) -> str:
    """Return the vault path that a recovery agent's key share has without post-quantum encryption."""
    return paths.share(agent.agent_id, agent.share)


def get_share_digest(path: str) -> str:
    """Return the digest of an encrypted key share, which is the last component of its vault path."""
    return path.rsplit("/", 1)[1]
