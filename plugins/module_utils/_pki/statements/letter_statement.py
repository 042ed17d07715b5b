# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Letters, which ask one agent to perform one step, and the agents' signed answers (docs/formats.md, "Letters").

A letter authorizes nothing and is not signed. Its ID covers the objects that it carries, and the answer names that ID,
so the answer to a letter that was altered in transit is not accepted into the vault.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass, field

from ..._base.errors import FormatError, SignatureInvalid, UnknownVersion
from ..._base.formats import canonical
from ..._protocol.common import AgentOption
from ..keys.identity import key_id_of_certificate
from .codec import Digest, DigestOrEmpty, Document, Label, Nonce, Statement, Time, check_reason, since

#: The step of a joint letter, which stands for the agent's single letters about several recovery requests.
JOINT = "approve_several"
#: By step, the phrase that follows "is asked to" in messages.
STEPS = {
    "approve": "approve a recovery",
    JOINT: "approve several recoveries",
    "decide": "approve a decision",
    "unfreeze": "unfreeze a key",
    "prove": "prove that their keys work",
    "hand_over": "hand over their shares",
    "repair": "help replace a lost agent",
    "reshare": "help change a group",
    "take_over": "take over shares",
    "take_new_shares": "take new shares",
}
#: The size of a sample that includes every share of an agent.
ALL_SHARES = 1_000_000_000
DONE = "done"
DECLINED = "declined"
FAILED = "failed"


@dataclass(frozen=True)
class Enrolment:
    """An agent's name and PEM certificates from the inventory. A missing certificate is an empty string."""

    name: Label
    encryption_certificate: str = field(repr=False)
    signing_certificate: str = field(repr=False)
    wrapping_certificate: str = field(repr=False)
    post_quantum_certificate: str = field(repr=False)

    def as_option(self) -> AgentOption:
        """Return a recovery agent's name and PEM certificates as a dictionary, in the form that the inventory uses."""
        return AgentOption(
            name=self.name,
            encryption_certificate=self.encryption_certificate,
            signing_certificate=self.signing_certificate,
            wrapping_certificate=self.wrapping_certificate or None,
            post_quantum_certificate=self.post_quantum_certificate or None,
        )


@dataclass(frozen=True)
class Step:
    """The action that a letter asks for. Members that the action does not use are empty.

    Attributes:
        subject_id: The ID of the recovery request, the decision, the freezes, the departing or lost agent, or the
            officer's request for proofs.
        new_agents: The successor, or all agents of the new group.
        recipient_id: The ID of the agent who collects the released shares in order to compute new ones.
        prover: The name of the new group's agent who verifies the new shares.
        old_group_id: The ID of the group whose shares the recipient gets. Records may have several groups of one name.
        reason: Why a key is to be unfrozen, or how a recovery request violates the policy.
        recipient_layer: The recipient's ML-KEM certificate in PEM, if the shares of an ML-KEM key need it.
        request_ids: The recovery requests that the code of a joint letter covers.
        sample: The number of shares for a proof that the officer has requested; 0 for a periodic proof.
    """

    name: str
    subject_id: DigestOrEmpty = ""
    new_agents: tuple[Enrolment, ...] = ()
    recipient_id: DigestOrEmpty = ""
    group: str = ""
    threshold: int = 0
    prover: str = ""
    old_group_id: DigestOrEmpty = ""
    key_id: DigestOrEmpty = ""
    reason: str = ""
    recipient_layer: str = since(2, "")
    request_ids: tuple[Digest, ...] = since(3, ())
    sample: int = since(4, 0)


@dataclass(frozen=True)
class Addressee:
    """The agent to whom a letter is sent, under the name that the letter's step needs."""

    name: Label
    agent_id: Digest
    signer_id: Digest


@dataclass(frozen=True)
class Letter(Document):
    """A message that asks one agent to perform one step.

    Attributes:
        contents: The digest of the objects in the letter's file; empty if the letter exists only on a vault server.
    """

    FORMAT = "letter"
    LATEST = 4

    to: Addressee
    step: Step
    created: Time
    nonce: Nonce
    contents: DigestOrEmpty

    def choose_version(self) -> int:
        """Return the oldest format version that can express the step. A letter of any other version is invalid."""
        if self.is_joint:
            return 3
        if self.step.name == "prove" and self.step.sample:
            return 4
        return 2 if self.step.recipient_layer else 1

    @property
    def is_joint(self) -> bool:
        """Whether this letter stands for several single letters, and has no answer of its own."""
        return self.step.name == JOINT

    def covers(self, single: Letter) -> bool:
        """Return whether another letter asks the same agent to approve one of this joint letter's requests."""
        is_listed = single.step.name == "approve" and single.step.subject_id in self.step.request_ids
        return is_listed and single.to == self.to

    def build_file_name(self) -> str:
        """Return the name of a recovery agent's task file, without an extension: agent name, action and short ID."""
        agent_name = re.sub(r"\W+", "-", self.to.name).strip("-")
        return f"{agent_name[:40]}-{self.step.name}-{self.compute_id()[:12]}"

    def validate(self, version: int) -> None:
        """Raise FormatError if a message that asks a recovery agent to perform an action is invalid.

        The action must be known. One that passes secret shares to a single new agent must name exactly one such agent.
        """
        if self.step.name not in STEPS:
            raise UnknownVersion("letter: its step is unknown to this version")
        if self.step.name in ("hand_over", "repair", "take_over") and len(self.step.new_agents) != 1:
            raise FormatError("letter: this step requires exactly one successor")
        if version != self.choose_version():
            raise FormatError(
                f"letter: version 2 requires recipient_layer, version 3 is for the step {JOINT}, and version 4 is for "
                "a proof with a sample"
            )


@dataclass(frozen=True)
class Mailbox(Document):
    """The IDs of all pending letters."""

    FORMAT = "mailbox"

    letters: tuple[Digest, ...]


@dataclass(frozen=True)
class LetterAnswer(Statement):
    """An agent's signed answer to a letter. ``contents`` is the digest of the objects in the reply."""

    FORMAT = "answer"
    PAYLOAD_TYPE = "application/vnd.keyops.answer.v1+json"

    letter_id: Digest
    outcome: str
    reason: str
    created: Time
    contents: Digest
    signing_certificate: bytes = field(repr=False)

    def validate(self, version: int) -> None:
        """Raise FormatError if a recovery agent's answer to a task has an unknown outcome or an invalid reason."""
        if self.outcome not in (DONE, DECLINED, FAILED):
            raise FormatError("answer: its outcome is unknown")
        if self.reason:
            check_reason(self.reason)


def verify_answer(envelope: bytes, letter: Letter) -> LetterAnswer:
    """Verify and return a recovery agent's signed answer to a letter (a message that asks them to perform a task).

    The DSSE envelope must name this letter, and be signed by the agent to whom it was addressed.

    Raises:
        RecoveryError, FormatError: The envelope is malformed, has another signer, or answers another letter.
    """
    certificate = LetterAnswer.read_unverified(envelope).signing_certificate
    if key_id_of_certificate(certificate) != letter.to.signer_id:
        raise SignatureInvalid(f"it is not signed by {letter.to.name}")
    return LetterAnswer.verify(envelope, certificate, letter_id=letter.compute_id())


def hash_contents(objects: Mapping[str, bytes]) -> str:
    """Return one SHA-256 digest over the objects' paths and contents, in the given order."""
    lines = (f"{canonical.hash_bytes(content)} {path}\n" for path, content in objects.items())
    return canonical.hash_bytes("".join(lines).encode())
