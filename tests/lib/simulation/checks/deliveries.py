# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What is in the files that ``people`` writes, who gets them, and why. These hold even after a kill."""

from __future__ import annotations

import datetime
import os
from collections.abc import Iterator

from cryptography import x509

from simulation import parcels, pki
from simulation.checks.transition import Transition, require
from simulation.ledger import State
from simulation.parcels import Parcel
from simulation.staff import ENCRYPTION, RESEND, SIGNING, Employee, Order

#: A certificate of 90 days is due in its last third. One day more allows for the product's rounding.
_DUE = datetime.timedelta(days=31)


def list_parcels(state: State, employee: Employee) -> list[Parcel]:
    """Return the files that were ever released for a person, oldest first."""
    return [parcel for parcel in state.released if parcel.person_id == employee.id]


def list_new_parcels(step: Transition) -> list[Parcel]:
    """Return the files that the run has released."""
    return [parcel for parcel in step.after.released if parcel not in step.before.released]


def get_purpose(certificate: x509.Certificate) -> str:
    """Return the purpose of a person's certificate."""
    return SIGNING if pki.allows_signing(certificate) else ENCRYPTION


def read_identity(certificate: x509.Certificate) -> tuple[str, set[str]]:
    """Return the name and the addresses in a person's certificate."""
    (name,) = certificate.subject.get_attributes_for_oid(x509.NameOID.COMMON_NAME)
    alternatives = certificate.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    return name.value, set(alternatives.get_values_for_type(x509.RFC822Name))


def is_usable(state: State, certificate: x509.Certificate, until: datetime.datetime) -> bool:
    """Return whether a certificate lasts until a time, is not revoked, and its key is not ended or given up."""
    key_id = pki.compute_key_id(certificate.public_key())
    is_ended = state.vault.has(f"freezes/ban/{key_id}") or state.vault.has(f"freezes/departed/{key_id}")
    is_revoked = certificate.serial_number in state.ever_revoked | state.below_banned_cas
    return certificate.not_valid_after_utc > until and not (is_ended or is_revoked or state.vault.is_given_up(key_id))


def is_unconfirmed(state: State, parcel: Parcel) -> bool:
    """Return whether a kill has hidden the release of a file from the vault, or has delayed its withdrawal."""
    note = parcels.read_notes(state.vault.objects).get(parcel.person_id)
    for delivery in note["deliveries"] if note else ():
        if delivery["file"].endswith(f"/{parcel.name}"):
            return delivery["stage"] == "written" or (delivery["is_withdrawn"] and delivery["stage"] != "taken")
    return False


def find_latest(candidates: list[Parcel]) -> dict[str, x509.Certificate]:
    """Return, by purpose, the certificate in the last of these files that has new keys of that purpose."""
    latest = {}
    for parcel in candidates:
        if not (parcel.is_history or parcel.is_for_added_device):
            certificates = sorted(parcel.list_certificates(), key=lambda certificate: certificate.not_valid_after_utc)
            latest.update({get_purpose(certificate): certificate for certificate in certificates})
    return latest


def list_lacking(step: Transition, state: State, employee: Employee, until: datetime.datetime) -> list[str]:
    """Return the purposes for which a person has no matching certificate until a time, not even in a waiting file."""
    waiting = state.parcels.values()
    latest = find_latest([parcel for parcel in list_parcels(state, employee) if parcel.is_taken or parcel in waiting])
    identity = (employee.names[-1], set(employee.addresses))
    lacking = []
    for purpose in step.world.staff.purposes:
        certificate = latest.get(purpose)
        if not certificate or not is_usable(state, certificate, until) or read_identity(certificate) != identity:
            lacking.append(purpose)
    return lacking


def check_signing_keys_are_delivered_once(step: Transition) -> Iterator[str]:
    """Require that a signing key is in one released file only, which is released once, and is not in the vault."""
    promise = "people: signing key"
    for path, parcel in step.after.parcels.items():
        is_back = parcel.is_taken and path not in step.before.parcels
        require(not is_back, promise, f"{parcel.name} was taken, and is now in {path}")

    for parcel in list_new_parcels(step):
        for key_id in parcel.keys:
            key = step.ledger.keys[key_id]
            if not key.signs:
                continue
            names = [other.name for other in step.after.released if key_id in other.keys]
            require(len(names) == 1, promise, f"{key.name} is in {names}")
            require(not parcel.is_history, promise, f"{key.name} is in the history {parcel.name}")
            require(key_id not in step.after.vault.records, promise, f"{key.name} is archived")
            yield "people: a signing key is in one file, and not in the vault"


def check_nobody_gets_the_key_of_another(step: Transition) -> Iterator[str]:
    """Require that the keys, the certificates and the page of a file belong to the person whom its name states."""
    promise = "people: another person's key"
    for path in step.world.staff.list_waiting("files") if step.world.staff else ():
        parcel = step.after.parcels.get(str(path))
        require(parcel and path.name in parcel.names, promise, f"no page for {path.name} opens it")

    for parcel in list_new_parcels(step):
        employee = step.world.staff.employees[parcel.person_id]
        require(
            any(name in parcel.page for name in employee.names), promise, f"the page of {parcel.name} is for another"
        )
        for key_id in parcel.keys:
            receivers = {other.person_id for other in step.after.released if key_id in other.keys}
            owners = {record["key_owner"] for record in step.after.vault.records.get(key_id, ())}
            strangers = (receivers | owners) - {employee.id, *employee.former_owners}
            require(not strangers, promise, f"{parcel.name} has {step.ledger.keys[key_id].name} of {strangers}")
            yield f"people: a key in a {'history' if parcel.is_history else 'file'} is its receiver's"
        for certificate in () if parcel.is_history else parcel.list_certificates():
            name, addresses = read_identity(certificate)
            is_own = name in employee.names and addresses <= employee.all_addresses
            require(is_own, promise, f"{parcel.name} has a certificate for {name}, {addresses}")


def check_delivered_keys_are_recoverable(step: Transition) -> Iterator[str]:
    """Require that today's agents can recover each new decryption key that leaves the station."""
    for parcel in list_new_parcels(step):
        keys = [step.ledger.keys[key_id] for key_id in parcel.keys]
        for key in () if parcel.is_history else keys:
            if key.signs or key.is_loss_accepted:
                continue
            was_written = parcel in step.before.parcels.values()  # the agents may have changed since
            agents = step.world.office.agents.values() if was_written else step.world.office.list_current()
            can_open = step.after.vault.can_open(key.key_id, agents)
            require(can_open, "people: not recoverable", f"{parcel.name} has {key.name}")
            yield "people: a delivered decryption key is recoverable"


def check_histories_are_complete(step: Transition) -> Iterator[str]:
    """Require that a history has each archived key that the person had at the order's run, with its certificates."""
    promise = "people: incomplete history"
    for parcel in list_new_parcels(step):
        if not parcel.is_history:
            continue
        employee = step.world.staff.employees[parcel.person_id]
        orders = [order for order in _list_stored_orders(step, employee) if order.kind != RESEND]
        earlier = [other for other in list_parcels(step.before, employee) if other.is_history]
        may_be_lost = step.ledger.has_unmerged_rollback or any(is_unconfirmed(step.after, other) for other in earlier)
        is_ordered = orders and (may_be_lost or not orders[-1].has_history)
        require(is_ordered, "people: no cause", f"nobody has ordered {parcel.name}")
        order = orders[-1]
        order.has_history = True

        wanted = set(order.earlier)
        is_repetition = step.run.variables.get("keyops_reason") in [order.reason for order in orders]
        if is_repetition and parcel not in step.before.parcels.values():
            for other in list_parcels(step.before, employee):
                wanted.update(other.keys if other.is_taken else ())
        for key_id, records in step.after.vault.records.items():
            if records[-1]["key_owner"] in employee.former_owners:
                wanted.add(key_id)
        for key_id in wanted:
            key = step.ledger.keys[key_id]
            if not step.after.vault.is_archived(key_id):
                continue
            if key_id not in parcel.keys:
                is_named = key_id[:16] in step.outcome.screen or step.fault or parcel in step.before.parcels.values()
                require(is_named and _is_obstructed(step, key_id), promise, f"{parcel.name} lacks {key.name}")
                yield "people: a key that a history lacks is named"
                continue
            serials = {certificate.serial_number for certificate in parcel.list_certificates(key_id)}
            # After a kill, a certificate can exist only in its CA's records. Nobody has encrypted to that one.
            circulated = step.ledger.circulated.intersection(key.certificates)
            require(serials >= circulated, promise, f"{parcel.name} lacks a certificate of {key.name}")
            yield f"people: a history has {'an earlier' if key_id in order.earlier else 'a later or imported'} key"


def _list_stored_orders(step: Transition, employee: Employee) -> list[Order]:
    """Return the orders that have reached the vault, in that order."""
    by_reason = {order.reason: order for order in employee.orders}
    note = parcels.read_notes(step.after.vault.objects)[employee.id]
    return [by_reason[order["reason"]] for order in note["orders"]]


def _is_obstructed(step: Transition, key_id: str) -> bool:
    vault = step.after.vault
    return vault.has(f"freezes/{key_id}/") or not vault.can_open(key_id, step.world.office.list_current())


def check_deliveries_have_a_cause(step: Transition) -> Iterator[str]:
    """Require that a person whose keys are in order gets new ones only for an order, and only once for each."""
    now = step.world.clock.now()
    for parcel in list_new_parcels(step):
        if parcel.is_history:
            continue
        employee = step.world.staff.employees[parcel.person_id]
        require(not employee.has_left(now), "people: no cause", f"{parcel.name} is for somebody who has left")

        orders = [order for order in _list_stored_orders(step, employee) if not order.has_delivered]
        for order in orders:
            order.has_delivered = True
        if orders:
            yield f"people: a delivery is for the order {orders[-1].kind}"
            continue

        others = [other for other in list_new_parcels(step) if other.person_id == employee.id and not other.is_history]
        is_needed = list_lacking(step, step.before, employee, now + _DUE) and len(others) == 1
        is_needed = is_needed or (len(others) == 2 and _was_interrupted(step, employee))
        is_needed = is_needed or (len(others) == 2 and _finishes_due_delivery(step, employee, others))
        is_needed = is_needed or (parcel.is_for_added_device and _replaces_withdrawn_file(step, employee, parcel))
        is_needed = is_needed or (
            _replaces_withdrawn_file(step, employee, parcel) and _has_waiting_banned_key(step.before, employee)
        )
        is_excused = step.ledger.has_unmerged_rollback or _was_dismissed(step, employee)
        is_excused |= any(is_unconfirmed(step.before, other) for other in list_parcels(step.before, employee)[-1:])
        require(is_needed or is_excused, "people: no cause", f"{employee.id} did not need {parcel.name}")
        yield "people: a delivery is needed"


def _replaces_withdrawn_file(step: Transition, employee: Employee, parcel: Parcel) -> bool:
    """Return whether the person's previous file of new keys has gone without being taken."""
    earlier = [other for other in list_parcels(step.after, employee) if other is not parcel and not other.is_history]
    return bool(earlier) and not earlier[-1].is_taken and earlier[-1] not in step.after.parcels.values()


def _has_waiting_banned_key(state: State, employee: Employee) -> bool:
    """Return whether a person's waiting file has a banned key. It must be withdrawn, with its other keys."""
    waiting = [parcel for parcel in list_parcels(state, employee) if parcel in state.parcels.values()]
    return any(state.vault.has(f"freezes/ban/{key_id}") for parcel in waiting for key_id in parcel.keys)


def _was_interrupted(step: Transition, employee: Employee) -> bool:
    """Return whether the run has found a written file, which may be outdated when it is released."""
    note = parcels.read_notes(step.before.vault.objects).get(employee.id, {"deliveries": []})
    unfinished = [delivery for delivery in note["deliveries"] if delivery["stage"] == "written"]
    return any(delivery["cause"] != "history" and not delivery["is_withdrawn"] for delivery in unfinished)


def _finishes_due_delivery(step: Transition, employee: Employee, released: list[Parcel]) -> bool:
    """Return whether one of these files completes a needed delivery of an earlier run, and is already due."""
    due_date = step.world.clock.now() + _DUE
    before = parcels.read_notes(step.before.vault.objects).get(employee.id)
    if not before or not list_lacking(step, step.before, employee, due_date):
        return False

    started = {delivery["token"] for delivery in before["deliveries"] if delivery["stage"] == "started"}
    after = parcels.read_notes(step.after.vault.objects)[employee.id]
    paths = [delivery["file"] for delivery in after["deliveries"] if delivery["token"] in started]
    names = {os.path.basename(path) for path in paths}
    finished = [parcel for parcel in released if parcel.name in names]
    return any(certificate.not_valid_after_utc <= due_date for certificate in find_latest(finished).values())


def _was_dismissed(step: Transition, employee: Employee) -> bool:
    """Return whether the vault had a departure, which a kill may have kept from reaching the keys."""
    return bool(parcels.read_notes(step.before.vault.objects).get(employee.id, {}).get("left"))
