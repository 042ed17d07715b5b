# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Print to the agent's terminal, and prompt for codes, passphrases and PINs.

Texts from letters are escaped. Secrets are always typed, and never taken from arguments or the environment.
"""

from __future__ import annotations

import contextlib
import io
import os
import re
import shlex
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import contextmanager

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import (
    FileError,
    FormatError,
    KeyUnreadable,
    OptionError,
    RequestMismatch,
    WrongPassphrase,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import spoken_code
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access import personal_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._lifecycle.key_access.personal_keys import KeyRing
from ansible_collections.keyops.lifecycle.plugins.module_utils._pki.keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.agent_keys import AgentKeyOptions
from keyops_agent.directory import AgentDirectory, needs_pin

_MAX_ATTEMPTS = 3
_MAX_LINE_LENGTH = 1000
#: The maximum size in bytes of a line from a pipe or file. A terminal has a lower limit of its own.
_MAX_INPUT_SIZE = 65536
_NO_INPUT_MESSAGE = "no input; run this in a terminal"
_DECRYPTION_FAILED_MESSAGE = "the passphrase is wrong. If you have forgotten it, the officer must report you as lost"
_REFUSALS = ("n", "no", "quit", "exit", "cancel", "stop")
#: A passphrase is very weak if fewer characters remain without repetitions, keyboard runs and the commonest words.
_MIN_UNPREDICTABLE_LENGTH = 11
_COMMON_WORDS = re.compile(r"p[a@]ssw[o0]r[dt]|passphrase|keyops|welcome|letmein|iloveyou|(?:19|20)\d\d")
_KEYBOARD_RUNS = "01234567890 9876543210 abcdefghijklmnopqrstuvwxyz qwertyuiop qwertzuiop azerty asdfghjkl zxcvbnm"


class Stopped(Exception):
    """The agent has answered a prompt with "no", Ctrl-C or Ctrl-D. Every prompt precedes a command's changes."""


class UnlockedKeyOptions(AgentKeyOptions):
    """The options for the agent's keys, and the key ring that keeps the keys loaded between calls."""

    key_ring: KeyRing


def escape_unprintable_output() -> None:
    """Print the characters that the terminal's encoding lacks as escapes, instead of failing on a name."""
    if isinstance(sys.stdout, io.TextIOWrapper):
        sys.stdout.reconfigure(errors="backslashreplace")


def is_terminal() -> bool:
    """Return whether both the input and the output are a terminal."""
    return all(stream is not None and stream.isatty() for stream in (sys.stdin, sys.stdout))


def print_lines(*lines: str) -> None:
    """Print lines with their control characters escaped, and cut overlong lines."""
    for line in lines:
        click.echo(escape_controls(line[:_MAX_LINE_LENGTH]))


def print_in_full(lines: Iterable[str]) -> None:
    """Print lines with their control characters escaped, without cutting them."""
    for line in lines:
        click.echo(escape_controls(line))


def format_command(arguments: Iterable[str]) -> str:
    """Return a command line that can be pasted into a shell."""
    quote = quote_for_windows if sys.platform == "win32" else _quote
    return " ".join(quote(argument) for argument in arguments)


def quote_for_windows(argument: str) -> str:
    """Quote a path or an option for both cmd.exe and PowerShell, or return a placeholder if that is impossible."""
    if re.fullmatch(r"[\w.:\\/-]+", argument):
        return argument
    # One of the shells interprets these even between double quotes, and a letter's sender chooses its file name.
    if re.search('["$`\u201c-\u201e]|%.*%|!.*!', argument) or not argument.isprintable():
        return "TYPE-THE-PATH-HERE"
    return f'"{argument}."' if argument.endswith("\\") else f'"{argument}"'


def _quote(argument: str) -> str:
    """Quote an argument for a shell, using only printable characters."""
    if escape_controls(argument) == argument:
        return shlex.quote(argument)

    # Printing would replace a control character with text that names another file. bash and zsh read this form.
    escaped = "".join(f"\\x{byte:02x}" for byte in os.fsencode(argument))
    return f"$'{escaped}'"


def ask(question: str, is_secret: bool = False) -> str:
    """Prompt for one line of text. Bytes that are not text are asked for again, and never reach a key or a card."""
    for _try in range(_MAX_ATTEMPTS):
        try:
            typed = join_surrogates(_read_line(question, is_secret))
        except UnicodeError:  # its message would quote a byte of the secret
            print_lines(f"Try again: that was not valid {sys.stdin.encoding} text.")
        else:
            return typed
    raise OptionError(
        f"the input is not valid {sys.stdin.encoding} text; set the terminal to that encoding, or LANG to the "
        "terminal's, and type it without corrections"
    )


def join_surrogates(typed: str) -> str:
    """Join the surrogate pairs in which a hidden prompt on Windows returns characters beyond U+FFFF.

    Raises:
        UnicodeError: A surrogate has no partner, which is how invalid bytes arrive in some locales.
    """
    return typed.encode("utf-16-le", "surrogatepass").decode("utf-16-le")


def ask_or_stop(question: str, is_secret: bool = False) -> str:
    """Prompt for one line of text, and raise Stopped if it is "no"."""
    typed = ask(question, is_secret)
    if _is_refusal(typed):
        raise Stopped
    return typed


def _is_refusal(typed: str) -> bool:
    return typed.strip().rstrip(".!").lower() in _REFUSALS


def ask_text(question: str) -> str:
    """Prompt for a text that is needed, and raise Stopped if it is empty or "no"."""
    typed = ask_or_stop(question).strip()
    if not typed:
        raise Stopped
    return typed


def require_yes(question: str) -> None:
    """Raise Stopped unless the agent answers "yes"."""
    if ask_text(f"{question} (yes or no)").lower() not in ("y", "yes"):
        raise Stopped


def choose[ChoiceT](question: str, choices: Mapping[str, ChoiceT]) -> ChoiceT:
    """Print numbered labels, and return the value of the one that the agent chooses."""
    labels = {str(number): label for number, label in enumerate(choices, start=1)}
    print_lines(question, *(f"  {number}  {label}" for number, label in labels.items()))
    while (typed := ask_text("Number")) not in labels:
        print_lines(f"Type a number from 1 to {len(labels)}, or no.")
    return choices[labels[typed]]


def _read_line(question: str, is_secret: bool) -> str:
    """Prompt for one line on the terminal, or read it from standard input if that is not a terminal."""
    if sys.stdin is None:  # it is closed
        raise click.ClickException(_NO_INPUT_MESSAGE)
    if sys.stdin.isatty():
        try:
            return click.prompt(escape_controls(question), hide_input=is_secret, default="", show_default=False)
        except click.Abort:
            click.echo()
            raise Stopped from None

    print_lines(f"{question}:")
    line = sys.stdin.buffer.readline(_MAX_INPUT_SIZE + 1)  # as bytes, so that an invalid line spoils no other
    if not line:
        raise click.ClickException(_NO_INPUT_MESSAGE)
    if len(line) > _MAX_INPUT_SIZE:
        raise OptionError(f"a line of input has more than {_MAX_INPUT_SIZE} bytes; run this in a terminal")
    return line.decode(sys.stdin.encoding).rstrip("\r\n")


def require_code(caller: str, digest: str) -> None:
    """Prompt for the 48-digit code that the person ``caller`` has read out, and check that it encodes ``digest``.

    This confirms a request or a public key by telephone. Only a typing error may be corrected: a well-formed code that
    does not match raises RequestMismatch at once.
    """
    for _try in range(_MAX_ATTEMPTS):
        try:
            typed = ask_or_stop(f"Code from {caller}")
            code = spoken_code.normalize_code(typed)
        except FormatError as error:
            print_lines(f"Try again: {error}.")
            continue

        if code == spoken_code.format_code(digest):
            return
        raise RequestMismatch(
            f"this letter does not match the code from {caller}. The code is mistyped or somebody else's, or the "
            "letter is old or was tampered with. Nothing was signed; ask again, or tell the officer"
        )
    raise RequestMismatch("no valid code was typed; nothing was signed")


def ask_new_passphrase() -> str:
    """Prompt for a new passphrase and its confirmation, and return it."""
    for _try in range(_MAX_ATTEMPTS):
        typed = ask_or_stop("New passphrase", is_secret=True)
        if typed != typed.strip():
            print_lines("It must have no space at either end.")
            continue
        if "\0" in typed:  # the key derivation ignores it at the end, and openssl cannot read it
            print_lines("It must not contain a NUL character.")
            continue
        if is_very_weak(typed):
            print_lines("This passphrase is very weak: a thief of your files could guess it. Use five unrelated words.")
            continue

        repeated = ask_or_stop("New passphrase again", is_secret=True)
        if typed == repeated:
            return typed
        if repeated:
            print_lines("The passphrases do not match.")
    raise OptionError("no passphrase was set")


def is_very_weak(passphrase: str) -> bool:
    """Return whether a passphrase is short or follows an obvious pattern. False does not mean that it is strong."""
    text = _COMMON_WORDS.sub("*", passphrase[:200].lower())
    text = re.sub(r"(.+?)\1+", r"\1", text)
    predictable = sum(text[start : start + 3] in _KEYBOARD_RUNS for start in range(len(text) - 2))
    return len(text) - predictable < _MIN_UNPREDICTABLE_LENGTH


def ask_pin(agent_dir: AgentDirectory) -> str | None:
    """Prompt for the PIN of the agent's smart card, or return None if no key needs one.

    There is only one prompt, because each wrong PIN uses up one of the card's attempts.
    """
    if not any(needs_pin(key) for key in agent_dir.keys.values()):
        return None

    pin = ask("PIN of your card", is_secret=True)
    if pin.strip().lower() in ("n", "no"):  # the longer refusals could be a PIN
        raise Stopped
    if not pin:
        raise OptionError("no PIN was typed")
    return pin


def ask_passphrase(agent_dir: AgentDirectory) -> str | None:
    """Prompt for the passphrase of the agent's key files, or return None if no key file is encrypted."""
    for path in agent_dir.key_files:
        with contextlib.suppress(FileError, KeyUnreadable):  # the step that needs this key reports the error
            if key_file.is_encrypted(safe_files.read_file(path)):
                return _ask_passphrase_of(path)
    return None


def _ask_passphrase_of(path: str) -> str:
    """Prompt for a key file's passphrase. "no" raises Stopped, unless it is the passphrase."""
    typed = ask("Passphrase of your keys", is_secret=True)
    if _is_refusal(typed):
        try:
            key_file.read_pkcs8_fields(safe_files.read_file(path), typed)
        except KeyUnreadable:
            raise Stopped from None
    return typed


def ask_verified_passphrase(agent_dir: AgentDirectory) -> str | None:
    """Prompt until a passphrase decrypts the agent's first key file, and return it. Give up after three attempts."""
    for _try in range(_MAX_ATTEMPTS):
        typed = ask_passphrase(agent_dir)
        try:
            key_file.read_pkcs8_fields(safe_files.read_file(agent_dir.key_files[0]), typed)
        except WrongPassphrase:
            print_lines("Wrong passphrase.")
        else:
            return typed
    raise WrongPassphrase(_DECRYPTION_FAILED_MESSAGE)


def unlock_keys(agent_dir: AgentDirectory, ring: KeyRing) -> UnlockedKeyOptions:
    """Prompt for the recovery agent's PIN and passphrase, and return the module options for the agent's keys.

    The signing key and all keys on a smart card are loaded at once into ``ring``, which keeps them for later calls.
    """
    pin = ask_pin(agent_dir)
    preloaded_options = []
    for kind, key in agent_dir.keys.items():
        if kind == "signing" or key not in agent_dir.key_files:
            preloaded_options.append(f"{kind}_key")

    for _try in range(_MAX_ATTEMPTS):
        passphrase = ask_passphrase(agent_dir)
        options = UnlockedKeyOptions(**agent_dir.build_key_options(passphrase, pin), key_ring=ring)
        try:
            with personal_keys.open_keys(options, preloaded_options):
                return options
        except WrongPassphrase:
            print_lines("Wrong passphrase.")
    raise WrongPassphrase(_DECRYPTION_FAILED_MESSAGE)


@contextmanager
def show_progress() -> Iterator[Callable[[int], None]]:
    """Show a progress line on the terminal during the block; yield a function that counts processed key shares."""
    total = 0
    is_terminal = sys.stderr.isatty()

    def add(count: int) -> None:
        """Add to the number of processed key shares, and redraw the progress line if there is a terminal."""
        nonlocal total
        total += count
        if is_terminal:
            text = f"\rWorking: {total} share(s)" if total else "\rWorking"
            click.echo(text, nl=False, err=True)

    add(0)
    try:
        yield add
    finally:
        if is_terminal:
            click.echo(f"\r{' ' * 40}\r", nl=False, err=True)  # erases the line, also on a console without ANSI codes
