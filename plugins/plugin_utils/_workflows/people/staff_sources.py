# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Turn a CSV file or a list of dictionaries into unchecked records with the columns of the list of people."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import islice

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import csv_tables, names
from ....module_utils._base.fs import safe_files
from ....module_utils._base.messages import Message
from . import staff_cells, staff_columns
from .staff_columns import Columns, Unmapped

_MAX_BYTES = 64 * 1024 * 1024
_MAX_PEOPLE = 100_000
_MAX_LISTED = 5


@dataclass(frozen=True)
class Record:
    """An unchecked row.

    Attributes:
        place: Its line or position.
        cells: For each column, the cell of each of its headers.
        flaw: Why its cells cannot be trusted.
        is_short: Whether it has fewer cells than the header.
        is_cut_off: Whether the file seems to end in the middle of it.
        unmapped: Its cells under the headers that seem to show departures, but are not mapped.
    """

    place: str
    cells: Mapping[str, Sequence[object]] = field(repr=False)
    flaw: str = ""
    is_short: bool = False
    is_cut_off: bool = False
    unmapped: Sequence[tuple[Unmapped, object]] = field(default=(), repr=False)

    @property
    def written_id(self) -> str:
        """The ID as the list has it, or an empty string."""
        values = self.list_values("id")
        return " ".join(str(values[0]).split()) if values else ""

    def list_values(self, column: str) -> list[object]:
        """Return the values in a column's cells, without empty ones."""
        return [value for cell in self.cells.get(column, ()) for value in staff_cells.list_values(cell)]


@dataclass(frozen=True)
class Source:
    """The records that are not empty. Without ``has_departures``, the list cannot show that someone has left."""

    records: Sequence[Record]
    advice: Sequence[Message]
    has_departures: bool


def read_file(path: str, mapping: Columns) -> Source:
    """Read a CSV file, or raise FileError or OptionError."""
    existing = safe_files.read_existing(path, _MAX_BYTES, follow_links=True)
    if existing is None:
        raise OptionError("it does not exist on the controller; a relative path starts where Ansible was started")
    if existing.content.startswith(b"$ANSIBLE_VAULT"):
        raise OptionError("it is encrypted with ansible-vault; decrypt it, or list the people in an encrypted variable")

    (encoding,) = mapping.get(staff_columns.ENCODING, (None,))
    text = csv_tables.decode_text(existing.content, encoding)
    table = _find_table(text, mapping)
    match = staff_columns.match(table.columns, mapping)
    if match.repeated:
        raise OptionError(
            f"the header in line {table.header_line} has {' and '.join(match.repeated)} twice; rename one"
        )
    column_names = dict(zip(table.headers, table.columns, strict=True))
    unmapped = {found: column_names[found.header] for found in staff_columns.list_unmapped(table.headers, mapping)}
    records = _list_filled(_convert_csv_record(record, match.found, unmapped) for record in table.records)

    advice = []
    ends_with_address = table.columns[-1] in match.found["email"]
    is_incomplete = records[-1].is_short or (ends_with_address and _ends_with_partial_domain(records))
    if is_incomplete and not text.rstrip("\x1a").endswith(("\r", "\n")):
        records[-1] = replace(records[-1], is_cut_off=True)
        cause = f"its last row, in {records[-1].place}, looks cut off, so it brings nobody back who has left"
        advice.append(Message("list-cut-off", cause))
    return Source(records, advice, any(column in match.found for column in staff_columns.DEPARTURES))


def read_dictionaries(items: Sequence[object], mapping: Columns) -> Source:
    """Read dictionaries, or raise OptionError. Directories omit empty attributes, so any item may lack a key."""
    headers = list(dict.fromkeys(str(key) for item in items if isinstance(item, Mapping) for key in item))
    unmapped = staff_columns.list_unmapped(headers, mapping)
    records = _list_filled(
        _convert_dictionary(f"item {number}", item, mapping, unmapped) for number, item in enumerate(items, 1)
    )
    match = staff_columns.match(headers, mapping)
    mapped = mapping.keys() - set(staff_columns.SETTINGS)
    needed = ("id",) if "left" in match.found and not mapped else staff_columns.REQUIRED  # a leaver needs only an ID
    if headers and any(column not in match.found for column in needed):
        raise OptionError(staff_columns.explain_missing(headers, mapping))

    absent = [column for column in match.missing if column in mapping]
    advice = [staff_columns.explain_absent(column, headers, mapping) for column in absent]
    numbers = [
        record.written_id for record in records if any(isinstance(value, int) for value in record.list_values("id"))
    ]
    if numbers:
        cause = (
            f"some IDs are numbers ({names.join_first(numbers, _MAX_LISTED)}), which have no leading zeros, and YAML "
            "reads 0123 as 83"
        )
        advice.append(Message("numeric-ids", cause))
    reads_departures = "left" not in mapping or any(map(mapping.get, staff_columns.DEPARTURES))
    return Source(records, advice, reads_departures and set(absent).isdisjoint(staff_columns.DEPARTURES))


def _find_table(text: str, mapping: Columns) -> csv_tables.Table:
    """Return the table with all required and mapped columns, or raise OptionError with the likeliest header."""
    if table := csv_tables.find_table(text, lambda cells: not staff_columns.match(cells, mapping).missing):
        return table
    headers: list[str] = []
    for is_header in (staff_columns.resembles_header, staff_columns.may_be_header):
        if table := csv_tables.find_table(text, is_header):
            headers = table.headers
            break
    cause = staff_columns.explain_missing(headers, mapping)
    if csv_tables.is_unreadable("".join(headers) or text):
        cause = f"{csv_tables.explain_unreadable('it', staff_columns.ENCODING_OPTION)}. As it is read now, {cause}"
    raise OptionError(cause)


def _list_filled(records: Iterable[Record]) -> list[Record]:
    remaining = (record for record in records if record.flaw or any(map(record.list_values, record.cells)))
    filled = list(islice(remaining, _MAX_PEOPLE + 1))
    if not filled:
        raise OptionError("it has no people; add a row with id, name and email for each")
    if len(filled) > _MAX_PEOPLE:
        raise OptionError(f"it has more than {_MAX_PEOPLE:,} people; divide them among several stations")
    return filled


def _ends_with_partial_domain(records: Sequence[Record]) -> bool:
    """Return whether the last address has a domain that is only the start of another row's."""
    domains = [str(value).rpartition("@")[2].lower() for record in records for value in record.list_values("email")]
    if not domains:
        return False
    *others, last = domains
    return last not in others and any(other.startswith(last) for other in others)


def _convert_csv_record(record: csv_tables.Record, columns: Columns, unmapped: Mapping[Unmapped, str]) -> Record:
    """Convert a row. ``unmapped`` has the name of each such header in the table."""
    cells = {}
    for column, headers in columns.items():
        cells[column] = [csv_tables.clean_cell(record.cells.get(header, "")) for header in headers]
    flaw = "it has more cells than the header; put quotes around a cell that has the delimiter"
    unmapped_cells = [(found, csv_tables.clean_cell(record.cells.get(name, ""))) for found, name in unmapped.items()]
    return Record(
        f"line {record.line}", cells, flaw if record.has_surplus else "", record.is_short, unmapped=unmapped_cells
    )


def _convert_dictionary(place: str, item: object, mapping: Columns, unmapped: Sequence[Unmapped]) -> Record:
    if not isinstance(item, Mapping):
        return Record(place, {}, "it is not a dictionary; give id, name and email")
    values = {str(key): value for key, value in item.items()}
    match = staff_columns.match(list(values), mapping)
    cells = {column: [values[header] for header in headers] for column, headers in match.found.items()}
    if match.repeated:
        return Record(place, cells, f"it has {' and '.join(match.repeated)} twice; remove one")
    if item and not cells:
        return Record(place, cells, "it has no id, name and email; rename its keys")
    return Record(place, cells, unmapped=[(found, values.get(found.header)) for found in unmapped])
