# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the commands of keyops-agent (docs/for-agents.md). Exit status 0 means that a command did all its work."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from pathlib import Path
from typing import TypedDict

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AgentUnknown,
    FileError,
    FileNotAllowed,
    KeyopsError,
    ObjectNotFound,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import check_name
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    STEPS,
    Letter,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import read_not_after
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from keyops_agent import (
    answering,
    dialogue,
    directory,
    guidance,
    listings,
    passphrases,
    prechecks,
    system,
    waiting_letters,
    wording,
)
from keyops_agent.dialogue import print_lines
from keyops_agent.directory import KEY_KINDS, AgentDirectory
from keyops_agent.questions import Question, read_question

_PATH = click.Path(resolve_path=True, path_type=Path)
_DEFAULT_ALGORITHMS = {
    "encryption": "rsa-3072",
    "signing": "ec-p256",
    "wrapping": "rsa-3072",
    "post_quantum": "ml-kem-768",
}
_directory_option = click.option(
    "--dir", "chosen", type=_PATH, envvar="KEYOPS_AGENT_DIR", help="Your agent directory. [default: ~/keyops/NAME]"
)
_vault_option = click.option(
    "--vault", "login", type=_PATH, help="File with your keyops_vault. [default: vault.yml in your directory]"
)
_days_option = click.option(
    "--days", type=click.IntRange(1, 36500), default=1095, show_default=True, help="Validity period."
)


class _AnswerOptions(TypedDict):
    """The options of the command ``answer`` that determine the reply."""

    decline: str | None
    allow_file: bool


@contextmanager
def _report_errors() -> Iterator[None]:
    """End the program without a traceback if the agent stops, or an expected error occurs."""
    try:
        yield
    except dialogue.Stopped:
        print_lines("Stopped, as you wish. Nothing was signed or changed, and you can start again at any time.")
        raise click.exceptions.Exit(1) from None
    except (KeyopsError, OSError) as error:
        raise click.ClickException(wording.explain(error)) from None


class _Commands(click.Group):
    """A command group that disables core dumps, and reports expected errors without a traceback."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Prepare the process, and parse the arguments, after supplying the command if the agent has typed none."""
        system.prepare_process()
        dialogue.escape_unprintable_output()
        with _report_errors():
            if not ctx.resilient_parsing:  # it is set during a shell's completion
                args = guidance.complete_arguments(ctx, args, self.commands)
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> object:
        """Run the chosen command, and report expected errors without a traceback."""
        with _report_errors():
            return super().invoke(ctx)


@click.group(cls=_Commands)
@click.version_option(package_name="keyops-agent")
def main() -> None:
    """Act as a recovery agent of a keyops.lifecycle archive.

    A letter in place of COMMAND is answered. Without arguments, a menu is shown.
    """


def _list_directories(chosen: Path | None) -> list[AgentDirectory]:
    """Return the recovery agent's key directories: the one in ``chosen``, or else all below ``~/keyops``.

    Any interrupted change of a passphrase in them is first finished or discarded.
    """
    directories = directory.list_agent_directories(chosen)
    for agent_dir in directories:
        _prepare_directory(agent_dir)
    return directories


def _prepare_directory(agent_dir: AgentDirectory) -> None:
    """Make a copied directory private, and finish or discard an interrupted change of its passphrase."""
    print_lines(*system.protect_directory(agent_dir.path, agent_dir.key_files))
    was_finished = passphrases.finish_pending_change(agent_dir)
    if was_finished:
        print_lines(f"An interrupted change of the passphrase in {agent_dir.path} is now complete: use the new one.")


def _choose_directory(chosen: Path | None) -> AgentDirectory:
    """Return the key directory that ``--dir`` names, or the agent's only one. Raise OptionError if there are more."""
    directories = directory.select_preferred(_list_directories(chosen))
    if len(directories) > 1 and guidance.is_guided():
        return dialogue.choose("Which of your keys?", {str(agent_dir.path): agent_dir for agent_dir in directories})
    if len(directories) > 1:
        paths = ", ".join(str(agent_dir.path) for agent_dir in directories)
        raise OptionError(f"choose a directory with --dir: {paths}")
    return directories[0]


@main.command()
@click.argument("letter", nargs=-1)
@_directory_option
@click.option("--decline", metavar="REASON", help="Decline, with a reason for the officer.")
@click.option(
    "--allow-file",
    is_flag=True,
    help="Allow a key from a hardware token to be recovered into a file, or through memory.",
)
@click.option("--output", type=_PATH, help="Directory for the reply. [default: that of the letter]")
@_vault_option
def answer(
    letter: tuple[str, ...],
    chosen: Path | None,
    output: Path | None,
    login: Path | None,
    decline: str | None,
    allow_file: bool,
) -> None:
    """Answer a letter: its file, or the files of all its parts.

    Without LETTER, list the letters on the vault server; LETTER is then an ID from that list.
    """
    if decline is not None:
        check_reason(decline.strip())
    options = _AnswerOptions(decline=decline, allow_file=allow_file)

    if not letter or _is_letter_id(letter[0]):
        agent_dir = _choose_directory(chosen)
        with answering.connect_to_vault(login or agent_dir.path / "vault.yml") as vault:
            failure = _answer_on_server(agent_dir, vault, "".join(letter), login, options)
    else:
        files = [os.path.realpath(path) for path in letter]
        directories = _list_directories(chosen)
        reply_directory = output or guidance.choose_reply_directory(Path(files[0]))
        failure = _answer_file(directories, files, reply_directory, options)

    if failure:
        raise click.ClickException(f"the step is incomplete, and your reply says so: {wording.reword(failure)}")


@main.command("show")
@click.argument("letter", nargs=-1, required=True)
@_directory_option
@_vault_option
def show_letter(letter: tuple[str, ...], chosen: Path | None, login: Path | None) -> None:
    """List everything that a letter covers. Nothing is signed, and no passphrase is needed.

    LETTER is its file, the files of all its parts, or its ID on the vault server.
    """
    if _is_letter_id(letter[0]):
        agent_dir = _choose_directory(chosen)
        with answering.connect_to_vault(login or agent_dir.path / "vault.yml") as vault:
            parsed = _find_letter(agent_dir, vault, "".join(letter))
            _print_letter(vault, parsed)
    else:
        files = [os.path.realpath(path) for path in letter]
        parsed, carried_vault = answering.read_letter(files, {})
        directories = _list_directories(chosen)
        _find_addressee(directories, parsed)  # raises AgentUnknown for another agent's letter
        _print_letter(carried_vault, parsed)


def _print_letter(vault: Vault, letter: Letter) -> None:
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
    for sent in mailbox.read_outstanding(vault):
        addressee = sent.letter.to
        if (addressee.agent_id, addressee.signer_id) == own_ids:
            waiting.append(sent)
    return waiting


def _find_letter(agent_dir: AgentDirectory, vault: Vault, letter_id: str) -> Letter:
    """Return the unanswered letter (a task sent to this recovery agent) whose ID begins with these 12 digits.

    Raise ObjectNotFound if the vault server has none.
    """
    for sent in _list_waiting_letters(agent_dir, vault):
        if sent.letter_id[:12] == letter_id:
            return sent.letter
    raise ObjectNotFound("no such letter is waiting: it is answered or stale. Run keyops-agent answer for the list")


def _answer_file(directories: list[AgentDirectory], files: list[str], output: Path, options: _AnswerOptions) -> str:
    """Let a recovery agent perform or decline a task that was sent as ``files``, such as approving a key recovery.

    ``directories`` are the local agents' key directories. The reply is written into the directory ``output``.

    Returns:
        A description of what remains undone of the task, or "" if there is nothing.
    """
    signed: dict[str, bytes] = {}
    letter, vault = answering.read_letter(files, signed)
    agent_dir = _find_addressee(directories, letter)

    reply_name = f"{letter.build_file_name()}.reply"
    try:
        prechecks.require_writable(output)
    except FileError as error:
        raise FileError(f"{error}; save the letter elsewhere, or name a directory with --output") from error
    if any(output.glob(f"{reply_name}*.txt")):
        print_lines("You have answered this letter before. A new reply replaces that file.")

    envelope, failure = _answer_interactively(agent_dir, vault, letter, files, signed, **options)

    greeting = f"Reply of {agent_dir.name}. Send it to the officer, who saves it in the inbox."
    reply_files = armour.write(armour.REPLY, armour.Message(envelope, signed), str(output / reply_name), greeting)
    for path in reply_files:
        print_lines(f"Send to the officer: {path}")
    print_lines("Delete the letter and the reply once it has arrived.")
    return failure


def _answer_on_server(
    agent_dir: AgentDirectory, vault: Vault, letter_id: str, login: Path | None, options: _AnswerOptions
) -> str:
    """Let a recovery agent perform or decline a task (a "letter") on the vault server, and store the reply there.

    Without a letter ID or ``--decline``, list the waiting letters instead. ``login`` is the file with the server's
    connection settings, or None for the default file.

    Returns:
        A description of what remains undone of the task, or "" if there is nothing.
    """
    if not letter_id and (guidance.is_guided() or options["decline"] is None):
        letter_id = _offer_waiting_letters(agent_dir, vault)
        if not letter_id:
            return ""

    letter = _find_letter(agent_dir, vault, letter_id)
    letter_arguments = [letter_id]
    if login:
        letter_arguments += ["--vault", str(login)]
    envelope, failure = _answer_interactively(agent_dir, vault, letter, letter_arguments, {}, **options)

    mailbox.add_answer(vault, letter, envelope)
    print_lines("Your reply is on the vault server. Tell the officer.")
    return failure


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


def _confirm_exposure(question: Question) -> bool:
    """Return whether an agent who has not given --allow-file allows a key to leave its hardware token."""
    if question.exposes_token_key and guidance.is_guided():
        dialogue.require_yes("Do your organization's rules allow such a key to be recovered outside a hardware token?")
        return True
    if question.needs_allow_file:
        raise FileNotAllowed(
            "a key from a hardware token would become readable. Add --allow-file only if your organization's rules "
            "allow that; otherwise ask the officer for a request that recovers it inside a token"
        )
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


def _answer_interactively(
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
        prechecks.require_answerable(agent_dir, vault, letter, question)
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


@main.command()
@click.argument("name")
@_directory_option
@_days_option
@click.option(
    "--key",
    "keys",
    type=(click.Choice(list(KEY_KINDS)), str),
    multiple=True,
    metavar="KIND URI",
    help=f"A key on a smart card, or '' for none. KIND is one of {', '.join(KEY_KINDS)}.",
)
@click.option(
    "--algorithm",
    "algorithms",
    type=(click.Choice(list(_DEFAULT_ALGORITHMS)), click.Choice(_options.ALGORITHMS)),
    multiple=True,
    metavar="KIND NAME",
    help="For example: encryption ec-p256, or post_quantum ml-kem-1024.",
)
@click.option("--accept-finding", "findings", multiple=True, help="A weakness of the card that you accept.")
def enrol(
    name: str,
    chosen: Path | None,
    days: int,
    keys: tuple[tuple[str, str], ...],
    algorithms: tuple[tuple[str, str], ...],
    findings: tuple[str, ...],
) -> None:
    """Generate your keys, and the public file for the officer. Existing keys are kept."""
    from keyops_agent import enrolment  # lazy: with its post-quantum modules, it would add about 140 ms to each answer

    check_name(name, "NAME", max_length=50)
    requested = dict(algorithms)
    enrolment.check_algorithms(requested)
    path = chosen or directory.locate_enrolment(Path.home().resolve() / "keyops" / system.build_directory_name(name))
    settings = directory.read_settings(path)
    agent_dir = AgentDirectory(path, name, _choose_key_locations(path, settings, keys))
    if (path / "agent.yml").exists():
        enrolled = directory.read(path)
        _prepare_directory(enrolled)
        if enrolled.name != name:
            raise OptionError(f"{enrolled.name} has enrolled in {path}; name another directory with --dir")

    prechecks.require_certified_keys(agent_dir)
    prechecks.require_cards(agent_dir)
    existing_parent = next(parent for parent in (path, *path.parents) if parent.exists())
    if not existing_parent.is_dir() or not os.access(existing_parent, os.W_OK):
        raise FileError(f"your keys cannot be written to {existing_parent}; name another directory with --dir")
    if "post_quantum" in requested and "post_quantum" not in agent_dir.keys:
        raise OptionError("--algorithm: the post-quantum key is omitted; name its file with --key post_quantum PATH")

    has_key_file = any(os.path.exists(key_file) for key_file in agent_dir.key_files)
    pin = dialogue.ask_pin(agent_dir)
    if agent_dir.key_files and not has_key_file:
        key_passphrase: str | None = dialogue.ask_new_passphrase()
    else:
        key_passphrase = dialogue.ask_passphrase(agent_dir)
    options = agent_dir.build_key_options(key_passphrase, pin)
    if "post_quantum" in requested:
        enrolment.require_kem(agent_dir, options, requested["post_quantum"])

    key_algorithms = {kind: settings.get(f"{kind}_algorithm", default) for kind, default in _DEFAULT_ALGORITHMS.items()}
    key_algorithms.update(requested)
    certificates = [agent_dir.get_file_path(kind, "pem") for kind in agent_dir.keys if kind != "post_quantum"]
    if not all(os.path.exists(certificate) for certificate in certificates):
        print_lines("Generating your keys. This can take a minute.")
        enrolment.generate_keys(agent_dir, options, key_algorithms, findings)
    with KeyRing() as ring:
        unlocked = dialogue.UnlockedKeyOptions(**options, key_ring=ring)
        enrolment.certify(agent_dir, unlocked, days, kem=key_algorithms["post_quantum"])
    enrolment.save_added_post_quantum_key(agent_dir)
    print_lines(*system.protect_directory(agent_dir.path, agent_dir.key_files))

    public_file = enrolment.write_public_file(agent_dir)
    print_lines(f"Send to the officer: {public_file}", "Keep the other files secret, and back them up.")
    _print_agent_code(agent_dir)


def _choose_key_locations(path: Path, settings: dict[str, str], requested: Sequence[tuple[str, str]]) -> dict[str, str]:
    """Return the path or PKCS#11 URI of each key of a new recovery agent, by kind, such as ``signing``.

    The (kind, location) pairs in ``requested`` override the saved ``settings``, which override the default files in the
    directory ``path``.
    """
    locations = {}
    for kind, stem in KEY_KINDS.items():
        locations[kind] = settings.get(f"{kind}_key", str(path / f"{stem}.key"))
    locations.update(requested)

    is_post_quantum_key_on_card = KeyLocation.parse(locations["post_quantum"]).file is None
    if not locations["encryption"] or not locations["signing"] or is_post_quantum_key_on_card:
        raise OptionError("--key: an agent needs an encryption and a signing key, and no card holds a post-quantum key")
    return {kind: location for kind, location in locations.items() if location}


@main.command()
@_directory_option
@_days_option
def renew(chosen: Path | None, days: int) -> None:
    """Issue new certificates for the same keys."""
    from keyops_agent import enrolment  # lazy: about 140 ms, as in enrol

    agent_dir = _choose_directory(chosen)
    directory.require_certificates(agent_dir)
    enrolment.require_renewable(agent_dir)
    prechecks.require_keys(agent_dir)
    prechecks.require_writable(agent_dir.path)
    with KeyRing() as ring:
        options = dialogue.unlock_keys(agent_dir, ring)
        enrolment.check_keys(agent_dir, options)
        enrolment.renew(agent_dir, options, days)

    public_file = enrolment.write_public_file(agent_dir)
    print_lines(f"Send to the officer: {public_file}", "Your keys and your code are the same.")


@main.command()
@_directory_option
def passphrase(chosen: Path | None) -> None:
    """Change the passphrase of all your key files."""
    agent_dir = _choose_directory(chosen)
    if not agent_dir.key_files:
        raise OptionError("all your keys are on a card; change its PIN with the card's own tool")

    prechecks.require_key_files(agent_dir)
    prechecks.require_writable(agent_dir.path)
    old_passphrase = dialogue.ask_verified_passphrase(agent_dir)
    new_passphrase = dialogue.ask_new_passphrase()
    passphrases.change(agent_dir, old_passphrase, new_passphrase)
    print_lines(f"The passphrase of {len(agent_dir.key_files)} key file(s) is changed. Backups keep the old one.")


@main.command()
@_directory_option
@click.option(
    "--card-library",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="Your card's PKCS#11 library on this computer. It is remembered if your keys work with it.",
)
def check(chosen: Path | None, card_library: Path | None) -> None:
    """Test your keys, and show the code that other agents ask you for."""
    from keyops_agent import enrolment  # lazy: about 140 ms, as in enrol

    agent_dir = _choose_directory(chosen)
    directory.require_certificates(agent_dir)
    if card_library:
        agent_dir = directory.replace_card_library(agent_dir, card_library.absolute())
        prechecks.require_writable(agent_dir.path)
    prechecks.require_keys(agent_dir)
    with KeyRing() as ring:
        options = dialogue.unlock_keys(agent_dir, ring)
        enrolment.check_keys(agent_dir, options)
    if card_library:
        enrolment.save_key_locations(agent_dir)

    expires = min(read_not_after(agent_dir.read_certificate(kind)) for kind in agent_dir.keys)
    agent_id, _signer_id = agent_dir.key_ids
    print_lines(
        f"The {len(agent_dir.keys)} keys of {agent_dir.name} work. Agent ID: {agent_id}",
        f"Certificates: valid until {expires:%Y-%m-%d}",
    )
    _print_agent_code(agent_dir)
    if expires <= times.now():
        raise click.ClickException("your certificates have expired; run keyops-agent renew")


def _print_agent_code(agent_dir: AgentDirectory) -> None:
    """Print the 48-digit fingerprint with which other recovery agents confirm this agent's keys by telephone."""
    agent_id, signer_id = agent_dir.key_ids
    digest = spoken_code.hash_agent(agent_id, signer_id)
    print_lines(f"Your code, for agents who call you: {spoken_code.format_code(digest)}")
