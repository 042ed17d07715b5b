# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Everything that stands between a vault and the inventory's groups: letters that are due, and work of the controller.

It reads the vault and writes nothing.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import OpenRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.handover_completion import CompletionOptions
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import lift_statement
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import Addressee, Step
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import has_voted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions, stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions, freezes, records
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import (
    change_plan,
    retirement,
    revision_retiring,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.change_plan import DesiredGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.change_rounds import Rounds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.excerpts import Wanted, want
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters.retirement import Retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import agent_proofs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Agent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention import revision_retirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._retention.revision_retirement import RevisionRetirement
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import activity, explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import DAMAGED, NO_QUORUM
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.explanations import count_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey, find_obsolete, read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: When the next proof is asked for: half the time for which one counts.
_PROOF_INTERVAL = agent_proofs.LASTING / 2


@dataclass
class Agenda:
    """What is to be done now.

    Attributes:
        plan: all that is left, in sentences.
        completions: options of handover_completion for the changes that have all their signatures.
        old_shares: set once its heirs have proven their keys; is_approved: its decision has a quorum.
        revision_retirements: the progress with archives whose group has lost its quorum.
        optional: the letters that need no reply.
        incoming: the IDs of the agents whom a change is to give shares.
        codes: by digest, what the officer reads out to the agents.
        logged_alarms: by key ID, the alarms in the event log.
        problems: what no letter can solve, each with its remedy.
        remarks: what the officer should know, and need not act on.
    """

    survey: Survey
    wanted: Wanted = field(default_factory=dict)
    optional: set[tuple[Addressee, Step]] = field(default_factory=set)
    incoming: set[str] = field(default_factory=set)
    revision_retirements: list[RevisionRetirement] = field(default_factory=list)
    logged_alarms: dict[str, str] = field(default_factory=dict)
    plan: list[str] = field(default_factory=list)
    completions: list[CompletionOptions] = field(default_factory=list)
    old_shares: Retirement | None = None
    is_approved: bool = False
    codes: dict[str, str] = field(default_factory=dict)
    problems: list[str] = field(default_factory=list)
    remarks: list[str] = field(default_factory=list)


def read_agenda(vault: Vault, groups: Sequence[DesiredGroup], unfreezing: Mapping[str, Step]) -> Agenda:
    """Compare; ``unfreezing`` has the steps that the officer has asked for, by key ID."""
    reader = _Reader(vault, groups)
    reader.agenda.problems += [*known_heads.list_warnings(vault), *reader.list_lost()]
    is_changing = reader.add_changes()
    reader.add_revision_retirements()
    reader.add_requests()
    reader.add_unfreezing(unfreezing.values())
    if is_changing:
        reader.agenda.plan.append("Then the agents prove their keys, and decide to destroy the replaced shares.")
    else:
        reader.add_proofs()
        reader.add_retirement()
        reader.agenda.problems += reader.list_unrecoverable()
    return reader.agenda


class _Reader:
    def __init__(self, vault: Vault, groups: Sequence[DesiredGroup]) -> None:
        self._vault = vault
        self._groups = {each.group.name: each for each in groups}
        self._survey = read_survey(vault, [each.option for each in groups])
        self.agenda = Agenda(self._survey)
        keys = [found.key for found in self._survey.keys.values()]
        for name, desired in self._groups.items():
            recorded = (group for key in keys for item in key.revisions for group in item.groups if group.name == name)
            change_plan.check_names(desired, {agent.name for group in recorded for agent in group.agents})
        self._valid = {key.key_id: list(key.revisions) for key in keys if not (key.is_destroyed or key.condemned_by)}
        superseded = current_revisions.find_superseded(vault, self._valid)
        self._present = {
            key_id: [item for item in revisions if item.number not in superseded[key_id]]
            for key_id, revisions in self._valid.items()
        }
        self._obsolete = find_obsolete(vault, self._survey)
        self._written_off = {key_id for key_id, found in self._survey.keys.items() if found.is_written_off}

    def list_lost(self) -> Iterator[str]:
        for name in (agent.name for agent in self._survey.roster.agents if agent.is_lost):
            yield f"{name} is lost. Replace them in agents, and add 'successors: {{{name}: NAME}}' to the group."

    def list_unrecoverable(self) -> list[str]:
        found = (
            each
            for each in self._survey.keys.values()
            if each.needs_attention and each.obstacle in (NO_QUORUM, DAMAGED)
        )
        causes = Counter(explanations.explain_obstacle(each, self._survey.roster).text for each in found)
        return [
            f"{count_keys(count)} NOT recoverable: {text}. See the playbook status." for text, count in causes.items()
        ]

    def add_changes(self) -> bool:
        changeable = self._list_changeable()
        differences = change_plan.find_differences(self._groups, changeable)
        changes, problems = change_plan.plan(differences, self._survey.roster)
        unlisted, self.agenda.remarks = change_plan.explain_unlisted(self._groups, changeable)
        self.agenda.problems += [*problems, *unlisted]
        self.agenda.remarks += self._describe_written_off()
        for change in changes:
            self.agenda.plan.append(change.describe())
            self.agenda.incoming |= change.list_incoming()
            if change.is_next and not Rounds(self._vault, change, self._valid, self.agenda.wanted).ask_next():
                group = None if change.leaving else change.difference.group.name
                agent = change.leaving.name if change.leaving else None
                self.agenda.completions.append(CompletionOptions(agent=agent, group=group))
        resharing = (step for dummy, step in self.agenda.wanted if step.group)
        self.agenda.codes.update({step.subject_id: f"the new group {step.group}" for step in resharing})
        return bool(changes)

    def _describe_written_off(self) -> list[str]:
        former = {name for key_id in self._written_off for name in self._survey.keys[key_id].former_quorum}
        if not former:
            return []
        return [f"Written-off keys keep their shares, so {', '.join(sorted(former))} still form a quorum for them."]

    def _list_changeable(self) -> Sound:
        """Return the revisions in use, without those that no quorum can hand over and that need no handover."""
        obsolete = {(archive.key_id, archive.sealed_key) for archive in self._obsolete}
        return {
            key_id: [item for item in revisions if (key_id, item.sealed_key) not in obsolete]
            for key_id, revisions in self._present.items()
            if key_id not in self._written_off
        }

    def add_revision_retirements(self) -> None:
        """Ask the new agents to verify their shares. Notify all old agents: one who is not really lost can object."""
        roster = self._survey.roster
        self.agenda.revision_retirements = revision_retirement.read(self._vault, self._obsolete, roster)
        for found in self.agenda.revision_retirements:
            text = revision_retiring.describe(found, roster)
            (self.agenda.remarks if found.is_waiting else self.agenda.plan).append(text)
            if found.decision_id is None or found.is_due:
                continue
            step = Step("decide", found.decision_id)
            key_ids = self._list_targets(found.decision_id)
            self.agenda.optional.update(want(self.agenda.wanted, agent, step, key_ids) for agent in found.unanswered)
            self.agenda.optional -= {want(self.agenda.wanted, agent, step, key_ids) for agent in found.verifiers}
            self.agenda.codes[found.decision_id] = f"retiring {', '.join(found.list_former_names(roster))}"

    def add_requests(self) -> None:
        """Their codes are not shown: anybody with a credential can store a request, so the requester must call."""
        events = activity.read_events(self._vault)
        self.agenda.logged_alarms = alarms.find_in_events(events)
        found = activity.read_activity(self._vault, self._survey, events)
        for row in (row for row in found.requests if row["possible"]):
            key_ids = stored_requests.read_verified(self._vault, row["id"]).key_ids
            self._add_vote(
                row,
                "approve",
                key_ids,
                f"Recovery request {row['id'][:8]} for {row['host']}",
                f"recover -e keyops_host={row['host']} -e keyops_request_id={row['id']}",
            )
        for decision in found.decisions:
            if not decision["possible"] or decision["purpose"] in retirement.REASONS:
                continue
            self._add_vote(
                decision,
                "decide",
                self._list_targets(decision["id"]),
                f"Decision {decision['id'][:8]}",
                f"decide -e keyops_purpose={decision['purpose']} -e keyops_decision_id={decision['id']}",
            )

    def _add_vote(self, row: OpenRow, step: str, key_ids: Sequence[str], what: str, playbook: str) -> None:
        state = f"needs {row['needed']} of {', '.join(row['awaited'])}, who get the code from the requester"
        self.agenda.plan.append(
            f"{what} {state}." if row["needed"] else f"{what} is approved. Run the playbook {playbook}"
        )
        for agent, today in self._list_voters(key_ids):
            if today.name in row["awaited"]:
                want(self.agenda.wanted, agent, Step(step, row["id"]), key_ids)

    def add_unfreezing(self, steps: Iterable[Step]) -> None:
        for step in steps:
            freeze = self._survey.keys[step.key_id].key.freeze if step.key_id in self._valid else None
            if not freeze or freeze.freeze_id != step.subject_id or freeze.lifted_for:
                continue
            voters = [agent for agent, dummy in self._list_voters([step.key_id])]
            ids = {step.key_id: [agent.agent_id for agent in voters]}
            lifts = freezes.read_lifts(self._vault, {step.key_id: step.subject_id}, ids)[step.key_id]
            poll = lift_statement.make_poll(step.key_id, step.subject_id, lifts)
            for agent in (agent for agent in voters if not has_voted(agent, poll)):
                want(self.agenda.wanted, agent, step, [step.key_id])
            self.agenda.plan.append(f"Unfreezing key {step.key_id[:16]} needs a quorum of its agents.")
            self.agenda.codes[step.subject_id] = f"unfreezing key {step.key_id[:16]}"

    def add_proofs(self) -> None:
        since = times.write_time(times.now() - _PROOF_INTERVAL)
        roster = self._survey.roster
        due = {
            one
            for one in roster.agents
            if not one.is_lost and not (one.proof and one.is_proven and one.proof.created > since)
        }
        holders: dict[str, tuple[RecordedAgent, set[str]]] = {}
        for key_id, revisions in self._list_changeable().items() if due else ():
            for agent in (agent for agent in records.list_agents(revisions) if roster.find(agent) in due):
                holders.setdefault(agent.agent_id, (agent, set()))[1].add(key_id)
        for agent, key_ids in holders.values():
            want(self.agenda.wanted, agent, Step("prove"), key_ids)

    def add_retirement(self) -> None:
        # No quorum can decide about these keys yet, or ever. They must not hold up the others.
        undecidable = self._written_off.union(archive.key_id for archive in self._obsolete)
        valid = {key_id: revisions for key_id, revisions in self._valid.items() if key_id not in undecidable}
        if not (found := retirement.find(self._vault, valid, {key_id: self._present[key_id] for key_id in valid})):
            return
        self.agenda.plan.append(
            f"{count_keys(len(found.targets))}: the agents decide to {retirement.REASONS[found.purpose]}."
        )
        unproven = {agent.agent_id for agent in self._survey.roster.agents if not agent.is_proven}
        if found.heirs & unproven or self.agenda.problems:
            return
        self.agenda.old_shares = found
        if not (decision_id := found.decision_id):
            return
        key_ids = [target.key_id for target in found.targets]
        present = {key_id: self._present[key_id] for key_id in key_ids}
        poll = decisions.read_poll(self._vault, decision_id, decisions.read(self._vault, decision_id), present)
        self.agenda.is_approved = all(decisions.is_decided(poll, revisions) for revisions in present.values())
        groups = {
            name for agent in self._survey.roster.agents if agent.agent_id in found.heirs for name in agent.groups
        }
        for agent, today in self._list_voters(key_ids):
            is_needed = agent.agent_id in found.heirs or (not self.agenda.is_approved and groups & set(today.groups))
            if is_needed and not has_voted(agent, poll):
                want(self.agenda.wanted, agent, Step("decide", decision_id), self._list_targets(decision_id))
                self.agenda.codes[decision_id] = "destroying old shares"

    def _list_targets(self, decision_id: str) -> list[str]:
        pages = decisions.read_targets(self._vault, decisions.read(self._vault, decision_id))
        return [target.key_id for page in pages for target in page]

    def _list_voters(self, key_ids: Iterable[str]) -> list[tuple[RecordedAgent, Agent]]:
        """Today's agents of these keys, as a record has them and as the inventory does."""
        agents = records.list_agents(item for key_id in key_ids for item in self._present.get(key_id, ()))
        distinct = {(agent.agent_id, agent.name): agent for agent in agents}.values()
        return [
            (agent, today) for agent in distinct if (today := self._survey.roster.find(agent)) and today.can_approve
        ]
