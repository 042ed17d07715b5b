# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show a letter to the agent, get their consent or refusal, and sign the answer."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    STEPS,
    Letter,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from keyops_agent import (
    advice,
    answering,
    dialogue,
    guidance,
    joint_questions,
    listings,
    prechecks,
    wording,
)
from keyops_agent.answering import ReceivedLetter
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import AgentDirectory
from keyops_agent.questions import Question, read_question


@dataclass(frozen=True)
class Choices:
    """The options of the command ``answer`` that determine the reply.

    Attributes:
        decline: The agent's reason for declining, or None to agree.
        allow_file: Whether a key from a hardware token may be recovered into a file.
        leave_out: The key owners in a joint letter whose people get no answer.
    """

    decline: str | None
    allow_file: bool
    leave_out: Sequence[str]


@dataclass(frozen=True)
class Answer:
    """The signed answer to a single letter. ``failure`` describes what remains undone, if anything."""

    received: ReceivedLetter
    envelope: bytes
    failure: str = ""


def print_letter(received: ReceivedLetter) -> None:
    """Print everything that a letter (a task sent to a recovery agent) asks for, without shortening any list."""
    letter = received.letter
    _print_heading(letter)
    lines = joint_questions.read(received).lines if letter.is_joint else read_question(received.vault, letter).lines
    dialogue.print_in_full(listings.expand(lines))


def _print_heading(letter: Letter) -> None:
    """Print the date and the addressee of a letter (a task sent to a recovery agent)."""
    print_lines(f"Letter of {letter.created[:10]} for {letter.to.name}.")


def _print_summary(agent_dir: AgentDirectory, lines: Sequence[listings.Line], letter_arguments: Sequence[str]) -> None:
    """Print a summary of what a letter (a task sent to a recovery agent) asks for.

    If anything is omitted, also print the command that lists it all.

    Args:
        letter_arguments: The command-line arguments that select the letter.
    """
    summary = listings.summarize(lines)
    print_lines(*summary.lines)
    if summary.is_cut and guidance.is_guided():
        print_lines(
            'Not everything is shown. To list it all, start the program alone, and choose "Read a whole letter".'
        )
    elif summary.is_cut:
        command = dialogue.format_command(["keyops-agent", "show", *letter_arguments, "--dir", str(agent_dir.path)])
        dialogue.print_in_full([f"Not everything is shown. To list it all without signing, run: {command}"])


def _confirm_exposure(questions: Sequence[Question]) -> bool:
    """Return whether an agent who has not given --allow-file allows a key to leave its hardware token."""
    if any(question.exposes_token_key for question in questions) and guidance.is_guided():
        dialogue.require_yes("Do your organization's rules allow such a key to be recovered outside a hardware token?")
        return True
    return False


def _require_codes(codes: Sequence[tuple[str, str]]) -> None:
    """Explain whom to call and how to refuse, and prompt for each of a letter's codes."""
    if not codes:
        return
    refusal = 'start the program alone, and choose "Decline a letter"' if guidance.is_guided() else "--decline REASON"
    print_lines(
        "To agree, get each code from a person you know, in person or at a telephone number you already have, never "
        f"from a message. To stop, type no. To refuse: {refusal}"
    )
    for caller, digest in codes:
        dialogue.require_code(caller, digest)


def answer_interactively(
    agent_dir: AgentDirectory, received: ReceivedLetter, letter_arguments: Sequence[str], choices: Choices
) -> list[Answer]:
    """Show a letter to the agent, perform or decline its task, and return an answer for each single letter.

    The agent is prompted for the passphrase or PIN and, unless declining, for the confirmation codes that others have
    read out by telephone.

    Args:
        letter_arguments: The command-line arguments that select the letter.
    """
    if choices.leave_out and not received.letter.is_joint:
        raise OptionError("--leave-out is only for a letter about several people. To refuse, use --decline REASON")
    _print_heading(received.letter)
    with KeyRing() as ring:
        session = _Session(agent_dir, ring, received, letter_arguments, choices)
        if choices.decline:
            return session.decline(choices.decline)
        return session.agree_to_joint() if received.letter.is_joint else [session.agree()]


@dataclass(frozen=True)
class _Session:
    """The dialogue about one letter, in which the agent's keys are unlocked once."""

    agent_dir: AgentDirectory
    ring: KeyRing
    received: ReceivedLetter
    letter_arguments: Sequence[str]
    choices: Choices

    def decline(self, reason: str) -> list[Answer]:
        """Sign a refusal of each single letter."""
        singles = [self.received]
        if self.received.letter.is_joint:
            singles = [
                member.received for member in joint_questions.read(self.received, self.choices.leave_out).members
            ]
        print_lines(f"You decline to {STEPS[self.received.letter.step.name].replace('their', 'your')}.")
        print_lines("This does not withdraw an approval that you have sent. If you have sent one, call the officer.")
        prechecks.require_keys(self.agent_dir, ["signing"])
        dialogue.unlock_keys(self.agent_dir, self.ring)
        return [Answer(single, self._sign(single, DECLINED, reason)) for single in singles]

    def agree(self) -> Answer:
        """Get the agent's consent to a single letter, and perform its step."""
        question = read_question(self.received.vault, self.received.letter)
        _print_summary(self.agent_dir, question.lines, self.letter_arguments)
        self._require_answerable(self.received, question)
        options = self._obtain_consent([question], question.codes)
        return self._report(self.received, self._perform(self.received, question, options))

    def agree_to_joint(self) -> list[Answer]:
        """Get the agent's consent once, and approve each request. One request's problem stops no other."""
        joint = joint_questions.read(self.received, self.choices.leave_out)
        _print_summary(self.agent_dir, joint.lines, self.letter_arguments)
        answerable = []
        refused = []
        for member in joint.members:
            try:
                if isinstance(member.question, KeyopsError):
                    raise member.question
                self._require_answerable(member.received, member.question)
                answerable.append((member, member.question))
            except KeyopsError as error:
                refused.append((member, error))
        if not answerable:
            raise refused[0][1]
        for member, cause in refused:
            print_lines(f"The keys of {member.request.key_owner} cannot be approved: {wording.explain(cause)}")

        print_lines("To approve all but one person, stop, and add: --leave-out KEY-OWNER")
        options = self._obtain_consent([question for _member, question in answerable], joint.codes)
        outcomes = [(member, str(cause)) for member, cause in refused]
        for member, question in answerable:
            try:
                outcomes.append((member, self._perform(member.received, question, options)))
            except KeyopsError as error:
                outcomes.append((member, str(error)))
        return [
            self._report(member.received, f"keys of {member.request.key_owner}: {failure}" if failure else "")
            for member, failure in outcomes
        ]

    def _require_answerable(self, single: ReceivedLetter, question: Question) -> None:
        may_allow_file = self.choices.allow_file or guidance.is_guided()
        prechecks.require_answerable(self.agent_dir, single.vault, single.letter, question, may_allow_file)

    def _obtain_consent(
        self, questions: Sequence[Question], codes: Sequence[tuple[str, str]]
    ) -> answering.AgentOptions:
        """Prompt for the codes, and only then unlock the agent's keys."""
        allow_file = self.choices.allow_file or _confirm_exposure(questions)
        _require_codes(codes)
        options = answering.AgentOptions(**dialogue.unlock_keys(self.agent_dir, self.ring), allow_file=allow_file)
        options["agent"] = self.received.letter.to.name
        return options

    @staticmethod
    def _perform(single: ReceivedLetter, question: Question, options: answering.AgentOptions) -> str:
        """Perform a letter's step, and describe what remains undone."""
        try:
            with advice.collect(), dialogue.show_progress() as report_progress:
                result = answering.perform_step(single.vault, question, options, report_progress)
        except HostFailed as error:
            if not single.signed:  # otherwise the reply must carry the failed proof to the officer
                raise
            result = error.result

        return answering.explain_failure(result)

    def _report(self, single: ReceivedLetter, failure: str) -> Answer:
        return Answer(single, self._sign(single, FAILED if failure else DONE, failure), failure)

    def _sign(self, single: ReceivedLetter, outcome: str, reason: str) -> bytes:
        key = self.ring.keys["signing_key"]
        return answering.sign_answer(self.agent_dir, key, single.letter, outcome, reason, single.signed)
