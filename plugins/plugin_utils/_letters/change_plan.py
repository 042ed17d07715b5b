# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""From the inventory's groups and the records to the changes of agents. It reads nothing.

Agents are compared by their keys. Each difference gets the least powerful procedure that ends it: a handover, in which
no machine holds a quorum of shares; a repair, in which one does; or resharing, in which two do.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field
from itertools import product

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedAgent, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership.successions import Place
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import GroupOption
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryAgent, RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import Enrolment
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import could_agree
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.explanations import count_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest

_read_signer = functools.lru_cache(maxsize=1024)(key_id_of_certificate)


@dataclass(frozen=True)
class DesiredGroup:
    """A group of the inventory, parsed and as it was written."""

    group: RecoveryGroup
    option: GroupOption = field(repr=False)

    @property
    def successors(self) -> dict[str, str | None]:
        """By the name of an agent who leaves, that of the successor."""
        return {str(old): new and str(new) for old, new in (self.option["successors"] or {}).items()}

    def has(self, agent: RecordedAgent) -> bool:
        """Whether both keys of a recorded agent are a member's."""
        keys = (agent.agent_id, _read_signer(agent.signing_certificate))
        return any((member.agent_id, member.signer_id) == keys for member in self.group.agents)

    def matches(self, group: RecordedGroup) -> bool:
        """Whether a recorded group is this one."""
        return self.has_size_of(group) and all(map(self.has, group.agents))

    def has_size_of(self, group: RecordedGroup) -> bool:
        """Whether both are m of n."""
        return (group.threshold, len(group.agents)) == (self.group.threshold, len(self.group.agents))

    def enrolments_of(self, *agents: RecoveryAgent) -> tuple[Enrolment, ...]:
        """These members, for a letter."""
        options = {option["name"]: option for option in self.option["agents"]}
        names = sorted(agent.name for agent in agents)
        return tuple(Enrolment(**{key: str(text or "") for key, text in options[name].items()}) for name in names)


@dataclass
class Difference:
    """The revisions in use that have the same outdated group.

    Attributes:
        group: of one of them; its shares mean nothing for the others.
        is_archived_again: each of these keys also has a revision with the desired group.
    """

    desired: DesiredGroup
    group: RecordedGroup
    places: set[Place] = field(default_factory=set)
    is_archived_again: bool = True


@dataclass(frozen=True)
class AgentChange:
    """One procedure. Without ``leaving`` it is resharing; without ``helpers`` a handover.

    Attributes:
        receiver: the successor, or the prover.
        helpers: the old agents who can take part, the recipient first.
        is_next: no other change of these revisions comes before it.
    """

    difference: Difference
    receiver: RecoveryAgent
    leaving: RecordedAgent | None = None
    helpers: tuple[RecordedAgent, ...] = ()
    is_next: bool = True

    def list_incoming(self) -> set[str]:
        """Return the IDs of the agents who get shares by it, and have none in the old group."""
        new_agents = [self.receiver] if self.leaving else self.difference.desired.group.agents
        return {agent.agent_id for agent in new_agents} - {agent.agent_id for agent in self.difference.group.agents}

    def describe(self) -> str:
        """All its rounds."""
        old = self.difference.group
        new = self.difference.desired.group
        receiver = self.receiver.name
        about = f"{new.name}, {count_keys(len({place[0] for place in self.difference.places}))}"
        if self.leaving and not self.helpers:
            return f"{about}: {self.leaving.name} hands over, then {receiver} takes over."
        recipient, *others = (agent.name for agent in self.helpers)
        some = "" if old.threshold > len(others) else f"{old.threshold - 1} of "
        first = f"First, {some}{', '.join(others)} must contribute shares. " if old.threshold > 1 else ""
        risk = "Meanwhile, the recipient's machine could decrypt every key of the group."
        if self.leaving:
            rounds = f"The recipient, {recipient}, restores the lost shares. Then {receiver} takes over."
            return f"{about}: {self.leaving.name} is lost. {first}{rounds} {risk}"
        rounds = (
            f"The recipient, {recipient}, creates new shares. All agents take over theirs. "
            f"Then the prover, {receiver}, verifies them."
        )
        return f"{about}: reshare to {new.threshold} of {len(new.agents)}. {first}{rounds} {risk}"


def find_differences(desired: Mapping[str, DesiredGroup], present: Sound) -> list[Difference]:
    """Compare the revisions in use with the inventory. For groups that it lacks, see ``explain_unlisted``."""
    found: dict[tuple[str, int, tuple[tuple[str, str], ...]], Difference] = {}
    for key_id, revisions in present.items():
        groups = [item for item in handovers.list_groups({key_id: revisions}) if item[1].name in desired]
        current = {place for place, group in groups if desired[group.name].matches(group)}
        for place, group in (item for item in groups if item[0] not in current):
            members = sorted((agent.agent_id, agent.name) for agent in group.agents)
            shape = (group.name, group.threshold, tuple(members))
            difference = found.setdefault(shape, Difference(desired[group.name], group))
            difference.places.add(place)
            difference.is_archived_again &= any(other[2] == group.name for other in current)
    return [found[shape] for shape in sorted(found)]


def explain_unlisted(desired: Mapping[str, DesiredGroup], present: Sound) -> tuple[list[str], list[str]]:
    """Problems and remarks about groups in use whose names the inventory lacks.

    A group that was dropped from keys that have others is a remark. One that was renamed is a problem, unless the
    name is all that has changed.
    """
    found: dict[tuple[str, bool], set[str]] = {}
    for revision in (revision for revisions in present.values() for revision in revisions):
        names = {group.name for group in revision.groups}
        others = [each for name, each in desired.items() if name not in names]
        for group in (group for group in revision.groups if group.name not in desired):
            if not any(each.matches(group) for each in others):
                is_renamed = names.isdisjoint(desired) or any(any(map(each.has, group.agents)) for each in others)
                text = f"{group.name} ({group.threshold} of {', '.join(sorted(one.name for one in group.agents))})"
                found.setdefault((text, is_renamed), set()).add(revision.key_id)
    problems = []
    remarks = []
    for (text, is_renamed), key_ids in sorted(found.items()):
        fact = f"The group {text} can decrypt {count_keys(len(key_ids))}, and the inventory has no group of that name."
        if is_renamed:
            problems.append(f"{fact} Undo the renaming, or list it again with today's agents, who then take it over.")
        else:
            remarks.append(f"{fact} Its shares are kept.")
    return problems, remarks


def plan(differences: Sequence[Difference], roster: Roster) -> tuple[list[AgentChange], list[str]]:
    """The changes, and a sentence for each difference that no procedure can end."""
    lost = {agent.agent_id for agent in roster.agents if not agent.can_approve}
    for each in differences:
        names = each.desired.option["lost"] or ()
        lost.update(
            agent.agent_id for agent in each.group.agents if agent.name in names and not each.desired.has(agent)
        )
    pairs = [_pair(each) for each in differences]
    # A handover moves all of an agent's shares: they must leave every group, with one successor in all of them.
    heirs: dict[str, set[str | None]] = {agent_id: {None} for agent_id in roster.agent_ids}
    for each, paired in zip(differences, pairs):
        for agent in each.group.agents:
            heirs.setdefault(agent.agent_id, set()).add(paired[agent].agent_id if agent in paired else None)
    changes: list[AgentChange] = []
    problems = []
    for each, paired in zip(differences, pairs):
        is_paired = paired and all(len(heirs[agent.agent_id]) == 1 for agent in paired)
        planned = _plan_successions(each, paired, lost) if is_paired else _plan_resharing(each, lost)
        _require_recipient(planned)
        changes += planned
        if not planned and not each.is_archived_again:
            problems.append(_explain_blocked(each, lost))
    return changes, problems


def _explain_blocked(difference: Difference, lost: Set[str]) -> str:
    what = f"{difference.group.name}: {len(difference.places)} record(s) cannot be changed"
    unable = [agent.name for agent in difference.desired.group.agents if agent.agent_id in lost]
    if unable and _choose_helpers(difference, lost):
        return f"{what} while the group lists {', '.join(unable)}: lost, or with a failed proof. Replace them."
    return (
        f"{what}, because too many of their agents are lost or have failed a proof. Replace lost agents in the "
        "inventory, and run the playbook archive for keys that are still on their hosts. Write off the others with "
        "keyops_write_off and keyops_reason."
    )


def _require_recipient(changes: Sequence[AgentChange]) -> None:
    """The recipient's machine could decrypt every key, so nobody stands in for the one whom the inventory names."""
    for change in (change for change in changes if change.helpers and change.is_next):
        chosen = change.difference.desired.option["recipient"]
        if chosen and chosen != change.helpers[0].name:
            raise RecoveryGroupError(
                f"recovery_groups: group {change.difference.group.name!r}: recipient: {chosen!r} has no usable shares "
                f"of these keys, or must be the prover; name one of {', '.join(one.name for one in change.helpers)}"
            )


def _pair(difference: Difference) -> dict[RecordedAgent, RecoveryAgent]:
    """The successor of each agent who leaves: as declared, else of the same name, else in the order of the names."""
    desired = difference.desired
    ids = {agent.agent_id for agent in difference.group.agents}
    leaving = sorted((agent for agent in difference.group.agents if not desired.has(agent)), key=lambda one: one.name)
    joining = {agent.name: agent for agent in desired.group.agents if agent.agent_id not in ids}
    if not desired.has_size_of(difference.group) or len(leaving) != len(joining):
        return {}
    declared = [desired.successors[agent.name] for agent in leaving if agent.name in desired.successors]
    if None in declared:
        return {}
    staying = {agent.name for agent in difference.group.agents if desired.has(agent)}
    for wrong in (name for name in declared if name in staying or declared.count(name) > 1):
        raise RecoveryGroupError(
            f"recovery_groups: group {desired.group.name!r}: successors: {wrong!r} would have two shares; give each "
            f"departing agent a different successor from {', '.join(sorted(joining))}"
        )
    paired = {}
    for agent in leaving:
        if (name := desired.successors.get(agent.name) or agent.name) in joining:
            paired[agent] = joining.pop(name)
    others = [agent for agent in leaving if agent not in paired]
    return {**paired, **{agent: joining[name] for agent, name in zip(others, sorted(joining))}}


def _plan_successions(
    difference: Difference, paired: Mapping[RecordedAgent, RecoveryAgent], lost: Set[str]
) -> list[AgentChange]:
    """All handovers at once; then one repair after the other."""
    able = {old: new for old, new in paired.items() if new.agent_id not in lost}
    changes = [AgentChange(difference, new, old) for old, new in able.items() if old.agent_id not in lost]
    helpers = _choose_helpers(difference, lost)
    for old, new in able.items():
        if old.agent_id in lost and helpers:
            changes.append(AgentChange(difference, new, old, helpers, is_next=not changes))
    return changes


def _plan_resharing(difference: Difference, lost: Set[str]) -> list[AgentChange]:
    desired = difference.desired
    helpers = _choose_helpers(difference, lost)
    if any(agent.agent_id in lost for agent in desired.group.agents):  # each new agent must take their shares
        return []
    provers = [agent for agent in desired.group.agents if desired.option["prover"] in (None, agent.name)]
    for recipient, prover in product(helpers, sorted(provers, key=lambda agent: agent.name)):
        if recipient.agent_id != prover.agent_id:
            return [AgentChange(difference, prover, helpers=tuple(dict.fromkeys([recipient, *helpers])))]
    return []


def _choose_helpers(difference: Difference, lost: Set[str]) -> tuple[RecordedAgent, ...]:
    """Empty without a quorum. Agents who leave are asked only if those who stay are too few."""
    desired = difference.desired
    chosen = difference.desired.option["recipient"]
    able = [agent for agent in difference.group.agents if agent.agent_id not in lost]
    able.sort(key=lambda agent: (agent.name != chosen, not desired.has(agent), agent.name))
    staying = [agent for agent in able if desired.has(agent) or agent.name == chosen]
    if len(desired.group.agents) > 1 and could_agree(difference.group, staying):
        return tuple(staying)
    return tuple(able) if could_agree(difference.group, able) else ()


def check_names(desired: DesiredGroup, recorded: Set[str]) -> None:
    """Raise RecoveryGroupError for a name in ``successors``, ``recipient`` or ``prover`` that is nobody's."""
    members = {agent.name for agent in desired.group.agents}
    option = desired.option
    where = f"recovery_groups: group {desired.group.name!r}"
    for member, names, known in (
        ("successors", desired.successors if recorded else (), recorded),
        ("successors", desired.successors.values(), members | desired.successors.keys()),
        ("recipient", [option["recipient"]], members | recorded),
        ("prover", [option["prover"]], members),
    ):
        for name in (name for name in names if name and name not in known):
            remedy = suggest(name, known) or "; correct it, or remove it if that change is complete"
            raise RecoveryGroupError(f"{where}: {member}: {name!r} is not one of its agents{remedy}")
    for old, new in desired.successors.items():
        if old in members and old != new:
            raise RecoveryGroupError(f"{where}: {old!r} is leaving according to successors; remove them from agents")
    if option["prover"] and option["prover"] == option["recipient"]:
        raise RecoveryGroupError(f"{where}: the prover verifies the recipient's work; name two different agents")
