# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the rows whose new user principal name (UPN) may be a colleague's login. This is a part of row_changes.py.

identities.py refuses a UPN that two people claim at once. After a sort, each is still unique, but in another row.
"""

from __future__ import annotations

import datetime
from collections import defaultdict
from collections.abc import Mapping

from ..._state.ledger.people import People
from ..._state.ledger.person import Delivery, Person
from .identities import has_left
from .staff_list import Row


def has_same_upn(first: Person | Delivery | Row, second: Person | Delivery | Row) -> bool:
    """Return whether both have the same UPN, or none. As in Windows, case does not matter."""
    return first.upn.lower() == second.upn.lower()


def find_mixed(rows: Mapping[str, Row], people: People, today: datetime.date) -> set[str]:
    """Return the normalized IDs of the rows whose new UPN needs a confirmation. No departure is among them."""
    leavers = {person_id for person_id, row in rows.items() if has_left(row, today)}
    absent = leavers | (people.departed - rows.keys())
    changed = set()
    for person_id, row in rows.items():
        person = people.by_id.get(person_id)
        if row.upn and not (person and has_same_upn(person, row)):
            changed.add(person_id)

    holders = _index_holders(rows, people)
    mixed: set[str] = set()
    for person_id in changed:
        for other_id in holders.get(rows[person_id].upn.lower(), set()) - {person_id}:
            is_displaced = other_id in changed and not has_same_upn(rows[other_id], rows[person_id])
            had_upn = person_id in people.by_id and bool(people.by_id[person_id].upn)
            if is_displaced:
                mixed.update((person_id, other_id))
            elif had_upn or other_id not in absent:
                mixed.add(person_id)
    return mixed - leavers


def _index_holders(rows: Mapping[str, Row], people: People) -> dict[str, set[str]]:
    """Return, by a UPN in lower case, the people who have or had it, or who have it as an address."""
    holders: dict[str, set[str]] = defaultdict(set)
    for person_id, person in people.by_id.items():
        for upn in (person.upn, *(delivery.upn for delivery in person.deliveries)):
            holders[upn.lower()].add(person_id)
    for person_id, row in rows.items():
        for address in row.addresses:
            holders[address].add(person_id)
    return holders
