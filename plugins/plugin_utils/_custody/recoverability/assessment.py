# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether an archived key can be recovered today. Only ``assess`` decides this; it uses no I/O and no clock.

A key is recoverable if it has a revision that is not frozen, whose sealed key is in the vault, and in one of whose
groups ``threshold`` agents can approve. An agent can approve if their share is in the vault, the current inventory
lists the same encryption and signing keys, they are not reported lost, and their last proof did not fail. Names of
agents are never compared.

These are the conditions of a real recovery (_pki/statements/quorum.py), which accepts superseded revisions and expired
certificates.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats import paths
from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._pki.disks import locations
from ..._state.ledger.freeze_standing import FrozenKey
from ..escrow.deposits import Deposit
from ..membership.roster import Agent, Roster

# The reasons why a key is not recoverable.
DESTROYED = "destroyed"
APPROVED_FOR_DESTRUCTION = "condemned"  # its destruction was approved and has begun
FROZEN = "frozen"
DAMAGED = "damaged"
NO_QUORUM = "no_quorum"

# The reasons why a recoverable key is at risk.
NO_MARGIN = "no_margin"  # losing one more agent would lose the quorum
UNPROVEN = "unproven"  # less than a quorum has a current proof

# The states of a key in an escrow deposit.
CURRENT = "current"  # the deposit has the newest revision
OUTDATED = "outdated"  # the deposit has an older revision
UNUSABLE = "unusable"  # the current escrow agents cannot decrypt it
ABSENT = "absent"  # the deposit does not have the key


@dataclass(frozen=True, slots=True)
class ArchivedKey:
    """The state of one key in the vault.

    Attributes:
        revisions: The valid revisions, oldest first. There may be none.
        missing: The paths of the revisions' sealed keys and shares that are absent or damaged.
        holds: The reasons of the holds that are in force.
        destruction_decision_id: The ID of the decision under which the key's destruction has begun, if that is
            unfinished.
        new_host: The host that has the key now, if the host in its records was renamed.
        is_host_retired: Whether the key is without a host because its hosts were retired.
        write_off: The reason of the key's write-off, which counts only while the key cannot be recovered.
        superseded: The numbers of the superseded revisions. They are read only if the key depends on former agents.
        was_frozen: Whether the key has ever been frozen, even if a quorum has unfrozen it.
    """

    key_id: str
    revisions: tuple[Record, ...]
    missing: frozenset[str] = frozenset()
    freeze: FrozenKey | None = None
    holds: tuple[str, ...] = ()
    is_destroyed: bool = False
    destruction_decision_id: str | None = None
    new_host: str | None = None
    write_off: str | None = None
    superseded: frozenset[int] = frozenset()
    is_host_retired: bool = False
    was_frozen: bool = False

    @property
    def disk_record(self) -> Record | None:
        """The record that names the key's volume and host, or None if it is not a disk key."""
        if self.revisions and locations.is_disk(self.revisions[0].place):
            return self.revisions[0]
        return None

    def is_host_missing(self, hosts: Collection[str]) -> bool:
        """Return whether the key's host has left the inventory without being retired."""
        return self.is_without_host(hosts) and not self.is_host_retired

    def is_without_host(self, hosts: Collection[str]) -> bool:
        """Return whether the key is still archived but belongs to none of these hosts."""
        if self.is_destroyed or self.new_host or not self.revisions:
            return False
        return all(revision.host not in hosts for revision in self.revisions)


@dataclass(frozen=True, slots=True)
class Route:
    """One way to recover a key: one recovery group of one revision.

    Attributes:
        holders: The current agents who can approve.
        proven: The holders who have a current proof.
        former: The names of agents who are no longer in the inventory, and whose shares are in the vault.
        reachable: The former agents who are not reported lost, and so could still hand over their shares.
        stored_share_count: The number of the group's shares in the vault.
        is_superseded: Whether the revision is known to be superseded, so that no handover starts from it.
    """

    revision: Record = field(repr=False)
    group: RecordedGroup = field(repr=False)
    holders: tuple[Agent, ...]
    proven: tuple[Agent, ...]
    former: tuple[str, ...]
    reachable: tuple[str, ...]
    stored_share_count: int
    is_superseded: bool = False

    @property
    def margin(self) -> int:
        """The number of agents that the recovery group can lose without losing its quorum; negative if it has none."""
        return len(self.holders) - self.group.threshold

    @property
    def can_reach_quorum(self) -> bool:
        """Whether the current agents have a quorum, or would have one if former agents handed over their shares."""
        return self.margin + len(self.reachable) >= 0

    @property
    def risks(self) -> tuple[str, ...]:
        """The reasons why a recovery group may soon be unable to recover a key.

        ``NO_MARGIN`` means that it cannot lose another agent. ``UNPROVEN`` means that too few agents have recently
        proven that they can decrypt their secret shares.
        """
        risks = []
        if self.margin <= 0:
            risks.append(NO_MARGIN)
        if len(self.proven) < self.group.threshold:
            risks.append(UNPROVEN)
        return tuple(risks)


@dataclass(frozen=True, slots=True)
class Recoverability:
    """The assessment of one archived key.

    Attributes:
        obstacle: The reason why the key is not recoverable, or None.
        routes: The ways to recover the key that no freeze blocks, best first.
        former_quorum: The names of former agents who can decrypt the key without any current agent.
        deposits: By escrow group, the key's state in the last deposit for which that group has sent a receipt.
        is_written_off: Whether the key cannot be recovered and an operator has accepted that.
    """

    key: ArchivedKey
    obstacle: str | None
    routes: tuple[Route, ...]
    former_quorum: tuple[str, ...]
    deposits: Mapping[str, str]
    is_written_off: bool = False

    @property
    def is_recoverable(self) -> bool:
        """Whether the current recovery agents can recover the key."""
        return self.obstacle is None

    @property
    def needs_attention(self) -> bool:
        """Whether the key is unrecoverable, although it was not destroyed and no operator has accepted its loss."""
        return not (self.is_recoverable or self.key.is_destroyed or self.is_written_off)

    @property
    def former_approvers(self) -> tuple[str, ...]:
        """The former agents whose approval of a recovery is the only way to save the key.

        They have handed over their shares, but their successors have no quorum, and the old shares still exist.
        """
        if self.obstacle != NO_QUORUM:
            return ()
        best = self.routes[0]
        return best.reachable if best.is_superseded and best.can_reach_quorum else ()

    @property
    def risks(self) -> tuple[str, ...]:
        """The reasons why a recoverable key is at risk; empty for an unrecoverable key."""
        return () if self.obstacle else self.routes[0].risks


def assess(key: ArchivedKey, roster: Roster, deposits: Sequence[Deposit] = ()) -> Recoverability:
    """Evaluate whether the recovery agents in the inventory (``roster``) can recover an archived key.

    The result also has the key's state in ``deposits``, the copies of the archive that escrow agencies hold.
    """
    if key.is_destroyed:
        return Recoverability(key, DESTROYED, (), (), {})
    if key.destruction_decision_id:
        return Recoverability(key, APPROVED_FOR_DESTRUCTION, (), (), {})

    routes = list(_list_routes(key, roster))
    usable = [route for route in routes if key.freeze is None or route.revision.number in key.freeze.lifted_for]
    if len(usable) > 1:
        usable.sort(key=_rank_route, reverse=True)

    # Frozen routes count here, because a freeze does not stop people who have a copy of the vault.
    former_quorum: set[str] = set()
    for route in routes:
        if len(route.former) >= route.group.threshold:
            former_quorum.update(route.former)

    deposit_states = {}
    for deposit in deposits:
        escrow_routes = [route for route in routes if route.group.name == deposit.group]
        if escrow_routes:
            deposit_states[deposit.group] = _evaluate_deposit_state(deposit, escrow_routes, roster)

    obstacle = _find_obstacle(key, routes, usable)
    is_written_off = key.write_off is not None and is_beyond_recovery(key, roster)
    return Recoverability(key, obstacle, tuple(usable), tuple(sorted(former_quorum)), deposit_states, is_written_off)


def is_beyond_recovery(key: ArchivedKey, roster: Roster) -> bool:
    """Return whether an archived key would stay unrecoverable even with all available help.

    That is, even if any block on its recovery were lifted, and former agents transferred their shares to current ones.

    A key that is destroyed or approved for destruction does not count.
    """
    if key.is_destroyed or key.destruction_decision_id:
        return False
    return not any(route.can_reach_quorum for route in _list_routes(key, roster))


def _list_routes(key: ArchivedKey, roster: Roster) -> Iterator[Route]:
    """Yield each possible way to recover an archived key: a recovery group with its available agents and shares.

    All revisions of the key's archive record are considered, if their encrypted copy of the key is intact.
    """
    for revision in key.revisions:
        if paths.sealed_key(revision.sealed_key) in key.missing:
            continue

        for group in revision.groups:
            stored = 0
            holders: dict[str, Agent] = {}  # by signing key, so that one person has one vote
            former = []
            reachable = []
            for recorded in group.agents:
                if paths.share(recorded.agent_id, recorded.share) in key.missing:
                    continue
                stored += 1

                agent = roster.find(recorded)
                if agent and agent.can_approve:
                    holders[agent.signer_id] = agent
                if recorded.agent_id not in roster.agent_ids:
                    former.append(recorded.name)
                    if not roster.is_lost(group.name, recorded):
                        reachable.append(recorded.name)

            proven = tuple(holder for holder in holders.values() if holder.is_proven)
            yield Route(
                revision,
                group,
                holders=tuple(holders.values()),
                proven=proven,
                former=tuple(former),
                reachable=tuple(reachable),
                stored_share_count=stored,
                is_superseded=revision.number in key.superseded,
            )


def _rank_route(route: Route) -> tuple[int, ...]:
    """Return a sort key that is greatest for the recovery group that can most reliably recover an archived key."""
    has_quorum = route.margin >= 0
    has_enough_shares = route.stored_share_count >= route.group.threshold
    return (
        has_quorum,
        has_enough_shares,
        route.can_reach_quorum,
        not route.is_superseded,
        -len(route.risks),
        route.margin,
        route.revision.number,
    )


def _find_obstacle(key: ArchivedKey, routes: Sequence[Route], usable: Sequence[Route]) -> str | None:
    """Return why an archived key is not recoverable, or None.

    ``routes`` has the recovery groups that hold its shares. ``usable`` has those for which recovery is not blocked, the
    most reliable first.
    """
    if usable and usable[0].margin >= 0:
        return None
    if all(route.stored_share_count < route.group.threshold for route in routes):
        return DAMAGED
    return FROZEN if key.freeze else NO_QUORUM


def _evaluate_deposit_state(deposit: Deposit, routes: Sequence[Route], roster: Roster) -> str:
    """Return the state of one key in an escrow agency's copy of the key archive (``deposit``).

    It is ``absent`` if the copy lacks the key, ``unusable`` if too few of the agency's current agents can decrypt it,
    ``outdated`` if the key's archive record has changed since, and otherwise ``current``.

    Args:
        routes: The agency's recovery group in each version of the key's archive record, oldest first.
        roster: The recovery agents in the inventory.
    """
    last_number = deposit.find_last_revision([route.revision for route in routes])
    deposited = [route for route in routes if route.revision.number <= last_number]
    if not deposited:
        return ABSENT

    for route in deposited:
        # The deposit has its own copies of the shares, and only the agency's agents use it.
        signer_ids = set()
        for recorded in route.group.agents:
            agent = roster.find(recorded)
            if agent and agent.can_approve and deposit.group in agent.groups:
                signer_ids.add(agent.signer_id)
        if len(signer_ids) >= route.group.threshold:
            return CURRENT if len(deposited) == len(routes) else OUTDATED
    return UNUSABLE
