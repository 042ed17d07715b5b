# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate and display the names of key owners and groups, so that people who compare them see every character."""

from __future__ import annotations

import re
from collections.abc import Sequence

from ..errors import FormatError

# C0, DEL, C1, the Unicode line and paragraph separators, bidirectional marks and overrides (which could disguise a name
# from the agent who compares it), and lone surrogates.
_CONTROL = re.compile("[\x00-\x1f\x7f-\x9f\u061c\u200e\u200f\u2028-\u202e\u2066-\u2069\ud800-\udfff]")
_UNDECODED_BYTE = re.compile("[\udc80-\udcff]")

#: The maximum length of a key location in a recovery request.
MAX_LOCATION_LENGTH = 1000


def is_valid_name(text: object, max_length: int) -> bool:
    """Return whether a name is not empty, too long or padded, and has no control characters."""
    return isinstance(text, str) and 1 <= len(text) <= max_length and text == text.strip() and not _CONTROL.search(text)


def check_name(text: object, label: str, max_length: int = 200) -> None:
    """Raise FormatError, naming ``label``, if a name is empty, too long, padded, or has control characters."""
    if not is_valid_name(text, max_length):
        raise FormatError(
            f"{label} must have 1 to {max_length} characters, no control characters and no leading or trailing space"
        )


def escape_controls(text: str) -> str:
    """Return text that is safe to display, with control and bidirectional characters replaced by Unicode escapes."""
    if text.isprintable():  # a fast path: no such character is printable
        return text
    return _CONTROL.sub(lambda match: f"\\u{ord(match[0]):04x}", text)


def escape_bytes(text: str) -> str:
    """Return text with a hexadecimal escape for each byte of a file name that is not UTF-8."""
    if text.isascii():
        return text
    return _UNDECODED_BYTE.sub(lambda match: f"\\x{ord(match[0]) & 0xFF:02x}", text)


def join_first(names: Sequence[str], limit: int, separator: str = ", ", total: int | None = None) -> str:
    """Join at most ``limit`` names for a message, followed by the number of the others.

    Args:
        separator: Any other than a comma separates whole statements, and so also precedes the number.
        total: How many there are, if ``names`` does not have them all.
    """
    parts = list_first(names, limit, total=total)
    shown = min(len(names), limit)
    if separator == ", ":
        return " ".join([separator.join(parts[:shown]), *parts[shown:]])
    return separator.join(parts)


def list_first(lines: Sequence[str], limit: int, ending: str = "", total: int | None = None) -> list[str]:
    """Return at most ``limit`` lines, followed by one with the number of the others.

    Args:
        ending: The text after "and 3 more".
        total: How many there are, if ``lines`` does not have them all.
    """
    shown = list(lines[:limit])
    omitted = (len(lines) if total is None else total) - len(shown)
    if omitted > 0:
        shown.append(f"and {omitted} more{ending}")
    return shown
