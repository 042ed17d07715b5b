# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the rows of a list that could give one person the keys or the mail of another. Nothing is read or written.

Of two people who claim one address, UPN or former owner, the one whom the vault already knows with it keeps it.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Iterator, Sequence

from ....module_utils._base.errors import OptionError
from ....module_utils._base.remedies import offer
from ..._ansible.failures import Failure
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import People
from .staff_list import Row


def has_left(row: Row, today: datetime.date) -> bool:
    """Return whether the day in the row's column ``left`` has passed."""
    return row.left is not None and row.left < today


def find_conflicts(
    rows: Sequence[Row], people: People, hosts: Collection[str], today: datetime.date
) -> dict[str, Failure]:
    """Return, by normalized ID, why a row cannot be applied. Without a vault, ``people`` is empty."""
    claims = _Claims(rows, people, hosts, today)
    conflicts = {}
    for row in rows:
        failure = Failure.join([Failure.of_error(error) for error in claims.explain_conflicts(row)])
        if failure:
            conflicts[row.normalized_id] = failure
    return conflicts


class _Claims:
    """Who claims each address and each former owner, according to the list and the vault."""

    def __init__(self, rows: Sequence[Row], people: People, hosts: Collection[str], today: datetime.date) -> None:
        self._people = people.by_id
        self._hosts = set(map(normalize, hosts))
        self._rows = {row.normalized_id: row for row in rows}
        self._current = {row.normalized_id for row in rows if not has_left(row, today)}
        self._current |= people.by_id.keys() - self._rows.keys() - people.departed

        #: By address, the people who have it today.
        self._addressees: dict[str, set[str]] = {}
        #: Likewise by UPN.
        self._logins: dict[str, set[str]] = {}
        for person_id in self._current:
            source = self._rows.get(person_id) or self._people[person_id]
            _add(self._addressees, source.addresses, person_id)
            _add(self._logins, [source.upn], person_id)

        #: By a name that may be a key owner, the people who have it or had it as an address or a former owner.
        self._namesakes: dict[str, set[str]] = {}
        for row in rows:
            _add(self._namesakes, [*row.addresses, *row.former_owners], row.normalized_id)
        for person_id, person in self._people.items():
            _add(self._namesakes, person.addresses + person.former_addresses, person_id)
            if person_id not in self._rows:
                _add(self._namesakes, person.former_owners, person_id)

    def explain_conflicts(self, row: Row) -> Iterator[OptionError]:
        """Yield each problem of a row, with its remedy."""
        if row.normalized_id in self._hosts:
            remedy = offer("choose another", "correct")
            yield OptionError("the id is the name of a host, which owns that host's keys", remedy)
        if row.normalized_id in self._current:
            yield from self._explain_addresses(row)
            yield from self._explain_upn(row)
        yield from self._explain_former_owners(row)

    def _explain_addresses(self, row: Row) -> Iterator[OptionError]:
        person = self._people.get(row.normalized_id)
        for address in row.addresses:
            others = self._addressees[address] - {row.normalized_id}
            is_known = person is not None and address in person.addresses and not person.left
            if others and not is_known:
                remedy = offer(
                    "If that is the same person, restore the id: spreadsheets drop leading zeros. Otherwise take the "
                    "address out of the other row, or give that row a date in the column left. A shared mailbox needs "
                    "a row of its own, and its address in no other",
                    "correct",
                )
                yield OptionError(f"{address} is also the address of the id {self._format_ids(others)}", remedy)

    def _explain_upn(self, row: Row) -> Iterator[OptionError]:
        upn = normalize(row.upn)
        person = self._people.get(row.normalized_id)
        is_known = person is not None and upn == normalize(person.upn) and not person.left
        if not upn or is_known:
            return
        others = self._logins[upn] - {row.normalized_id}
        if others:
            remedy = offer("Give each person their own, or leave the cell empty", "correct")
            yield OptionError(f"{row.upn} is also the upn of the id {self._format_ids(others)}", remedy)

    def _explain_former_owners(self, row: Row) -> Iterator[OptionError]:
        person = self._people.get(row.normalized_id)
        known = set(map(normalize, person.former_owners)) if person else set()
        claimed = set(map(normalize, row.former_owners))
        remedy = offer("Take it out of former_owners", "correct")
        for owner in sorted(claimed - known - {row.normalized_id}):
            # A person who was hired again under a new ID names the former ID too.
            others = self._namesakes[owner] - claimed - {row.normalized_id}
            if owner in self._hosts:
                yield OptionError(f"the former owner {owner} is a host, whose keys may be anyone's", remedy)
            elif owner in self._current:
                yield OptionError(f"the former owner {owner} is the id of a person who has not left", remedy)
            elif others:
                yield OptionError(f"the former owner {owner} may be the id {self._format_ids(others)}", remedy)

    def _format_ids(self, person_ids: Collection[str]) -> str:
        return ", ".join(sorted((self._rows.get(name) or self._people[name]).id for name in person_ids))


def _add(index: dict[str, set[str]], names: Collection[str], person_id: str) -> None:
    for name in names:
        index.setdefault(normalize(name), set()).add(person_id)
