# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide when the shares of obsolete archives may be destroyed (docs/threat-model.md, "Retiring a revision").

The archive's own agents cannot decide this, because too many of them are lost. Instead, all of this must be true:

1. The archive is currently obsolete (obsolete_archives.py).
2. In every group of the new revision, a quorum of the current agents has approved a decision that names their shares.
   An agent's machine signs only after it has decrypted these shares.
3. The waiting period is over (retirement_waits.py). Alternatively, no old agent has objected, and in every revision in
   use, all old agents who are not lost, and at least one, have approved.

A record is an unauthenticated claim, so an object that another revision refers to is never destroyed.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field

from ....module_utils._base.formats.record import Record, RecordedAgent, RecordedGroup
from ....module_utils._pki.statements.decision_statement import RETIRE_REVISION, Decision, Target
from ....module_utils._pki.statements.quorum import Poll, has_voted, would_reach_quorum
from ..._state.ledger import decisions, records, retired_revisions, retirement_waits, stored_shares
from ..._state.ledger.retirement_waits import WaitingPeriod
from ..._state.vault.contract import Vault
from ..membership.roster import Roster
from . import share_statements
from .obsolete_archives import ObsoleteArchive, list_current_agents

REASON = "destroy the shares of a group that has lost its quorum; the keys were archived again"


@dataclass(frozen=True)
class RevisionRetirement:
    """The progress of one decision to destroy the shares of archives whose agents have lost their quorum.

    Attributes:
        decision_id: None if the decision is yet to be created.
        verifiers: The new agents who must still decrypt their shares and approve; empty once rule 2 is met.
        unanswered: The old agents, lost or not, who have not approved.
        is_unanimous: Whether the alternative in rule 3 is met, apart from objections.
    """

    archives: tuple[ObsoleteArchive, ...] = field(repr=False)
    decision_id: str | None = None
    verifiers: tuple[RecordedAgent, ...] = ()
    unanswered: tuple[RecordedAgent, ...] = ()
    is_unanimous: bool = False
    wait: WaitingPeriod = field(default_factory=WaitingPeriod)

    @property
    def key_ids(self) -> list[str]:
        """The sorted IDs of the keys whose obsolete shares are to be destroyed."""
        return sorted({archive.key_id for archive in self.archives})

    @property
    def is_verified(self) -> bool:
        """Whether a quorum of the new agents has decrypted their key shares and approved destroying the old ones."""
        return self.decision_id is not None and not self.verifiers

    @property
    def is_due(self) -> bool:
        """Whether the obsolete key shares may be destroyed now.

        The new agents must have approved. In addition, the waiting period must be over, or the remaining old agents
        must all have approved without any objection.
        """
        if not self.is_verified:
            return False
        return self.wait.is_over or (self.is_unanimous and self.wait.objection is None)

    @property
    def is_waiting(self) -> bool:
        """Whether only the waiting period still prevents the destruction of the obsolete shares."""
        return self.is_verified and self.wait.end is not None and not self.is_due

    def list_former_names(self, roster: Roster) -> list[str]:
        """Return the names of the agents with obsolete key shares who are lost, or no longer in the inventory."""
        names = set()
        for archive in self.archives:
            for group_name, agent in archive.list_old_agents():
                if roster.find(agent) is None or roster.is_lost(group_name, agent):
                    names.add(agent.name)
        return sorted(names)

    def build_targets(self) -> list[Target]:
        """List the archived keys for a decision to destroy the secret shares of their old encrypted copies.

        Each key was archived again after too many of its recovery agents were lost. Its entry has its ID and owner, the
        digests of its old copies, and those of the shares of its new copy.

        The number of legal holds is given as 0. Holds do not apply, because the keys stay archived.
        """
        digests: dict[str, set[str]] = {}
        owners = {}
        for archive in self.archives:
            named = digests.setdefault(archive.key_id, set())
            named.add(archive.sealed_key)
            for agent in records.list_agents([archive.replacement]):
                named.add(agent.share)
            owners[archive.key_id] = archive.replacement.key_owner

        targets = []
        for key_id, named in digests.items():
            targets.append(Target(key_id, owners[key_id], tuple(sorted(named)), holds=0))
        return targets


@dataclass(frozen=True)
class _OpenDecision:
    """A decision that is neither expired nor closed. ``named_digests`` has the digests that it names, by key ID."""

    decision_id: str
    decision: Decision
    named_digests: Mapping[str, Set[str]]


def read(vault: Vault, archives: Sequence[ObsoleteArchive], roster: Roster) -> list[RevisionRetirement]:
    """Return the progress of the recovery agents' votes on destroying the secret shares of old copies of keys.

    ``archives`` are encrypted copies of keys that were archived again after too many agents were lost. ``roster`` has
    the agents in the inventory. Each copy is assigned to the oldest open decision that lists it. Copies without a
    decision are returned last, grouped by their agents and with a ``decision_id`` of None.
    """
    if not archives:
        return []
    open_decisions = _read_open_decisions(vault)
    covered: dict[str, list[ObsoleteArchive]] = {}
    uncovered: dict[frozenset[str], list[ObsoleteArchive]] = {}
    for archive in archives:
        covering = _find_covering_decision(open_decisions, archive, roster)
        if covering:
            covered.setdefault(covering.decision_id, []).append(archive)
        else:
            # One decision for each set of agents, so that no group waits for another.
            agents = records.list_agents([*archive.in_use, archive.replacement])
            agent_ids = frozenset(agent.agent_id for agent in agents)
            uncovered.setdefault(agent_ids, []).append(archive)

    retirements = []
    for decision in open_decisions:
        if decision.decision_id in covered:
            retirements.append(_read_progress(vault, decision, covered[decision.decision_id], roster))
    for undecided_archives in uncovered.values():
        retirements.append(RevisionRetirement(tuple(undecided_archives)))
    return retirements


def _find_covering_decision(
    open_decisions: Iterable[_OpenDecision], archive: ObsoleteArchive, roster: Roster
) -> _OpenDecision | None:
    """Return the first open decision to destroy the secret shares of an old encrypted copy of a key, or None.

    The key was archived again. The decision must also list enough shares of the new copy to recover it, held by
    recovery agents who are in the inventory (``roster``).
    """
    for decision in open_decisions:
        if _covers(decision, archive, roster):
            return decision
    return None


def _read_open_decisions(vault: Vault) -> list[_OpenDecision]:
    """Return the decisions to destroy obsolete key shares that are neither expired nor closed, oldest first."""
    found = []
    for decision_id, decision, named in decisions.iterate_unexpired(vault, RETIRE_REVISION):
        if not retirement_waits.is_closed(vault, decision_id):
            found.append(_OpenDecision(decision_id, decision, named))
    return sorted(found, key=lambda open_decision: open_decision.decision.created)


def _covers(decision: _OpenDecision, archive: ObsoleteArchive, roster: Roster) -> bool:
    """Return whether a decision to destroy secret shares applies to an old copy of a key that was archived again.

    It must list that copy. For each recovery group of the new copy, it must also list the shares of a quorum of agents
    who are in the inventory (``roster``).
    """
    named = decision.named_digests.get(archive.key_id, frozenset())
    if archive.sealed_key not in named:
        return False
    return all(
        would_reach_quorum(group, _list_agents_with_named_shares(group, named, roster))
        for group in archive.replacement.groups
    )


def _list_agents_with_named_shares(
    group: RecordedGroup, named_digests: Set[str], roster: Roster
) -> list[RecordedAgent]:
    """Return a recovery group's current agents whose encrypted key shares have one of these digests."""
    return [agent for agent in list_current_agents(group, roster) if agent.share in named_digests]


def _read_progress(
    vault: Vault, decision: _OpenDecision, archives: Sequence[ObsoleteArchive], roster: Roster
) -> RevisionRetirement:
    """Return who must still approve a decision to destroy obsolete key shares, and the state of its waiting period."""
    revisions: list[Record] = []
    old_revisions: list[Record] = []
    for archive in archives:
        old_revisions.extend(archive.in_use)
        revisions.extend(archive.in_use)
        revisions.append(archive.replacement)
    poll = decisions.read_poll(vault, decision.decision_id, decision.decision, {"": revisions})

    verifiers: dict[str, RecordedAgent] = {}
    unanswered: dict[tuple[str, bytes], RecordedAgent] = {}
    for archive in archives:
        for group in archive.replacement.groups:  # 2
            named = _list_agents_with_named_shares(group, decision.named_digests[archive.key_id], roster)
            voted = [agent for agent in named if has_voted(agent, poll)]
            if would_reach_quorum(group, voted):
                continue
            for agent in named:
                if agent not in voted:
                    verifiers[agent.agent_id] = agent
        for _group_name, agent in archive.list_old_agents():
            if not has_voted(agent, poll):
                unanswered[agent.agent_id, agent.signing_certificate] = agent

    # Each revision is evaluated separately, or the agents of a forged one could replace those of the genuine one.
    is_unanimous = all(_is_unanimous(revision, poll, roster) for revision in old_revisions)  # 3
    return RevisionRetirement(
        archives=tuple(archives),
        decision_id=decision.decision_id,
        verifiers=tuple(verifiers.values()),
        unanswered=tuple(unanswered.values()),
        is_unanimous=is_unanimous,
        wait=retirement_waits.read(vault, decision.decision_id),
    )


def _is_unanimous(revision: Record, poll: Poll, roster: Roster) -> bool:
    """Return whether all agents in an archive record who are not reported as lost, and at least one, have approved."""
    remaining = []
    for group in revision.groups:
        for agent in group.agents:
            if not roster.is_reported_lost(group.name, agent):
                remaining.append(agent)
    return bool(remaining) and all(has_voted(agent, poll) for agent in remaining)


def list_revisions(retirement: RevisionRetirement) -> list[Record]:
    """Return the archive records of the old encrypted copies of keys whose secret shares a decision would destroy."""
    revisions: list[Record] = []
    for archive in retirement.archives:
        revisions.extend(archive.revisions)
    return revisions


def find_objects_to_destroy(vault: Vault, retirement: RevisionRetirement, all_revisions: Iterable[Record]) -> list[str]:
    """Return the vault paths to delete in order to destroy the secret shares of old copies of archived keys.

    ``retirement`` names these copies. The paths are those of the shares, and of the messages that passed them between
    recovery agents and contain no share that is still needed. A share is left out if any other archive record in
    ``all_revisions`` refers to it.
    """
    retiring = list_revisions(retirement)
    numbers = {(revision.key_id, revision.number) for revision in retiring}
    others = (revision for revision in all_revisions if (revision.key_id, revision.number) not in numbers)
    shares = retired_revisions.list_share_paths(retiring) - retired_revisions.list_share_paths(others)

    statement_paths = share_statements.list_obsolete(vault, retiring)
    share_paths = vault.exists(stored_shares.include_layered_paths(shares))
    return statement_paths + sorted(share_paths)
