# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare each row of the list with the person whom the vault knows, before it is applied. ``classify`` is pure.

The ID selects a person's keys, but a spreadsheet can separate it from the rest of its row. So ID, name and addresses
are compared together, and a row that seems to describe another person applies nothing until it is confirmed.
"""

from __future__ import annotations

import datetime
import enum
import re
from collections.abc import Collection, Iterator, Mapping
from dataclasses import dataclass, replace

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats.names import escape_controls, join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import People
from ..._state.ledger.person import Cause, Delivery, Person
from . import logins, mail_domains
from .identities import has_left
from .staff_list import Row, StaffList

_MAX_NAMED_PEOPLE = 10
_CONFIRMATION = "repeat this once with -e keyops_people_confirm=ID,ID for those rows"


class Kind(enum.Enum):
    """What a row means for its person. The value is shown with ``--diff``."""

    UNCHANGED = "unchanged"
    JOINS = "joins"
    RESPELLED = "another spelling, and no new keys"
    CHANGED = "new name or address, and new keys"
    NEW_UPN = "new UPN, and new client certificates"
    LEAVES = "leaves"
    RETURNS = "returns"
    STAYS_AWAY = "does not return, because the row cannot show a departure"
    MIXED = "not applied, because it may describe another person"
    REFUSED = "not applied; see the error"
    CONTRADICTED = "not applied, because another station's list contradicts it"


@dataclass(frozen=True)
class RowChange:
    """A row as it is to be applied. ``mistake`` explains why it is held back."""

    kind: Kind
    row: Row
    mistake: OptionError | None = None
    advice: tuple[Message, ...] = ()

    @property
    def is_held(self) -> bool:
        """Whether the row applies nothing."""
        return self.kind in (Kind.MIXED, Kind.REFUSED, Kind.CONTRADICTED)


def classify(
    staff: StaffList,
    people: People,
    today: datetime.date,
    other_stations: Collection[str] = (),
    confirmed: Collection[str] = (),
) -> dict[str, RowChange]:
    """Return each row's change by normalized ID. The rows with the normalized IDs in ``confirmed`` are never held."""
    comparison = _Comparison(staff, people, today)
    mixed = dict.fromkeys(logins.find_mixed(comparison.rows, people, today), _explain_mixed_upn())
    mixed.update(comparison.find_mixed())
    changes = {}
    for person_id, row in comparison.rows.items():
        person = people.by_id.get(person_id)
        if person is None:
            kind = Kind.LEAVES if has_left(row, today) else Kind.JOINS
            change = RowChange(kind, row, advice=comparison.check_rehire(row))
        else:
            change = _classify_known(person, row, today, staff)
            change = _compare_stations(person, change, other_stations, is_confirmed=person_id in confirmed)
            if change.kind in (Kind.CHANGED, Kind.RETURNS) and _may_have_passed_on(person, row):
                mixed.setdefault(person_id, _explain_other_person())
        if person_id in mixed and person_id not in confirmed:
            change = RowChange(Kind.MIXED, row, mixed[person_id])
        changes[person_id] = change
    return changes


def has_same_names(
    first: Person | Delivery | Row, second: Person | Delivery | Row, domains: Collection[str] = ()
) -> bool:
    """Return whether the certificates for one would serve the other, ignoring case, order and other mail domains."""
    differing = set(first.addresses) ^ set(second.addresses)
    return _is_namesake(first, second) and not mail_domains.select(differing, domains)


def may_be_other_person(person: Person | Delivery, name: str, addresses: Collection[str]) -> bool:
    """Return whether a person has neither one of these addresses nor a word of this name. Initials do not count."""
    return set(person.addresses).isdisjoint(addresses) and _list_words(person.name).isdisjoint(_list_words(name))


def _list_words(name: str) -> set[str]:
    folded = _fold(name)
    return set(re.findall(r"\w{2,}", folded) or folded.split())


def _is_namesake(first: Person | Delivery | Row, second: Person | Delivery | Row) -> bool:
    return _fold(first.name) == _fold(second.name)


def _fold(name: str) -> str:
    # Through upper case, because an export in capitals has the same I for the Turkish dotless one.
    return name.upper().casefold()


def _classify_known(person: Person, row: Row, today: datetime.date, staff: StaffList) -> RowChange:
    if has_left(row, today):
        return RowChange(Kind.UNCHANGED if person.left else Kind.LEAVES, row)
    if person.left and (row.is_cut_off or not staff.has_departures):
        return RowChange(Kind.STAYS_AWAY, replace(row, left=datetime.date.min))
    if person.left:
        cause = f"{person.id} had left on {person.left}, and returns with new keys"
        return RowChange(Kind.RETURNS, row, advice=(Message("person-returns", cause, place=person.id),))
    if not has_same_names(person, row, staff.domains):
        return RowChange(Kind.CHANGED, row)
    if not logins.has_same_upn(person, row):
        return RowChange(Kind.NEW_UPN, row)
    return RowChange(Kind.UNCHANGED if _format_names(person) == _format_names(row) else Kind.RESPELLED, row)


def _may_have_passed_on(person: Person, row: Row) -> bool:
    """Return whether a row seems to give an ID to another person."""
    if not person.left:
        return may_be_other_person(person, row.name, row.addresses)
    # A leaver's row may have lost its name and addresses.
    known = [delivery for delivery in person.deliveries if not delivery.is_history]
    return bool(known) and may_be_other_person(known[-1], row.name, row.addresses)


def _compare_stations(
    person: Person, change: RowChange, other_stations: Collection[str], is_confirmed: bool
) -> RowChange:
    """Return a change with advice if it undoes another station's, and held back once that station has insisted.

    No run sees another station's list, and a person may simply have moved. So the first such change is applied.
    """
    deliveries = [delivery for delivery in person.deliveries if not delivery.is_history]
    if not deliveries or deliveries[-1].station not in other_stations:
        return change
    station = deliveries[-1].station

    if _is_contradicted(change, deliveries, station) and not is_confirmed:
        remedy = offer("Keep the person in one list only", "correct")
        cause = f"the list of {station} contradicts this row: that station has undone it, and delivered new keys"
        mistake = OptionError(cause, remedy + f". If only this list has them now, {_CONFIRMATION}")
        return RowChange(Kind.CONTRADICTED, change.row, mistake)
    if change.kind in (Kind.CHANGED, Kind.NEW_UPN, Kind.RETURNS):
        message = Message("person-of-other-station", f"{person.id} was last served by {station}", place=person.id)
        return replace(change, advice=(*change.advice, message))
    return change


def _is_contradicted(change: RowChange, deliveries: list[Delivery], station: str) -> bool:
    """Return whether another station has reversed this very change before."""
    if change.kind is Kind.LEAVES:
        returns = [delivery for delivery in deliveries if delivery.cause is Cause.RETURNED]
        return bool(returns) and returns[-1].station == station and returns[-1].created > str(change.row.left)
    if change.kind not in (Kind.CHANGED, Kind.NEW_UPN) or len(deliveries) < 3:
        return False
    first, own, last = deliveries[-3:]
    is_alternating = first.station == station and own.station != station
    is_same = has_same_names if change.kind is Kind.CHANGED else logins.has_same_upn
    return is_alternating and is_same(first, last) and is_same(own, change.row)


class _Comparison:
    """The rows by normalized ID, with the people who have their addresses in the vault."""

    def __init__(self, staff: StaffList, people: People, today: datetime.date) -> None:
        self.rows = {row.normalized_id: row for row in staff.rows}
        self._people = people
        self._today = today
        self._by_address: dict[str, list[Person]] = {}
        for person in people.by_id.values():
            for address in person.addresses:
                self._by_address.setdefault(address, []).append(person)

    def find_mixed(self) -> dict[str, OptionError]:
        """Return, by normalized ID, the mistake of each row that seems to be mixed with another."""
        mixed = dict.fromkeys(self._list_passed_names(), _explain_mixture())
        for person_id, row in self.rows.items():
            for other in self._list_addressees(row):
                if has_left(row, self._today) and self._stays_away(other):
                    continue  # HR may give all leavers the same placeholder
                is_mistaken = self._is_mistaken_for(row, other)
                if is_mistaken:
                    mixed[person_id] = self._explain(row, other)
                if self._is_displaced(other, row, is_mistaken):
                    mixed.setdefault(other.normalized_id, _explain_mixture())
        return mixed

    def _list_passed_names(self) -> list[str]:
        """Return the people who stay, and take a name that another gives up at the same time."""
        renamed = {}
        for person_id, row in self.rows.items():
            person = self._people.by_id.get(person_id)
            if person and row.name and not _is_namesake(person, row):
                renamed[person_id] = row
        given_up = {_fold(self._people.by_id[person_id].name) for person_id in renamed}
        takers = [row for row in renamed.values() if _fold(row.name) in given_up]
        return [row.normalized_id for row in takers if not has_left(row, self._today)]

    def check_rehire(self, row: Row) -> tuple[Message, ...]:
        """Return advice if a new ID gets keys for the name and address of a leaver whom its row does not name."""
        if has_left(row, self._today):
            return ()
        for other in self._list_addressees(row):
            if _is_namesake(row, other) and other.normalized_id not in map(normalize, row.former_owners):
                cause = f"{row.id} gets keys for the name and address that the id {other.id} had"
                remedy = Remedy(
                    f"If that person was hired again, add {other.id} to former_owners. If the id is damaged, give its "
                    "row a past date"
                )
                return (Message("new-id-of-leaver", cause, remedy, place=row.id),)
        return ()

    def _list_addressees(self, row: Row) -> Iterator[Person]:
        """Yield the other people whom the vault knows with an address of a row, unless the row keeps one of its own."""
        person = self._people.by_id.get(row.normalized_id)
        if person is None or self._gives_up_addresses(person):
            for address in row.addresses:
                yield from self._by_address.get(address, ())

    def _gives_up_addresses(self, person: Person) -> bool:
        row = self.rows.get(person.normalized_id)
        return row is not None and set(row.addresses).isdisjoint(person.addresses)

    def _is_mistaken_for(self, row: Row, other: Person) -> bool:
        """Return whether a row must not take the address of this other person."""
        person = self._people.by_id.get(row.normalized_id)
        if person is not None:
            takes_name = _is_namesake(row, other) and not _is_namesake(row, person)
            return takes_name or self._is_present(other)
        is_other_intact = other.normalized_id in self.rows and not self._gives_up_addresses(other)
        is_earlier_employment = has_left(row, self._today) and is_other_intact
        return _is_namesake(row, other) and self._is_present(other) and not is_earlier_employment

    def _is_present(self, person: Person) -> bool:
        """Return whether a person has not left, and does not leave now with a row that is still theirs."""
        if person.left or person.normalized_id in self._people.departed:
            return False
        row = self.rows.get(person.normalized_id)
        if row is None or not has_left(row, self._today):
            return True
        others = self._list_addressees(row)
        return any(self._gives_up_addresses(other) or not self._stays_away(other) for other in others)

    def _stays_away(self, person: Person) -> bool:
        """Return whether a person has already left, and no row brings them back."""
        if not person.left:
            return person.normalized_id in self._people.departed
        row = self.rows.get(person.normalized_id)
        return row is None or has_left(row, self._today)

    def _is_displaced(self, person: Person, taker: Row, is_taker_mistaken: bool) -> bool:
        """Return whether a person's ID now has another person's data, while the row ``taker`` has theirs."""
        row = self.rows.get(person.normalized_id)
        if row is None or not row.addresses or not self._gives_up_addresses(person):
            return False
        return is_taker_mistaken or (_is_namesake(taker, person) and not _is_namesake(row, person))

    def _explain(self, row: Row, other: Person) -> OptionError:
        other_row = self.rows.get(other.normalized_id, other)
        if row.normalized_id in self._people.by_id or set(other_row.addresses).isdisjoint(row.addresses):
            return _explain_mixture()
        remedy = offer("Restore the id: spreadsheets drop leading zeros", "correct")
        remedy += (
            f". To confirm a new id, give {other.id} a row with a past date in the column left, and name it in "
            "former_owners"
        )
        return OptionError(f"this new id has the name and address of the id {other.id}, who has not left", remedy)


def _explain_mixture() -> OptionError:
    remedy = offer("Restore the list if a column was sorted or shifted", "correct")
    return OptionError(
        "these rows take other people's names or addresses, and could get their mail or keys, so they were not applied",
        remedy + f". If each id is still the same person, {_CONFIRMATION}",
    )


def _explain_other_person() -> OptionError:
    remedy = offer("Give the new person a new id, and the former one a past date in the column left", "correct")
    return OptionError(
        "the row keeps no address and no word of the name, so it may be another person, who could get the former "
        "one's keys. It was not applied",
        remedy + f". If it is still the same person, {_CONFIRMATION}",
    )


def _explain_mixed_upn() -> OptionError:
    remedy = offer("Give each person their own upn; the column may have been sorted or shifted", "correct")
    return OptionError(
        "the new upn may be another person's login, so the row was not applied",
        remedy + f". If it is now this person's alone, {_CONFIRMATION}",
    )


def list_messages(changes: Collection[RowChange]) -> list[Message]:
    """Return the messages about rows that are applied."""
    advice = [message for change in changes for message in change.advice]
    away = [change.row.id for change in changes if change.kind is Kind.STAYS_AWAY and not change.row.is_cut_off]
    if away:
        cause = (
            "the list has no column for departures, so nobody leaves, and those who have left do not return: "
            f"{join_first(away, _MAX_NAMED_PEOPLE)}"
        )
        advice.append(Message("list-without-departures", cause, place="keyops_people"))
    return advice


def build_diff(changes: Mapping[str, RowChange], people: People) -> dict[str, str]:
    """Return the diff of the rows that differ from the vault, with a line for each person."""
    before = []
    after = []
    for person_id, change in changes.items():
        if change.kind is Kind.UNCHANGED:
            continue
        if person_id in people.by_id:
            before.append(f"{_describe(people.by_id[person_id])}\n")
        after.append(f"{_describe(change.row)}: {change.kind.value}\n")
    return {"before_header": "vault", "before": "".join(before), "after_header": "list", "after": "".join(after)}


def describe_held(changes: Mapping[str, RowChange], people: People) -> list[str]:
    """Return a line for the first few rows that need a confirmation. Ansible shows no diff without a change."""
    lines = []
    for person_id, change in changes.items():
        if change.kind in (Kind.MIXED, Kind.CONTRADICTED):
            known = _format_names(people.by_id[person_id]) if person_id in people.by_id else "no such id"
            lines.append(f"Not applied: {_describe(change.row)}; the vault has {known}")
    return lines[:_MAX_NAMED_PEOPLE]


def _describe(person: Person | Row) -> str:
    return escape_controls(f"{person.id} {_format_names(person)}")


def _format_names(person: Person | Row) -> str:
    names = f"{person.name} <{', '.join(person.written_addresses or person.addresses)}>"
    return f"{names} UPN {person.upn}" if person.upn else names
