# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe what a letter asks of an agent, and determine the codes that confirm it.

The description is computed from the letter's records and statements. An attacker who can change a letter can forge
these. Every person who is to receive shares is therefore confirmed by a code that this person gives to the agent, and
every request by a code from its requester, who for a change of agents is the officer. No code is displayed here.

Nothing is shortened here: every list is a complete Listing, and ``listings`` decides how much of it is shown.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from itertools import chain

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import AgentUnknown
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import freeze, spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.membership import change_options
from ansible_collections.keyops.lifecycle.plugins.module_utils._custody.membership.change_options import parse_successor
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements import (
    decision_statement,
    request_statement,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.decision_statement import (
    RETIRE_REVISION,
    SHARE_PURPOSES,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    ALL_SHARES,
    Letter,
    Step,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.successors import Successor
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import (
    agent_proof,
    share_handover,
    share_repair,
    share_takeover,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import GroupOption
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import disk_requests, stored_requests
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.recoverability.explanations import (
    format_key_count,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger import (
    alarms,
    current_revisions,
    decisions,
    records,
    retirement_waits,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.ledger.entries import freezes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import decision_approval
from keyops_agent.certificate_names import CertificateNames
from keyops_agent.listings import Line, Listing

#: The first lines of a question say who asks for what, and why.
OPENING_LINES = 2
#: The callers who give the agent a code, as the prompt names them.
OFFICER = "the officer"
REQUESTER = "the requester"
#: The purposes of the decisions that the officer requests. All other decisions have a requester of their own.
_OFFICER_PURPOSES = (*SHARE_PURPOSES, RETIRE_REVISION)

#: By purpose, the effect of a decision.
_DECISION_EFFECTS = {
    "destroy": "DESTROY the archive of {keys}. Nobody can recover them afterwards",
    "lift_hold": "release all holds on {keys}, so that they can be destroyed later",
    "protect": "destroy the shares of {keys} that lack the post-quantum layer. Those with it remain",
    "retire": "destroy the replaced shares of {keys}. The current agents keep theirs, and only they can then recover "
    "the keys from this vault",
    RETIRE_REVISION: "destroy ALL old shares of {keys}, because too many of their agents are reported as lost. The "
    "keys were archived again, and only the new agents can then recover them from this vault",
}
_REVISION_RETIREMENT_NOTES = (
    "If you are a new agent, this machine decrypts each of your new shares before it signs.",
    f"It takes effect {retirement_waits.PERIOD.days} days after a quorum of the new agents has approved, or at once if "
    "all old agents who are not lost approve too.",
    "If you are an old agent and doubt that the agents are lost, object with --decline REASON, and call the officer. "
    "That doubles the wait.",
)
#: The number of shares in a proof whose letter names none.
_PERIODIC_SAMPLE = 20
_NO_DEADLINE = "This letter has no deadline."
_UNVERIFIED_GROUPS = f"Not verified: the officer's claims, and the lists of groups, owners and keys. {_NO_DEADLINE}"


@dataclass(frozen=True)
class Question:
    """What a letter asks an agent to agree to, and how its step is performed.

    Attributes:
        module: The name of the module that performs the step.
        options: That module's options, without those for the agent's keys.
        lines: The text to show to the agent.
        codes: For each code that the agent must type, the person to get it from and the digest that it must match.
        requester_id: The ID of the key that signed the request, if there is one. Its owner cannot approve.
        exposes_token_key: Whether a key from a hardware token would be recovered into a file or through memory.
        needs_allow_file: Whether that is true of every key, so that nothing can be approved without --allow-file.
    """

    module: str
    options: Mapping[str, object]
    lines: Sequence[Line]
    codes: Sequence[tuple[str, str]] = ()
    requester_id: str = ""
    exposes_token_key: bool = False
    needs_allow_file: bool = False


def read_question(vault: Vault, letter: Letter) -> Question:
    """Prepare a letter (a task sent to a recovery agent) for the agent's consent.

    Return the text to show, the confirmation codes that the agent must get by telephone, and the Ansible module that
    performs the task.

    Raises:
        KeyopsError: The letter cannot be answered.
    """
    build_question = _QUESTION_BUILDERS[letter.step.name]
    return build_question(vault, letter.step, letter.to.agent_id)


def _describe_key(revision: Record) -> str:
    """Return an archived key's host, location and shortened ID. The ID distinguishes keys with the same location."""
    return f"{revision.host}:{revision.place} ({revision.key_id[:16]})"


def _describe_requester(certificate: bytes) -> str:
    """Return the subject of a requester's certificate in quotation marks, without a leading ``CN=``."""
    subject = request_statement.describe_requester(certificate)["subject"]
    return f'"{subject.removeprefix("CN=")}"'


def _describe_deadline(expires: str) -> str:
    """Return the line that states when a request expires, in UTC and in the local time if that differs."""
    deadline = times.parse(expires)
    text = f"Deadline: {deadline:%Y-%m-%d %H:%M} UTC"
    with contextlib.suppress(OverflowError, OSError, ValueError):  # the system has no local time for a remote year
        local = deadline.astimezone()
        if local.utcoffset():
            text += f" ({local:%Y-%m-%d %H:%M} your time)"
    return f"{text}. The officer needs your reply before then."


def _list_alarms(vault: Vault, key_ids: Iterable[str]) -> Listing:
    """Return a warning that lists those of the given archived keys for which the vault records evidence of signing.

    Recovering such a key could allow forged signatures.
    """
    entries = [f"key {key_id[:16]} ({reason})" for key_id, reason in alarms.read(vault, key_ids).items()]
    return Listing("ALARM: there is evidence that these keys sign, so recovering them could allow forgery:", entries)


def _build_recovery_question(vault: Vault, step: Step, _own_id: str) -> Question:
    """Build the prompt that asks a recovery agent to approve a host's request to recover archived keys."""
    request = stored_requests.read_verified(vault, step.subject_id)
    request_statement.require_current(request, times.now())
    revisions_by_key = records.read_valid(vault, request.key_ids)
    revisions = list(chain.from_iterable(revisions_by_key.values()))
    unrecorded_ids = [key_id for key_id in request.key_ids if not revisions_by_key.get(key_id)]
    requester = _describe_requester(request.requester_certificate)
    names = CertificateNames()
    names.add(revisions_by_key)

    lines: list[Line] = [
        f"{requester} asks to recover {format_key_count(len(request.key_ids))} of {request.key_owner} to "
        f"{request.host}.",
        f"Reason: {request.reason}",
        names.describe(),
        _describe_deadline(request.expires),
        f"Ask the officer, who sent you this letter, which person made this request on {request.host}.",
        Listing("Archived from:", [_describe_key(revision) for revision in revisions]),
        Listing("This UNLOCKS", disk_requests.describe_for_agents(revisions_by_key), "."),
        Listing("Keys without a valid record:", unrecorded_ids),
        Listing("Going to:", [location for location in request.places if location]),
        _list_alarms(vault, request.key_ids),
        "Once a quorum has approved, that host can decrypt everything that was encrypted to these keys.",
        "Not verified: the requester's name, the reason and the keys' origin. The code proves only who asks for this.",
    ]
    exposed_ids = [item.key_id for item in revisions if item.wrapping and not request.is_for_token(item.key_id)]
    if any(map(request.is_for_import, exposed_ids)):
        lines.append("WARNING: a key from a hardware token would pass through memory. That needs --allow-file.")
    if not all(map(request.is_for_import, exposed_ids)):
        lines.append("WARNING: a key from a hardware token would go into a file. That needs --allow-file.")
    if step.reason:
        lines.append(f"WARNING: this request is reported to be against the policy: {escape_controls(step.reason)}.")

    options = {"request_id": step.subject_id, "expected_owner": request.key_owner}
    question = Question("recovery_approval", options, lines, [(REQUESTER, step.subject_id)])
    return replace(
        question,
        requester_id=key_id_of_certificate(request.requester_certificate),
        exposes_token_key=bool(exposed_ids),
        needs_allow_file=bool(exposed_ids) and len(exposed_ids) == len(revisions),
    )


def _build_decision_question(vault: Vault, step: Step, _own_id: str) -> Question:
    """Build the prompt that asks a recovery agent to approve a request that needs several agents' consent.

    The request is to destroy archived keys or old secret shares of them, or to release legal holds on archived keys.
    """
    decision = decisions.read(vault, step.subject_id)
    collector = decision_approval.DecisionSummary("")
    decision_statement.require_unexpired(decision)

    key_names: list[str] = []
    key_ids: list[str] = []
    new_agents: set[str] = set()
    names = CertificateNames()
    for page in decisions.read_targets(vault, decision):
        in_use = collector.add_targets(vault, page, decision.purpose)
        names.add(in_use)
        for key_id, revisions in in_use.items():
            key_names.append(_describe_key(revisions[-1]))
            key_ids.append(key_id)
        if decision.purpose == RETIRE_REVISION:
            for target in page:
                agents = records.list_agents(in_use[target.key_id])
                new_agents.update(agent.name for agent in agents if agent.share in target.sealed_keys)
    facts = collector.describe_scope()

    if decision.purpose in _OFFICER_PURPOSES:
        caller = OFFICER
        requester = "The officer"
    else:
        caller = REQUESTER
        requester = _describe_requester(decision.requester_certificate)

    effect = _DECISION_EFFECTS[decision.purpose].format(keys=format_key_count(facts["key_count"]))
    lines: list[Line] = [
        f"{requester} asks to {effect}.",
        f"Reason: {decision.reason}",
        names.describe(),
        _describe_deadline(decision.expires),
        Listing("Key owners:", [row["key_owner"] for row in facts["key_owners"]]),
        Listing("Keys:", key_names),
        Listing("Holds:", [row["reason"] for row in facts["holds"]]),
        Listing("Old shares of:", [row["name"] for row in facts["former_agents"]]),
        Listing("New agents:", new_agents),
        _list_alarms(vault, key_ids),
    ]
    if decision.purpose == RETIRE_REVISION:
        lines += _REVISION_RETIREMENT_NOTES
    else:
        lines.append("It takes effect once a quorum has approved.")
    if decision.purpose != "lift_hold":
        lines.append("Old backups are not affected.")
    lines.append("Not verified: the names, the reason, locations and holds. The code proves only who asks for this.")
    question = Question("decision_approval", {"decision_id": step.subject_id}, lines, [(caller, step.subject_id)])
    return replace(question, requester_id=key_id_of_certificate(decision.requester_certificate))


def _build_unfreeze_question(vault: Vault, step: Step, _own_id: str) -> Question:
    """Build the prompt that asks a recovery agent to approve lifting the block on an archived key's recovery."""
    contents = freezes.read_contents(vault, [step.key_id])[step.key_id]
    reasons = []
    for number, content in enumerate(contents, 1):
        reasons.append(freeze.parse(step.key_id, number, content).reason)

    revisions = records.read_valid(vault, [step.key_id])[step.key_id]
    names = CertificateNames()
    names.add({step.key_id: revisions})
    locations = [f"{revision.host}:{revision.place} of {revision.key_owner}" for revision in revisions]
    lines: list[Line] = [
        Listing("The officer asks to unfreeze", locations or [f"key {step.key_id}"], "."),
        Listing("It was frozen because:", reasons),
        names.describe(),
        _list_alarms(vault, [step.key_id]),
        f"You would sign this reason: {step.reason}",
        "Once a quorum has agreed, it can be recovered again. Agree only if it has never been used to sign.",
        f"Not verified: the key's location and owner, and the reason that you would sign. {_NO_DEADLINE}",
    ]
    options = {"key_id": step.key_id, "freeze_id": step.subject_id, "reason": step.reason}
    return Question("freeze_lift", options, lines, [(OFFICER, step.subject_id)])


def _build_proof_question(_vault: Vault, step: Step, _own_id: str) -> Question:
    """Build the prompt that asks a recovery agent to prove that they can still decrypt their key shares."""
    sample = step.sample or _PERIODIC_SAMPLE
    shares = "all your shares" if sample == ALL_SHARES else f"a random sample of up to {sample} of your shares"
    lines = [
        "The officer asks you to prove that your keys still work.",
        f"This machine decrypts {shares}, and signs the count. No share leaves it.",
        f"Not verified: who sent it. {_NO_DEADLINE}",
    ]
    return Question("agent_proof", agent_proof.SampleOptions(sample=sample), lines)


class _AffectedGroups:
    """The recovery groups in use that a change of agents affects: those with a given agent, or of a given name.

    Attributes:
        lines: The text that lists these groups, their keys and the key owners.
    """

    def __init__(self, vault: Vault, agent_id: str, group_name: str = "") -> None:
        """Find the recovery groups that include the agent ``agent_id`` or are named ``group_name``, and describe them.

        A recovery group is a set of people (agents) who hold the secret shares of archived keys. Only groups in use
        count. The description, in ``lines``, also lists their keys.
        """
        self._agents: dict[str, RecordedAgent] = {}
        latest_revisions: dict[str, Record] = {}
        group_descriptions = set()
        names = CertificateNames()
        for valid, in_use in current_revisions.iterate_valid_and_current(vault):
            for (key_id, _number, _name), group in handovers.list_groups(in_use):
                agents = {agent.agent_id: agent for agent in group.agents}
                if group.name != group_name and agent_id not in agents:
                    continue
                self._agents.update(agents)
                latest_revisions[key_id] = valid[key_id][-1]
                agent_names = sorted(agent.name for agent in group.agents)
                group_descriptions.add(f"{group.name} ({group.threshold} of {', '.join(agent_names)})")
            names.add({key_id: revisions for key_id, revisions in valid.items() if key_id in latest_revisions})

        key_owners = [revision.key_owner for revision in latest_revisions.values()]
        key_names = [_describe_key(revision) for revision in latest_revisions.values()]
        self.lines: list[Line] = [
            Listing("Today:", group_descriptions),
            Listing(f"It concerns {format_key_count(len(latest_revisions))} of", key_owners, "."),
            Listing("Keys:", key_names),
            names.describe(),
            _UNVERIFIED_GROUPS,
        ]

    def get_agent(self, agent_id: str) -> RecordedAgent:
        """Return the recovery agent with this ID in the groups whose members change, or raise AgentUnknown."""
        if agent_id not in self._agents:
            raise AgentUnknown("this letter is stale: its agent is no longer in any archive record. Ask the officer")
        return self._agents[agent_id]


def _list_agent_codes(agents: Iterable[RecordedAgent | Successor], own_id: str) -> list[tuple[str, str]]:
    """Return the name and the public key fingerprint of each of these recovery agents, except the one with ``own_id``.

    Each of them must confirm that fingerprint to the answering agent, by reading it out as a numeric code.
    """
    codes = []
    for agent in agents:
        if agent.agent_id != own_id:
            signer_id = key_id_of_certificate(agent.signing_certificate)
            codes.append((agent.name, spoken_code.hash_agent(agent.agent_id, signer_id)))
    return codes


def _build_quorum_warning(agent: RecordedAgent | Successor, own_id: str) -> str:
    """Return the warning that this agent's machine will temporarily hold enough secret shares to decrypt the keys.

    ``own_id`` is the ID of the recovery agent who reads the warning.
    """
    machine = "THIS machine" if agent.agent_id == own_id else f"{agent.name}'s machine"
    return f"WARNING: during its step, {machine} has enough shares to decrypt every one of these keys."


def _build_succession_question(vault: Vault, step: Step, own_id: str) -> Question:
    """Build the prompt that asks the recovery agent ``own_id`` to take part in replacing an agent.

    Depending on ``step``, the agent passes their secret shares of archived keys to a successor, accepts shares as the
    successor, or contributes their own shares to recompute those of an agent who is no longer available.
    """
    successor_option = step.new_agents[0].as_option()
    predecessor_id = own_id if step.name == "hand_over" else step.subject_id
    successor = parse_successor(successor_option)
    affected = _AffectedGroups(vault, predecessor_id)
    predecessor = affected.get_agent(predecessor_id)

    lines: list[Line]
    if step.name == "take_over":
        lines = [
            f"The officer asks you to take over the shares of {predecessor.name}.",
            *affected.lines,
            "This machine verifies each share. You are then an agent of these keys.",
        ]
        takeover_options = share_takeover.SourceOptions(predecessor=predecessor_id, group=None)
        return Question("share_takeover", takeover_options, lines)

    signer_id = key_id_of_certificate(successor.signing_certificate)
    if step.name == "hand_over":
        lines = [
            f"The officer asks you to hand your shares over to {successor.name}.",
            *affected.lines,
            f"{successor.name} can then approve in your place. Keep your keys until the officer says it is complete.",
        ]
        handover_options = share_handover.SuccessorOptions(successor=successor_option)
        digest = spoken_code.hash_succession(predecessor_id, successor.agent_id, signer_id, None)
        codes = [(OFFICER, digest), *_list_agent_codes([successor], own_id)]
        return Question("share_handover", handover_options, lines, codes)

    recipient = affected.get_agent(step.recipient_id)
    lines = [
        f"The officer says that {predecessor.name} is lost, and asks to restore their shares for {successor.name}.",
        *affected.lines,
        _build_quorum_warning(recipient, own_id),
    ]
    repair_options = share_repair.LetterOptions(
        lost=predecessor_id,
        successor=successor_option,
        recipient=recipient.agent_id,
        recipient_post_quantum_certificate=step.recipient_layer or None,
        new_group=None,
        prover=None,
        minimum_threshold=1,
        old_group_id=step.old_group_id,
    )
    digest = spoken_code.hash_succession(predecessor_id, successor.agent_id, signer_id, recipient.agent_id)
    codes = [(OFFICER, digest), *_list_agent_codes([recipient, successor], own_id)]
    return Question("share_repair", repair_options, lines, codes)


def _build_resharing_question(vault: Vault, step: Step, own_id: str) -> Question:
    """Build the prompt that asks the recovery agent ``own_id`` to help change who can recover archived keys.

    The secrets that protect the keys are split again, for other agents or another threshold. Depending on ``step``, the
    agent contributes their old shares to that, or accepts new shares.
    """
    group_option = GroupOption(
        name=step.group,
        threshold=step.threshold,
        agents=[agent.as_option() for agent in step.new_agents],
        lost=None,
        successors=None,
        recipient=None,
        prover=None,
    )
    new_group = change_options.parse_new_group(group_option, step.prover, minimum_threshold=1)[0]
    affected = _AffectedGroups(vault, "", step.group)
    recipient = affected.get_agent(step.recipient_id)
    is_helper = step.name == "reshare"

    action = "help change" if is_helper else "take your shares in the changed group"
    names = ", ".join(agent.name for agent in new_group.agents)
    lines: list[Line] = [f"The officer asks you to {action} {new_group.name}. New: {new_group.threshold} of {names}."]
    lines += affected.lines
    if new_group.threshold == 1:
        lines.append("WARNING: each of these agents could then recover every key ALONE.")
    if is_helper:
        lines.append(_build_quorum_warning(recipient, own_id))
    lines.append(_build_quorum_warning(new_group.prover, own_id))

    codes = [(OFFICER, new_group.agent_id)]
    if not is_helper:
        codes += _list_agent_codes([new_group.prover], own_id)
        options = share_takeover.LetterOptions(group=new_group.name, predecessor=None, confirmed_group=new_group)
        return Question("share_takeover", options, lines, codes)

    # The agent confirms everyone to whom this machine will send shares.
    if recipient.agent_id == own_id:
        codes += _list_agent_codes(new_group.agents, own_id)
    else:
        codes += _list_agent_codes([recipient], own_id)
    repair_options = share_repair.LetterOptions(
        lost=None,
        successor=None,
        recipient=recipient.agent_id,
        recipient_post_quantum_certificate=None,
        new_group=group_option,
        prover=step.prover,
        minimum_threshold=1,
        old_group_id=step.old_group_id,
    )
    return Question("share_repair", repair_options, lines, codes)


#: By the name of a letter's step, the function that builds its question.
_QUESTION_BUILDERS = {
    "approve": _build_recovery_question,
    "decide": _build_decision_question,
    "unfreeze": _build_unfreeze_question,
    "prove": _build_proof_question,
    "hand_over": _build_succession_question,
    "repair": _build_succession_question,
    "take_over": _build_succession_question,
    "reshare": _build_resharing_question,
    "take_new_shares": _build_resharing_question,
}
