# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps on a person's page, for each program. They refer to the certificates that pages.py lists above them."""

from __future__ import annotations

import textwrap
from collections.abc import Sequence
from dataclasses import dataclass

WIDTH = 78
_CLOSING = (
    "Keep your old keys, even expired ones: old mail and files open only with them. Anyone with both a file and this "
    "page can use your keys, so keep them apart, and destroy both after the last import. If you lose a device, or if "
    "someone else may have seen this page, tell your help desk at once."
)


@dataclass(frozen=True)
class Contents:
    """What decides which steps apply.

    Attributes:
        uses: What the person must select in a mail program: ``signing``, ``encryption``, both or neither.
    """

    uses: Sequence[str]
    is_for_mail: bool
    has_one_key_per_file: bool


def format_lines(contents: Contents) -> list[str]:
    """Return the steps that apply, and how to keep the keys safe."""
    programs = {
        "Windows": _list_windows(contents),
        "Thunderbird, in Account Settings > End-To-End Encryption": _list_thunderbird(contents),
        "macOS": ["Double-click the file. In Keychain Access, set the root to Always Trust."],
        "Phones and tablets": _list_phones(contents),
    }
    lines = []
    for program, steps in programs.items():
        if steps:
            lines.append(program)
        for number, step in enumerate(steps, 1):
            prefix = f"  {number}. " if len(steps) > 1 else "  "
            lines += textwrap.wrap(step, WIDTH, initial_indent=prefix, subsequent_indent=" " * len(prefix))
    return [*lines, "", *textwrap.wrap(_CLOSING, WIDTH)]


def _list_windows(contents: Contents) -> list[str]:
    steps = ["Double-click the file, choose Current User, and accept the root."]
    if contents.uses:
        menu = "File > Options > Trust Center > Trust Center Settings > Email Security > Settings"
        steps.append(f"In classic Outlook, open {menu}. {_describe_selection(contents)}")
    return steps


def _list_thunderbird(contents: Contents) -> list[str]:
    if not contents.is_for_mail:
        return []
    steps = [
        "Import the file in Manage S/MIME Certificates > Your Certificates.",
        'Under Authorities, choose the root, and compare its fingerprint in View. In Edit Trust, tick "This '
        'certificate can identify mail users".',
    ]
    if contents.uses:
        steps.append(f"{_describe_selection(contents)} If you are asked to use the same one for both, answer No.")
    return steps


def _list_phones(contents: Contents) -> list[str]:
    if not contents.has_one_key_per_file:
        return ["They take only one key from a file. Ask your help desk for separate files."]
    steps = [
        "Open the file. On iOS, install it in Settings > Profile Downloaded.",
        "Install the root, which your help desk has. On iOS, turn it on in Settings > General > About > Certificate "
        "Trust Settings.",
    ]
    if contents.uses:
        steps.append(f"Open your mail account's S/MIME settings. {_describe_selection(contents)}")
    return steps


def _describe_selection(contents: Contents) -> str:
    noun = "certificates" if len(contents.uses) > 1 else "certificate"
    return f"Select the {noun} above for {' and for '.join(contents.uses)}."
