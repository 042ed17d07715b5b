# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Plan the changes of recovery agents from the inventory's groups and the archive records. The vault is not read.

Agents are compared by their keys. Each difference gets the least powerful procedure that resolves it:

- a handover, in which no machine holds a quorum of shares;
- a repair, which restores a lost agent's shares, and in which one machine (the recipient's) holds a quorum;
- resharing, in which two machines (the recipient's and the prover's) do.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import dataclass, field
from itertools import product

from ....module_utils._base.errors import RecoveryGroupError
from ....module_utils._base.formats.record import RecordedAgent, RecordedGroup
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._custody.membership.successions import GroupRef
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent, RecoveryGroup
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.letter_statement import Enrolment
from ....module_utils._pki.statements.quorum import would_reach_quorum
from ....module_utils._protocol.common import GroupOption
from ..._custody.membership import handovers
from ..._custody.membership.roster import Roster
from ..._custody.recoverability.explanations import advise_declaring, format_key_count
from ..._state.ledger.records import ValidRevisions
from ..._state.vault.suggestion import suggest

_get_signer_id = functools.lru_cache(maxsize=1024)(key_id_of_certificate)

#: The properties that make recorded groups equal: the name, the threshold, and the sorted IDs and names of the agents.
_GroupShape = tuple[str, int, tuple[tuple[str, str], ...]]


@dataclass(frozen=True)
class DesiredGroup:
    """A recovery group of the inventory, both parsed (``group``) and as it was written (``option``)."""

    group: RecoveryGroup
    option: GroupOption = field(repr=False)

    @property
    def successors(self) -> dict[str, str | None]:
        """Map each departing recovery agent's name to that of their replacement in the inventory, or to None."""
        declared = self.option["successors"] or {}
        successors: dict[str, str | None] = {}
        for departing, successor in declared.items():
            successors[str(departing)] = str(successor) if successor else successor
        return successors

    @property
    def kem_certificates(self) -> dict[str, str]:
        """By agent ID, the PEM ML-KEM certificates of the agents who have one."""
        certificates = {}
        for agent, option in zip(self.group.agents, self.option["agents"]):
            certificate = option.get("post_quantum_certificate")
            if certificate:
                certificates[agent.agent_id] = certificate
        return certificates

    def has_member(self, agent: RecordedAgent) -> bool:
        """Return whether this recovery group of the inventory includes an agent whom an archive record lists.

        A member must have both the same encryption key and the same signing key; names do not matter.
        """
        key_ids = (agent.agent_id, _get_signer_id(agent.signing_certificate))
        return any((member.agent_id, member.signer_id) == key_ids for member in self.group.agents)

    def matches(self, group: RecordedGroup) -> bool:
        """Return whether an archive record's recovery group has this inventory group's threshold and members.

        The groups' names are not compared.
        """
        return self.has_size_of(group) and all(self.has_member(agent) for agent in group.agents)

    def has_size_of(self, group: RecordedGroup) -> bool:
        """Return whether an archive record's recovery group has this inventory group's threshold and member count."""
        return group.threshold == self.group.threshold and len(group.agents) == len(self.group.agents)

    def build_enrolments(self, *agents: RecoveryAgent) -> tuple[Enrolment, ...]:
        """Return the names and PEM certificates of these recovery agents as the inventory has them, sorted by name."""
        options_by_name = {option["name"]: option for option in self.option["agents"]}
        enrolments = []
        for name in sorted(agent.name for agent in agents):
            fields = {key: str(text or "") for key, text in options_by_name[name].items()}
            enrolments.append(Enrolment(**fields))
        return tuple(enrolments)


@dataclass
class OutdatedGroup:
    """An outdated recovery group, and the revisions in use that have it.

    Attributes:
        group: The group as one of these revisions records it. Its share digests do not apply to the other revisions.
        group_refs: The key ID, revision number and group name of each occurrence of the group.
        is_archived_again: Whether each of these keys also has a revision with the desired group.
        needs_layer: Whether the group holds shares of an ML-KEM key.
        sent_shares: By the ID of a new agent, the old agents whose shares have already been sent to that agent.
    """

    desired: DesiredGroup
    group: RecordedGroup
    group_refs: set[GroupRef] = field(default_factory=set)
    is_archived_again: bool = True
    needs_layer: bool = False
    sent_shares: dict[str, set[RecordedAgent]] = field(default_factory=dict)

    def lacks_layer(self, agent: RecordedAgent | RecoveryAgent) -> bool:
        """Return whether an agent would first need a post-quantum key to be the recipient or the prover."""
        return self.needs_layer and agent.agent_id not in self.desired.kem_certificates


@dataclass(frozen=True)
class AgentChange:
    """One procedure that changes the agents of a recovery group.

    Without ``leaving`` it is a resharing, without ``helpers`` a handover, and with both a repair.

    Attributes:
        receiver: The successor, or in a resharing the prover, who verifies the new shares.
        leaving: The departing or lost agent.
        helpers: The old agents who can take part. The first is the recipient, to whom the others send their shares.
        is_next: Whether no other change of these revisions must come first.
    """

    difference: OutdatedGroup
    receiver: RecoveryAgent
    leaving: RecordedAgent | None = None
    helpers: tuple[RecordedAgent, ...] = ()
    is_next: bool = True

    def collect_incoming_ids(self) -> set[str]:
        """Return the IDs of the recovery agents who get secret shares in this change, and were not in the old group."""
        new_agents = [self.receiver] if self.leaving else self.difference.desired.group.agents
        new_ids = {agent.agent_id for agent in new_agents}
        old_ids = {agent.agent_id for agent in self.difference.group.agents}
        return new_ids - old_ids

    def describe(self) -> str:
        """Return a text for the operator that says who does what in this change of recovery agents.

        If one agent must combine the secret shares, it warns that their machine could meanwhile decrypt the keys.
        """
        new_group = self.difference.desired.group
        receiver = self.receiver.name
        key_ids = {key_id for key_id, _number, _group_name in self.difference.group_refs}
        subject = f"{new_group.name}, {format_key_count(len(key_ids))}"
        if self.leaving and not self.helpers:
            return f"{subject}: {self.leaving.name} hands over, then {receiver} takes over."

        recipient = self.helpers[0].name
        first_round = self._describe_contributions()
        risk = "Meanwhile, the recipient's machine could decrypt every key of the group."
        if self.leaving:
            rounds = f"The recipient, {recipient}, restores the lost shares. Then {receiver} takes over."
            return f"{subject}: {self.leaving.name} is lost. {first_round}{rounds} {risk}"

        rounds = (
            f"The recipient, {recipient}, creates new shares. All agents take over theirs. "
            f"Then the prover, {receiver}, verifies them."
        )
        return f"{subject}: reshare to {new_group.threshold} of {len(new_group.agents)}. {first_round}{rounds} {risk}"

    def _describe_contributions(self) -> str:
        """Return a sentence naming the recovery agents who must send their secret shares to the one who combines them.

        The result is empty if the threshold is 1, so that no other agent's share is needed.
        """
        needed = self.difference.group.threshold - 1
        if needed < 1:
            return ""

        names = [agent.name for agent in self.helpers[1:]]
        how_many = f"{needed} of " if needed < len(names) else ""
        return f"First, {how_many}{', '.join(names)} must contribute shares. "


def find_outdated_groups(
    desired: Mapping[str, DesiredGroup], in_use: ValidRevisions, exempt_ids: Set[str]
) -> list[OutdatedGroup]:
    """Return the recovery groups in current archive records that differ from the inventory's group of the same name.

    ``explain_unlisted_groups`` handles the groups whose names the inventory lacks.

    Args:
        exempt_ids: The recoverable keys that count as archived again, because they cannot be.
    """
    differences: dict[_GroupShape, OutdatedGroup] = {}
    for key_id, revisions in in_use.items():
        listed = []
        up_to_date = set()
        for group_ref, group in handovers.list_groups({key_id: revisions}):
            if group.name in desired:
                listed.append((group_ref, group))
                if desired[group.name].matches(group):
                    up_to_date.add(group_ref)
        up_to_date_names = {group_name for _key_id, _number, group_name in up_to_date}

        for group_ref, group in listed:
            if group_ref in up_to_date:
                continue
            members = sorted((agent.agent_id, agent.name) for agent in group.agents)
            shape = (group.name, group.threshold, tuple(members))
            difference = differences.setdefault(shape, OutdatedGroup(desired[group.name], group))
            difference.group_refs.add(group_ref)
            if group.name not in up_to_date_names and key_id not in exempt_ids:
                difference.is_archived_again = False
    return [differences[shape] for shape in sorted(differences)]


def explain_unlisted_groups(desired: Mapping[str, DesiredGroup], in_use: ValidRevisions) -> tuple[list[str], list[str]]:
    """Return (problems, notices): messages about groups of recovery agents that only the archive still lists.

    A group that was dropped from keys that have other groups gets a notice. A group that seems to have been renamed is
    a problem if its agents or threshold have changed too. ``desired`` has the inventory's groups by name, and
    ``in_use`` each key's current archive records.
    """
    affected_keys: dict[tuple[str, bool], set[str]] = {}
    for revisions in in_use.values():
        for revision in revisions:
            for description, is_renamed in _find_unlisted_groups(desired, revision.groups):
                affected_keys.setdefault((description, is_renamed), set()).add(revision.key_id)

    problems = []
    notes = []
    for (description, is_renamed), key_ids in sorted(affected_keys.items()):
        keys = format_key_count(len(key_ids))
        fact = f"The group {description} can decrypt {keys}, and the inventory has no group of that name."
        if is_renamed:
            problems.append(f"{fact} Undo the renaming, or list it again with today's agents, who then take it over.")
        else:
            notes.append(f"{fact} Its shares are kept.")
    return problems, notes


def _find_unlisted_groups(
    desired: Mapping[str, DesiredGroup], groups: Sequence[RecordedGroup]
) -> list[tuple[str, bool]]:
    """Return (description, seems renamed) for each group of recovery agents in ``groups`` that the inventory lacks.

    ``groups`` come from one archive record, and ``desired`` has the inventory's groups by name.
    """
    recorded_names = {group.name for group in groups}
    candidates = [candidate for name, candidate in desired.items() if name not in recorded_names]

    unlisted = []
    for group in groups:
        if group.name in desired or any(candidate.matches(group) for candidate in candidates):
            continue
        is_renamed = recorded_names.isdisjoint(desired) or _has_common_agent(group, candidates)
        agent_names = sorted(agent.name for agent in group.agents)
        unlisted.append((f"{group.name} ({group.threshold} of {', '.join(agent_names)})", is_renamed))
    return unlisted


def _has_common_agent(group: RecordedGroup, candidates: Iterable[DesiredGroup]) -> bool:
    """Return whether any agent of an archive record's recovery group is in any of these groups of the inventory."""
    return any(candidate.has_member(agent) for candidate, agent in product(candidates, group.agents))


def plan_changes(differences: Sequence[OutdatedGroup], roster: Roster) -> tuple[list[AgentChange], list[Remedy]]:
    """Choose how to update each recovery group whose agents or threshold in the archive differ from the inventory.

    A departing agent hands their secret shares to a successor, a quorum reconstructs a lost agent's shares, or a quorum
    creates new shares for the whole group. ``roster`` lists the current agents.

    Returns:
        The changes, and a problem message for each difference that no procedure can resolve.
    """
    lost_ids = _collect_lost_ids(differences, roster)
    pairings = [_pair_successors(difference) for difference in differences]

    # A handover moves all of an agent's shares, so the agent must leave every group, with the same successor in each.
    # None represents a group in which the agent stays or has no successor.
    successor_ids: dict[str, set[str | None]] = {agent_id: {None} for agent_id in roster.agent_ids}
    for difference, pairing in zip(differences, pairings):
        for agent in difference.group.agents:
            successor_id = pairing[agent].agent_id if agent in pairing else None
            successor_ids.setdefault(agent.agent_id, set()).add(successor_id)

    changes: list[AgentChange] = []
    problems = []
    for difference, pairing in zip(differences, pairings):
        if pairing and all(len(successor_ids[agent.agent_id]) == 1 for agent in pairing):
            planned = _plan_successions(difference, pairing, lost_ids)
        else:
            planned = _plan_resharing(difference, lost_ids)
        _require_configured_recipient(planned)

        changes += planned
        if not planned and not difference.is_archived_again:
            problems.append(_explain_blocked(difference, lost_ids))
    return changes, problems


def _collect_lost_ids(differences: Sequence[OutdatedGroup], roster: Roster) -> set[str]:
    """Return the IDs of the recovery agents who cannot take part in changing these recovery groups.

    These are current and former agents who are reported as lost, and current ones who failed to decrypt their shares.
    """
    lost_ids = {agent.agent_id for agent in roster.agents if not agent.can_approve}
    for difference in differences:
        lost_names = difference.desired.option["lost"] or ()
        for agent in difference.group.agents:
            if agent.name in lost_names and not difference.desired.has_member(agent):
                lost_ids.add(agent.agent_id)
    return lost_ids


def list_confirmable(differences: Sequence[OutdatedGroup], changes: Sequence[AgentChange], roster: Roster) -> set[str]:
    """Return the names of the groups whose old agents can confirm the change, now or once lost members are replaced."""
    lost_ids = _collect_lost_ids(differences, roster)
    waiting = [item for item in differences if _list_blocking_members(item, lost_ids) and not item.is_archived_again]
    return {change.difference.group.name for change in changes} | {item.group.name for item in waiting}


def _list_blocking_members(difference: OutdatedGroup, lost_ids: Set[str]) -> list[str]:
    """Return the names of the desired group's lost agents, unless the old group has lost its quorum."""
    if not _choose_helpers(difference, lost_ids):
        return []
    return [agent.name for agent in difference.desired.group.agents if agent.agent_id in lost_ids]


def _explain_blocked(difference: OutdatedGroup, lost_ids: Set[str]) -> Remedy:
    """Return a message that explains why lost agents prevent the change of a recovery group, with the remedy."""
    fact = f"{difference.group.name}: {len(difference.group_refs)} record(s) cannot be changed"
    lost_members = _list_blocking_members(difference, lost_ids)
    if lost_members:
        remedy = offer("Replace them.", "replace_agent")
        return f"{fact} while the group lists {', '.join(lost_members)}: lost, or with a failed proof. " + remedy

    replace = offer("Replace lost agents in the inventory", "replace_agent")
    archive = offer("run the playbook apply for keys that are still on their hosts", "run", playbook="apply")
    write_off = offer("Write off those that nobody can recover, with keyops_write_off and keyops_reason.", "write_off")
    cause = "too many of their agents are lost or have failed a proof"
    return f"{fact}, because {cause}. " + replace + ", and " + archive + ". " + advise_declaring() + " " + write_off


def _require_configured_recipient(changes: Sequence[AgentChange]) -> None:
    """Raise RecoveryGroupError if a planned change has the wrong recovery agent combine the secret shares.

    The inventory can name that agent in the option ``recipient``. The machine that combines the shares could decrypt
    every key, so no other agent is substituted.
    """
    for change in changes:
        if not change.helpers or not change.is_next:
            continue
        chosen = change.difference.desired.option["recipient"]
        if chosen and chosen != change.helpers[0].name:
            helper_names = ", ".join(agent.name for agent in change.helpers)
            raise RecoveryGroupError(
                f"recovery_groups: group {change.difference.group.name!r}: recipient: {chosen!r} has no usable shares "
                f"of these keys, or must be the prover; name one of {helper_names}"
            )


def _pair_successors(difference: OutdatedGroup) -> dict[RecordedAgent, RecoveryAgent]:
    """Map each agent who leaves a recovery group to their replacement; empty unless agents are replaced one for one.

    The replacement is the one named in the option ``successors``, otherwise a new agent of the same name, otherwise
    the one who has already been sent the share, and otherwise the next new agent in name order. The result is also
    empty if a replacement has been sent another agent's share, because two shares may be a quorum.

    Raises:
        RecoveryGroupError: An agent named in ``successors`` would have two secret shares.
    """
    desired = difference.desired
    old_agents = difference.group.agents
    old_ids = {agent.agent_id for agent in old_agents}
    leaving = [agent for agent in old_agents if not desired.has_member(agent)]
    leaving.sort(key=lambda agent: agent.name)
    joining = {agent.name: agent for agent in desired.group.agents if agent.agent_id not in old_ids}
    if not desired.has_size_of(difference.group) or len(leaving) != len(joining):
        return {}

    successors = desired.successors
    declared_names = [successors[agent.name] for agent in leaving if agent.name in successors]
    if None in declared_names:
        return {}

    staying_names = {agent.name for agent in old_agents if desired.has_member(agent)}
    for declared in declared_names:
        if declared in staying_names or declared_names.count(declared) > 1:
            remedy = offer("or null for none", "remove_successor", agent=str(declared))
            raise RecoveryGroupError(
                f"recovery_groups: group {desired.group.name!r}: successors: {declared!r} would have two shares",
                f"give each departing agent a different successor from {', '.join(sorted(joining))}, " + remedy,
            )

    pairing = {}
    for agent in leaving:
        name = successors.get(agent.name) or agent.name
        if name in joining:
            pairing[agent] = joining.pop(name)

    for agent, name in product(leaving, sorted(joining)):
        is_open = agent not in pairing and name in joining
        if is_open and agent in difference.sent_shares.get(joining[name].agent_id, ()):
            pairing[agent] = joining.pop(name)

    unpaired = [agent for agent in leaving if agent not in pairing]
    for agent, name in zip(unpaired, sorted(joining)):
        pairing[agent] = joining[name]

    for agent, successor in pairing.items():
        if difference.sent_shares.get(successor.agent_id, set()) - {agent}:
            return {}
    return pairing


def _plan_successions(
    difference: OutdatedGroup, pairing: Mapping[RecordedAgent, RecoveryAgent], lost_ids: Set[str]
) -> list[AgentChange]:
    """Plan how each departing recovery agent's secret shares reach the successor whom ``pairing`` names.

    Available agents hand over their own shares, all at once. Then the other agents reconstruct the shares of the lost
    ones (``lost_ids``), one after the other.
    """
    feasible = {old: new for old, new in pairing.items() if new.agent_id not in lost_ids}
    changes = []
    for departing, successor in feasible.items():
        if departing.agent_id not in lost_ids:
            changes.append(AgentChange(difference, successor, departing))

    helpers = _choose_helpers(difference, lost_ids)
    for departing, successor in feasible.items():
        if departing.agent_id in lost_ids and helpers:
            changes.append(AgentChange(difference, successor, departing, helpers, is_next=not changes))
    return changes


def _plan_resharing(difference: OutdatedGroup, lost_ids: Set[str]) -> list[AgentChange]:
    """Plan new secret shares for a whole recovery group, which an old agent creates and a different new agent verifies.

    Return a list with that one change, or an empty list if it is impossible without the agents in ``lost_ids``.
    """
    desired = difference.desired
    helpers = _choose_helpers(difference, lost_ids)
    if any(agent.agent_id in lost_ids for agent in desired.group.agents):  # each new agent must take their shares
        return []

    provers = [agent for agent in desired.group.agents if desired.option["prover"] in (None, agent.name)]
    provers.sort(key=lambda agent: (difference.lacks_layer(agent), agent.name))
    for recipient, prover in product(helpers, provers):
        if recipient.agent_id != prover.agent_id:
            others = [agent for agent in helpers if agent != recipient]
            return [AgentChange(difference, prover, helpers=(recipient, *others))]
    return []


def _choose_helpers(difference: OutdatedGroup, lost_ids: Set[str]) -> tuple[RecordedAgent, ...]:
    """Return the old recovery agents whose secret shares are to be combined, or none if they would be no quorum.

    The first is the preferred one to combine them. Departing agents are included only if the others are too few.
    """
    desired = difference.desired
    recipient_name = desired.option["recipient"]
    available = [agent for agent in difference.group.agents if agent.agent_id not in lost_ids]
    available.sort(
        key=lambda agent: (
            agent.name != recipient_name,
            not desired.has_member(agent),
            difference.lacks_layer(agent),
            agent.name,
        )
    )

    staying = [agent for agent in available if desired.has_member(agent) or agent.name == recipient_name]
    if len(desired.group.agents) > 1 and would_reach_quorum(difference.group, staying):
        return tuple(staying)
    if would_reach_quorum(difference.group, available):
        return tuple(available)
    return ()


def check_agent_names(desired: DesiredGroup, recorded_names: Set[str]) -> None:
    """Raise RecoveryGroupError if a recovery group's options name an unknown agent, or contradict each other.

    The options are ``successors`` (who replaces whom), ``recipient`` (who combines the secret shares) and ``prover``
    (who verifies new shares).

    Args:
        recorded_names: The names of the agents whom archive records list in this group.
    """
    member_names = {agent.name for agent in desired.group.agents}
    successors = desired.successors
    recipient = desired.option["recipient"]
    prover = desired.option["prover"]
    context = f"recovery_groups: group {desired.group.name!r}"

    if recorded_names:
        _require_known_names(context, "successors", successors.keys(), recorded_names)
    _require_known_names(context, "successors", successors.values(), member_names | successors.keys())
    _require_known_names(context, "recipient", [recipient], member_names | recorded_names)
    _require_known_names(context, "prover", [prover], member_names)

    for departing, successor in successors.items():
        if departing in member_names and departing != successor:
            raise RecoveryGroupError(
                f"{context}: {departing!r} is leaving according to successors; remove them from agents"
            )
    if prover and prover == recipient:
        raise RecoveryGroupError(f"{context}: the prover verifies the recipient's work; name two different agents")


def _require_known_names(context: str, option_name: str, names: Iterable[str | None], known: Set[str]) -> None:
    """Raise RecoveryGroupError for the first agent name in an option that is neither empty nor known.

    ``context`` is the start of the error message.
    """
    for name in names:
        if name and name not in known:
            remove = offer("remove it if that change is complete", "remove_agent", agent=name)
            raise RecoveryGroupError(
                f"{context}: {option_name}: {name!r} is not one of its agents{suggest(name, known)}",
                "correct it, or " + remove,
            )
