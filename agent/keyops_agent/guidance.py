# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Guide an agent who has typed no command, but has double-clicked the program or dropped a letter on it.

Such an agent cannot add an option, so a *guided* run asks instead. A run is guided only on a terminal, and never with
a command: scripts therefore see no additional prompt.
"""

from __future__ import annotations

import atexit
import contextlib
import os
import re
import shlex
import sys
from collections.abc import Collection
from pathlib import Path

import click

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError
from keyops_agent import dialogue, prechecks

_GUIDED = "keyops_agent.guided"
_ACTIONS = {
    "Answer a letter": "answer",
    "Decline a letter": "decline",
    "Read a whole letter, without answering": "show",
    "Test my keys, and show my code": "check",
    "Enrol as a new agent": "enrol",
    "Restore my keys on a new computer": "restore",
    "Change my passphrase": "passphrase",
    "Renew my certificates": "renew",
}
_LETTER_ID = re.compile("[0-9a-f]{12}")


def is_guided() -> bool:
    """Return whether this run was started on a terminal without a command."""
    return _GUIDED in click.get_current_context().meta


def complete_arguments(context: click.Context, arguments: list[str], commands: Collection[str]) -> list[str]:
    """Return the arguments with a command: ``answer`` before a letter, or the agent's choice from a menu."""
    if arguments and (arguments[0] in commands or not _names_letter(arguments[0])):
        return arguments

    if dialogue.is_terminal():
        context.meta[_GUIDED] = True
        if sys.platform == "win32":
            atexit.register(_keep_window_open)  # at exit, so that it follows every error message and traceback
        if not arguments:
            return _ask_for_command(context)
    return ["answer", *arguments] if arguments else []


def _names_letter(argument: str) -> bool:
    """Return whether an argument is a path or a letter's ID, and not an option or a mistyped command."""
    if argument.startswith("-"):
        return False
    return os.path.isfile(argument) or bool(re.search(r"[./\\]", argument) or _LETTER_ID.fullmatch(argument))


def _keep_window_open() -> None:
    """Wait for Enter, because Windows closes the window of a program that has exited."""
    with contextlib.suppress(EOFError, KeyboardInterrupt):
        input("Press Enter to close.")


def _ask_for_command(context: click.Context) -> list[str]:
    """Offer what an agent does, and return the arguments of the chosen command."""
    action = dialogue.choose("What would you like to do? To stop, type no at any question.", _ACTIONS)
    if action == "restore":
        dialogue.print_lines(
            f"Copy the directory keyops from your backup or your old computer into {Path.home()}.",
            "Then start this program again, and test your keys. Do not enrol again: new keys cannot answer letters.",
        )
        context.exit()
    if action == "enrol":
        dialogue.print_lines(
            "If you have enrolled before, type no and restore your keys: new keys cannot answer your letters."
        )
        return ["enrol", "--", dialogue.ask_text("Your name, as agreed with the officer")]
    if action not in ("answer", "decline", "show"):
        return [action]

    typed = dialogue.ask_or_stop("Drag the letter into this window, and press Enter (vault server: only Enter)")
    letter = split_paths(typed)
    if action == "decline":
        return ["answer", "--decline", dialogue.ask_text("Your reason, for the officer"), "--", *letter]
    return [action, "--", *letter]


def split_paths(typed: str) -> list[str]:
    """Return the paths in a line, which a terminal has quoted in the manner of its system if they were dragged."""
    typed = typed.strip()
    if os.path.isfile(typed):
        return [typed]
    if sys.platform == "win32":
        paths = [quoted or plain for quoted, plain in re.findall(r'"([^"]+)"|([^"\s]+)', typed)]
    else:
        try:
            paths = shlex.split(typed)
        except ValueError:
            paths = [typed]
    return [os.path.expanduser(path) for path in paths]


def choose_reply_directory(letter: Path) -> Path:
    """Return the letter's directory, unless a guided agent could not find or write a reply there."""
    if not is_guided():
        return letter.parent

    candidates = [Path.home() / "Downloads", Path.home()]
    # Windows hides AppData, where mail programs and ZIP files put an attachment that was not saved.
    if "appdata" not in (part.lower() for part in letter.parts):
        candidates.insert(0, letter.parent)
    for candidate in candidates:
        with contextlib.suppress(FileError):
            prechecks.require_writable(candidate.resolve())
            return candidate.resolve()
    return letter.parent
