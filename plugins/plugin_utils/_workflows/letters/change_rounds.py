# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Determine from the vault's verified statements how far a change of agents has got, and which agents act next.

Nothing else keeps this state. A round's letters are due only when the previous round is complete, so replies may be
lost, repeated or late. handover_completion verifies everything again.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Set
from dataclasses import dataclass, field, replace

from ....module_utils._base.formats import paths, spoken_code
from ....module_utils._base.formats.record import RecordedAgent
from ....module_utils._base.remedies import offer
from ....module_utils._custody.membership import successions
from ....module_utils._custody.membership.successions import GroupRef, build_new_group
from ....module_utils._custody.sealing import layer_requirement, post_quantum_layer
from ....module_utils._custody.sealing.sealed_keys import RecoveryAgent
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ....module_utils._pki.statements.handover_statement import Handover
from ....module_utils._pki.statements.letter_statement import Step
from ....module_utils._pki.statements.successors import NewGroup, Successor
from ..._custody.membership import handovers
from ..._state.ledger.records import ValidRevisions
from ..._state.vault import thinned_series
from ..._state.vault.contract import Vault
from .change_plan import AgentChange
from .excerpts import DueLetters, add_due_letter


@dataclass
class _SentShares:
    """The shares that some agents have sent to one agent.

    Attributes:
        statements: By the vault path of each statement, the recorded groups for which it has shares.
        shares: By recorded group, the digests of the shares.
    """

    statements: dict[str, set[GroupRef]] = field(default_factory=dict)
    shares: dict[GroupRef, set[str]] = field(default_factory=dict)

    def select_statements(self, group_refs: Set[GroupRef]) -> dict[str, set[GroupRef]]:
        """Return the signed statements that carry a secret share for any of these recovery groups, by vault path.

        Each value is the set of groups that the statement covers, as (key ID, record revision, group name).
        """
        return {path: covered for path, covered in self.statements.items() if covered & group_refs}


class ChangeRounds:
    """The rounds of letters in one handover, repair or resharing.

    Attributes:
        codes: By digest, the purpose of the officer's code, if the added letters ask for one.
    """

    def __init__(self, vault: Vault, change: AgentChange, valid: ValidRevisions, due_letters: DueLetters) -> None:
        """Prepare to work out which recovery agents must act next in one change of agents.

        Args:
            valid: The valid revisions of each key's archive record.
            due_letters: The letters (task files for agents) that are due; ``add_next_letters`` adds to them.
        """
        self._vault = vault
        self._change = change
        self._valid = valid
        self._due_letters = due_letters
        self._group_refs = change.difference.group_refs
        self.codes: dict[str, str] = {}

        desired = change.difference.desired
        receiver = change.receiver
        recipient_id = change.helpers[0].agent_id if change.helpers else ""
        self._replacement: Successor | NewGroup
        if change.leaving:
            self._subject_id = change.leaving.agent_id
            self._replacement = Successor(
                receiver.name,
                receiver.encryption_certificate,
                receiver.signing_certificate,
                receiver.wrapping_certificate,
            )
            step_name = "repair" if change.helpers else "hand_over"
            self._step = Step(step_name, self._subject_id, desired.build_enrolments(receiver), recipient_id)
        else:
            group = desired.group
            prover_pem = desired.build_enrolments(receiver)[0].post_quantum_certificate
            prover_certificate = b""
            if prover_pem:
                prover_certificate = post_quantum_layer.read_certificate(prover_pem, "post_quantum_certificate", None)
            self._replacement = build_new_group(group, receiver.agent_id, prover_certificate)
            self._subject_id = (
                self._replacement.agent_id
            )  # a resharing's statements name the new group instead of a predecessor
            agents = desired.build_enrolments(*group.agents)
            self._step = Step(
                "reshare", self._subject_id, agents, recipient_id, group.name, group.threshold, receiver.name
            )

    def add_next_letters(self) -> bool:
        """Add a letter (a task file) for each recovery agent who must act next in this change of agents.

        Return False if all agents have done their part, so that only the controller's final step is left.

        Raises:
            PostQuantumLayerRefused: The change cannot begin; no letter was added.
        """
        change = self._change
        is_handover = not change.helpers
        sender = change.leaving if change.leaving and is_handover else change.helpers[0]
        receivers = [change.receiver] if change.leaving else change.difference.desired.group.agents
        sent_to = {agent: self._read_sent_shares(paths.handover, agent.agent_id, [sender]) for agent in receivers}
        equivalents = {group_ref: self._find_groups_with_same_share(group_ref) for group_ref in self._group_refs}

        unsent = set()
        for group_ref, same_share in equivalents.items():
            if any(sent.shares.keys().isdisjoint(same_share) for sent in sent_to.values()):
                unsent.add(group_ref)
        if unsent:
            if change.difference.needs_layer:
                self._require_layers()
            self._add_sender_letters(sender, unsent)
            self._add_officer_code()
            return True

        # In a resharing, the prover acts after all other new agents.
        is_waiting = False
        for agent in receivers:
            if agent != change.receiver:
                is_waiting |= self._add_receiver_letter(agent, sent_to[agent], equivalents)
        if is_waiting:
            return True
        return self._add_receiver_letter(change.receiver, sent_to[change.receiver], equivalents)

    def _add_officer_code(self) -> None:
        """Add the code with which the officer confirms this change to the agents."""
        change = self._change
        if not change.leaving:
            self.codes[self._subject_id] = f"the new group {self._step.group}"
            return

        successor = change.receiver
        recipient_id = None
        purpose = f"the handover from {change.leaving.name} to {successor.name}"
        if change.helpers:
            recipient = change.helpers[0]
            recipient_id = recipient.agent_id
            purpose = f"restoring {change.leaving.name}'s shares for {successor.name} on {recipient.name}'s machine"
        signer_id = key_id_of_certificate(successor.signing_certificate)
        digest = spoken_code.hash_succession(change.leaving.agent_id, successor.agent_id, signer_id, recipient_id)
        self.codes[digest] = purpose

    def _require_layers(self) -> None:
        """Check that the inventory has the ML-KEM certificates of the agents who will receive shares."""
        difference = self._change.difference
        certificates = difference.desired.kem_certificates
        layer_requirement.check_change(self._replacement, certificates)
        if not self._change.helpers or difference.group.threshold == 1:
            return  # nothing is released to a recipient
        recipient = self._change.helpers[0]
        if recipient.agent_id in certificates:
            return
        if difference.desired.has_member(recipient):
            layer_requirement.check_receiver("recipient", recipient.name, has_certificate=False)
        keep = offer(
            f"Keep {recipient.name} in the group until this change is complete", "keep_agent", agent=recipient.name
        )
        layer_requirement.refuse_unknown_recipient(keep)

    def _find_groups_with_same_share(self, group_ref: GroupRef) -> set[GroupRef]:
        """Find the revisions of a key's archive record in which the departing recovery agent has the same secret share.

        ``group_ref`` and each result identify a group of agents as (key ID, revision number, group name); the result
        includes ``group_ref``. There can be several, because replacing another agent may have added a revision since
        this change began.
        """
        key_id, _number, _group_name = group_ref
        shares = {}
        for other_ref, group in handovers.list_groups({key_id: successions.exclude_repeated(self._valid[key_id])}):
            for agent in group.agents:
                if agent.agent_id == self._subject_id:
                    shares[other_ref] = agent.share

        same_share = {group_ref}
        for other_ref, share in shares.items():
            if share == shares.get(group_ref):
                same_share.add(other_ref)
        return same_share

    def _add_sender_letters(self, sender: RecordedAgent, group_refs: set[GroupRef]) -> None:
        """Add a task letter for the recovery agent who must send the new secret shares of these recovery groups.

        If that agent must first receive a quorum of old shares, the agents who have yet to send theirs get one instead.
        """
        old_group = self._change.difference.group
        old_group_id = ""
        needed = 0
        if self._change.helpers:
            old_group_id = successions.get_group_id(old_group)
            needed = old_group.threshold - 1
        step = replace(self._step, old_group_id=old_group_id)
        if step.name == "repair" and self._change.difference.needs_layer:  # a resharing has it in new_agents
            certificates = self._change.difference.desired.kem_certificates
            step = replace(step, recipient_layer=certificates.get(sender.agent_id, ""))

        contributors = self._change.helpers[1:]
        contributions = {
            agent: self._read_sent_shares(paths.replacement, sender.agent_id, [agent]) for agent in contributors
        }
        without_quorum = set()
        for group_ref in group_refs:
            count = sum(group_ref in sent.shares for sent in contributions.values())
            if count < needed:
                without_quorum.add(group_ref)

        if without_quorum:
            for agent, sent in contributions.items():
                missing = without_quorum - sent.shares.keys()
                if missing:
                    add_due_letter(self._due_letters, agent, step, _collect_key_ids(missing))
            return

        statement_paths: list[str] = []
        for sent in contributions.values():
            statement_paths.extend(sent.select_statements(group_refs))
        add_due_letter(self._due_letters, sender, step, _collect_key_ids(group_refs), statement_paths)

    def _add_receiver_letter(
        self, agent: RecoveryAgent, sent: _SentShares, equivalents: Mapping[GroupRef, set[GroupRef]]
    ) -> bool:
        """Queue a task file (letter) that asks a new recovery agent to accept the secret shares ``sent`` to them.

        Return False, and queue nothing, if they have accepted all of them.

        Args:
            equivalents: For each recovery group in this change, the groups in all revisions of the key's archive record
                that have the same share. Accepting the share for one of them suffices.
        """
        is_prover = not self._change.leaving and agent == self._change.receiver
        path_of = paths.succession if is_prover else paths.takeover
        accepted = set()
        for taken in handovers.walk_accepted_shares(self._vault, self._subject_id, agent, path_of):
            if taken.share in sent.shares.get(taken.group_ref, ()):
                accepted.add(taken.group_ref)

        waiting: set[GroupRef] = set()
        for same_share in equivalents.values():
            if same_share.isdisjoint(accepted):
                waiting |= same_share
        if not waiting:
            return False

        statements = sent.select_statements(waiting)
        group_refs: set[GroupRef] = set()
        for covered in statements.values():
            group_refs |= covered

        statement_paths = list(statements)
        if not self._change.leaving:
            statement_paths.extend(self._vault.list(paths.successions_of(self._subject_id)))
        if is_prover:
            senders: list[RecordedAgent | RecoveryAgent] = [self._change.helpers[0]]
            senders += self._change.difference.desired.group.agents
            sent_to_prover = self._read_sent_shares(paths.replacement, agent.agent_id, senders)
            statement_paths.extend(sent_to_prover.select_statements(group_refs))

        step_name = "take_over" if self._change.leaving else "take_new_shares"
        step = replace(self._step, name=step_name)
        add_due_letter(self._due_letters, agent, step, _collect_key_ids(group_refs), statement_paths)
        if not self._change.leaving:  # a successor releases no share, and needs no code
            self._add_officer_code()
        return True

    def _read_sent_shares(
        self, path_of: handovers.PathBuilder, receiver_id: str, senders: Iterable[RecordedAgent | RecoveryAgent]
    ) -> _SentShares:
        """Read which secret shares ``senders`` have sent to one recovery agent for this change of agents.

        Only validly signed messages count. ``path_of`` builds their vault paths, and so selects either the shares that
        the receiver keeps, or those that the receiver only uses to compute or verify other shares.
        """
        sent = _SentShares()
        signers = {(agent.agent_id, agent.signing_certificate) for agent in senders}
        for sender_id, certificate in signers:
            prefix = path_of(receiver_id, sender_id, 1)[:-1]  # without the sequence number
            for path, envelope in thinned_series.walk(self._vault, prefix):
                verified = Handover.iter_verified(
                    [envelope], certificate, agent_id=self._subject_id, successor=self._replacement
                )
                for handover in verified:
                    sent.statements[path] = {share.group_ref for share in handover.shares}
                    for share in handover.shares:
                        sent.shares.setdefault(share.group_ref, set()).add(share.digest)
        return sent


def _collect_key_ids(group_refs: Iterable[GroupRef]) -> set[str]:
    """Return the key IDs in these (key ID, archive record revision, recovery group name) tuples."""
    return {key_id for key_id, _number, _group_name in group_refs}
