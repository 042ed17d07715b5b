# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_people``: a CSV file on the controller, or a list of dictionaries.

- A person with a mistake has no row, and blocks no other person. All mistakes are reported at once.
- Other columns may be confidential, so no message quotes their cells.
"""

from __future__ import annotations

import datetime
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import islice
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FileError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import csv_tables, names, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import controller_paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import owner_spellings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._people import staff_cells, staff_columns

_VARIABLE = "keyops_people"
_MAX_BYTES = 64 * 1024 * 1024
_MAX_PEOPLE = 100_000
_MAX_LISTED = 5
_MAX_SHOWN_ID_LENGTH = 80
_READERS: dict[str, Callable[[object], Any]] = {
    "id": staff_cells.read_id,
    "name": staff_cells.read_name,
    "email": staff_cells.read_addresses,
    "left": staff_cells.read_left,
    "former_owners": staff_cells.read_former_owners,
    "profile": staff_cells.read_profile,
}


@dataclass(frozen=True)
class Row:
    """One person of the list.

    Attributes:
        addresses: Distinct, in lower case, and valid in a certificate. Only a person who has left may lack them, or
            the name.
        written_addresses: The same addresses with the list's capitals. In both, the main one is first.
        upn: The user principal name, if that column is mapped and filled in.
    """

    id: str
    name: str
    addresses: tuple[str, ...]
    left: datetime.date | None = None
    former_owners: tuple[str, ...] = ()
    profile: str = staff_cells.DEFAULT_PROFILE
    written_addresses: tuple[str, ...] = field(default=(), compare=False)
    upn: str = ""

    @property
    def normalized_id(self) -> str:
        """The ID in the form in which IDs are compared."""
        return owner_spellings.normalize(self.id)


@dataclass(frozen=True)
class Mistake:
    """What is wrong with a row. ``person_id`` is as written, or empty; the message names the line and the remedy."""

    person_id: str
    message: str


@dataclass(frozen=True)
class StaffList:
    """The people without a mistake, in the list's order, and the mistakes of the others.

    Attributes:
        has_departures: False for a file without a column for them, in which a missing date means nothing.
    """

    rows: Sequence[Row]
    mistakes: Sequence[Mistake]
    warnings: Sequence[str]
    has_departures: bool = True


@dataclass(frozen=True)
class _Record:
    """An unchecked row. ``place`` is its line or position, and ``flaw`` says why its cells cannot be trusted."""

    place: str
    cells: Mapping[str, object] = field(repr=False)
    flaw: str = ""

    @property
    def written_id(self) -> str:
        values = staff_cells.list_values(self.cells.get("id"))
        return " ".join(str(values[0]).split()) if values else ""

    @property
    def is_empty(self) -> bool:
        return not self.flaw and not any(staff_cells.list_values(self.cells.get(name)) for name in staff_columns.ALL)


def read(source: object) -> StaffList:
    """Return the people and the mistakes in the value of ``keyops_people``.

    Raises:
        OptionError: The list as a whole is unusable.
    """
    label = _VARIABLE
    has_departures = True
    try:
        if isinstance(source, str) and source.strip() and "\n" not in source:
            path = controller_paths.resolve(source)
            label = f"{_VARIABLE}: {path}"
            records, warnings, has_departures = _read_file(path)
        elif isinstance(source, (list, tuple)):
            records, warnings = _read_dictionaries(source)
        else:
            raise OptionError("it must be the path of a CSV file, or a list of dictionaries with id, name and email")
        filled = list(islice((record for record in records if not record.is_empty), _MAX_PEOPLE + 1))
        if not filled:
            raise OptionError("it has no people; add a row with id, name and email for each")
        if len(filled) > _MAX_PEOPLE:
            raise OptionError(f"it has more than {_MAX_PEOPLE:,} people; divide them among several stations")
    except (FileError, OptionError) as error:
        raise OptionError(f"{label}: {error}") from None

    rows, mistakes = _check_records(filled)
    return StaffList(rows, mistakes, [f"{label}: {warning}" for warning in warnings], has_departures)


def _read_file(path: str) -> tuple[Iterator[_Record], list[str], bool]:
    existing = safe_files.read_existing(path, _MAX_BYTES, follow_links=True)
    if existing is None:
        raise OptionError("it does not exist on the controller; a relative path starts where Ansible was started")
    if existing.content.startswith(b"$ANSIBLE_VAULT"):
        raise OptionError("it is encrypted with ansible-vault; decrypt it, or list the people in an encrypted variable")

    text, is_unicode = csv_tables.decode_text(existing.content)
    table = csv_tables.find_table(text, staff_columns.REQUIRED, staff_columns.normalize)
    if table is None:
        raise OptionError("it has no header with the columns id, name and email; name them so in its first line")
    if repeated := staff_columns.list_repeated(table.columns):
        raise OptionError(f"the header in line {table.header_line} has {' and '.join(repeated)} twice; rename one")

    warnings = staff_columns.list_warnings(table.columns)
    if not is_unicode:
        warnings.append("it is not UTF-8 and was read as Windows-1252; if names are wrong, save it as CSV UTF-8")
    return map(_convert_csv_record, table.records), warnings, "left" in table.columns


def _convert_csv_record(record: csv_tables.Record) -> _Record:
    cells = {column: csv_tables.clean_cell(record.cells.get(column, "")) for column in staff_columns.ALL}
    flaw = "it has more cells than the header; put quotes around a cell that has the delimiter"
    return _Record(f"line {record.line}", cells, flaw if record.has_surplus else "")


def _read_dictionaries(items: Sequence[object]) -> tuple[Iterator[_Record], list[str]]:
    records = [_convert_dictionary(f"item {number}", item) for number, item in enumerate(items, start=1)]
    columns: set[str] = set()
    numbers = []
    for record in records:
        columns.update(record.cells)
        if any(isinstance(value, int) for value in staff_cells.list_values(record.cells.get("id"))):
            numbers.append(record.written_id)

    warnings = staff_columns.list_warnings(columns)
    if numbers:
        warnings.append(
            f"some IDs are numbers ({names.join_first(numbers, _MAX_LISTED)}), which have no leading zeros, and YAML "
            "reads 0123 as 83; put them in quotes"
        )
    return iter(records), warnings


def _convert_dictionary(place: str, item: object) -> _Record:
    if not isinstance(item, Mapping):
        return _Record(place, {}, "it is not a dictionary; give id, name and email")
    columns = staff_columns.normalize([str(key) for key in item])
    cells = dict(zip(columns, item.values()))
    if repeated := staff_columns.list_repeated(columns):
        return _Record(place, cells, f"it has {' and '.join(repeated)} twice; remove one")
    if item and set(columns).isdisjoint(staff_columns.ALL):
        return _Record(place, cells, "it has no id, name and email; rename its keys")
    return _Record(place, cells)


def _check_records(records: Sequence[_Record]) -> tuple[list[Row], list[Mistake]]:
    places_by_id: dict[str, list[str]] = defaultdict(list)
    for record in records:
        places_by_id[owner_spellings.normalize(record.written_id)].append(record.place)

    rows = []
    mistakes = []
    today = times.now().date()
    for record in records:
        row, problems = _parse_record(record, today)
        places = places_by_id[owner_spellings.normalize(record.written_id)]
        if record.written_id and len(places) > 1:
            problems.append(f"id: it is in {names.join_first(places, _MAX_LISTED)}; keep one row for each person")
        if row and not problems:
            rows.append(row)
        else:
            mistakes.append(_build_mistake(record, problems))
    return rows, mistakes


def _parse_record(record: _Record, today: datetime.date) -> tuple[Row | None, list[str]]:
    """Return a person's row, or all that is wrong with it."""
    if record.flaw:
        return None, [record.flaw]
    values = {}
    problems = []
    for column, read_cell in _READERS.items():
        try:
            values[column] = read_cell(record.cells.get(column))
        except OptionError as error:
            problems.append(str(error))

    has_left = values.get("left") is not None and values["left"] < today
    for column in ("name", "email"):
        if column in values and not values[column] and not has_left:
            problems.append(f"{column}: it is empty, but certificates need it; fill it in, or remove the row")
    if problems:
        return None, problems
    values["written_addresses"] = values.pop("email")
    values["addresses"] = tuple(address.lower() for address in values["written_addresses"])
    return Row(**values), []


def _build_mistake(record: _Record, problems: Sequence[str]) -> Mistake:
    shown_id = f" (id {record.written_id[:_MAX_SHOWN_ID_LENGTH]})" if record.written_id else ""
    message = f"{_VARIABLE}, {record.place}{shown_id}: {'. '.join(problems)}"
    return Mistake(record.written_id, names.escape_controls(message))
