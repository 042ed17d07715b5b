# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide each person's next state from the list, the vault and the station. ``plan`` is pure.

For each person:

1. Take note of what has happened on the station.
2. Apply the row: names, addresses and former owners, a departure or a return. A row with a mistake applies nothing,
   and neither does a missing one, or one that row_changes.py holds back.
3. Apply the operator's order.
4. Withdraw what the person must not get, or no longer needs.
5. Start a delivery if a key is missing or due.
6. Revoke the certificates with a former UPN, once the operator has confirmed the row.

The run stores these states first, and then works from them alone. So any later run can finish what a killed one began.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import clocks
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._ansible.failures import Failure
from ..._state.ledger.commands import format_option
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.person import CESSATION, Cause, Person, Revocation, Stage
from . import delivery_plans, file_names, identities, logins, orders, row_changes
from .plan_inputs import Observed, Wanted
from .row_changes import Kind, RowChange
from .staff_list import Row

#: More departures than this need a confirmation, if they are also more than this share of the list.
_MAX_DEPARTURES = 10
_MAX_DEPARTING_SHARE = 0.1


@dataclass(frozen=True)
class PersonPlan:
    """One person's next state.

    Attributes:
        row: The person's row, unless it is missing or has a mistake.
        is_served: Whether the person gets deliveries.
        problem: Why the operator's order cannot be carried out.
        former_upns: Those with which the person's certificates still log in.
        ordering_station: The other station to which the operator's order is left, or empty.
    """

    before: Person
    after: Person
    row: Row | None = None
    is_served: bool = False
    problem: OptionError | None = None
    advice: tuple[Message, ...] = ()
    former_upns: frozenset[str] = frozenset()
    ordering_station: str = ""

    @property
    def ends_keys(self) -> bool:
        """Whether the person has newly left, or has certificates to revoke."""
        return bool(self.after.revocations) or bool(self.after.left and not self.before.left)


@dataclass(frozen=True)
class Plan:
    """What a run does.

    Attributes:
        people: By normalized ID, all people whom this station serves or has served.
        rows: By normalized ID, the rows that have no mistake.
        mistakes: By the ID as it is written, or by any other label, what the operator must correct.
        vanished: The IDs of the people who need a row, and have none.
        changes: By normalized ID, what each readable row means.
    """

    people: Mapping[str, PersonPlan]
    rows: Mapping[str, Row]
    mistakes: Mapping[str, Failure] = field(default_factory=dict)
    vanished: Sequence[str] = ()
    changes: Mapping[str, RowChange] = field(default_factory=dict)


def plan(wanted: Wanted, observed: Observed) -> Plan:
    """Return the next state of every person."""
    today = observed.now.date()
    changes = row_changes.classify(wanted.staff, observed.people, today, observed.other_stations, wanted.confirmed_rows)
    rows, mistakes = _select_rows(changes, wanted, observed)
    for person_id, change in changes.items():
        is_waiting = not wanted.can_deliver and change.kind in (Kind.JOINS, Kind.CHANGED, Kind.NEW_UPN, Kind.RETURNS)
        if not change.is_held and (person_id not in rows or (is_waiting and person_id not in wanted.orders)):
            changes[person_id] = RowChange(Kind.REFUSED, change.row)

    listed = {row.normalized_id for row in wanted.staff.rows}
    listed.update(normalize(mistake.person_id) for mistake in wanted.staff.mistakes)
    listed.update(map(normalize, wanted.staff.outsiders))
    if wanted.staff.has_unreadable_id:  # that row may be anyone's, so nobody has vanished
        listed.update(_list_own_ids(observed))

    plans = {}
    vanished = []
    for person_id in dict.fromkeys([*rows, *observed.people.by_id]):
        row = rows.get(person_id)
        person = observed.people.by_id.get(person_id) or observed.people.build_new(rows[person_id].id)
        is_of_other_station = person.station in observed.other_stations
        has_own_delivery = any(map(observed.is_own, person.deliveries))
        if row or person_id in wanted.orders or has_own_delivery or not is_of_other_station:
            newer_note = observed.people.find_newer_note(person_id)
            if newer_note:
                mistakes[person.id] = _explain_newer_note(newer_note)
                if row:
                    changes[person_id] = RowChange(Kind.REFUSED, rows.pop(person_id))
                continue
            plans[person_id] = _plan_person(person, row, person_id in listed, wanted, observed)
        if person_id not in listed and person_id in plans and needs_row(plans[person_id].after, observed):
            vanished.append(person.id)
    return Plan(plans, rows, mistakes, sorted(vanished) if wanted.can_deliver else (), changes)


def needs_row(person: Person, observed: Observed) -> bool:
    """Return whether a person of this station has not left, and has a certificate that nothing is about to end."""
    if person.normalized_id in observed.people.departed:
        return False
    if person.station in observed.other_stations or person.station in observed.unknown_stations:
        return False
    ended = observed.people.revoked.union(revocation.key_id for revocation in person.revocations)
    for delivery in person.deliveries:
        if any(key.not_after > observed.timestamp and key.key_id not in ended for key in delivery.keys):
            return True
    return False


def _list_own_ids(observed: Observed) -> list[str]:
    """Return the normalized IDs of the people whom no other station serves."""
    people = observed.people.by_id.values()
    return [person.normalized_id for person in people if person.station not in observed.other_stations]


def _explain_newer_note(path: str) -> Failure:
    cause = f"the note {path} in the vault has the format of a newer release, so nothing was changed for this person"
    upgrade = offer("Upgrade the collection on this controller", "correct")
    return Failure.of_error(OptionError(cause, upgrade + ". Until then, compromise can revoke their certificates"))


def _select_rows(
    changes: Mapping[str, RowChange], wanted: Wanted, observed: Observed
) -> tuple[dict[str, Row], dict[str, Failure]]:
    """Return the rows that apply by normalized ID, and the mistakes of the others."""
    by_label: dict[str, list[Failure]] = {}
    for number, mistake in enumerate(wanted.staff.mistakes, start=1):
        failure = Failure(mistake.message, OptionError.__name__, remedies=mistake.remedies)
        by_label.setdefault(mistake.person_id or f"unknown ({number})", []).append(failure)
    mistakes = {label: joined for label, failures in by_label.items() if (joined := Failure.join(failures))}
    mistakes.update({change.row.id: Failure.of_error(change.mistake) for change in changes.values() if change.mistake})
    rows = {person_id: change.row for person_id, change in changes.items() if not change.is_held}
    conflicts = identities.find_conflicts(list(rows.values()), observed.people, observed.hosts, observed.now.date())
    for person_id, failure in conflicts.items():
        mistakes[rows.pop(person_id).id] = failure

    if not observed.clocks_agree:
        cause = (
            f"the controller's clock shows {observed.timestamp}, and the station's {observed.station['time']}, so the "
            f"list was not applied"
        )
        mistakes["everyone"] = Failure.of_error(OptionError(cause, Remedy() + clocks.offer_correction()))
        return {}, mistakes

    leavers = [row for row in rows.values() if _ends_keys(row, observed)]
    is_large = len(leavers) > max(_MAX_DEPARTURES, len(wanted.staff.rows) * _MAX_DEPARTING_SHARE)
    if is_large and wanted.confirmed_departures != len(leavers):
        count = str(len(leavers))
        remedy = offer(
            f"repeat this with {format_option('keyops_people_departures', str(count))}",
            "repeat",
            keyops_people_departures=count,
        )
        cause = (
            f"{count} of {len(wanted.staff.rows)} people would leave at once, and a revocation cannot be undone, "
            "so none was recorded"
        )
        for row in leavers:
            mistakes[row.id] = Failure.of_error(OptionError(cause, "Correct the column left, or " + remedy))
            del rows[row.normalized_id]
    return rows, mistakes


def _ends_keys(row: Row, observed: Observed) -> bool:
    """Return whether a row is a new departure of a person who has keys."""
    person = observed.people.by_id.get(row.normalized_id)
    if not identities.has_left(row, observed.now.date()) or (person and person.left):
        return False
    owners = map(normalize, [row.id, *row.former_owners])
    return person is not None or any(owner in observed.owners_with_keys for owner in owners)


def _plan_person(before: Person, row: Row | None, is_listed: bool, wanted: Wanted, observed: Observed) -> PersonPlan:
    person = delivery_plans.observe(before, observed)  # 1
    advice = _check_foreign_paths(before) + _check_lost_files(before, person, observed)

    if not wanted.can_deliver and not _may_end_keys(before, row, wanted, observed):
        is_served = row is not None and before.normalized_id not in observed.people.departed
        return PersonPlan(before, person, row, is_served, advice=tuple(advice))

    if row:
        person = _apply_row(person, row, wanted, observed)  # 2
    # Only the list ends a departure that the list has recorded, and only compromise ends its own.
    is_departed_by_hand = before.normalized_id in observed.people.departed and not before.left
    has_left = bool(person.left) or is_departed_by_hand
    is_served = row is not None and not has_left
    if row and is_departed_by_hand and not person.left:
        cause = f"{person.id} gets no keys, because compromise has recorded their departure"
        advice.append(Message("departed-person-listed", cause, place=person.id))

    problem = None
    ordering_station = ""
    kind = wanted.orders.get(person.normalized_id)
    if kind:  # 3
        repeated = orders.find_repeated(person, kind, wanted.reason, observed.now)
        if repeated:
            advice += _check_other_reason(person, repeated.reason, wanted)
            person = orders.repeat(person, observed)
        elif is_served or kind is Cause.LOST_DEVICE:
            advice += _check_unreadable_mail(before, kind)
            person = orders.apply(person, kind, wanted.reason, observed, is_served=not has_left)
        elif not (is_listed or has_left) and person.station in observed.other_stations:
            ordering_station = person.station
        else:
            cause = "has left" if has_left else "has no valid row"
            problem = OptionError(f"this person {cause}, and so gets no keys", offer("correct the list", "correct"))

    if has_left:  # 4
        person = delivery_plans.withdraw(person, person.deliveries)
    elif not is_listed:
        person = delivery_plans.withdraw_stranded(person, observed)
    person = delivery_plans.withdraw_invalid(person, observed)
    if is_served and wanted.can_deliver:
        person = delivery_plans.withdraw_outdated(person, wanted, observed)
        person = delivery_plans.apply_changed_entries(person, wanted, observed)
    person = delivery_plans.discard_unused_keys(person, observed)

    former_upns: frozenset[str] = frozenset()
    if is_served and wanted.can_deliver:  # 5
        if kind:
            person = delivery_plans.take_over_history(person, observed)
        person = delivery_plans.adopt(person, observed)
        person = delivery_plans.start_if_needed(person, wanted, observed)
        person, former_upns = _end_former_logins(person, wanted, observed)  # 6

    if person != before:
        person = delivery_plans.date_withdrawn_histories(before, person, observed)
        person = delivery_plans.drop_finished(person, observed)
    return PersonPlan(before, person, row, is_served, problem, tuple(advice), former_upns, ordering_station)


def _end_former_logins(person: Person, wanted: Wanted, observed: Observed) -> tuple[Person, frozenset[str]]:
    """Return the person with the revocations that a confirmation orders, and the former UPNs that still log in."""
    former = logins.find_former(person, observed.people, wanted.login_entries, observed.now)
    if person.normalized_id in wanted.confirmed_rows:
        return person.with_revocations(Revocation(key_id, CESSATION) for key_id in former), frozenset()
    return person, frozenset(former.values())


def _may_end_keys(person: Person, row: Row | None, wanted: Wanted, observed: Observed) -> bool:
    """Return whether a person has an order or a past date, which must not wait until deliveries are possible."""
    has_left = row is not None and identities.has_left(row, observed.now.date())
    return has_left or person.normalized_id in wanted.orders


def _apply_row(person: Person, row: Row, wanted: Wanted, observed: Observed) -> Person:
    earlier = dict.fromkeys([*person.former_addresses, *person.addresses])
    has_left = identities.has_left(row, observed.now.date())
    is_moving = _is_moving_here(person, observed) or person.normalized_id in wanted.confirmed_rows
    return replace(
        person,
        name=row.name,
        addresses=row.addresses,
        written_addresses=() if row.written_addresses == row.addresses else row.written_addresses,
        upn=person.upn if has_left else row.upn,
        station=observed.host if is_moving else person.station,
        entries=tuple(wanted.entries) if wanted.can_deliver else person.entries,
        former_addresses=tuple(address for address in earlier if address not in row.addresses),
        former_owners=row.former_owners,
        left=(person.left or str(row.left)) if has_left else "",
        current_from=person.next_number if has_left and person.deliveries else person.current_from,
    )


def _is_moving_here(person: Person, observed: Observed) -> bool:
    """Return whether a listed person becomes this station's.

    Only the station of their last delivery gives them up. So two lists that both have them do not alternate.
    """
    if person.station not in observed.other_stations:
        return True
    return bool(person.deliveries) and person.deliveries[-1].station == person.station


def _check_foreign_paths(person: Person) -> list[Message]:
    """Return advice for each waiting path in a note that no run can have put there."""
    advice = []
    for delivery in person.deliveries:
        for path in delivery.waiting:
            if not file_names.is_named_for(person, path):
                cause = (
                    f"{person.id}: a note in the vault names {path!r}, which is not this person's file or page, and "
                    "is ignored"
                )
                advice.append(Message("foreign-path-in-note", cause, place=person.id))
    return advice


def _check_lost_files(before: Person, after: Person, observed: Observed) -> list[Message]:
    """Return advice if a file has disappeared together with the station's state, and so may not have been taken."""
    ready = {delivery.number for delivery in before.deliveries if delivery.stage is Stage.READY}
    for delivery in after.deliveries:
        if delivery.number in ready and delivery.stage is Stage.TAKEN and observed.get_work(delivery) is None:
            kind = Cause.ADD_DEVICE if delivery.is_history else Cause.RESEND
            cause = f"{before.id}: the station was rebuilt, and the file counts as taken"
            remedy = Remedy(f"If it never arrived, name the person in {orders.get_variable(kind)}")
            return [Message("file-lost-with-station", cause, remedy, place=before.id)]
    return []


def _check_unreadable_mail(person: Person, kind: Cause) -> list[Message]:
    """Return advice if a key that never arrived has been in the address book."""
    published = [key for _delivery, key in person.find_taken().values() if not key.signs]
    if kind is not Cause.RESEND or not published:
        return []
    cause = (
        f"{person.id}: if mail was encrypted to a key that never arrived, they get that key with "
        f"{orders.get_variable(Cause.ADD_DEVICE)}"
    )
    return [Message("undelivered-key-was-published", cause, place=person.id)]


def _check_other_reason(person: Person, earlier_reason: str, wanted: Wanted) -> list[Message]:
    """Return advice if an order continues one with another reason."""
    if earlier_reason == wanted.reason:
        return []
    cause = (
        f"{person.id}: this run continues the unfinished order with the reason {earlier_reason!r}, since none of its "
        "new keys has left the station"
    )
    return [Message("unfinished-order-continued", cause, place=person.id)]
