# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Format what a letter asks in two forms: a summary that shortens long lists, and a complete form.

To add to a question, append a string or a Listing to its lines. A summary reports whether it has omitted anything.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats.names import join_first

_MAX_SHOWN_ENTRIES = 4
_MAX_LINE_LENGTH = 1000


@dataclass(frozen=True)
class Listing:
    """A line that contains a list.

    Attributes:
        lead: The text before the entries, such as ``Holds:`` or ``It concerns 6 keys of``.
        entries: The entries, in any order. Equal entries are shown once. Without entries, the line is omitted.
        end: The punctuation after the entries in a summary.
    """

    lead: str
    entries: Collection[str]
    end: str = ""


Line = str | Listing


@dataclass(frozen=True)
class Summary:
    """The lines to show before an agent answers; ``is_cut`` is true if the complete form has more."""

    lines: list[str]
    is_cut: bool


def summarize(lines: Iterable[Line]) -> Summary:
    """Format texts and lists for a terminal as one line each, omitting list entries and text beyond a limit.

    Return the lines, and whether anything was omitted.
    """
    texts: list[str] = []
    is_cut = False
    for line in lines:
        if isinstance(line, str):
            texts.append(line)
        elif line.entries:
            entries = _sort_entries(line)
            shown = join_first(entries, _MAX_SHOWN_ENTRIES)
            if len(entries) > _MAX_SHOWN_ENTRIES:
                is_cut = True
            texts.append(f"{line.lead} {shown}{line.end}")

    if any(len(text) > _MAX_LINE_LENGTH for text in texts):
        is_cut = True
    return Summary([_shorten(text) for text in texts], is_cut)


def expand(lines: Iterable[Line]) -> Iterator[str]:
    """Yield the terminal lines for texts and lists in full: each text as it is, each list with one line per entry."""
    for line in lines:
        if isinstance(line, str):
            yield line
        elif line.entries:
            yield f"{line.lead.removesuffix(':')}:"
            for entry in _sort_entries(line):
                yield f"  {entry}"


def _sort_entries(listing: Listing) -> list[str]:
    """Return a listing's entries, sorted and without duplicates."""
    return sorted(set(listing.entries))


def _shorten(text: str) -> str:
    """Cut a line that exceeds the maximum length, and mark the cut with an ellipsis."""
    if len(text) <= _MAX_LINE_LENGTH:
        return text
    return f"{text[: _MAX_LINE_LENGTH - 3]}..."
