# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Would this key come back today? ``assess`` is the only answer; it reads nothing and has no clock.

A key is recoverable when one revision is not frozen, its sealed key is in the vault, and ``threshold`` agents of one of
its groups can approve. An agent can approve when their share is in the vault, today's inventory lists the same
encryption and signing keys, they are not reported lost, and their last proof did not fail. Names are never compared.

These are the conditions of a real recovery (_statements/quorum.py), which accepts superseded revisions and expired
certificates.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.freezes import Frozen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._escrow.deposits import Deposit
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Agent, Roster

# The reasons why a key is not recoverable.
DESTROYED = "destroyed"
CONDEMNED = "condemned"  # its destruction was approved and has begun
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
    """What the vault has about one key.

    Attributes:
        revisions: the valid ones, oldest first; empty if there is none.
        missing: paths of sealed keys and shares that these name, and that are absent or damaged.
        holds: reasons of the holds that are in force.
        condemned_by: the decision by which its destruction has begun, if that is not finished.
        new_host: the host that has it now, if that of its records was renamed.
        write_off: the reason of its write-off, which counts only while nobody can recover it.
    """

    key_id: str
    revisions: tuple[Record, ...]
    missing: frozenset[str] = frozenset()
    freeze: Frozen | None = None
    holds: tuple[str, ...] = ()
    is_destroyed: bool = False
    condemned_by: str | None = None
    new_host: str | None = None
    write_off: str | None = None

    def is_without_host(self, hosts: Collection[str]) -> bool:
        """Whether it is still archived, and from none of these hosts."""
        if self.is_destroyed or self.new_host or not self.revisions:
            return False
        return all(revision.host not in hosts for revision in self.revisions)


@dataclass(frozen=True, slots=True)
class Route:
    """One way to recover a key: one group of one revision.

    Attributes:
        holders: today's agents who can approve.
        proven: those of them with a current proof.
        former: names of agents who are no longer in the inventory, and whose shares are in the vault.
        reachable: those of ``former`` who are not reported lost, and so could still hand their shares over.
        stored: number of the group's shares in the vault.
    """

    revision: Record = field(repr=False)
    group: RecordedGroup = field(repr=False)
    holders: tuple[Agent, ...]
    proven: tuple[Agent, ...]
    former: tuple[str, ...]
    reachable: tuple[str, ...]
    stored: int

    @property
    def margin(self) -> int:
        """How many more agents can be lost; negative if there is no quorum."""
        return len(self.holders) - self.group.threshold

    @property
    def can_reach_quorum(self) -> bool:
        """Return whether today's agents have a quorum, or would have one after a handover."""
        return self.margin + len(self.reachable) >= 0

    @property
    def risks(self) -> tuple[str, ...]:
        """NO_MARGIN and UNPROVEN, where they apply."""
        risks = []
        if self.margin <= 0:
            risks.append(NO_MARGIN)
        if len(self.proven) < self.group.threshold:
            risks.append(UNPROVEN)
        return tuple(risks)


@dataclass(frozen=True, slots=True)
class Recoverability:
    """The answer for one key.

    Attributes:
        obstacle: why it is not recoverable, or None.
        routes: those that no freeze blocks, the best first.
        former_quorum: names of former agents who can decrypt it without any of today's.
        deposits: by escrow group, its state in the last deposit for which that group has sent a receipt.
        is_written_off: nobody can recover it, and an operator has accepted that.
    """

    key: ArchivedKey
    obstacle: str | None
    routes: tuple[Route, ...]
    former_quorum: tuple[str, ...]
    deposits: Mapping[str, str]
    is_written_off: bool = False

    @property
    def is_recoverable(self) -> bool:
        """Whether today's agents can recover it."""
        return self.obstacle is None

    @property
    def needs_attention(self) -> bool:
        """Return whether it should be recoverable and is not."""
        return not (self.is_recoverable or self.key.is_destroyed or self.is_written_off)

    @property
    def risks(self) -> tuple[str, ...]:
        """Why a recoverable key is at risk."""
        return () if self.obstacle else self.routes[0].risks


def assess(key: ArchivedKey, roster: Roster, deposits: Sequence[Deposit] = ()) -> Recoverability:
    """Evaluate one key against today's agents."""
    if key.is_destroyed:
        return Recoverability(key, DESTROYED, (), (), {})
    if key.condemned_by:
        return Recoverability(key, CONDEMNED, (), (), {})

    routes = list(_list_routes(key, roster))
    usable = [route for route in routes if key.freeze is None or route.revision.number in key.freeze.lifted_for]
    if len(usable) > 1:
        usable.sort(key=_rank, reverse=True)

    # Frozen routes count here, because a freeze does not stop people who have a copy of the vault.
    former_quorum: set[str] = set()
    for route in routes:
        if len(route.former) >= route.group.threshold:
            former_quorum.update(route.former)

    deposit_states = {}
    for deposit in deposits:
        escrow_routes = [route for route in routes if route.group.name == deposit.group]
        if escrow_routes:
            deposit_states[deposit.group] = _compare_deposit(deposit, escrow_routes, roster)

    obstacle = _find_obstacle(key, routes, usable)
    is_written_off = key.write_off is not None and is_beyond_recovery(key, roster)
    return Recoverability(key, obstacle, tuple(usable), tuple(sorted(former_quorum)), deposit_states, is_written_off)


def is_beyond_recovery(key: ArchivedKey, roster: Roster) -> bool:
    """Return whether neither unfreezing nor a handover could make an archived key recoverable."""
    if key.is_destroyed or key.condemned_by:
        return False
    return not any(route.can_reach_quorum for route in _list_routes(key, roster))


def _list_routes(key: ArchivedKey, roster: Roster) -> Iterator[Route]:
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
            yield Route(revision, group, tuple(holders.values()), proven, tuple(former), tuple(reachable), stored)


def _rank(route: Route) -> tuple[int, ...]:
    has_quorum = route.margin >= 0
    has_enough_shares = route.stored >= route.group.threshold
    return (
        has_quorum,
        has_enough_shares,
        route.can_reach_quorum,
        -len(route.risks),
        route.margin,
        route.revision.number,
    )


def _find_obstacle(key: ArchivedKey, routes: Sequence[Route], usable: Sequence[Route]) -> str | None:
    if usable and usable[0].margin >= 0:
        return None
    if all(route.stored < route.group.threshold for route in routes):
        return DAMAGED
    return FROZEN if key.freeze else NO_QUORUM


def _compare_deposit(deposit: Deposit, routes: Sequence[Route], roster: Roster) -> str:
    """The state of a key in a deposit; ``routes`` are those of the escrow group, oldest first."""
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
