# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a changing table in the create-only vault, as a numbered series of notes (docs/formats.md, "Journals").

- A note has the entries that have changed, and the number ``since`` from which the notes give the whole table.
- Every few notes, a writer restates the table and advances ``since``. Readers skip all earlier notes.
- A writer creates the number after the last one that it has read, or starts again. So no concurrent change is lost.
- A table with a damaged note is empty, because any of its entries may be out of date.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import nullcontext
from dataclasses import dataclass, field
from itertools import count
from typing import Any

from ....module_utils._base.errors import FormatError, VaultError
from ....module_utils._base.formats import canonical, times
from . import numbered
from .contract import Vault

_FORMAT = "keyops-journal/1"
_FIELDS = {"created": str, "since": int, "entries": list}
_ENTRY_FIELDS = {"name": str, "value": dict}
_MAX_ENTRIES_PER_NOTE = 100
#: A table is restated once it takes more than one note for this many entries. So a small one always takes one.
_MIN_ENTRIES_PER_NOTE = 25

#: JSON objects by name. In a note, an empty object removes its entry.
Entries = Mapping[str, Mapping[str, Any]]


@dataclass(frozen=True)
class Table:
    """The result of the notes from ``since`` to ``last``. Without valid notes, ``since`` is 0."""

    entries: Entries = field(default_factory=dict)
    since: int = 0
    last: int = 0


def read(vault: Vault, path_of: numbered.PathBuilder, names: Iterable[str]) -> dict[str, Table]:
    """Return the present table of each series, by its name."""
    return _read_until(vault, path_of, numbered.find_ends(vault, path_of, names))


def list_changed(vault: Vault, path_of: numbered.PathBuilder, name: str, first: int) -> set[str]:
    """Return the names of the entries that a note from number ``first`` on has changed, even if only for a time."""
    before = _read_until(vault, path_of, {name: first - 1})[name].entries
    changed: set[str] = set()
    later_notes = numbered.walk(vault, lambda offset: path_of(name, first - 1 + offset))
    for number, (_path, content) in enumerate(later_notes, start=first):
        try:
            _since, entries = _parse(content, number)
        except FormatError:
            continue  # a damaged note states nothing about any entry
        changed.update(key for key, value in entries.items() if value != before.get(key, {}))
    return changed


def _read_until(vault: Vault, path_of: numbered.PathBuilder, ends: Mapping[str, int]) -> dict[str, Table]:
    """Return the table of each series as it was after the note with the given number."""
    last_notes = vault.read(path_of(name, end) for name, end in ends.items() if end)
    tables = {}
    for name, end in ends.items():
        try:
            since, last_entries = _parse(last_notes.get(path_of(name, end), b""), end)
            earlier_paths = [path_of(name, number) for number in range(since, end)]
            earlier_notes = vault.read(earlier_paths)
            entries: dict[str, Mapping[str, Any]] = {}
            for path in earlier_paths:
                _since, changes = _parse(earlier_notes.get(path, b""), end)
                entries.update(changes)
        except FormatError:
            tables[name] = Table(last=end)
            continue
        entries.update(last_entries)
        tables[name] = Table({key: value for key, value in entries.items() if value}, since, end)
    return tables


def update(vault: Vault, path_of: numbered.PathBuilder, name: str, revise: Callable[[Table], Entries]) -> None:
    """Replace a table's entries with what ``revise`` returns for it. Nothing is written if they are the same."""
    taken = 0
    for attempt in count():
        # Workers often store the same change, and their second attempts then write nothing. Only later ones wait.
        with vault.take_turn(path_of(name, 1)) if attempt > 1 else nullcontext():
            table = read(vault, path_of, [name])[name]
            if table.last < taken:
                raise VaultError(f"{path_of(name, taken)} was deleted; see docs/reference/vault.md to restore it")

            for number, content in enumerate(_build_notes(table, revise(table)), start=table.last + 1):
                if not vault.create({path_of(name, number): content}):
                    taken = number
                    break
            else:
                return


def _build_notes(table: Table, wanted: Entries) -> list[bytes]:
    """Return the notes that turn a table into the wanted one. The table is valid after each of them."""
    changes = {}
    for name in table.entries.keys() | wanted.keys():
        if table.entries.get(name) != wanted.get(name):
            changes[name] = wanted.get(name, {})
    if not changes:
        return []

    first = table.last + 1
    since = table.since or first
    restates = first - since >= len(wanted) // _MIN_ENTRIES_PER_NOTE
    if restates:
        changes.update(wanted)

    rows = [{"name": name, "value": changes[name]} for name in sorted(changes)]
    created = times.format_time(times.now())
    notes = []
    for start in range(0, len(rows), _MAX_ENTRIES_PER_NOTE):
        end = start + _MAX_ENTRIES_PER_NOTE
        if restates and end >= len(rows):
            since = first
        notes.append(
            canonical.dumps({"format": _FORMAT, "created": created, "since": since, "entries": rows[start:end]})
        )
    return notes


def _parse(content: bytes, last: int) -> tuple[int, Entries]:
    """Return a note's ``since`` and entries, or raise FormatError."""
    note = canonical.load_object(content, _FORMAT, _FIELDS)
    if not 1 <= note["since"] <= last:
        raise FormatError(f"{_FORMAT}: since is not the number of a note")
    for row in note["entries"]:
        canonical.check_fields(row, _ENTRY_FIELDS, _FORMAT)
    return note["since"], {row["name"]: row["value"] for row in note["entries"]}
