# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Show a letter to the agent, get their consent or refusal, and sign the answer."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    STEPS,
    Letter,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from keyops_agent import (
    answering,
    dialogue,
    guidance,
    listings,
    prechecks,
    wording,
)
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import AgentDirectory
from keyops_agent.questions import Question, read_question


def print_letter(vault: Vault, letter: Letter) -> None:
    """Print everything that a letter (a task sent to a recovery agent) asks for, without shortening any list."""
    _print_heading(letter)
    question = read_question(vault, letter)
    dialogue.print_in_full(listings.expand(question.lines))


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


def _confirm_exposure(question: Question) -> bool:
    """Return whether an agent who has not given --allow-file allows a key to leave its hardware token."""
    if question.exposes_token_key and guidance.is_guided():
        dialogue.require_yes("Do your organization's rules allow such a key to be recovered outside a hardware token?")
        return True
    return False


def _require_codes(question: Question) -> None:
    """Explain whom to call and how to refuse, and prompt for each of a letter's codes."""
    if not question.codes:
        return
    refusal = 'start the program alone, and choose "Decline a letter"' if guidance.is_guided() else "--decline REASON"
    print_lines(
        "To agree, get each code from a person you know, in person or at a telephone number you already have, never "
        f"from a message. To stop, type no. To refuse: {refusal}"
    )
    for caller, digest in question.codes:
        dialogue.require_code(caller, digest)


def answer_interactively(
    agent_dir: AgentDirectory,
    vault: Vault,
    letter: Letter,
    letter_arguments: Sequence[str],
    signed: dict[str, bytes],
    decline: str | None,
    allow_file: bool,
) -> tuple[bytes, str]:
    """Show a letter (a task sent to a recovery agent) to the agent, and perform or decline the task.

    The agent is prompted for the passphrase or PIN and, unless declining, for the confirmation codes that others have
    read out by telephone.

    Args:
        letter_arguments: The command-line arguments that select the letter.
        signed: Is filled with the agent's signed messages, such as approvals, if the letter came as a file.
        decline: The agent's reason for declining, or None to agree.
        allow_file: Whether a key from a hardware token may be recovered into a file.

    Returns:
        The signed answer, and a description of what remains undone of the task ("" if there is nothing).
    """
    _print_heading(letter)
    with KeyRing() as ring:
        if decline:
            print_lines(f"You decline to {STEPS[letter.step.name].replace('their', 'your')}.")
            print_lines(
                "This does not withdraw an approval that you have sent. If you have sent one, call the officer."
            )
            prechecks.require_keys(agent_dir, ["signing"])
            dialogue.unlock_keys(agent_dir, ring)
            envelope = answering.sign_answer(agent_dir, ring.keys["signing_key"], letter, DECLINED, decline, {})
            return envelope, ""

        question = read_question(vault, letter)
        _print_summary(agent_dir, question.lines, letter_arguments)
        prechecks.require_answerable(
            agent_dir, vault, letter, question, may_allow_file=allow_file or guidance.is_guided()
        )
        allow_file = allow_file or _confirm_exposure(question)
        _require_codes(question)

        key_options = dialogue.unlock_keys(agent_dir, ring)
        options = answering.AgentOptions(**key_options, allow_file=allow_file)
        options["agent"] = letter.to.name
        try:
            with dialogue.show_progress() as report_progress:
                result = answering.perform_step(vault, question, options, report_progress)
        except HostFailed as error:
            if not signed:  # otherwise the reply must carry the failed proof to the officer
                raise
            result = error.result

        for warning in result.get("warnings", ()):
            print_lines(f"Warning: {wording.reword(warning)}")
        failure = answering.explain_failure(result)
        outcome = FAILED if failure else DONE
        envelope = answering.sign_answer(agent_dir, ring.keys["signing_key"], letter, outcome, failure, signed)
        return envelope, failure
