# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recommend what people's orders still lack, and successors for delivered certificates.

Steps that one run can finish share a row, so the number of rows does not grow with the number of people.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ....module_utils._protocol.archive_status import RequestRow
from ..._custody.approvals import stored_requests
from ..._state.ledger import owner_spellings, standing
from ..._state.ledger.commands import format_command, format_variable
from ..._state.ledger.people import People
from ..._state.ledger.person import FOR_DEVICES, Cause, Delivery, Order, Person
from ..._state.vault.contract import Vault
from . import deliveries
from .deliveries import Deliveries
from .recommendation import Recommendation

#: By the playbook that has delivered a certificate, how it gets a successor.
REMEDIES = {
    deliveries.PEOPLE: (
        "Run the playbook people, which should run daily. If a person is no longer in the list, restore the row with "
        "a date in the column left"
    ),
    deliveries.DELIVER: (
        "Add a new key to keyops_keys and keyops_exports, and run apply and deliver. If the owner has left, run "
        "compromise with keyops_departed_owner"
    ),
}
_MAX_NAMES = 3
_BY_HAND = "If the issuer cannot revoke them, have the CA do it, and add -e keyops_revoked_by_hand=SERIAL"


def recommend(delivered: Deliveries, inventory: Sequence[str]) -> list[Recommendation]:
    """Return the status's next steps, most urgent first."""
    known = delivered.people
    everyone = sorted(known.by_id.values(), key=lambda person: person.id)
    present = [person for person in everyone if not deliveries.has_left(person, known)]
    unrevoked = [person.id for person in everyone if person.revocations]
    unwithdrawn = [person.id for person in everyone if _has_files_to_withdraw(person, known)]
    unfinished = [person.id for person in present if _lacks_keys(person)]
    expiring = [owner for owner in _list_owners(delivered, deliveries.PEOPLE) if owner not in unfinished]

    texts = []
    if unrevoked:
        texts.append(f"Revoke the former certificates of {_join(unrevoked)}. {_BY_HAND}")
    if unwithdrawn:
        texts.append(f"Withdraw the files and pages of {_join(unwithdrawn)}")
    if unfinished:
        texts.append(f"Finish the delivery of new keys to {_join(unfinished)}")
    if expiring:
        texts.append(f"Deliver new keys to {_join(expiring)}. {REMEDIES[deliveries.PEOPLE]}")

    rows = []
    if texts:
        remedy = offer(f"{'. '.join(texts)}.", "run", playbook="people")
        rows.append(Recommendation(remedy, format_command(inventory, "people")))
    rows += _recommend_for_histories(present, inventory)
    if delivered.former_ca:
        text = f"Once clients trust the present CA, move {_join(delivered.former_ca)} from the former CA."
        rows.append(Recommendation(Remedy(text), format_move(inventory)))

    owners = _list_owners(delivered, deliveries.DELIVER)
    if owners:
        text = f"Deliver new keys to {_join(owners)}. {REMEDIES[deliveries.DELIVER]}."
        rows.append(Recommendation(offer(text, "deliver_new_keys"), None))
    return rows


def format_move(inventory: Sequence[str]) -> str:
    """Return the command that gives new keys to the people who have certificates of a former CA."""
    return format_command(inventory, "people", format_variable("keyops_rotate_before", times.format_time(times.now())))


def find_history_requests(vault: Vault, known: People, requests: Iterable[RequestRow]) -> set[str]:
    """Return the IDs of the recovery requests that the playbook people completes: their keys go to its directories."""
    tokens: set[str] = set()
    for person in known.by_id.values():
        tokens.update(delivery.token for delivery in person.deliveries if delivery.is_history)
    if not known.by_id:
        return set()

    request_ids = set()
    for request in requests:
        for destination in stored_requests.read_destinations(vault, request["id"]).values():
            if WORK_DIRECTORY in destination or not tokens.isdisjoint(destination.split("/")):
                request_ids.add(request["id"])
    return request_ids


def find_data_requests(vault: Vault, known: People, requests: Sequence[RequestRow]) -> set[str]:
    """Return the IDs of probable data recovery requests: without destinations, for a listed or departed owner."""
    owners = set(standing.find_departed_owners(vault, [request["key_owner"] for request in requests]))
    for person in known.by_id.values():
        owners.update(map(owner_spellings.normalize, (person.id, *person.former_owners)))

    request_ids = set()
    for request in requests:
        if owner_spellings.normalize(request["key_owner"]) not in owners:
            continue
        if not any(stored_requests.read_destinations(vault, request["id"]).values()):
            request_ids.add(request["id"])
    return request_ids


def _list_owners(delivered: Deliveries, playbook: str) -> list[str]:
    """Return the owners of the certificates from a playbook that need a successor."""
    rows = filter(deliveries.needs_successor, delivered.rows)
    return list(dict.fromkeys(row["owner"] for row in rows if row["playbook"] == playbook))


def _lacks_keys(person: Person) -> bool:
    if any(delivery.is_in_progress and not delivery.is_history for delivery in person.deliveries):
        return True
    return not person.find_current().keys() >= set(person.entries)


def _has_files_to_withdraw(person: Person, known: People) -> bool:
    def must_go(delivery: Delivery) -> bool:
        has_banned_key = any(key.key_id in known.banned and not key.was_banned for key in delivery.keys)
        return delivery.is_withdrawn or has_banned_key or deliveries.has_left(person, known)

    return any(delivery.waiting and must_go(delivery) for delivery in person.deliveries)


def _recommend_for_histories(present: Iterable[Person], inventory: Sequence[str]) -> Iterator[Recommendation]:
    """Yield the command of each order for a device whose old keys have yet to be delivered."""
    ids_by_order: dict[tuple[Cause, str], list[str]] = {}
    for person in present:
        order = _find_waiting_order(person)
        if order:
            ids_by_order.setdefault((order.kind, order.reason), []).append(person.id)

    for (kind, reason), ids in ids_by_order.items():
        text = f"When the agents have approved, deliver the old decryption keys of {_join(ids)}."
        text += " If they have no letters yet, the same command writes them."
        names = _format_variable(f"keyops_people_{kind.value}", ",".join(ids), "ID")
        command = format_command(inventory, "people", names, _format_variable("keyops_reason", reason, "REASON"))
        yield Recommendation(Remedy(text), command)


def _find_waiting_order(person: Person) -> Order | None:
    if not any(delivery.is_in_progress and delivery.is_history for delivery in person.deliveries):
        return None
    orders = [order for order in person.orders if order.kind in FOR_DEVICES]
    return orders[-1] if orders else None


def _format_variable(name: str, value: str, placeholder: str) -> str:
    if "{" in value:  # Ansible would evaluate it, and any archiver can store a note
        return format_variable(name, placeholder)
    return format_variable(name, value)


def _join(names: Sequence[str]) -> str:
    return join_first(names, _MAX_NAMES)
