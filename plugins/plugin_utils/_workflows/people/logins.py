# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the rows whose new user principal name (UPN) may be a colleague's login, and the keys with a former one.

identities.py refuses a UPN that two people claim at once. After a sort, each is still unique, but in another row.
"""

from __future__ import annotations

import datetime
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from ....module_utils._base import messages
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.people import People
from ..._state.ledger.person import Delivery, Person, Stage
from .identities import has_left
from .staff_list import Row

_MAX_NAMED_PEOPLE = 10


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


def find_former(person: Person, people: People, entries: Collection[str], now: datetime.datetime) -> dict[str, str]:
    """Return, by key ID, the former UPN with which each taken certificate of these login entries still logs in.

    No CA can revoke a self-signed certificate, so those are left out.
    """
    ending = {revocation.key_id for revocation in person.revocations}
    former = {}
    for delivery in person.deliveries:
        if delivery.stage is not Stage.TAKEN or not delivery.upn or has_same_upn(delivery, person):
            continue
        for key in delivery.keys:
            is_valid = key.not_after > times.format_time(now) and key.key_id not in people.revoked
            if key.entry in entries and is_valid and not key.is_self_signed and key.key_id not in ending:
                former[key.key_id] = delivery.upn
    return former


def report_former(upns_by_id: Mapping[str, Collection[str]], inventory: Iterable[str]) -> None:
    """Report the people whose former UPNs still log in. They share one command, since a new domain changes all."""
    unaccepted = {
        person_id: upns
        for person_id, upns in upns_by_id.items()
        if upns and not messages.is_accepted(_describe_former({person_id: upns}, inventory))
    }
    if unaccepted:
        messages.report(_describe_former(unaccepted, inventory))


def _describe_former(upns_by_id: Mapping[str, Collection[str]], inventory: Iterable[str]) -> Message:
    people = [f"{person_id} as {' and '.join(sorted(upns))}" for person_id, upns in upns_by_id.items()]
    cause = (
        "a client certificate that was taken still logs in with a former UPN, which may pass to another person: "
        f"{join_first(people, _MAX_NAMED_PEOPLE)}"
    )
    ids = ",".join(upns_by_id)
    command = format_command(inventory, "people", format_variable("keyops_people_confirm", ids))
    remedy = offer(f"Once the new file is imported, revoke it with: {command}", "repeat", keyops_people_confirm=ids)
    return Message("former-upn-logs-in", cause, remedy, place=ids if len(upns_by_id) == 1 else "")
