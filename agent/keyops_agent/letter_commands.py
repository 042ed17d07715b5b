# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the commands that take a letter from files or a vault server, and deliver its reply."""

from __future__ import annotations

import os
import re
from pathlib import Path

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    AgentUnknown,
    FileError,
    ObjectNotFound,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.statements.letter_statement import (
    DONE,
    Letter,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._workflows.letters import armour
from keyops_agent import (
    answering,
    dialogue,
    directory,
    guidance,
    prechecks,
    waiting_letters,
    wording,
)
from keyops_agent.consent import Answer, Choices, answer_interactively, print_letter
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import AgentDirectory
from keyops_agent.directory_choice import PATH, choose_directory, directory_option, list_directories

_vault_option = click.option(
    "--vault", "login", type=PATH, help="File with your keyops_vault. [default: vault.yml in your directory]"
)


@click.command()
@click.argument("letter", nargs=-1)
@directory_option
@click.option("--decline", metavar="REASON", help="Decline, with a reason for the officer.")
@click.option(
    "--allow-file",
    is_flag=True,
    help="Allow a key from a hardware token to be recovered into a file, or through memory.",
)
@click.option(
    "--leave-out",
    metavar="KEY-OWNER",
    multiple=True,
    help="In a letter about several people, do not answer for the person who would get these keys. May be repeated.",
)
@click.option("--output", type=PATH, help="Directory for the reply. [default: that of the letter]")
@_vault_option
def answer(
    letter: tuple[str, ...],
    chosen: Path | None,
    output: Path | None,
    login: Path | None,
    decline: str | None,
    allow_file: bool,
    leave_out: tuple[str, ...],
) -> None:
    """Answer a letter: its file, or the files of all its parts.

    Without LETTER, list the letters on the vault server; LETTER is then an ID from that list.
    """
    if decline is not None:
        check_reason(decline.strip())
    options = Choices(decline, allow_file, leave_out)

    if not letter or _is_letter_id(letter[0]):
        agent_dir = choose_directory(chosen)
        with answering.connect_to_vault(login or agent_dir.path / "vault.yml") as vault:
            answers = _answer_on_server(agent_dir, vault, "".join(letter), login, options)
    else:
        files = [os.path.realpath(path) for path in letter]
        directories = list_directories(chosen)
        reply_directory = output or guidance.choose_reply_directory(Path(files[0]))
        answers = _answer_file(directories, files, reply_directory, options)

    failure = "; ".join(signed.failure for signed in answers if signed.failure)
    if failure:
        raise click.ClickException(f"the step is incomplete, and your reply says so: {wording.reword(failure)}")


@click.command("show")
@click.argument("letter", nargs=-1)
@directory_option
@_vault_option
def show_letter(letter: tuple[str, ...], chosen: Path | None, login: Path | None) -> None:
    """List everything that a letter covers. Nothing is signed, and no passphrase is needed.

    LETTER is its file, the files of all its parts, or its ID on the vault server. Without LETTER, list the IDs.
    """
    if not letter or _is_letter_id(letter[0]):
        agent_dir = choose_directory(chosen)
        with answering.connect_to_vault(login or agent_dir.path / "vault.yml") as vault:
            letter_id = "".join(letter) or _offer_waiting_letters(agent_dir, vault)
            if letter_id:
                print_letter(_find_letter(agent_dir, vault, letter_id))
    else:
        files = [os.path.realpath(path) for path in letter]
        received = answering.read_letter(files)
        directories = list_directories(chosen)
        _find_addressee(directories, received.letter)  # raises AgentUnknown for another agent's letter
        print_letter(received)


def _is_letter_id(argument: str) -> bool:
    """Return whether an argument is the ID of a letter (a task sent to a recovery agent), and not an existing file.

    An ID has 12 hexadecimal digits.
    """
    return re.fullmatch("[0-9a-f]{12}", argument) is not None and not os.path.exists(argument)


def _find_addressee(directories: list[AgentDirectory], letter: Letter) -> AgentDirectory:
    """Return the key directory of the recovery agent to whom a task (``letter``) is sent, or raise AgentUnknown."""
    addressee = directory.find_by_key_ids(directories, (letter.to.agent_id, letter.to.signer_id))
    if addressee:
        return addressee

    local_agents = ", ".join(f"{agent_dir.name} in {agent_dir.path}" for agent_dir in directories)
    raise AgentUnknown(
        f"this letter is for {letter.to.name}, whose keys differ from those of {local_agents}. If that is not you, it "
        "is misaddressed: tell the officer. Otherwise it needs other keys of yours, which go into a directory with a "
        f"new name, so that nothing is overwritten. {directory.advise_restoring()}"
    )


def _list_waiting_letters(agent_dir: AgentDirectory, vault: Vault) -> list[mailbox.SentLetter]:
    """Return the letters (tasks sent to a recovery agent) on a vault server that this agent has not answered."""
    own_ids = agent_dir.key_ids
    waiting = []
    for sent in mailbox.read_listed(vault):
        addressee = sent.letter.to
        if (addressee.agent_id, addressee.signer_id) == own_ids and sent.state != DONE:
            waiting.append(sent)
    joints = [sent for sent in waiting if mailbox.select_covered(sent.letter, waiting)]
    return joints + [sent for sent in waiting if not sent.letter.is_joint]


def _find_letter(agent_dir: AgentDirectory, vault: Vault, letter_id: str) -> answering.ReceivedLetter:
    """Return the unanswered letter (a task sent to this recovery agent) whose ID begins with these 12 digits.

    Raise ObjectNotFound if the vault server has none.
    """
    waiting = _list_waiting_letters(agent_dir, vault)
    for sent in waiting:
        if sent.letter_id[:12] == letter_id:
            covered = mailbox.select_covered(sent.letter, waiting)
            singles = [answering.ReceivedLetter(single.letter, vault) for single in covered]
            return answering.ReceivedLetter(sent.letter, vault, singles=singles)
    raise ObjectNotFound("no such letter is waiting: it is answered or stale. Run keyops-agent answer for the list")


def _answer_file(directories: list[AgentDirectory], files: list[str], output: Path, options: Choices) -> list[Answer]:
    """Let a recovery agent perform or decline a task that was sent as ``files``, such as approving a key recovery.

    ``directories`` are the local agents' key directories. The reply is written into the directory ``output``.
    """
    received = answering.read_letter(files)
    letter = received.letter
    agent_dir = _find_addressee(directories, letter)

    reply_name = f"{letter.build_file_name()}.reply"
    try:
        prechecks.require_writable(output)
    except FileError as error:
        raise FileError(f"{error}; save the letter elsewhere, or name a directory with --output") from error
    if any(output.glob(f"{reply_name}*.txt")):
        print_lines("You have answered this letter before. A new reply replaces that file.")

    answers = answer_interactively(agent_dir, received, files, options)

    greeting = f"Reply of {agent_dir.name}. Send it to the officer, who saves it in the inbox."
    messages = [armour.Message(reply.envelope, reply.received.signed) for reply in answers]
    reply_files = armour.write_several(armour.REPLY, messages, str(output / reply_name), greeting)
    for path in reply_files:
        print_lines(f"Send to the officer: {path}")
    print_lines("Delete the letter and the reply once it has arrived.")
    return answers


def _answer_on_server(
    agent_dir: AgentDirectory, vault: Vault, letter_id: str, login: Path | None, options: Choices
) -> list[Answer]:
    """Let a recovery agent perform or decline a task (a "letter") on the vault server, and store the reply there.

    Without a letter ID or ``--decline``, list the waiting letters instead. ``login`` is the file with the server's
    connection settings, or None for the default file.
    """
    if not letter_id and (guidance.is_guided() or options.decline is None):
        letter_id = _offer_waiting_letters(agent_dir, vault)
        if not letter_id:
            return []

    received = _find_letter(agent_dir, vault, letter_id)
    letter_arguments = [letter_id]
    if login:
        letter_arguments += ["--vault", str(login)]
    answers = answer_interactively(agent_dir, received, letter_arguments, options)

    for reply in answers:
        mailbox.add_answer(vault, reply.received.letter, reply.envelope)
    print_lines("Your reply is on the vault server. Tell the officer.")
    return answers


def _offer_waiting_letters(agent_dir: AgentDirectory, vault: Vault) -> str:
    """List the agent's unanswered letters on a vault server. Return the ID that a guided agent chooses, or ""."""
    waiting = _list_waiting_letters(agent_dir, vault)
    if not waiting:
        print_lines("No letter is waiting for you.")
        return ""

    print_lines(*waiting_letters.format_letters(vault, waiting))
    if guidance.is_guided():
        return dialogue.choose("Which letter?", {sent.letter_id[:12]: sent.letter_id[:12] for sent in waiting})
    print_lines("Answer one with: keyops-agent answer ID")
    return ""
