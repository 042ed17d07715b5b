# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Lay out error messages as short lines for the closing summary: one for each cause, remedy and command.

A host can choose its messages. Every line is therefore indented and free of control characters, so that it cannot pass
for the line of another host, and the number and length of the lines are bounded.
"""

from __future__ import annotations

import re
import textwrap
from collections.abc import Iterator, Mapping, Sequence

from ....module_utils._base import remedies
from ....module_utils._base.formats import links
from ....module_utils._base.formats.names import escape_controls
from ..._ansible.failures import Failure

_INDENT = "  "
_WIDTH = 100
_MAX_LINES = 24
_MAX_LINE_LENGTH = 2_000
_MAX_MESSAGE_LENGTH = 40_000
_COMMAND = "ansible-playbook "
#: The space after a sentence or semicolon, unless it is within parentheses. An ellipsis only shortens an ID.
_BREAK = re.compile(r"(?:(?<=[^.]\.)|(?<=\.\))|(?<=;)) (?![^(]{0,200}\))")

#: By host and key.
_Errors = Mapping[tuple[str, str], Sequence[Failure]]


def drop_repeated(errors: _Errors) -> _Errors:
    """Return the errors without those whose message is part of another one of that host. The first of equals stays."""
    kept: dict[tuple[str, str], list[Failure]] = {name: [] for name in errors}
    located = []
    for name, rows in errors.items():
        located += [(name, row) for row in rows]

    messages_by_host: dict[str, list[str]] = {}
    for (host, key), error in sorted(located, key=lambda pair: -len(pair[1].message)):
        messages = messages_by_host.setdefault(host, [])
        if not any(error.message in message for message in messages):
            messages.append(error.message)
            kept[host, key].append(error)
    return kept


def format_errors(errors: Sequence[Failure], key: str) -> list[str]:
    """Return indented lines with the errors' messages, and then their classes. The line above them names ``key``."""
    lines: list[str] = []
    for error in errors:
        lines += _split_message(error.message.removeprefix(f"{key}: "))

    if len(lines) > _MAX_LINES:  # a message begins with the cause and ends with the remedy
        half = _MAX_LINES // 2
        lines = [*lines[:half], f"({len(lines) - _MAX_LINES} more line(s) are in the task's error)", *lines[-half:]]

    classes = sorted({error.error_class for error in errors if error.error_class})
    if classes:
        lines.append(escape_controls(f"Error class: {', '.join(classes)}"))
    return [_INDENT + shorten(line, _MAX_LINE_LENGTH) for line in lines]


def _split_message(message: str) -> Iterator[str]:
    """Yield the wrapped clauses of a message. Commands and paths are never wrapped, so that they can be copied."""
    wrapper = textwrap.TextWrapper(_WIDTH, subsequent_indent=_INDENT, break_long_words=False, break_on_hyphens=False)
    text = escape_controls(" ".join(shorten(message, _MAX_MESSAGE_LENGTH).splitlines()))
    clauses = [clause for line in remedies.break_lines(text).split("\n") for clause in _BREAK.split(line)]
    for clause in clauses:
        prose, program, arguments = clause.partition(_COMMAND)
        yield from wrapper.wrap(prose)
        if program:
            yield _INDENT + program + arguments


def shorten(text: str, limit: int) -> str:
    """Return a text without its middle if it has more than ``limit`` characters. Links stay whole."""
    return links.shorten(text, head=limit // 2, tail=limit - limit // 2)
