# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The commands (docs/for-agents.md). Exit status 0 means done."""

from __future__ import annotations

import os
import re
import resource
from collections.abc import Sequence
from pathlib import Path
from typing import TypedDict

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils import _options
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AgentUnknown,
    FileError,
    KeyopsError,
    ObjectNotFound,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import check_name, show
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import check_reason
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.letter_statement import (
    DECLINED,
    DONE,
    FAILED,
    STEPS,
    Letter,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import mailbox
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._letters import armour
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import read_not_after
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from keyops_agent import answering, dialogue, directory, listings, passphrases
from keyops_agent.dialogue import say
from keyops_agent.directory import KINDS, AgentDirectory
from keyops_agent.questions import read_question

_PATH = click.Path(resolve_path=True, path_type=Path)
_ALGORITHMS = {"encryption": "rsa-3072", "signing": "ec-p256", "wrapping": "rsa-3072"}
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


class _Commands(click.Group):
    def invoke(self, ctx: click.Context) -> object:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        try:
            return super().invoke(ctx)
        except (KeyopsError, OSError) as error:
            raise click.ClickException(show(str(error))) from None


@click.group(cls=_Commands)
@click.version_option(package_name="keyops-agent")
def main() -> None:
    """Act as a recovery agent of a keyops.lifecycle archive."""


def _list_directories(chosen: Path | None) -> list[AgentDirectory]:
    found = directory.list_own(chosen)
    for own in filter(passphrases.settle, found):
        say(f"An interrupted change of the passphrase in {own.path} is now complete: use the new one.")
    return found


def _choose_directory(chosen: Path | None) -> AgentDirectory:
    own, *others = found = _list_directories(chosen)
    if others:
        raise OptionError(f"choose a directory with --dir: {', '.join(str(each.path) for each in found)}")
    return own


@main.command()
@click.argument("letter", nargs=-1)
@_directory_option
@click.option("--decline", metavar="REASON", help="Decline, with a reason for the officer.")
@click.option("--allow-file", is_flag=True, help="Allow a key from a hardware token to be recovered into a file.")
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
    wishes = _AnswerOptions(decline=decline, allow_file=allow_file)
    if not letter or _is_letter_id(letter[0]):
        own = _choose_directory(chosen)
        with answering.open_server(login or own.path / "vault.yml") as vault:
            failure = _answer_on_server(own, vault, "".join(letter), login, wishes)
    else:
        files = [os.path.realpath(path) for path in letter]
        failure = _answer_file(_list_directories(chosen), files, output or Path(files[0]).parent, wishes)
    if failure:
        raise click.ClickException(show(f"the step is incomplete, and your reply says so: {failure}"))


@main.command("show")
@click.argument("letter", nargs=-1, required=True)
@_directory_option
@_vault_option
def show_letter(letter: tuple[str, ...], chosen: Path | None, login: Path | None) -> None:
    """List everything that a letter covers. Nothing is signed, and no passphrase is needed.

    LETTER is its file, the files of all its parts, or its ID on the vault server.
    """
    if _is_letter_id(letter[0]):
        own = _choose_directory(chosen)
        with answering.open_server(login or own.path / "vault.yml") as vault:
            _print_letter(vault, _find_letter(own, vault, "".join(letter)))
    else:
        parsed, carried = answering.read_letter([os.path.realpath(path) for path in letter], {})
        _find_addressee(_list_directories(chosen), parsed)
        _print_letter(carried, parsed)


def _print_letter(vault: Vault, letter: Letter) -> None:
    _say_heading(letter)
    dialogue.say_in_full(listings.expand(read_question(vault, letter).lines))


def _say_heading(letter: Letter) -> None:
    say(f"Letter of {letter.created[:10]} for {letter.to.name}.")


def _say_summary(own: AgentDirectory, lines: Sequence[listings.Line], source: Sequence[str]) -> None:
    """Print a question and, if anything is cut, the command that lists it all. ``source`` selects the letter."""
    summary = listings.summarize(lines)
    say(*summary.lines)
    if summary.is_cut:
        command = dialogue.format_command(["keyops-agent", "show", *source, "--dir", str(own.path)])
        dialogue.say_in_full([f"Not everything is shown. To list it all without signing, run: {command}"])


def _is_letter_id(argument: str) -> bool:
    return re.fullmatch("[0-9a-f]{12}", argument) is not None and not os.path.exists(argument)


def _find_addressee(directories: list[AgentDirectory], letter: Letter) -> AgentDirectory:
    """Return the directory with the keys that the letter is addressed to."""
    for own in directories:
        if own.ids == (letter.to.agent_id, letter.to.signer_id):
            return own
    here = ", ".join(f"{each.name} in {each.path}" for each in directories)
    raise AgentUnknown(
        f"this letter is misaddressed: it is for {letter.to.name}, whose keys differ from those of {here}"
    )


def _list_waiting(own: AgentDirectory, vault: Vault) -> list[mailbox.SentLetter]:
    """Return the unanswered letters for this agent on a vault server."""
    ids = own.ids
    return [sent for sent in mailbox.read_open(vault) if (sent.letter.to.agent_id, sent.letter.to.signer_id) == ids]


def _find_letter(own: AgentDirectory, vault: Vault, letter_id: str) -> Letter:
    """Return the waiting letter whose ID begins with these 12 digits."""
    for sent in _list_waiting(own, vault):
        if sent.letter_id[:12] == letter_id:
            return sent.letter
    raise ObjectNotFound("no such letter is waiting: it is answered or stale. Run keyops-agent answer for the list")


def _answer_file(directories: list[AgentDirectory], files: list[str], output: Path, wishes: _AnswerOptions) -> str:
    signed: dict[str, bytes] = {}
    letter, vault = answering.read_letter(files, signed)
    own = _find_addressee(directories, letter)
    path = str(output / f"{letter.make_file_name()}.reply")
    if not os.access(output, os.W_OK) or not output.is_dir():
        raise FileError(f"the reply cannot be written to {output}; name a directory with --output")
    if next(output.glob(f"{letter.make_file_name()}.reply*.txt"), None):
        say("You have answered this letter before. A new reply replaces that file.")
    envelope, failure = _converse(own, vault, letter, files, signed, **wishes)
    greeting = f"Reply of {own.name}. Save this text in the inbox, and run the playbook agents."
    written = armour.write(armour.REPLY, armour.Message(envelope, signed), path, greeting)
    say(*(f"Send to the officer: {name}" for name in written), "Delete the letter and the reply once it has arrived.")
    return failure


def _answer_on_server(
    own: AgentDirectory, vault: Vault, wanted: str, login: Path | None, wishes: _AnswerOptions
) -> str:
    if not wanted and wishes["decline"] is None:
        waiting = _list_waiting(own, vault)
        say(*(f"{sent.letter_id[:12]}  {mailbox.write_line(sent.describe())}" for sent in waiting))
        say("Answer one with: keyops-agent answer ID" if waiting else "No letter is waiting for you.")
        return ""
    letter = _find_letter(own, vault, wanted)
    source = [wanted]
    if login:
        source += ["--vault", str(login)]
    envelope, failure = _converse(own, vault, letter, source, {}, **wishes)
    mailbox.add_answer(vault, letter, envelope)
    say("Your reply is on the vault server. Tell the officer.")
    return failure


def _converse(
    own: AgentDirectory,
    vault: Vault,
    letter: Letter,
    source: Sequence[str],
    signed: dict[str, bytes],
    decline: str | None,
    allow_file: bool,
) -> tuple[bytes, str]:
    """Return the signed answer, and what was left undone. ``source`` has the arguments that select the letter."""
    _say_heading(letter)
    with KeyRing() as ring:
        if decline:
            say(f"You decline to {STEPS[letter.step.name].replace('their', 'your')}.")
            say("This does not withdraw an approval that you have sent. If you have sent one, call the officer.")
            dialogue.unlock(own, ring)
            return answering.sign_answer(own, ring.keys["signing_key"], letter, DECLINED, decline, {}), ""
        question = read_question(vault, letter)
        _say_summary(own, question.lines, source)
        if question.codes:
            say("To agree, get each code by telephone or in person, never from a message. To refuse: --decline REASON")
        for caller, digest in question.codes:
            dialogue.require_code(caller, digest)
        options = answering.AgentOptions(**dialogue.unlock(own, ring), allow_file=allow_file)
        options["agent"] = letter.to.name
        try:
            with dialogue.counting() as count:
                result = answering.carry_out(vault, question, options, count)
        except HostFailed as error:
            if not signed:  # otherwise a failed proof must reach the officer
                raise
            result = error.result
        say(*(f"Warning: {text}" for text in result.get("warnings", ())))
        failure = answering.explain_failure(result)
        outcome = FAILED if failure else DONE
        return answering.sign_answer(own, ring.keys["signing_key"], letter, outcome, failure, signed), failure


@main.command()
@click.argument("name")
@_directory_option
@_days_option
@click.option(
    "--key",
    "keys",
    type=(click.Choice(list(KINDS)), str),
    multiple=True,
    metavar="KIND URI",
    help=f"A key on a smart card, or '' for none. KIND is one of {', '.join(KINDS)}.",
)
@click.option(
    "--algorithm",
    "algorithms",
    type=(click.Choice(list(_ALGORITHMS)), click.Choice(_options.ALGORITHMS)),
    multiple=True,
    metavar="KIND NAME",
    help="For example: encryption ec-p256.",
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
    from keyops_agent import enrolment  # not at the top: answering loads none of it

    check_name(name, "NAME", longest=50)
    path = chosen or Path.home().resolve() / "keyops" / re.sub(r"^\.|/", "_", name)
    noted = {
        key.removeprefix("keyops_agent_"): value for key, value in directory.read_yaml(path / "places.yml").items()
    }
    where = {kind: noted.get(f"{kind}_key", str(path / f"{stem}.key")) for kind, stem in KINDS.items()} | dict(keys)
    if not (where["encryption"] and where["signing"]) or reference.is_token(where["post_quantum"]):
        raise OptionError("--key: an agent needs an encryption and a signing key, and no card holds a post-quantum key")
    own = AgentDirectory(path, name, {kind: key for kind, key in where.items() if key})
    if (path / "agent.yml").exists() and (earlier := _choose_directory(path).name) != name:
        raise OptionError(f"{earlier} has enrolled in {path}; name another directory with --dir")
    is_new = own.key_files and not any(map(os.path.exists, own.key_files))
    pin = dialogue.ask_pin(own)
    options = own.make_key_options(dialogue.ask_new_passphrase() if is_new else dialogue.ask_passphrase(own), pin)
    if not all(os.path.exists(own.locate(kind, "pem")) for kind in own.keys if kind != "post_quantum"):
        defaults = {kind: noted.get(f"{kind}_algorithm", default) for kind, default in _ALGORITHMS.items()}
        enrolment.generate_keys(own, options, defaults | dict(algorithms), findings)
    with KeyRing() as ring:
        enrolment.certify(own, dialogue.UnlockedKeyOptions(**options, key_ring=ring), days)
    say(f"Send to the officer: {enrolment.write_public_file(own)}", "Keep the other files secret, and back them up.")
    _say_code(own)


@main.command()
@_directory_option
@_days_option
def renew(chosen: Path | None, days: int) -> None:
    """Issue new certificates for the same keys."""
    from keyops_agent import enrolment

    own = _choose_directory(chosen)
    with KeyRing() as ring:
        options = dialogue.unlock(own, ring)
        enrolment.check_keys(own, options)
        enrolment.renew(own, options, days)
    say(f"Send to the officer: {enrolment.write_public_file(own)}", "Your keys and your code are the same.")


@main.command()
@_directory_option
def passphrase(chosen: Path | None) -> None:
    """Change the passphrase of all your key files."""
    own = _choose_directory(chosen)
    if not own.key_files:
        raise OptionError("all your keys are on a card; change its PIN with the card's own tool")
    passphrases.change(own, dialogue.ask_right_passphrase(own), dialogue.ask_new_passphrase())
    say(f"The passphrase of {len(own.key_files)} key file(s) is changed. Backups keep the old one.")


@main.command()
@_directory_option
def check(chosen: Path | None) -> None:
    """Test your keys, and show the code that other agents ask you for."""
    from keyops_agent import enrolment

    own = _choose_directory(chosen)
    with KeyRing() as ring:
        enrolment.check_keys(own, dialogue.unlock(own, ring))
    expires = min(read_not_after(own.read_certificate(kind)) for kind in own.keys)
    say(
        f"The {len(own.keys)} keys of {own.name} work. Agent ID: {own.ids[0]}",
        f"Certificates: valid until {expires:%Y-%m-%d}",
    )
    _say_code(own)
    if expires <= times.now():
        raise click.ClickException("your certificates have expired; run keyops-agent renew")


def _say_code(own: AgentDirectory) -> None:
    say(f"Your code, for agents who call you: {spoken_code.write(spoken_code.hash_agent(*own.ids))}")
