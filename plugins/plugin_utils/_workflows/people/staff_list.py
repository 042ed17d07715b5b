# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read ``keyops_people``: a CSV file on the controller, or a list of dictionaries.

- A person with a mistake has no row, and blocks no other person. All mistakes are reported at once.
- With mail domains, other addresses are left out, and so are rows without any. A departure is never left out.
- A row that an unmapped column may mark as gone counts as a mistake, unless a mapped column shows its departure.
- Other columns may be confidential, so no message quotes their cells.

A list that cannot show a departure never shows a return. That is a CSV file without such a column, a mapped attribute
that every dictionary lacks, or a last row that looks cut off and may have lost its date.
"""

from __future__ import annotations

import datetime
from collections import defaultdict
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.errors import FileError, OptionError
from ....module_utils._base.formats import csv_tables, names, times
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy
from ....module_utils._protocol.common import RemedyRow
from ..._ansible import controller_paths
from ..._state.ledger import owner_spellings
from . import mail_domains, staff_cells, staff_columns, staff_dates, staff_sources
from .staff_sources import Record

_VARIABLE = "keyops_people"
_MAX_LISTED = 5
_MAX_SHOWN_ID_LENGTH = 80

#: For each column, the function that takes the cell of each of its headers.
_Readers = dict[str, Callable[..., Any]]


@dataclass(frozen=True)
class Row:
    """One person of the list.

    Attributes:
        addresses: Distinct, in lower case, and valid in a certificate. Only a person who has left may lack them, or
            the name.
        written_addresses: The same addresses with the list's capitals. In both, the main one is first.
        profile: Empty for the list's default.
        upn: The user principal name, if that column is mapped and filled in.
        is_cut_off: Whether the file seems to end within this row, so that a missing date means nothing.
        outside_addresses: Those that were left out, because they are not in the firm's domains.
    """

    id: str
    name: str
    addresses: tuple[str, ...]
    left: datetime.date | None = None
    former_owners: tuple[str, ...] = ()
    profile: str = ""
    written_addresses: tuple[str, ...] = field(default=(), compare=False)
    upn: str = ""
    is_cut_off: bool = False
    outside_addresses: tuple[str, ...] = field(default=(), compare=False)

    @property
    def normalized_id(self) -> str:
        """The ID in the form in which IDs are compared."""
        return owner_spellings.normalize(self.id)


@dataclass(frozen=True)
class Mistake:
    """What is wrong with a row. ``person_id`` is as written, or empty; the message names the line and the remedy."""

    person_id: str
    message: str
    remedies: Sequence[RemedyRow] = field(default=(), compare=False)


@dataclass(frozen=True)
class StaffList:
    """The people without a mistake, in the list's order, and the mistakes of the others.

    Attributes:
        has_departures: False if the list lacks a column for them, so that a missing date means nothing.
        domains: The firm's mail domains, if they are declared.
        outsiders: For each row that was left out for lack of an address in them, its ID as written, or else its line.
    """

    rows: Sequence[Row]
    mistakes: Sequence[Mistake]
    advice: Sequence[Message]
    has_departures: bool = True
    domains: Collection[str] = ()
    outsiders: Sequence[str] = ()

    @property
    def has_unreadable_id(self) -> bool:
        """Whether the ID of a row could not be decoded, so that the row may be anyone's."""
        return any(csv_tables.is_unreadable(mistake.person_id) for mistake in self.mistakes)


def read(source: object, columns: object = None, domains: Collection[str] = ()) -> StaffList:
    """Return the people and the mistakes, given the values of ``keyops_people`` and ``keyops_people_columns``.

    Raises:
        OptionError: The list as a whole is unusable.
    """
    mapping = staff_columns.read_mapping(columns)
    label = _VARIABLE
    try:
        if isinstance(source, str) and source.strip() and "\n" not in source:
            path = controller_paths.resolve(source)
            label = f"{_VARIABLE}: {path}"
            content = staff_sources.read_file(path, mapping)
        elif isinstance(source, (list, tuple)):
            content = staff_sources.read_dictionaries(source, mapping)
        else:
            raise OptionError("it must be the path of a CSV file, or a list of dictionaries with id, name and email")
    except (FileError, OptionError) as error:
        raise OptionError(f"{label}: {error.cause}", error.remedy) from None

    today = times.now().date()
    readers = _build_readers(content.records, mapping, domains)
    rows, mistakes, outsiders = _check_records(content.records, readers, today, has_domains=bool(domains))
    present = [row for row in rows if row.left is None or row.left >= today]
    advice = [*content.advice, *_check_names(present)]
    if outsiders and not present and not mistakes:
        advice.append(Message("nobody-in-mail-domains", f"nobody who stays has an address in {mail_domains.VARIABLE}"))
    advice = [replace(message, cause=f"{label}: {message.cause}", place=_VARIABLE) for message in advice]
    return StaffList(rows, mistakes, advice, content.has_departures, domains, outsiders)


def _build_readers(records: Sequence[Record], mapping: staff_columns.Columns, domains: Collection[str]) -> _Readers:
    notations = staff_dates.find_notations(str(value) for record in records for value in record.list_values("left"))
    if order := mapping.get(staff_columns.DATE_ORDER):
        # The proven notations stay, so that a declaration which the column contradicts decides nothing.
        notations |= staff_dates.list_notations(is_day_first=staff_columns.DAY_FIRST in order)
    readers: _Readers = {
        "id": staff_cells.read_id,
        "name": staff_cells.read_name,
        "email": partial(staff_cells.read_addresses, domains=domains),
        "left": partial(staff_cells.read_left, notations=notations),
        "former_owners": staff_cells.read_former_owners,
        "profile": staff_cells.read_profile,
        "upn": staff_cells.read_upn,
    }
    for column in staff_columns.STATUSES:
        if headers := mapping.get(column):
            readers[column] = partial(staff_cells.read_is_gone, column, has_flags=_has_flags(headers[0]))
    return readers


def _check_names(rows: Collection[Row]) -> list[Message]:
    advice = []
    if too_long := [row.id for row in rows if len(row.name.encode()) > staff_cells.MAX_COMMON_NAME_BYTES]:
        cause = (
            f"some names do not fit a certificate (id {names.join_first(too_long, _MAX_LISTED)}), which gets the "
            "address instead"
        )
        remedy = Remedy(f"shorten them to {staff_cells.MAX_COMMON_NAME_BYTES} bytes of UTF-8")
        advice.append(Message("names-too-long", cause, remedy))
    return advice


def _check_records(
    records: Sequence[Record], readers: _Readers, today: datetime.date, has_domains: bool
) -> tuple[list[Row], list[Mistake], list[str]]:
    """Return the rows, the mistakes and the outsiders."""
    places_by_id: dict[str, list[str]] = defaultdict(list)
    for record in records:
        places_by_id[owner_spellings.normalize(record.written_id)].append(record.place)

    rows = []
    mistakes = []
    outsiders = []
    for record in records:
        row, problems = _parse_record(record, readers, today, has_domains)
        places = places_by_id[owner_spellings.normalize(record.written_id)]
        if record.written_id and len(places) > 1 and not csv_tables.is_unreadable(record.written_id):
            problems.append(f"id: it is in {names.join_first(places, _MAX_LISTED)}; keep one row for each person")
        has_left = row is not None and row.left is not None and row.left < today
        refusals = [] if has_left else _list_refusals(record, today)
        steps = remedies.list_steps(refusal.remedy for refusal in refusals[:1])
        if problems:
            mistakes.append(_build_mistake(record, [*problems, *map(str, refusals[:1])], steps))
        elif row and refusals:  # without the line, so that the failure names all such people in one sentence
            mistakes.append(Mistake(record.written_id, names.escape_controls(f"{_VARIABLE}: {refusals[0]}"), steps))
        elif row:
            rows.append(row)
        else:
            outsiders.append(record.written_id[:_MAX_SHOWN_ID_LENGTH] or record.place)
    return rows, mistakes, outsiders


def _list_refusals(record: Record, today: datetime.date) -> list[OptionError]:
    """Return the refusal of each unmapped column according to which a person may be gone."""
    refusals = []
    for unmapped, cell in record.unmapped:
        if staff_cells.list_values(cell) and _may_show_departure(unmapped, cell, today):
            refusals.append(unmapped.refusal.build_error(OptionError))
    return refusals


def _may_show_departure(unmapped: staff_columns.Unmapped, cell: object, today: datetime.date) -> bool:
    """Return whether a cell shows a departure, or cannot be understood."""
    try:
        if unmapped.column == "left":
            return any(day < today for day in staff_cells.read_left(cell, notations=()))
        return staff_cells.read_is_gone(unmapped.column, cell, _has_flags(unmapped.header))
    except OptionError:
        return True


def _has_flags(header: str) -> bool:
    return staff_columns.simplify(header) == "useraccountcontrol"


def _parse_record(
    record: Record, readers: _Readers, today: datetime.date, has_domains: bool
) -> tuple[Row | None, list[str]]:
    """Return a person's row, or all that is wrong with it. An outsider has neither."""
    if record.flaw:
        return None, [record.flaw]
    values, problems = _read_cells(record, readers, today)
    left: datetime.date | None = values.get("left")
    has_left = left is not None and left < today
    may_have_left = has_left or not problems.keys().isdisjoint(staff_columns.DEPARTURES)

    if has_left and "name" in problems:  # a departure needs no name, and must not wait for one
        del problems["name"]
        values["name"] = ""

    outside: tuple[str, ...] = ()
    if "email" in values:
        addresses: staff_cells.Addresses = values["email"]
        if has_domains and not addresses.own and not (may_have_left and record.written_id):
            return None, []
        values["email"] = addresses.valid if may_have_left else addresses.own
        outside = () if may_have_left else addresses.outside

    for column in ("name", "email"):
        if column in values and not values[column] and not has_left:
            problems[column] = f"{column}: it is empty, but certificates need it; fill it in, or remove the row"
    if problems:
        return None, list(problems.values())
    written: tuple[str, ...] = values.pop("email")
    row = Row(
        **values,
        addresses=tuple(address.lower() for address in written),
        written_addresses=written,
        outside_addresses=outside,
        is_cut_off=record.is_cut_off,
    )
    return row, []


def _read_cells(record: Record, readers: _Readers, today: datetime.date) -> tuple[dict[str, Any], dict[str, str]]:
    """Return the values and the problems, by column. A status is merged into ``left``."""
    values = {}
    problems = {}
    for column, read_cell in readers.items():
        try:
            values[column] = read_cell(*record.cells.get(column, [None]))
        except OptionError as error:
            problems[column] = str(error)

    statuses = [values.pop(column, False) for column in staff_columns.STATUSES]
    readings = values.pop("left", [])
    try:
        values["left"] = staff_dates.select_last_day(readings, any(statuses), today)
    except OptionError as error:
        problems["left"] = str(error)
    return values, problems


def _build_mistake(record: Record, problems: Sequence[str], steps: Sequence[RemedyRow]) -> Mistake:
    shown_id = f" (id {record.written_id[:_MAX_SHOWN_ID_LENGTH]})" if record.written_id else ""
    message = f"{_VARIABLE}, {record.place}{shown_id}: {'. '.join(problems)}"
    return Mistake(record.written_id, names.escape_controls(message), steps)
