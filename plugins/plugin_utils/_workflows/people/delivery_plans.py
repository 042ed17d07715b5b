# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what becomes of one person's deliveries. This is a part of plans.py, so nothing is read or written."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Sequence
from dataclasses import replace

from ....module_utils._base.formats import canonical, times
from ..._certificates import due_reasons
from ..._certificates.due_reasons import Check, ForPerson, Reason
from ..._certificates.key_facts import Criteria
from ..._state.ledger import history_requests
from ..._state.ledger.archive_defects import ArchiveDefect
from ..._state.ledger.person import CESSATION, Cause, DeliveredKey, Delivery, Person, Revocation, Stage
from . import file_names, mail_domains
from .logins import has_same_upn
from .plan_inputs import Observed, Wanted
from .row_changes import has_same_names

#: Keys that are due within this time of each other share a file.
_SAME_RENEWAL = datetime.timedelta(days=1)
#: For this long after a delivery's start, another run may still create its working directory, which must stay known.
_LONGEST_RUN = datetime.timedelta(days=1)
_UNUSABLE = frozenset(check for check in Check if check.for_person is ForPerson.UNUSABLE)
_DUE = frozenset(check for check in Check if check.for_person is ForPerson.DUE)
_MOVE_TO_ISSUER = frozenset(check for check in Check if check.for_person is ForPerson.MOVE_TO_ISSUER)
_SELECTED = frozenset(check for check in Check if check.for_person is ForPerson.SELECTED)


def observe(person: Person, observed: Observed) -> Person:
    """Return the person with what has happened on the station: files were taken, or working directories lost."""
    for delivery in filter(observed.is_own, person.deliveries):
        # A note is unsigned, so it could name any file of the station.
        own_paths = tuple(path for path in delivery.waiting if file_names.is_named_for(person, path))
        if delivery.is_in_progress:
            checked = replace(delivery, waiting=own_paths)
            person = _observe_work(person.with_delivery(checked), checked, observed)
        elif delivery.waiting:
            person = person.with_delivery(_observe_waiting(replace(delivery, waiting=own_paths), observed))
    return _observe_forgotten_keys(person, observed)


def _observe_forgotten_keys(person: Person, observed: Observed) -> Person:
    """Stop relying on the deliveries so far if the station shows later ones (forgotten_keys.py)."""
    key_ids = {*person.forgotten_key_ids, *observed.forgotten_keys.get(person.normalized_id, ())}
    if key_ids == set(person.forgotten_key_ids):
        return person
    return replace(person, forgotten_key_ids=tuple(sorted(key_ids)), trusted_from=person.next_number)


def _observe_waiting(delivery: Delivery, observed: Observed) -> Delivery:
    waiting = tuple(path for path in delivery.waiting if path in observed.waiting)
    is_taken = delivery.stage is Stage.READY and not delivery.is_withdrawn and set(delivery.files).isdisjoint(waiting)
    if is_taken:
        return replace(delivery, waiting=waiting, stage=Stage.TAKEN, updated=observed.timestamp)
    return replace(delivery, waiting=waiting)


def _observe_work(person: Person, delivery: Delivery, observed: Observed) -> Person:
    """Give up a delivery whose keys or file the station has lost. Its keys are never written a second time."""
    work = observed.get_work(delivery)
    if delivery.stage is Stage.STARTED:
        is_intact = work is not None or (delivery.is_history and delivery.station == observed.host)
    else:
        is_intact = work is not None and (work["is_released"] or work["digest"] == delivery.digest)
    if is_intact and _belongs_to(person, delivery):
        return person

    person = withdraw(person, [delivery])
    return start(person, Cause.HISTORY, observed) if delivery.is_history else person


def _belongs_to(person: Person, delivery: Delivery) -> bool:
    """Return whether a delivery's working directory and file names are this person's, and not a colleague's."""
    paths = filter(None, [*delivery.files, delivery.page])
    has_own_names = all(file_names.is_named_for(person, path) for path in paths)
    return has_own_names and delivery.token == _compute_token(person, delivery.number, delivery.created)


def withdraw(person: Person, deliveries: Iterable[Delivery]) -> Person:
    """Return the person's state after withdrawing the parts of these deliveries that have not been taken."""
    for delivery in deliveries:
        if delivery.is_withdrawn or not (delivery.is_in_progress or delivery.waiting):
            continue
        person = person.with_delivery(replace(delivery, is_withdrawn=True))
        # The file may be taken before the run deletes it.
        if delivery.stage is not Stage.TAKEN and not delivery.is_history:
            person = person.with_revocations(Revocation(key.key_id, CESSATION) for key in delivery.keys)
    return person


def withdraw_invalid(person: Person, observed: Observed) -> Person:
    """Withdraw the deliveries with an unrecoverable new key, or a key that was banned after their file was written."""
    invalid = []
    for delivery in person.deliveries:
        key_ids = {key.key_id for key in delivery.keys if not key.was_banned}
        if not delivery.has_file:
            key_ids = {request.key_id for request in delivery.held}
        if not key_ids.isdisjoint(observed.people.banned) or _has_unrecoverable_key(delivery, observed):
            invalid.append(delivery)
    return withdraw(person, invalid)


def _has_unrecoverable_key(delivery: Delivery, observed: Observed) -> bool:
    """Return whether a defective archive ends a delivery. A released file stays if it may have a key's last copy."""
    if delivery.is_history or delivery.stage is Stage.TAKEN or list_signing_refusals(delivery, observed):
        return False
    work = observed.get_work(delivery)
    key_ids = [key.key_id for key in delivery.keys] + list(_select_kept_keys(delivery, observed).values())
    defects = {observed.facts.defects.get(key_id) for key_id in key_ids} - {None}
    is_unreleased = delivery.is_in_progress and work is not None and not work["is_released"]
    return ArchiveDefect.SIGNS in defects or (bool(defects) and is_unreleased)


def list_signing_refusals(delivery: Delivery, observed: Observed) -> list[str]:
    """Return the paths of the station's notes that the CA has certified a delivery's archived keys for signing.

    The delivery waits until the operator removes them. Otherwise each run would order another such certificate.
    """
    notes = []
    for location, key_id in _select_kept_keys(delivery, observed).items():
        if observed.facts.defects.get(key_id) is ArchiveDefect.SIGNS and location in observed.station["refusals"]:
            notes.append(observed.station["refusals"][location])
    return notes


def _select_kept_keys(delivery: Delivery, observed: Observed) -> dict[str, str]:
    """Return, by location, the IDs of the keys in a delivery's working directory that it has not abandoned."""
    work = observed.get_work(delivery)
    keys = work["keys"] if work else {}
    return {location: key_id for location, key_id in keys.items() if not delivery.has_abandoned(location)}


def withdraw_stranded(person: Person, observed: Observed) -> Person:
    """Withdraw the started deliveries of a person without a row, whose key files would stay on the station for ever."""
    stranded = []
    for delivery in person.deliveries:
        work = observed.get_work(delivery)
        if delivery.stage is Stage.STARTED and work and work["keys"]:
            stranded.append(delivery)
    return withdraw(person, stranded)


def withdraw_outdated(person: Person, wanted: Wanted, observed: Observed) -> Person:
    """Withdraw the deliveries for former names that have not been taken.

    A history is started again if it would go to an address that is no longer the person's.
    """
    for delivery in person.deliveries:
        may_be_taken = delivery.stage is Stage.TAKEN or (delivery.has_file and not observed.is_own(delivery))
        if delivery.is_withdrawn or may_be_taken or not _is_outdated(person, delivery, wanted):
            continue
        person = withdraw(person, [delivery])
        if delivery.is_history:
            person = start(person, Cause.HISTORY, observed)
    return person


def _is_outdated(person: Person, delivery: Delivery, wanted: Wanted) -> bool:
    if delivery.is_history:
        return set(delivery.addresses[:1]).isdisjoint(person.addresses)
    # The CSR has the written addresses, which may differ from the list's only in case and order.
    written = {address.lower() for address in delivery.written_addresses or delivery.addresses}
    if delivery.has_file:  # nothing more is certified, and outside addresses alone are no reason for new keys
        written = set(mail_domains.select(written, wanted.staff.domains))
    return written != set(person.addresses) or _has_former_names(person, delivery, delivery.entries, wanted)


def _has_former_names(person: Person, delivery: Delivery, entries: Iterable[str], wanted: Wanted) -> bool:
    """Return whether a delivery's certificates for these entries no longer describe the person."""
    has_login = not wanted.login_entries.isdisjoint(entries)
    return not has_same_names(delivery, person, wanted.staff.domains) or (
        has_login and not has_same_upn(delivery, person)
    )


def apply_changed_entries(person: Person, wanted: Wanted, observed: Observed) -> Person:
    """Have a started delivery abandon the keys of changed and removed entries. It ends if it can keep no key."""
    for delivery in person.deliveries:
        if delivery.is_withdrawn or delivery.has_file or delivery.is_history:
            continue
        fingerprints = delivery.fingerprints or _infer_fingerprints(delivery, wanted)
        kept = {entry for entry, known in zip(delivery.entries, fingerprints) if wanted.entries.get(entry) == known}
        changed = [entry for entry in delivery.entries if entry not in kept]
        if kept and observed.is_own(delivery):
            remaining = [entry for entry in delivery.entries if entry in wanted.entries]
            corrected = _abandon_keys(delivery, changed, observed)
            person = person.with_delivery(_set_entries(corrected, remaining, wanted))
        elif changed:
            person = withdraw(person, [delivery])
    return person


def _infer_fingerprints(delivery: Delivery, wanted: Wanted) -> tuple[str, ...]:
    """Return the fingerprints in a delivery's ``spec``; none if more than one entry's algorithm has changed since."""
    current = {entry: wanted.entries.get(entry, "") for entry in delivery.entries}
    candidates = [current]
    for entry in delivery.entries:
        candidates += [{**current, entry: variant} for variant in wanted.variants.get(entry, ())]
    for candidate in candidates:
        content = canonical.dumps([delivery.name, sorted(delivery.addresses), list(candidate.values())])
        if canonical.hash_bytes(content) == delivery.spec:
            return tuple(candidate.values())
    return ()


def _abandon_keys(delivery: Delivery, entries: Sequence[str], observed: Observed) -> Delivery:
    """Return a delivery without the keys of these entries, and without their requests at the CA."""
    if not entries:
        return delivery
    delivery = replace(delivery, abandoned=(*delivery.abandoned, *map(delivery.name_key, entries)))
    kept_ids = _select_kept_keys(delivery, observed).values()
    return replace(delivery, held=tuple(request for request in delivery.held if request.key_id in kept_ids))


def discard_unused_keys(person: Person, observed: Observed) -> Person:
    """Note the keys that will never reach a file, and have their certificates revoked.

    The station's word selects no key: it could name any other host's.
    """
    unused: set[str] = set()
    for delivery in person.deliveries:
        if delivery.is_history:
            continue
        work = observed.get_work(delivery)
        claims = [*observed.list_expected(delivery).items(), *(work["keys"].items() if work else ())]
        unneeded = [(location, key_id) for location, key_id in claims if not delivery.needs(location)]
        found = {key_id for location, key_id in unneeded if observed.is_generated_at(location, key_id)}
        unused |= found - {key.key_id for key in delivery.keys}

    new_ids = sorted(unused - set(person.unused_key_ids))
    person = replace(person, unused_key_ids=(*person.unused_key_ids, *new_ids))
    return person.with_revocations(Revocation(key_id, CESSATION) for key_id in new_ids)


def adopt(person: Person, observed: Observed) -> Person:
    """Let keys that the person already has count as current, for the entries that have never had a delivery."""
    served = {entry for delivery in person.deliveries if not delivery.is_withdrawn for entry in delivery.entries}
    keys = [key for key in observed.adoptable.get(person.normalized_id, ()) if key.entry not in served]
    if not keys or person.current_from:
        return person
    delivery = _build(person, Cause.ADOPTED, observed)
    entries = tuple(key.entry for key in keys)
    return person.with_delivery(replace(delivery, stage=Stage.TAKEN, entries=entries, keys=tuple(keys)))


def start_if_needed(person: Person, wanted: Wanted, observed: Observed) -> Person:
    """Start a delivery for the entries for which the person needs a new key, or add them to one without a file."""
    causes = _find_causes(person, wanted, observed, observed.now)
    needed = _find_causes(person, wanted, observed, observed.now + _SAME_RENEWAL) if causes else {}
    for entry in _list_owed_to_added_device(person, wanted):
        causes.setdefault(entry, Cause.ADD_DEVICE)
    if not causes:
        return person

    unfinished = [delivery for delivery in person.deliveries if delivery.is_in_progress and not delivery.is_history]
    cause = next(iter(causes.values()))
    delivery = unfinished[-1] if unfinished else _build(person, cause, observed)
    if delivery.has_file or not observed.is_own(delivery):
        return person
    if delivery.cause is Cause.ADD_DEVICE:  # with any other cause, it is for all devices
        delivery = replace(delivery, cause=cause)
    if causes.keys() <= set(delivery.entries):
        return person.with_delivery(delivery)
    if wanted.login_entries.isdisjoint(delivery.entries):
        delivery = replace(delivery, upn=person.upn)
    entries = tuple(dict.fromkeys([*delivery.entries, *needed, *causes]))
    return person.with_delivery(_set_entries(delivery, entries, wanted))


def _list_owed_to_added_device(person: Person, wanted: Wanted) -> list[str]:
    """Return the signing entries that no delivery has had since the last order, if that has added a device."""
    if not person.orders or person.orders[-1].kind is not Cause.ADD_DEVICE:
        return []
    owed = set(wanted.signing_entries)
    for delivery in person.deliveries:
        has_failed = delivery.is_withdrawn and delivery.stage is not Stage.TAKEN
        if delivery.number >= person.orders[-1].first_delivery and not has_failed:
            owed -= set(delivery.entries)
    return sorted(owed)


def start(person: Person, cause: Cause, observed: Observed) -> Person:
    """Return the person with a new delivery that has no entries, such as a history."""
    return person.with_delivery(_build(person, cause, observed))


def take_over_history(person: Person, observed: Observed) -> Person:
    """Start here the history that a station without the person's row has only noted."""
    for delivery in person.deliveries:
        is_unrequested = delivery.is_history and delivery.is_in_progress and not delivery.keys
        if is_unrequested and delivery.station in observed.other_stations:
            return start(withdraw(person, [delivery]), Cause.HISTORY, observed)
    return person


def date_withdrawn_histories(before: Person, person: Person, observed: Observed) -> Person:
    """Note when unfinished histories were withdrawn. That links each to its successor, and dates its last request."""
    unfinished = {delivery.number for delivery in before.deliveries if delivery.is_in_progress}
    for delivery in person.deliveries:
        if delivery.is_history and delivery.is_withdrawn and delivery.number in unfinished:
            person = person.with_delivery(replace(delivery, updated=observed.timestamp))
    return person


def _find_causes(person: Person, wanted: Wanted, observed: Observed, time: datetime.datetime) -> dict[str, Cause]:
    """Return, by entry, why the person needs a new key at this time."""
    current = person.find_current()
    criteria = Criteria(time, wanted.ahead, before=wanted.before)
    causes = {}
    for entry in wanted.entries:
        if entry not in current:
            causes[entry] = _explain_missing_key(person)
            continue
        delivery, key = current[entry]
        reasons = find_reasons(delivery, key, observed, criteria)
        if is_unusable(person, delivery, key, reasons):
            causes[entry] = Cause.MISSING
        elif _has_former_names(person, delivery, [entry], wanted):
            causes[entry] = Cause.CHANGED
        elif _is_due(key, reasons, observed):
            causes[entry] = Cause.DUE
    return causes


def find_reasons(delivery: Delivery, key: DeliveredKey, observed: Observed, criteria: Criteria) -> list[Reason]:
    """Return why a delivered key is not fit to be current."""
    return due_reasons.find(observed.facts.describe(observed.people, delivery, key), criteria)


def is_unusable(person: Person, delivery: Delivery, key: DeliveredKey, reasons: Iterable[Reason]) -> bool:
    """Return whether others must stop using a key, for one of these reasons or because it is or may be ending."""
    is_ending = any(revocation.key_id == key.key_id for revocation in person.revocations)
    return is_ending or delivery.number < person.trusted_from or any(due_reasons.select(reasons, _UNUSABLE))


def _is_due(key: DeliveredKey, reasons: Sequence[Reason], observed: Observed) -> bool:
    """Return whether a usable key is replaced. A person must import each file, so a new issuer alone is no cause."""
    helpful = {reason.check for reason in reasons if not reason.futility}
    has_expired = key.not_after <= observed.timestamp
    is_moved = bool(helpful & _MOVE_TO_ISSUER) and bool(helpful & _SELECTED)
    return has_expired or not helpful.isdisjoint(_DUE) or is_moved


def _explain_missing_key(person: Person) -> Cause:
    supplied = [delivery for delivery in person.deliveries if delivery.supplies_keys]
    if any(delivery.number >= person.current_from and delivery.cause is not Cause.ADOPTED for delivery in supplied):
        return Cause.MISSING
    if not person.current_from:
        return Cause.JOINED
    last_supplied = supplied[-1].created if supplied else ""
    order = person.find_last_replacement()
    if order and order.created >= last_supplied:
        return order.kind
    return Cause.RETURNED


def _set_entries(delivery: Delivery, entries: Sequence[str], wanted: Wanted) -> Delivery:
    fingerprints = tuple(wanted.entries[entry] for entry in entries)
    return replace(delivery, entries=tuple(entries), fingerprints=fingerprints, spec="")


def _build(person: Person, cause: Cause, observed: Observed) -> Delivery:
    """Return the person's next delivery. Its identifier, ``token``, is new even if a restored vault reuses a number."""
    number = person.next_number
    return Delivery(
        number=number,
        cause=cause,
        stage=Stage.STARTED,
        station=observed.host,
        token=_compute_token(person, number, observed.timestamp),
        created=observed.timestamp,
        updated=observed.timestamp,
        name=person.name,
        addresses=person.addresses,
        written_addresses=person.written_addresses,
        upn=person.upn,
    )


def _compute_token(person: Person, number: int, created: str) -> str:
    return canonical.hash_bytes(canonical.dumps([person.normalized_id, number, created]))[:24]


def drop_finished(person: Person, observed: Observed) -> Person:
    """Return the person with only the key IDs of the deliveries that no longer matter, so that notes stay small."""
    latest = [*person.find_current().values(), *person.find_taken().values()]
    needed = {delivery.number for delivery, _key in latest}
    histories = [delivery for delivery in person.deliveries if delivery.is_history]
    if any(history.is_in_progress for history in histories):  # it serves the orders of those that it has replaced
        needed.update(history.number for history in histories if history.is_withdrawn)
    needed.update(history.number for history in histories if history_requests.may_be_requested(history, observed.now))
    kept = []
    former_key_ids = list(person.former_key_ids)
    expired_key_ids = list(person.expired_key_ids)
    for delivery in person.deliveries:
        if delivery.number in needed or delivery is person.deliveries[-1] or not _is_finished(delivery, observed):
            kept.append(delivery)
        elif delivery.has_file and delivery.has_new_keys:
            expired_key_ids += [key.key_id for key in delivery.keys]
        elif delivery.has_file:
            former_key_ids += [key.key_id for key in delivery.keys]
    return replace(
        person,
        deliveries=tuple(kept),
        former_key_ids=tuple(dict.fromkeys(former_key_ids)),
        expired_key_ids=tuple(expired_key_ids),
    )


def _is_finished(delivery: Delivery, observed: Observed) -> bool:
    if delivery.stage is Stage.STARTED and observed.now - times.parse(delivery.created) < _LONGEST_RUN:
        return False
    if delivery.waiting or not observed.is_own(delivery) or not observed.clocks_agree:
        return False
    if observed.get_work(delivery) is not None or observed.list_expected(delivery):
        return False
    has_expired = all(key.not_after < observed.timestamp for key in delivery.keys)
    return has_expired and (delivery.is_withdrawn or delivery.stage is Stage.TAKEN)
