# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""After ``people`` has succeeded, the world matches the list. No run of it revokes what nobody has ended."""

from __future__ import annotations

import base64
import datetime
import json
import re
from collections.abc import Iterable, Iterator
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes

from simulation import letters, parcels, pki
from simulation.checks import deliveries, departures
from simulation.checks.transition import Transition, require
from simulation.staff import ADD_DEVICE, LOST_DEVICE, RESEND, SIGNING, Employee, Order

#: The warning for an order that starts nothing, because an earlier one of its kind is unfinished.
_CONTINUED = "this run continues the unfinished order"
#: Until this long before its expiry, a certificate stays published while its successor's page waits.
_LAST_DAYS = datetime.timedelta(days=3)


def _name_page(file_name: str) -> str:
    """Return the name of a file's page, without its suffixes."""
    return re.sub(r"(-[a-z]+-\d+)?\.p12$", "", file_name)


def has_served_everyone(step: Transition) -> bool:
    """Return whether a real run of ``people`` has done all its work. A problem changes only its exit status."""
    is_real = step.run.playbook == "people" and not step.run.check_mode and not step.is_mistyped
    return is_real and not step.outcome.was_killed and not step.outcome.has_failed_task


def _is_complete(step: Transition) -> bool:
    """Return whether ``people`` has done its work with a vault that has all that it was ever told."""
    return has_served_everyone(step) and not step.ledger.has_unmerged_rollback


def _has_left(step: Transition, employee: Employee) -> bool:
    is_in_list = employee.is_listed and employee.has_left(step.world.clock.now())
    return is_in_list or employee.id in step.ledger.told.departed


def check_station_keeps_no_keys(step: Transition) -> Iterator[str]:
    """Require that a successful run leaves no key file, and no file outside the directory from which it is taken."""
    if not _is_complete(step):
        return
    staff = step.world.staff
    left = [copy.path for copy in step.after.copies if copy.host is staff.station]
    for directory in _list_incomplete_histories(step):
        left = [path for path in left if not path.startswith(directory)]
    left += [path for path in step.after.parcels if Path(path) not in staff.list_waiting("files")]
    require(not left, "people: left on the station", str(left))
    yield "people: no key file stays on the station"


def _list_incomplete_histories(step: Transition) -> Iterator[str]:
    """Yield the working directory of each history that still lacks a key, such as one of another owner."""
    for note in parcels.read_notes(step.after.vault.objects).values():
        for delivery in note["deliveries"]:
            directory = str(step.world.staff.work_directory / delivery["token"])
            present = {copy.key.key_id for copy in step.after.copies if copy.path.startswith(directory)}
            is_complete = present.issuperset(key["key_id"] for key in delivery["keys"])
            if delivery["cause"] == "history" and not delivery["is_withdrawn"] and not is_complete:
                yield directory


def check_everyone_has_keys(step: Transition) -> Iterator[str]:
    """Require valid certificates with today's name and addresses for everyone, and a page for each waiting file."""
    if not _is_complete(step):
        return
    staff = step.world.staff
    for employee in staff.list_rows():
        if not _has_left(step, employee) and not employee.is_dismissed:
            lacking = deliveries.list_lacking(step, step.after, employee, step.world.clock.now())
            require(not lacking, "people: no keys", f"{employee.id} has no valid key for {lacking}")
            yield "people: a person has valid keys"

    pages = {path.name.partition(".txt")[0] for path in (*staff.list_waiting("pages"), *staff.taken.glob("*.txt*"))}
    for path in staff.list_waiting("files"):
        require(_name_page(path.name) in pages, "people: no page", path.name)


def check_vanished_rows_fail(step: Transition) -> Iterator[str]:
    """Require a problem for each person without a row who has a usable certificate, and has not left."""
    if not _is_complete(step):
        return
    reported = {problem.place for problem in step.outcome.problems if problem.id == "person-no-longer-listed"}
    for employee in step.world.staff.employees.values():
        if employee.is_listed:
            require(employee.id not in reported, "people: no cause", f"{employee.id} is reported as not listed")
        elif not employee.may_have_left:
            latest = deliveries.find_latest(deliveries.list_parcels(step.after, employee)).values()
            if any(deliveries.is_usable(step.after, certificate, step.world.clock.now()) for certificate in latest):
                require(employee.id in reported, "people: not revoked", f"the vanished {employee.id} is no problem")
                yield "people: a vanished row is a problem"


def check_ended_keys_are_revoked(step: Transition) -> Iterator[str]:
    """Require the revocations and bans of a departure, and those of the run's order."""
    if not _is_complete(step):
        return
    for employee in step.world.staff.list_rows():
        if employee.has_left(step.world.clock.now()):
            for parcel in deliveries.list_parcels(step.after, employee):
                for key_id in parcel.keys:
                    _require_revoked(step, key_id, f"{employee.id} has left")
                    yield "people: a departure revokes a delivered key"
        for order in employee.orders:
            if order.reason == step.run.variables.get("keyops_reason") and _CONTINUED not in step.outcome.screen:
                yield from _check_order(step, order)


def _check_order(step: Transition, order: Order) -> Iterator[str]:
    if order.kind == ADD_DEVICE:
        is_served = order.has_delivered or SIGNING not in step.world.staff.purposes
        require(is_served, "people: no keys", "an added device has no signing key")
        return
    require(order.has_delivered, "people: no keys", f"the order {order.kind} has delivered nothing")
    for key_id in order.earlier:
        key = step.ledger.keys[key_id]
        if key.signs or order.kind == LOST_DEVICE:
            _require_revoked(step, key_id, f"the order is {order.kind}")
            yield f"people: {order.kind} revokes a {'signing' if key.signs else 'decryption'} key"
        if order.kind == LOST_DEVICE and not key.signs and step.after.vault.is_archived(key_id):
            require(step.after.vault.has(f"freezes/ban/{key_id}"), "people: not banned", key.name)


def _require_revoked(step: Transition, key_id: str, cause: str) -> None:
    key = step.ledger.keys[key_id]
    for serial, certificate in key.certificates.items():
        is_ended = serial in step.after.ever_revoked or certificate.not_valid_after_utc <= step.world.clock.now()
        is_ended |= serial in step.after.below_banned_cas or _is_confirmed_by_hand(step, certificate)
        require(is_ended, "people: not revoked", f"{cause}, and a certificate of {key.name} is still valid")


def _is_confirmed_by_hand(step: Transition, certificate: x509.Certificate) -> bool:
    """Return whether the operator has closed a revocation that no CA can make, because its key is lost."""
    note = step.after.vault.objects.get(f"signing/revoked/{certificate.fingerprint(hashes.SHA256()).hex()}", b"")
    return b'"by":"operator"' in note and not step.after.is_on_a_host(step.ledger.find_issuer(certificate))


def check_revocations_have_a_cause(step: Transition) -> Iterator[str]:
    """Require that ``people`` revokes a key that a person has taken only for a departure, a ban or an order."""
    if step.run.playbook != "people":
        return
    taken = {}
    for parcel in step.before.released:
        if parcel.is_taken and not deliveries.is_unconfirmed(step.before, parcel):
            taken.update(dict.fromkeys(parcel.keys, parcel))
    for key in step.ledger.keys.values():
        if not any(departures.was_revoked_by_run(step, serial) for serial in key.certificates):
            continue
        is_for_host = any(key_id == key.key_id for _directory, key_id in step.ledger.told.users)
        require(
            not is_for_host or _is_of_former_owner(step, key.key_id), "people: revoked", f"{key.name} belongs to a host"
        )
        if key.key_id not in taken:
            continue
        employee = step.world.staff.employees[taken[key.key_id].person_id]
        kinds = {order.kind for order in employee.orders} - {ADD_DEVICE}
        is_ordered = LOST_DEVICE in kinds or (key.signs and kinds)
        is_banned = step.before.vault.has(f"freezes/ban/{key.key_id}")
        require(is_ordered or is_banned or employee.may_have_left, "people: revoked", f"{key.name} of {employee.id}")
        yield "people: a revocation has a cause"


def _is_of_former_owner(step: Transition, key_id: str) -> bool:
    """Return whether a key is archived for a former owner of a person who has left, or has lost a device."""
    owners = {record["key_owner"] for record in step.before.vault.records.get(key_id, ())}
    for employee in step.world.staff.employees.values():
        has_cause = employee.may_have_left or any(order.kind == LOST_DEVICE for order in employee.orders)
        if has_cause and owners.intersection(employee.former_owners):
            return True
    return False


def _find_equivalent(certificate: x509.Certificate, published: Iterable[x509.Certificate]) -> x509.Certificate:
    """Return the published certificate with this one's key, subject and expiry, or else this one.

    Two simultaneous runs may each have a key certified. Its file then has both certificates, and either may be used.
    """
    wanted = (certificate.public_key(), certificate.subject, certificate.not_valid_after_utc)
    for other in published:
        if (other.public_key(), other.subject, other.not_valid_after_utc) == wanted:
            return other
    return certificate


def check_address_book(step: Transition) -> Iterator[str]:
    """Require that the address book has exactly the usable certificates of each person's last taken file."""
    if not _is_complete(step):
        return
    staff = step.world.staff
    published = {}
    for path in staff.list_waiting("certificates"):
        published[x509.load_pem_x509_certificate(path.read_bytes())] = path.name

    now = step.world.clock.now()
    for employee in staff.employees.values():
        released = deliveries.list_parcels(step.after, employee)
        taken = [parcel for parcel in released if parcel.is_taken and not deliveries.is_unconfirmed(step.after, parcel)]
        newest = deliveries.find_latest(released).values()
        was_resent = any(order.kind == RESEND for order in employee.orders)
        pages = {path.name.partition(".txt")[0] for path in staff.list_waiting("pages")}
        imported = deliveries.find_latest([parcel for parcel in taken if _name_page(parcel.name) not in pages])
        for purpose, latest in deliveries.find_latest(taken).items():
            former = imported.get(purpose, latest)
            stays = deliveries.is_usable(step.after, former, now + _LAST_DAYS) and not _has_passed_on(
                step, employee, former
            )
            # An order may have ended the former key's use without a revocation.
            certificate = former if stays and (former in published or not employee.orders) else latest
            may_be_missed = was_resent and certificate not in newest  # it may never have arrived
            certificate = _find_equivalent(certificate, published)
            name = published.pop(certificate, None)
            detail = f"{purpose} of {employee.id}"
            is_ended = _has_left(step, employee) or _has_passed_on(step, employee, certificate)
            if deliveries.is_usable(step.after, certificate, now) and not is_ended:
                is_optional = not employee.is_listed or purpose not in staff.purposes or employee.is_dismissed
                is_optional |= may_be_missed
                is_optional |= _is_reported_as_unvouched(step, certificate)
                require(name or is_optional, "people: address book", f"it lacks {detail}")
                require(not name or name.startswith(f"{employee.id}_"), "people: address book", f"{name} is {detail}")
                yield "people: the address book has a taken certificate"
            elif certificate.not_valid_after_utc > now:
                require(not name, "people: address book", f"it still has {detail}")
                yield "people: the address book lacks an ended certificate"
    require(not published, "people: address book", f"nobody has the keys of {list(published.values())}")


def _is_reported_as_unvouched(step: Transition, certificate: x509.Certificate) -> bool:
    """Return whether a rebuilt station lacks a certificate's receipt, and the run has named one that it leaves out."""
    receipts = step.world.staff.work_directory.with_name("delivered")
    has_receipt = any(receipts.glob(f"*_{pki.compute_key_id(certificate.public_key())}.pem"))
    return not has_receipt and "not added to the address book" in step.outcome.screen


def _has_passed_on(step: Transition, employee: Employee, certificate: x509.Certificate) -> bool:
    """Return whether an address in a certificate now belongs to another person."""
    _name, addresses = deliveries.read_identity(certificate)
    others = [other for other in step.world.staff.employees.values() if other is not employee]
    return any(addresses.intersection(other.addresses) and not _has_left(step, other) for other in others)


def check_ended_files_are_withdrawn(step: Transition) -> Iterator[str]:
    """Require that no file waits for somebody who has left, and none with new keys that are banned or revoked."""
    if not _is_complete(step):
        return
    staff = step.world.staff
    for employee in staff.employees.values():
        if _has_left(step, employee):
            waiting = [*staff.list_waiting("files"), *staff.list_waiting("pages")]
            names = [path.name for path in waiting if path.name.startswith(f"{employee.id}_")]
            require(not names, "people: not withdrawn", f"{employee.id} has left, but {names} can be taken")
    for parcel in step.after.parcels.values():
        for certificate in () if parcel.is_history else parcel.list_certificates():
            is_banned = step.after.vault.has(f"freezes/ban/{pki.compute_key_id(certificate.public_key())}")
            require(not is_banned, "people: not withdrawn", f"{parcel.name} has a banned key")
    for parcel in step.before.parcels.values():
        if parcel not in step.after.parcels.values():
            yield "people: a file is withdrawn"


def check_letters_are_needed(step: Transition) -> Iterator[str]:
    """Require that no letter asks for a withdrawn history."""
    if not _is_complete(step) or step.fault:
        return
    by_token = {}
    for note in parcels.read_notes(step.after.vault.objects).values():
        by_token.update({delivery["token"]: delivery for delivery in note["deliveries"]})
    for _agent, path in step.world.office.list_waiting_letters():
        for request in _read_unexpired_requests(step, path):
            destination = (request.get("places") or [""])[0]
            history = by_token.get(Path(destination).parent.name)
            if history and history["keys"]:
                require(not history["is_withdrawn"], "people: not withdrawn", path.name)
                yield "people: a letter is for an open order"


def _read_unexpired_requests(step: Transition, letter: Path) -> Iterator[dict]:
    for subject_id in letters.read_subjects(letter.read_bytes()):
        envelope = step.after.vault.objects.get(f"requests/{subject_id}")
        request = json.loads(base64.b64decode(json.loads(envelope)["payload"])) if envelope else None
        if request and datetime.datetime.fromisoformat(request["expires"]) > step.world.clock.now():
            yield request
