# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The terminal. Texts from letters are escaped; secrets are typed, never arguments or environment."""

from __future__ import annotations

import contextlib
import os
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileError,
    FormatError,
    KeyUnreadable,
    OptionError,
    RequestMismatch,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import AgentKeyOptions
from keyops_agent.directory import AgentDirectory, needs_pin

_TRIES = 3
_SHORTEST = 8
_LONGEST_LINE = 1000
_FORGOTTEN = "the passphrase is wrong. If you have forgotten it, the officer must report you as lost"


class UnlockedKeyOptions(AgentKeyOptions):
    """The options for the agent's keys, and the ring that keeps the keys loaded between calls."""

    key_ring: KeyRing


def say(*lines: str) -> None:
    """Print, with nothing in it that a terminal acts on."""
    for line in lines:
        click.echo(show(line[:_LONGEST_LINE]))


def say_in_full(lines: Iterable[str]) -> None:
    """Print like ``say``, but do not cut long lines."""
    for line in lines:
        click.echo(show(line))


def format_command(words: Iterable[str]) -> str:
    """Return a command line that can be pasted into a shell."""
    return " ".join(map(_quote, words))


def _quote(word: str) -> str:
    if show(word) == word:
        return shlex.quote(word)
    # Printing would replace a control character with text that names another file. bash and zsh read this form.
    escaped = "".join(f"\\x{byte:02x}" for byte in os.fsencode(word))
    return f"$'{escaped}'"


def ask(question: str, is_secret: bool = False) -> str:
    """One line from the terminal, or from standard input if that is no terminal."""
    if sys.stdin.isatty():
        return click.prompt(show(question), hide_input=is_secret, default="", show_default=False)
    say(f"{question}:")
    if not (line := sys.stdin.readline()):
        raise click.ClickException("no input; run this in a terminal")
    return line.rstrip("\r\n")


def require_code(caller: str, digest: str) -> None:
    """Raise unless the agent types the code of this digest. Only a typing error may be corrected."""
    for _try in range(_TRIES):
        try:
            typed = spoken_code.read(ask(f"Code from {caller}"))
        except FormatError as error:
            say(f"Try again: {error}.")
            continue
        if typed == spoken_code.write(digest):
            return
        raise RequestMismatch(
            f"this letter does not match the code from {caller}. That is somebody else's code, or the letter is old "
            "or was tampered with. Nothing was signed; ask again, or tell the officer"
        )
    raise RequestMismatch("no valid code was typed; nothing was signed")


def ask_new_passphrase() -> str:
    """Twice."""
    for _try in range(_TRIES):
        typed = ask("New passphrase", is_secret=True)
        if len(typed) < _SHORTEST or typed != typed.strip():
            say(f"It needs at least {_SHORTEST} characters, and no space at either end.")
        elif typed == ask("New passphrase again", is_secret=True):
            return typed
        else:
            say("The passphrases do not match.")
    raise OptionError("no passphrase was set")


def ask_pin(own: AgentDirectory) -> str | None:
    """Once: a wrong PIN costs the card a try."""
    if not any(map(needs_pin, own.keys.values())):
        return None
    if not (pin := ask("PIN of your card", is_secret=True)):
        raise OptionError("no PIN was typed")
    return pin


def ask_passphrase(own: AgentDirectory) -> str | None:
    """None if no key file is encrypted."""
    for path in own.key_files:
        with contextlib.suppress(FileError, KeyUnreadable):  # the step that needs this key reports it
            if key_file.is_encrypted(safe_files.read_file(path)):
                return ask("Passphrase of your keys", is_secret=True)
    return None


def ask_right_passphrase(own: AgentDirectory) -> str | None:
    """One that decrypts the first key file."""
    for _try in range(_TRIES):
        typed = ask_passphrase(own)
        try:
            key_file.read_parts(safe_files.read_file(own.key_files[0]), typed)
        except WrongPassphrase:
            say("Wrong passphrase.")
        else:
            return typed
    raise WrongPassphrase(_FORGOTTEN)


def unlock(own: AgentDirectory, ring: KeyRing) -> UnlockedKeyOptions:
    """The options for the agent's keys, with the signing key and all keys on a card open in the ring."""
    pin = ask_pin(own)
    first = [f"{kind}_key" for kind, key in own.keys.items() if kind == "signing" or key not in own.key_files]
    for _try in range(_TRIES):
        options = UnlockedKeyOptions(**own.make_key_options(ask_passphrase(own), pin), key_ring=ring)
        try:
            with personal_keys.opened(options, first):
                return options
        except WrongPassphrase:
            say("Wrong passphrase.")
    raise WrongPassphrase(_FORGOTTEN)


@contextmanager
def counting() -> Iterator[Callable[[int], None]]:
    """Progress in one line of a terminal, which is erased afterwards."""
    total = 0
    is_terminal = sys.stderr.isatty()

    def add(count: int) -> None:
        nonlocal total
        total += count
        if is_terminal:
            click.echo(f"\rWorking: {total} share(s)" if total else "\rWorking", nl=False, err=True)

    add(0)
    try:
        yield add
    finally:
        if is_terminal:
            click.echo("\r\033[K", nl=False, err=True)
