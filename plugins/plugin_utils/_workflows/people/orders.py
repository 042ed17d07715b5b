# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the people whom the operator has named, and decide what their orders change. Nothing is read or written."""

from __future__ import annotations

import datetime
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.errors import OptionError
from ....module_utils._base.formats import times
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ..._state.ledger.history_requests import REQUEST_LIFETIME
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import People
from ..._state.ledger.person import CESSATION, FOR_DEVICES, KEY_COMPROMISE, Cause, Order, Person, Revocation, Stage
from ..._state.vault.suggestion import suggest
from . import delivery_plans, row_changes
from .plan_inputs import Observed
from .staff_list import StaffList


def get_variable(kind: Cause) -> str:
    """Return the name of the variable that gives an order."""
    return f"keyops_people_{kind.value}"


def resolve(
    names: Mapping[Cause, Sequence[str]], staff: StaffList, people: People, confirmed: Collection[str] = ()
) -> dict[str, Cause]:
    """Return the orders by normalized ID. ``names`` has IDs and current addresses.

    Raises:
        OptionError: A name may be mistyped, or a person has two orders.
    """
    if not any(names.values()):
        return {}
    ids_by_name = _index_names(staff, people, confirmed)
    orders: dict[str, Cause] = {}
    for kind, given in names.items():
        for name in given:
            person_id = _select(name, ids_by_name, get_variable(kind))
            if orders.setdefault(person_id, kind) is not kind:
                variables = f"{get_variable(orders[person_id])} and {get_variable(kind)}"
                raise OptionError(f"{name!r} is in {variables}", offer("name each person once", "correct"))
    return orders


def _index_names(staff: StaffList, people: People, confirmed: Collection[str]) -> dict[str, set[str]]:
    """Return the people that each name may mean. A leaver's address passes on only as another's main address."""
    leavers = set(people.departed)
    addresses = {person_id: person.addresses for person_id, person in people.by_id.items()}
    for person_id, change in row_changes.classify(staff, people, times.now().date(), confirmed=confirmed).items():
        if not change.is_held:  # a mixed row would lead to another person's keys
            addresses[person_id] = change.row.addresses
        if change.kind is row_changes.Kind.LEAVES:
            leavers.add(person_id)
    ids_by_name: dict[str, set[str]] = {}
    for person_id, own in addresses.items():
        for address in own:
            ids_by_name.setdefault(address, set()).add(person_id)
    ids_by_name = {address: ids - people.departed or ids for address, ids in ids_by_name.items()}

    main_addresses = {own[0] for person_id, own in addresses.items() if own and person_id not in leavers}
    aliases = {address for address, ids in ids_by_name.items() if ids - leavers} - main_addresses
    for person_id in leavers & people.by_id.keys():
        leaver = people.by_id[person_id]
        for address in aliases.intersection(leaver.addresses + leaver.former_addresses):
            ids_by_name[address].add(person_id)
    ids_by_name.update({person_id: {person_id} for person_id in addresses})
    return ids_by_name


def _select(name: str, ids_by_name: Mapping[str, set[str]], variable: str) -> str:
    person_ids = ids_by_name.get(normalize(name), set())
    if len(person_ids) == 1:
        return min(person_ids)
    if person_ids:
        problem = f"{name!r} is or was the address of the ids {', '.join(sorted(person_ids))}"
    else:
        problem = f"no person has the id or the address {name!r}{suggest(normalize(name), ids_by_name)}"
    remedy = offer("Give the person's id", "correct")
    raise OptionError(f"{variable}: {problem}, so no person of this station is processed", remedy)


def find_repeated(person: Person, kind: Cause, reason: str, now: datetime.datetime) -> Order | None:
    """Return the earlier order that this one repeats. ``person`` has what the run has observed on the station.

    That order has the same reason. Or it is recent and unfinished, and no device can have its new keys yet.
    """
    for order in person.orders:
        if (order.kind, order.reason) == (kind, reason):
            return order
    if not person.orders or person.orders[-1].kind is not kind:
        return None
    last = person.orders[-1]
    is_unfinished = any(delivery.is_in_progress for delivery in person.deliveries)
    is_recent = now - times.parse(last.created) < REQUEST_LIFETIME
    return last if is_unfinished and is_recent and not _has_taken_keys(person, last) else None


def _has_taken_keys(person: Person, last: Order) -> bool:
    """Return whether a file with new keys has left the station since the person's last order."""
    first_number = last.first_delivery if last.kind is Cause.ADD_DEVICE else person.current_from
    for delivery in person.deliveries:
        is_partly_taken = delivery.stage is Stage.READY and not set(delivery.files).issubset(delivery.waiting)
        is_taken = delivery.stage is Stage.TAKEN or (is_partly_taken and not delivery.is_withdrawn)
        if delivery.number >= first_number and delivery.has_new_keys and is_taken:
            return True
    return False


def explain_repetition(
    person: Person, kind: Cause, reason: str, now: datetime.datetime, has_left: bool, is_any_unfinished: bool
) -> Message | None:
    """Return a message if an order starts nothing, although the operator may mean a new event.

    That is a problem if the earlier order has finished, and is too old for this command to be a retry. It is also one
    if the person has taken all its files, because those keys may since have been lost too.

    Args:
        is_any_unfinished: Whether a delivery for anyone whom the command names is in progress, and so needs a retry.
    """
    order = find_repeated(person, kind, reason, now)
    if order is None:
        return None
    subject = f"{person.id}: the order {get_variable(kind)} of {order.created[:10]} with the reason {order.reason!r}"
    if has_left:
        return Message("order-for-leaver", f"{subject} delivers nothing, because this person has left", place=person.id)
    is_delivering = any(delivery.is_in_progress for delivery in person.deliveries)
    lacks_keys = not person.left and not person.find_current()
    is_open = order is person.orders[-1] and (is_delivering or lacks_keys or bool(person.revocations))
    histories = [delivery for delivery in person.deliveries if delivery.is_history and delivery.is_in_progress]
    is_open |= any(order in person.list_orders_of(history) for history in histories)
    is_recent = now - times.parse(order.created) < REQUEST_LIFETIME
    if is_open and is_recent:
        return None
    state = "is only continued" if is_open else "has already finished"
    cause = f"{subject} {state}, so it does not revoke the keys that were delivered since then"
    remedy = "To start another order, give another keyops_reason"
    is_waiting = any(delivery.stage is Stage.READY for delivery in person.deliveries)
    has_taken_all = not is_waiting and _has_taken_keys(person, order)
    if is_open or (is_recent and (is_any_unfinished or not has_taken_all)):
        return Message("repeated-order", cause, Remedy(remedy), person.id)
    return Message("order-not-started", cause, offer(f"{remedy}. Otherwise omit the order", "correct"), person.id)


def apply(person: Person, kind: Cause, reason: str, observed: Observed, is_served: bool) -> Person:
    """Return the person after a new order. Only with an added device do their keys stay current.

    Args:
        is_served: Whether the person gets deliveries. A lost device is reported for others too.
    """
    if kind is Cause.ADD_DEVICE:
        return _add_device(person, reason, observed)
    if kind is Cause.LOST_DEVICE:
        key_ids = person.list_delivered_key_ids().union(observed.earlier_keys.get(person.normalized_id, ()))
        person = person.with_revocations(Revocation(key_id, KEY_COMPROMISE) for key_id in sorted(key_ids))
    else:
        person = person.with_revocations(Revocation(key_id, CESSATION) for key_id in _list_signing_key_ids(person))

    # New keys do not replace a history that is under way; only another history does.
    replaced = [delivery for delivery in person.deliveries if kind in FOR_DEVICES or not delivery.is_history]
    person = delivery_plans.withdraw(person, replaced)
    order = Order(kind, reason, observed.timestamp)
    person = replace(person, orders=(*person.orders, order), current_from=person.next_number)
    if kind in FOR_DEVICES and is_served:
        return delivery_plans.start(person, Cause.HISTORY, observed)
    return person


def repeat(person: Person, observed: Observed) -> Person:
    """Return the person after a repeated order, which also ends the keys that it has missed for a lost device."""
    key_ids = observed.earlier_keys.get(person.normalized_id, ())
    return person.with_revocations(Revocation(key_id, KEY_COMPROMISE) for key_id in sorted(key_ids))


def _add_device(person: Person, reason: str, observed: Observed) -> Person:
    """Note the order, and start its history in place of an unfinished one. Nothing is revoked."""
    unfinished = [delivery for delivery in person.deliveries if delivery.is_in_progress]
    person = delivery_plans.withdraw(person, [delivery for delivery in unfinished if delivery.is_history])
    without_file = [delivery.number for delivery in unfinished if not (delivery.is_history or delivery.has_file)]
    order = Order(Cause.ADD_DEVICE, reason, observed.timestamp, min(without_file, default=person.next_number))
    return delivery_plans.start(replace(person, orders=(*person.orders, order)), Cause.HISTORY, observed)


def _list_signing_key_ids(person: Person) -> list[str]:
    key_ids = []
    for delivery in person.deliveries:
        key_ids += [key.key_id for key in delivery.keys if key.signs]
    return key_ids
