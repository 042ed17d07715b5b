# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Work out what is left to do until a vault matches the inventory's recovery groups.

The result lists the letters that are due and the work of the controller. Nothing is written to the vault.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import product

from ....module_utils._base.errors import PolicyError, PostQuantumLayerRefused
from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import RecordedAgent
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._custody.membership.successions import find_successor, get_group_id
from ....module_utils._pki.statements.letter_statement import Addressee, Step
from ....module_utils._pki.statements.quorum import has_voted, would_reach_quorum
from ....module_utils._protocol.archive_status import OpenRow, RequestRow
from ....module_utils._protocol.handover_completion import CompletionOptions
from ..._custody.approvals import stored_requests
from ..._custody.membership import group_policy
from ..._custody.membership.recorded_members import find_kem_groups
from ..._custody.membership.roster import Agent
from ..._custody.recoverability import explanations
from ..._custody.recoverability.assessment import DAMAGED, NO_QUORUM
from ..._custody.recoverability.explanations import format_key_count
from ..._custody.recoverability.survey import Survey, find_obsolete, read_survey
from ..._custody.retention import obsolete_archives, revision_retirement
from ..._custody.retention.revision_retirement import RevisionRetirement
from ..._lifecycle.declaration import unlisted_keys
from ..._oversight.status import activity
from ..._oversight.status.undeclared_items import InventoryItems, ManagedKey
from ..._state.ledger import (
    agent_standing,
    alarms,
    current_revisions,
    decisions,
    destroyed_archives,
    freeze_standing,
    records,
    slot_notes,
    standing,
)
from ..._state.ledger.commands import format_option
from ..._state.ledger.records import ValidRevisions
from ..._state.log import known_heads, policy_notes
from ..._state.vault.contract import Vault
from . import blocking_keys, change_plan, former_quorums, retirement, revision_retiring
from .change_plan import DesiredGroup
from .change_rounds import ChangeRounds
from .excerpts import DueLetters, add_due_letter
from .proof_requests import ProofRequest
from .retirement import ShareRetirement

#: The age at which an agent's proof is requested again: half of the time for which a proof counts.
_PROOF_INTERVAL = agent_standing.PROOF_VALIDITY / 2


@dataclass
class Agenda:
    """The work that is currently due for the officer, the recovery agents and the controller.

    Attributes:
        due_letters: The letters that are due.
        optional_letters: The letters that need no reply.
        incoming_agent_ids: The IDs of the agents who are to receive shares in a change of agents.
        pending_groups: The names of the groups whose change awaits their old agents, even if a policy refuses it.
        revision_retirements: The progress of retiring archives whose group has lost its quorum.
        logged_alarms: By key ID, the alarms in the event log.
        plan: Sentences that describe all remaining work.
        completions: The options of handover_completion for each change that has all its signatures.
        old_shares: The shares to destroy. It is set only after the agents who hold their replacements have proven
            their keys.
        is_approved: Whether a quorum has approved the decision to destroy ``old_shares``.
        codes: By digest, the purpose of each code that the officer reads out to the agents.
        problems: The problems that no letter can solve, each with its remedy.
        notes: Notes for the officer that require no action.
        violations: The rules of a policy that a planned change violates, and that do not prevent it.
    """

    survey: Survey
    due_letters: DueLetters = field(default_factory=dict)
    optional_letters: set[tuple[Addressee, Step]] = field(default_factory=set)
    incoming_agent_ids: set[str] = field(default_factory=set)
    pending_groups: set[str] = field(default_factory=set)
    revision_retirements: list[RevisionRetirement] = field(default_factory=list)
    logged_alarms: dict[str, str] = field(default_factory=dict)
    plan: list[str] = field(default_factory=list)
    completions: list[CompletionOptions] = field(default_factory=list)
    old_shares: ShareRetirement | None = None
    is_approved: bool = False
    codes: dict[str, str] = field(default_factory=dict)
    problems: list[Remedy] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    violations: list[Message] = field(default_factory=list)


def read_agenda(
    vault: Vault,
    groups: Sequence[DesiredGroup],
    unfreezing: Mapping[str, Step],
    proof_request: ProofRequest | None,
    find_policy: group_policy.FindPolicy,
    items: InventoryItems,
    inventory: Sequence[str],
) -> Agenda:
    """Compare the key archive with the inventory's recovery groups, and return the work that is due.

    The work consists of letters (task files for recovery agents) and of steps for the controller. Nothing is written.

    Args:
        unfreezing: By key ID, the operator's requests to lift the block on recovering a key.
        proof_request: The officer's request for new proofs, if there is one.
        find_policy: Returns the policy of a host's keys.
        items: The keys that the inventory declares.
        inventory: The inventory sources, for commands.
    """
    builder = _AgendaBuilder(vault, groups)
    agenda = builder.agenda
    agenda.problems.extend(Remedy(doubt.format(), doubt.remedy.steps) for doubt in known_heads.list_doubts(vault))
    agenda.problems.extend(builder.describe_lost_agents())

    is_changing = builder.add_agent_changes(find_policy)
    has_planned_change = bool(agenda.plan)
    builder.add_revision_retirements()
    builder.add_open_requests(items, inventory)
    builder.add_unfreezing(unfreezing.values())

    if has_planned_change:
        agenda.plan.append("Then the agents prove their keys, and decide to destroy the replaced shares.")
    if is_changing and proof_request:
        agenda.notes.append("No proof is requested during a change of agents. Set keyops_proof_sample after it.")
    if not is_changing:
        if proof_request:
            builder.add_requested_proofs(proof_request)
        builder.add_due_proofs()
        builder.add_share_destruction()
        agenda.problems.extend(builder.describe_unrecoverable_keys())
        agenda.notes.extend(builder.describe_lasting_quorums())
    return agenda


class _AgendaBuilder:
    """Reads the vault and fills an agenda, one kind of work at a time."""

    def __init__(self, vault: Vault, groups: Sequence[DesiredGroup]) -> None:
        """Read the state of all archived keys, check the agent names in ``groups``, and start an empty to-do list."""
        self._vault = vault
        self._groups = {desired.group.name: desired for desired in groups}
        self._survey = read_survey(vault, [desired.option for desired in groups])
        self.agenda = Agenda(self._survey)

        for name, desired in self._groups.items():
            change_plan.check_agent_names(desired, self._collect_recorded_names(name))

        #: The valid revisions of the keys that are neither destroyed nor approved for destruction.
        self._valid: ValidRevisions = {}
        for status in self._survey.keys.values():
            key = status.key
            if not key.is_destroyed and not key.destruction_decision_id:
                self._valid[key.key_id] = list(key.revisions)

        #: The valid revisions that no later revision supersedes.
        self._in_use: ValidRevisions = {}
        superseded = current_revisions.find_superseded(vault, self._valid)
        for key_id, revisions in self._valid.items():
            self._in_use[key_id] = [revision for revision in revisions if revision.number not in superseded[key_id]]

        self._obsolete = find_obsolete(vault, self._survey)
        self._written_off = {key_id for key_id, status in self._survey.keys.items() if status.is_written_off}
        #: The unfrozen keys with a group that has lost its quorum. ``add_agent_changes`` finds them.
        self._blocked_unfrozen: set[str] = set()
        #: Whether ``add_share_destruction`` has found shares to destroy.
        self._has_old_shares = False
        #: The IDs of the agents who owe a proof that the officer has requested.
        self._asked_for_proof: set[str] = set()

    def _collect_recorded_names(self, group_name: str) -> set[str]:
        """Return the names of all agents whom any archive record lists in the recovery group of this name."""
        names: set[str] = set()
        for status in self._survey.keys.values():
            for revision in status.key.revisions:
                for group in revision.groups:
                    if group.name == group_name:
                        names.update(agent.name for agent in group.agents)
        return names

    def describe_lost_agents(self) -> Iterator[Remedy]:
        """Yield a problem message for each agent who is reported as lost but is still in a recovery group."""
        for agent in self._survey.roster.agents:
            if agent.is_lost:
                name = agent.name
                remedy = f"Replace them in agents, and add 'successors: {{{name}: NAME}}' to the group."
                yield f"{name} is lost. " + offer(remedy, "replace_agent", agent=name)

    def describe_unrecoverable_keys(self) -> list[Remedy]:
        """Return a message for each reason why archived keys are damaged or lack enough agents to recover them."""
        causes: Counter[str] = Counter()
        for status in self._survey.keys.values():
            if status.needs_attention and status.obstacle in (NO_QUORUM, DAMAGED):
                explanation = explanations.explain_obstacle(status, self._survey.roster)
                causes[explanation.text] += 1

        problems = []
        for text, count in causes.items():
            remedy = offer("See the playbook status.", "run", playbook="status")
            problems.append(f"{format_key_count(count)} NOT recoverable: {text}. " + remedy)
        return problems

    def describe_lasting_quorums(self) -> list[str]:
        """Return a note if former agents keep a quorum that no remaining work ends, and no other note mentions."""
        if self.agenda.problems or self._has_old_shares:
            return []
        explained = self._written_off | self._blocked_unfrozen | self._find_unused_disk_keys()
        explained.update(archive.key_id for archive in self._obsolete)
        return former_quorums.describe_other_keys(self._survey, self._valid.keys() - explained)

    def add_agent_changes(self, find_policy: group_policy.FindPolicy) -> bool:
        """Add the next step of each pending change of recovery agents to the to-do list; return whether there is any.

        A change is pending where archive records have other agents, or another threshold, than the inventory.
        """
        changeable = self._select_changeable_revisions()
        unused_ids = self._find_unused_disk_keys()
        unfrozen_ids = self._find_unfrozen_keys()
        exempt_ids = unused_ids | unfrozen_ids
        differences = change_plan.find_outdated_groups(self._groups, changeable, exempt_ids)
        self._mark_kem_groups(differences)
        for difference in differences:
            self._mark_sent_shares(difference)
        changes, blocked_problems = change_plan.plan_changes(differences, self._survey.roster)
        self.agenda.pending_groups = change_plan.list_confirmable(differences, changes, self._survey.roster)
        unlisted_problems, unlisted_notes = change_plan.explain_unlisted_groups(self._groups, changeable)
        self.agenda.problems += [*blocked_problems, *map(Remedy, unlisted_problems)]
        blocked = [group for group in differences if all(change.difference is not group for change in changes)]
        if blocked_problems:
            self.agenda.problems += blocking_keys.describe(self._survey, self._in_use, blocked, exempt_ids)

        self.agenda.notes = unlisted_notes + former_quorums.describe_written_off(self._survey, self._written_off)
        self.agenda.notes += former_quorums.describe_condemned(self._survey)
        self._blocked_unfrozen = blocking_keys.collect_key_ids(blocked) & unfrozen_ids
        for key_id in sorted(self._blocked_unfrozen):
            self.agenda.notes.append(former_quorums.describe_unfrozen_key(self._survey, key_id))
        if not changes:
            self.agenda.notes += former_quorums.describe_unused_disk_keys(self._survey, unused_ids)

        for change in self._select_allowed(changes, changeable, find_policy):
            self.agenda.plan.append(change.describe())
            self.agenda.incoming_agent_ids |= change.collect_incoming_ids()
            if change.is_next:
                self._add_next_round(change)
        return bool(changes)

    def _select_allowed(
        self,
        changes: Sequence[change_plan.AgentChange],
        revisions: ValidRevisions,
        find_policy: group_policy.FindPolicy,
    ) -> list[change_plan.AgentChange]:
        """Return the changes that the policies allow, and report the others as problems.

        Nothing is raised, because the same run delivers the letters for recoveries.
        """
        names = {change.difference.group.name for change in changes}
        desired = [group for name, group in self._groups.items() if name in names]
        groups = [entry.group for entry in desired]
        options = [entry.option for entry in desired]
        try:
            verdict = group_policy.evaluate(find_policy, groups, options, revisions)
        except PolicyError as error:
            self.agenda.problems.append(Remedy(f"No group can be changed: {error}.", error.remedy.steps))
            return []

        self.agenda.violations = verdict.advice
        self.agenda.problems += [Remedy(verdict.explain_refusal(name)) for name in verdict.refusals]
        return [change for change in changes if change.difference.group.name not in verdict.refusals]

    def _find_unused_disk_keys(self) -> set[str]:
        """Return the IDs of the recoverable disk keys, except the current one of each volume on a host in service.

        If one of their groups loses its quorum, they can be neither archived again nor written off, and need not be.
        """
        current_ids: set[str] = set()
        out_of_service = standing.find_out_of_service(self._vault, self._survey.slot_notes)
        for host, notes in self._survey.slot_notes.items():
            if host not in out_of_service:
                current_ids.update(note.key_id for note in slot_notes.find_current(notes).values())
        keys = self._survey.keys
        return {key_id for key_id in keys if keys[key_id].key.disk_record and keys[key_id].is_recoverable} - current_ids

    def _find_unfrozen_keys(self) -> set[str]:
        """Return the IDs of the keys that are recoverable although there is evidence that they sign.

        If one of their groups loses its quorum, they can be neither written off nor, as a rule, archived again.
        """
        keys = self._survey.keys
        return {key_id for key_id in keys if keys[key_id].key.was_frozen and keys[key_id].is_recoverable}

    def _mark_kem_groups(self, differences: Sequence[change_plan.OutdatedGroup]) -> None:
        """Mark the groups with shares of an ML-KEM key. Written-off keys count: agents on a server process them too."""
        if not differences:
            return
        keys = [status.key for status in self._survey.keys.values() if not status.key.is_destroyed]
        kem_groups = find_kem_groups(key.revisions for key in keys)
        for difference in differences:
            difference.needs_layer = get_group_id(difference.group) in kem_groups

    def _mark_sent_shares(self, difference: change_plan.OutdatedGroup) -> None:
        """Note whose shares each new agent has been sent. The inventory may have changed since."""
        group = difference.group
        old_ids = {agent.agent_id for agent in group.agents}
        new_ids = {agent.agent_id for agent in difference.desired.group.agents} - old_ids
        statements = current_revisions.read_succession_statements(self._vault, product(new_ids, old_ids))
        for new_id, departing, signer in product(new_ids, group.agents, group.agents):
            envelopes = statements.get((new_id, signer.agent_id), ())
            if any(find_successor(envelope, group, departing, signer, statements) for envelope in envelopes):
                difference.sent_shares.setdefault(new_id, set()).add(departing)

    def _add_next_round(self, change: change_plan.AgentChange) -> None:
        """Add the next letters (task files for recovery agents) of a change of agents to the to-do list.

        If all agents have already signed their part, add the controller's step that completes the change instead.
        """
        rounds = ChangeRounds(self._vault, change, self._valid, self.agenda.due_letters)
        try:
            needs_letters = rounds.add_next_letters()
        except PostQuantumLayerRefused as error:
            text = f"The group {change.difference.group.name} cannot be changed: {error}."
            self.agenda.problems.append(Remedy(text, error.remedy.steps))
            return
        if needs_letters:
            self.agenda.codes.update(rounds.codes)
            return

        if change.leaving:
            completion = CompletionOptions(agent=change.leaving.name, group=None)
        else:
            completion = CompletionOptions(agent=None, group=change.difference.group.name)
        self.agenda.completions.append(completion)

    def _select_changeable_revisions(self) -> ValidRevisions:
        """Return the current revisions of the archive records to which a change of recovery agents applies.

        Left out are keys that the operator has marked as unrecoverable. So are the old copies of keys that were
        archived again after too many agents were lost. Too few agents remain to transfer their secret shares, and they
        need no transfer. Nor does a revision whose shares were destroyed after a resharing.
        """
        obsolete = {(archive.key_id, archive.sealed_key) for archive in self._obsolete}
        changeable: ValidRevisions = {}
        for key_id, revisions in self._in_use.items():
            if key_id in self._written_off:
                continue
            missing = self._survey.keys[key_id].key.missing
            needed = [item for item in revisions if (key_id, item.sealed_key) not in obsolete]
            changeable[key_id] = [item for item in needed if not obsolete_archives.is_emptied(item, needed, missing)]
        return changeable

    def add_revision_retirements(self) -> None:
        """Add to the to-do list the destruction of the old secret shares of keys that were archived a second time.

        This applies where too many of the old recovery agents were lost to recover the first copy. The new agents get a
        letter (a task file), because they must verify their own shares first. All old agents get one too, so that one
        who is not really lost can object.
        """
        roster = self._survey.roster
        self.agenda.revision_retirements = revision_retirement.read(self._vault, self._obsolete, roster)
        for pending in self.agenda.revision_retirements:
            text = revision_retiring.describe(pending, roster)
            if pending.is_waiting:
                self.agenda.notes.append(text)
            else:
                self.agenda.plan.append(text)
            if pending.decision_id is None or pending.is_due:
                continue

            step = Step("decide", pending.decision_id)
            key_ids = self._read_target_key_ids(pending.decision_id)
            for old_agent in pending.unanswered:
                letter = add_due_letter(self.agenda.due_letters, old_agent, step, key_ids)
                self.agenda.optional_letters.add(letter)
            for verifier in pending.verifiers:
                letter = add_due_letter(self.agenda.due_letters, verifier, step, key_ids)
                self.agenda.optional_letters.discard(letter)

            former_names = ", ".join(pending.list_former_names(roster))
            self.agenda.codes[pending.decision_id] = f"retiring {former_names}"

    def add_open_requests(self, items: InventoryItems, inventory: Sequence[str]) -> None:
        """Add the recovery requests and decisions that await the recovery agents' approval to the to-do list.

        Each agent who has yet to approve gets a letter (a task file). Agents authenticate it with a code that they hear
        by telephone. That code is not shown to the operator: any holder of a vault credential can store a request, so
        the requester must call the agents. This also collects the audit log's alarms that an archived key seems to be
        used for signing.
        """
        events = activity.read_events(self._vault)
        self.agenda.logged_alarms = alarms.find_in_events(events)
        open_items = activity.read_activity(self._vault, self._survey, events)
        violations = policy_notes.summarize_requests(events)
        approved = [request for request in open_items.requests if not (request["needed"] or request["drill"])]
        without_item = items.find_requests_without_item(self._vault, approved)

        for request in open_items.requests:
            if not request["possible"]:
                continue
            key_ids = stored_requests.read_verified(self._vault, request["id"]).key_ids
            first_step, *later_steps = _list_recovery_steps(request, without_item.get(request["id"], ()), inventory)
            self._add_vote(
                request,
                Step("approve", request["id"], reason=violations.get(request["id"], "")),
                key_ids,
                f"Recovery request {request['id'][:8]} for {request['host']}",
                first_step,
            )
            self.agenda.plan.extend(later_steps)

        for decision in open_items.decisions:
            if not decision["possible"] or decision["purpose"] in retirement.REASONS:
                continue
            self._add_vote(
                decision,
                Step("decide", decision["id"]),
                self._read_target_key_ids(decision["id"]),
                f"Decision {decision['id'][:8]}",
                f"Run the playbook decide {format_option('keyops_purpose', decision['purpose'])} "
                f"{format_option('keyops_decision_id', decision['id'])}",
            )

    def _add_vote(self, row: OpenRow, step: Step, key_ids: Sequence[str], title: str, next_step: str) -> None:
        """Add a recovery request or a decision to the to-do list, with a task letter to each agent yet to approve.

        Args:
            row: The request's ID, the number of approvals that it still needs, and the awaited recovery agents.
            step: What the agents are asked to do: ``approve`` a recovery, or ``decide`` on a decision.
            title: The request's name in messages.
            next_step: What to run once it is approved.
        """
        if row["needed"]:
            state = f"needs {row['needed']} of {', '.join(row['awaited'])}, who get the code from the requester"
            self.agenda.plan.append(f"{title} {state}.")
        else:
            self.agenda.plan.append(f"{title} is approved. {next_step}")

        if step.name == "approve":
            voters = self._list_approvers(key_ids)
        else:
            voters = [(recorded, current.name) for recorded, current in self._list_voters(key_ids)]
        for recorded, name in voters:
            if name in row["awaited"]:
                add_due_letter(self.agenda.due_letters, recorded, step, key_ids)

    def _list_approvers(self, key_ids: Iterable[str]) -> list[tuple[RecordedAgent, str]]:
        """Return the agents who may be asked to approve a recovery of these keys, each with their present name.

        Unlike a decision, a recovery accepts superseded revisions. Former agents are asked only as a last resort.
        """
        approvers: dict[tuple[str, str], tuple[RecordedAgent, str]] = {}
        for key_id in key_ids:
            for recorded in records.list_agents(self._valid.get(key_id, ())):
                current = self._survey.roster.find(recorded)
                if current and current.can_approve:
                    approvers[recorded.agent_id, recorded.name] = (recorded, current.name)
                elif not current and recorded.name in self._survey.keys[key_id].former_approvers:
                    approvers[recorded.agent_id, recorded.name] = (recorded, recorded.name)
        return list(approvers.values())

    def add_unfreezing(self, steps: Iterable[Step]) -> None:
        """Add a task letter for each recovery agent who has yet to approve lifting the block on recovering a key.

        An archived key is blocked (frozen) when there is proof that it signs. ``steps`` are the requests to lift such
        blocks. Those whose block is gone or has changed are skipped.
        """
        for step in steps:
            if step.key_id not in self._valid:
                continue
            freeze = self._survey.keys[step.key_id].key.freeze
            if not freeze or freeze.freeze_id != step.subject_id or freeze.lifted_for:
                continue

            voters = [recorded for recorded, _current in self._list_voters([step.key_id])]
            voter_ids = [agent.agent_id for agent in voters]
            poll = freeze_standing.read_poll(self._vault, step.key_id, step.subject_id, voter_ids)
            for agent in voters:
                if not has_voted(agent, poll):
                    add_due_letter(self.agenda.due_letters, agent, step, [step.key_id])

            self.agenda.plan.append(f"Unfreezing key {step.key_id} needs a quorum of its agents.")
            self.agenda.codes[step.subject_id] = f"unfreezing key {step.key_id[:16]}"

    def add_requested_proofs(self, request: ProofRequest) -> None:
        """Add a letter for each agent who is not lost, and has yet to give the proof that the officer has requested."""
        proven_ids = request.read_proven_ids(self._vault)
        agents = {agent for agent in self._survey.roster.agents if not (agent.is_lost or agent.agent_id in proven_ids)}
        self._asked_for_proof = self._add_proof_letters(agents, request.step)
        if self._asked_for_proof:
            self.agenda.plan.append(f"Each agent gives a new proof, for {request.describe_sample()}.")
        else:
            self.agenda.notes.append(request.describe_completion())

    def add_due_proofs(self) -> None:
        """Add a task letter for each recovery agent who has not recently proven that they can decrypt their shares."""
        cutoff = times.format_time(times.now() - _PROOF_INTERVAL)
        unasked = [agent for agent in self._survey.roster.agents if agent.agent_id not in self._asked_for_proof]
        self._add_proof_letters({agent for agent in unasked if _is_proof_due(agent, cutoff)}, Step("prove"))

    def _add_proof_letters(self, due_agents: set[Agent], step: Step) -> set[str]:
        """Add a letter for each of these agents who has a share, and return the IDs of those agents."""
        if not due_agents:
            return set()

        roster = self._survey.roster
        holders: dict[str, tuple[RecordedAgent, set[str]]] = {}
        for key_id, revisions in self._select_changeable_revisions().items():
            for recorded in records.list_agents(revisions):
                if roster.find(recorded) in due_agents:
                    _holder, key_ids = holders.setdefault(recorded.agent_id, (recorded, set()))
                    key_ids.add(key_id)

        asked_ids = set()
        for holder, key_ids in holders.values():
            incomplete = {key_id: self._in_use[key_id] for key_id in key_ids if self._survey.keys[key_id].key.missing}
            provable = key_ids - destroyed_archives.find_without_share(self._vault, incomplete, holder.name)
            if provable:
                add_due_letter(self.agenda.due_letters, holder, step, provable)
                asked_ids.add(holder.agent_id)
        return asked_ids

    def add_share_destruction(self) -> None:
        """Add to the to-do list the destruction of secret shares that are no longer needed, and the agents' vote on it.

        The vote starts only if there are no open problems, and the recovery agents who hold the replacement shares
        have proven that they can decrypt them. It also waits for every proof that the officer has requested.
        """
        old_shares = self._find_old_shares()
        if not old_shares:
            return
        self._has_old_shares = True
        reason = retirement.REASONS[old_shares.purpose]
        self.agenda.plan.append(f"{format_key_count(len(old_shares.targets))}: the agents decide to {reason}.")

        unproven_ids = {agent.agent_id for agent in self._survey.roster.agents if not agent.is_proven}
        if old_shares.successor_ids & unproven_ids or self._asked_for_proof or self.agenda.problems:
            return

        self.agenda.old_shares = old_shares
        if old_shares.decision_id:
            self._add_destruction_votes(old_shares, old_shares.decision_id)

    def _find_old_shares(self) -> ShareRetirement | None:
        """Return the next set of unneeded secret shares whose destruction the recovery agents can approve, or None."""
        # No quorum can decide about these keys yet, or ever. They must not hold up the others.
        undecidable = self._written_off.union(archive.key_id for archive in self._obsolete)
        undecidable |= self._blocked_unfrozen
        valid: ValidRevisions = {}
        in_use: ValidRevisions = {}
        for key_id, revisions in self._valid.items():
            if key_id not in undecidable:
                valid[key_id] = revisions
                in_use[key_id] = self._in_use[key_id]

        # An unused disk key keeps a group that has lost its quorum. Its former agents cannot confirm their shares.
        departed: set[RecordedAgent] = set()
        for key_id in self._find_unused_disk_keys().intersection(in_use):
            recorded = records.list_agents(in_use[key_id])
            departed.update(agent for agent in recorded if not self._survey.roster.find(agent))
        return retirement.find_shares_to_destroy(self._vault, valid, in_use, departed)

    def _add_destruction_votes(self, old_shares: ShareRetirement, decision_id: str) -> None:
        """Note whether the recovery agents have voted to destroy old secret shares; add task letters for missing votes.

        Every agent who holds a replacement share is asked. The other members of these agents' recovery groups are
        asked only until the vote has a quorum. If they are too few for a key, its other groups are asked too.
        """
        key_ids = [target.key_id for target in old_shares.targets]
        in_use = {key_id: self._in_use[key_id] for key_id in key_ids}
        decision = decisions.read(self._vault, decision_id)
        poll = decisions.read_poll(self._vault, decision_id, decision, in_use)
        self.agenda.is_approved = all(decisions.is_decided(poll, revisions) for revisions in in_use.values())

        voting_groups = self._choose_voting_groups(old_shares)
        for recorded, current in self._list_voters(key_ids):
            is_successor = recorded.agent_id in old_shares.successor_ids
            is_needed_for_quorum = not self.agenda.is_approved and not voting_groups.isdisjoint(current.groups)
            if (is_successor or is_needed_for_quorum) and not has_voted(recorded, poll):
                add_due_letter(
                    self.agenda.due_letters,
                    recorded,
                    Step("decide", decision_id),
                    self._read_target_key_ids(decision_id),
                )
                self.agenda.codes[decision_id] = "destroying old shares"

    def _choose_voting_groups(self, old_shares: ShareRetirement) -> set[str]:
        """Return the names of the successors' groups, and of all groups of a revision for which those lack a quorum."""
        roster = self._survey.roster
        successor_groups: set[str] = set()
        for agent in roster.agents:
            if agent.agent_id in old_shares.successor_ids:
                successor_groups.update(agent.groups)

        voting_groups = set(successor_groups)
        for target in old_shares.targets:
            for revision in self._in_use[target.key_id]:
                voters = []
                for recorded in records.list_agents([revision]):
                    current = roster.find(recorded)
                    if current and current.can_approve and not successor_groups.isdisjoint(current.groups):
                        voters.append(recorded)
                if not any(would_reach_quorum(group, voters) for group in revision.groups):
                    voting_groups.update(group.name for group in revision.groups)
        return voting_groups

    def _read_target_key_ids(self, decision_id: str) -> list[str]:
        """Return the IDs of the archived keys affected by a decision on which the recovery agents vote."""
        decision = decisions.read(self._vault, decision_id)
        key_ids: list[str] = []
        for page in decisions.read_targets(self._vault, decision):
            key_ids.extend(target.key_id for target in page)
        return key_ids

    def _list_voters(self, key_ids: Iterable[str]) -> list[tuple[RecordedAgent, Agent]]:
        """Return the recovery agents of these keys who are still in the inventory and able to sign approvals.

        Each is a pair of the agent's entry in the archive record and their entry in the inventory.
        """
        distinct: dict[tuple[str, str], RecordedAgent] = {}
        for key_id in key_ids:
            for recorded in records.list_agents(self._in_use.get(key_id, ())):
                distinct[recorded.agent_id, recorded.name] = recorded

        voters = []
        for recorded in distinct.values():
            current = self._survey.roster.find(recorded)
            if current and current.can_approve:
                voters.append((recorded, current))
        return voters


def _list_recovery_steps(request: RequestRow, keys: Sequence[ManagedKey], inventory: Sequence[str]) -> list[str]:
    """Return what completes an approved recovery request. ``keys`` is empty if all its keys have an item."""
    steps = [unlisted_keys.offer_play(key.manager, inventory).text for key in keys if key.manager.is_play]
    if any(key.manager.is_unknown for key in keys):
        steps.append("Declare each key that has no item, or give its destination in keyops_recover_keys")
    if not keys or not all(key.manager.is_play for key in keys):
        options = [format_option("keyops_host", request["host"]), format_option("keyops_request_id", request["id"])]
        steps.append(f"Run the playbook recover {' '.join(options)}")
    return list(dict.fromkeys(steps))


def _is_proof_due(agent: Agent, cutoff: str) -> bool:
    """Return whether a recovery agent must prove again that they can decrypt their secret shares.

    That is so unless the agent is reported as lost, or has passed this test after the time ``cutoff``.
    """
    if agent.is_lost:
        return False
    has_recent_proof = agent.proof and agent.is_proven and agent.proof.created > cutoff
    return not has_recent_proof
