# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what becomes of one person's deliveries. This is a part of plans.py, so nothing is read or written."""

from __future__ import annotations

import datetime
from collections.abc import Iterable
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.person import (
    CESSATION,
    Cause,
    DeliveredKey,
    Delivery,
    Person,
    Revocation,
    Stage,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._people.plan_inputs import Observed, Wanted

#: Keys that are due within this time of each other share a file.
_SAME_RENEWAL = datetime.timedelta(days=1)
#: For this long after a delivery's start, another run may still create its working directory, which must stay known.
_LONGEST_RUN = datetime.timedelta(days=1)


def observe(person: Person, observed: Observed) -> Person:
    """Return the person with what has happened on the station: files were taken, or working directories lost."""
    for delivery in filter(observed.is_own, person.deliveries):
        if delivery.is_in_progress:
            person = _observe_work(person, delivery, observed)
        elif delivery.waiting:
            person = person.with_delivery(_observe_waiting(delivery, observed))
    return person


def _observe_waiting(delivery: Delivery, observed: Observed) -> Delivery:
    waiting = tuple(path for path in delivery.waiting if path in observed.waiting)
    is_taken = delivery.stage is Stage.READY and not delivery.is_withdrawn and delivery.file not in waiting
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
    if is_intact:
        return person

    person = withdraw(person, [delivery])
    return start(person, Cause.HISTORY, observed) if delivery.is_history else person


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
    """Withdraw the deliveries that have a banned key, unless it was already banned when their file was written."""
    invalid = []
    for delivery in person.deliveries:
        key_ids = {key.key_id for key in delivery.keys if not key.was_banned}
        if not delivery.has_file:
            key_ids = {request.key_id for request in delivery.held}
        if not key_ids.isdisjoint(observed.people.banned):
            invalid.append(delivery)
    return withdraw(person, invalid)


def withdraw_stranded(person: Person, observed: Observed) -> Person:
    """Withdraw the started deliveries of a person without a row, whose key files would stay on the station for ever."""
    stranded = []
    for delivery in person.deliveries:
        work = observed.get_work(delivery)
        if delivery.stage is Stage.STARTED and work and work["keys"]:
            stranded.append(delivery)
    return withdraw(person, stranded)


def withdraw_outdated(person: Person, wanted: Wanted) -> Person:
    """Withdraw a started delivery whose names or entries have changed, so that no key is certified for both."""
    outdated = []
    for delivery in person.deliveries:
        is_started = delivery.stage is Stage.STARTED and not delivery.is_history
        if is_started and delivery.spec != _compute_spec(person, delivery.entries, wanted):
            outdated.append(delivery)
    return withdraw(person, outdated)


def discard_unused_keys(person: Person, observed: Observed) -> Person:
    """Note the keys that will never reach a file, and have their certificates revoked.

    The station's word selects no key: it could name any other host's.
    """
    unused: set[str] = set()
    for delivery in person.deliveries:
        if delivery.is_in_progress or delivery.is_history:
            continue
        work = observed.get_work(delivery)
        claims = [*observed.list_expected(delivery).items(), *(work["keys"].items() if work else ())]
        found = {key_id for location, key_id in claims if observed.is_generated_at(location, key_id)}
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
    """Start a delivery for the entries for which the person needs a new key, unless one is in progress."""
    if any(delivery.is_in_progress and not delivery.is_history for delivery in person.deliveries):
        return person
    causes = _find_causes(person, wanted, observed, observed.now)
    if not causes:
        return person

    entries = tuple(_find_causes(person, wanted, observed, observed.now + _SAME_RENEWAL))
    delivery = _build(person, next(iter(causes.values())), observed)
    return person.with_delivery(replace(delivery, entries=entries, spec=_compute_spec(person, entries, wanted)))


def start(person: Person, cause: Cause, observed: Observed) -> Person:
    """Return the person with a new delivery that has no entries, such as a history."""
    return person.with_delivery(_build(person, cause, observed))


def _find_causes(person: Person, wanted: Wanted, observed: Observed, time: datetime.datetime) -> dict[str, Cause]:
    """Return, by entry, why the person needs a new key at this time."""
    current = person.find_current()
    ended = {revocation.key_id for revocation in person.revocations}
    causes = {}
    for entry in wanted.entries:
        if entry not in current:
            causes[entry] = _explain_missing_key(person)
            continue
        delivery, key = current[entry]
        if key.key_id in ended or key.key_id in observed.people.banned or key.key_id in observed.people.revoked:
            causes[entry] = Cause.MISSING
        elif delivery.name != person.name or set(delivery.addresses) != set(person.addresses):
            causes[entry] = Cause.CHANGED
        elif _compute_due_time(key, wanted) <= time:
            causes[entry] = Cause.DUE
    return causes


def _explain_missing_key(person: Person) -> Cause:
    supplied = [delivery for delivery in person.deliveries if delivery.supplies_keys]
    if any(delivery.number >= person.current_from and delivery.cause is not Cause.ADOPTED for delivery in supplied):
        return Cause.MISSING
    if not person.current_from:
        return Cause.JOINED
    last_supplied = supplied[-1].created if supplied else ""
    if person.orders and person.orders[-1].created >= last_supplied:
        return person.orders[-1].kind
    return Cause.RETURNED


def _compute_due_time(key: DeliveredKey, wanted: Wanted) -> datetime.datetime:
    return due_dates.compute_due_time(times.parse(key.not_before), times.parse(key.not_after), wanted.ahead)


def _compute_spec(person: Person, entries: Iterable[str], wanted: Wanted) -> str:
    fingerprints = [wanted.entries.get(entry, "") for entry in entries]
    return canonical.hash_bytes(canonical.dumps([person.name, sorted(person.addresses), fingerprints]))


def _build(person: Person, cause: Cause, observed: Observed) -> Delivery:
    """Return the person's next delivery. Its identifier, ``token``, is new even if a restored vault reuses a number."""
    number = person.next_number
    token = canonical.hash_bytes(canonical.dumps([person.normalized_id, number, observed.timestamp]))[:24]
    return Delivery(
        number=number,
        cause=cause,
        stage=Stage.STARTED,
        station=observed.host,
        token=token,
        created=observed.timestamp,
        updated=observed.timestamp,
        name=person.name,
        addresses=person.addresses,
    )


def drop_finished(person: Person, observed: Observed) -> Person:
    """Return the person with only the key IDs of the deliveries that no longer matter, so that notes stay small."""
    latest = [*person.find_current().values(), *person.find_taken().values()]
    needed = {delivery.number for delivery, _key in latest}
    kept = []
    former_key_ids = list(person.former_key_ids)
    for delivery in person.deliveries:
        if delivery.number in needed or delivery is person.deliveries[-1] or not _is_finished(delivery, observed):
            kept.append(delivery)
        elif delivery.has_file:
            former_key_ids += [key.key_id for key in delivery.keys]
    return replace(person, deliveries=tuple(kept), former_key_ids=tuple(dict.fromkeys(former_key_ids)))


def _is_finished(delivery: Delivery, observed: Observed) -> bool:
    if delivery.stage is Stage.STARTED and observed.now - times.parse(delivery.created) < _LONGEST_RUN:
        return False
    if delivery.waiting or not observed.is_own(delivery) or not observed.clocks_agree:
        return False
    if observed.get_work(delivery) is not None or observed.list_expected(delivery):
        return False
    has_expired = all(key.not_after < observed.timestamp for key in delivery.keys)
    return has_expired and (delivery.is_withdrawn or delivery.stage is Stage.TAKEN)
