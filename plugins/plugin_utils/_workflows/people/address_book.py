# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a directory with the certificates that others may use: the latest valid ones whose file has been taken.

A person cannot import a file without its page. So a usable certificate stays until its successor's page is taken too,
or until it is about to expire.

The notes only propose a certificate; vouched_certificates.py decides whether it is added.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.formats import times
from ....module_utils._protocol import _people_keys as protocol
from ..._certificates.key_facts import Criteria
from ..._state.ledger.person import Cause, DeliveredKey, Delivery, Person
from . import ca_certificates, delivery_plans, file_names, vouched_certificates
from .people_run import PeopleRun
from .vouched_certificates import Candidate

#: Mail programs and directories need some days to pass a new certificate on.
_LAST_DAYS = datetime.timedelta(days=3)


def update(run: PeopleRun, can_read_roots: bool) -> bool:
    """Write the missing certificates, and delete those that may no longer be used. Other files stay.

    Args:
        can_read_roots: Whether errands can still read the declared roots for a later task.

    Returns:
        Whether a certificate waits for those roots.
    """
    addressees = {}
    for person in run.people.values():
        if not run.has_left(person):
            addressees.update(dict.fromkeys(person.addresses, person.id))

    wanted: dict[str, Candidate] = {}
    owners: dict[str, str] = {}
    for person in run.people.values():
        entries = {entry for delivery in person.deliveries for entry in delivery.entries}
        owners.update({file_names.name_certificate(person, entry): person.id for entry in entries})
        for key in _list_usable(run, person, addressees):
            if not _has_expired(run, key):
                name = file_names.name_certificate(person, key.entry)
                owners[name] = person.id
                wanted[name] = Candidate(person, key)

    published = run.observed.station["certificates"]
    missing = {name: candidate for name, candidate in wanted.items() if published.get(name) != candidate.key.digest}
    for name in missing.keys() & published.keys():
        has_ended = _has_ended(run, missing[name].person, published[name], addressees)
        missing[name] = replace(missing[name], keeps_former=not has_ended)
    with_receipt = {name: candidate for name, candidate in missing.items() if candidate.has_receipt(run)}
    needs_roots = can_read_roots and ca_certificates.has_unread_roots(run) and len(with_receipt) < len(missing)
    with messages.hold() as run.omissions:
        texts = vouched_certificates.read(run, with_receipt if needs_roots else missing)

    outdated = sorted(name for name in published if name in owners and name not in wanted)
    for name, candidate in missing.items():
        if name in published and name not in texts and not candidate.keeps_former:
            outdated.append(name)
    errors = run.change_station(protocol.ChangeRequest(unpublish=outdated, publish=texts))
    for name, error in errors.items():
        run.record_problem(owners.get(name, name), error)
    run.record_event("Added to the address book", [owners[name] for name in texts if name not in errors])
    run.record_event("Removed from the address book", [owners[name] for name in outdated if name not in errors])
    return needs_roots


def _list_usable(run: PeopleRun, person: Person, addressees: Mapping[str, str]) -> Iterator[DeliveredKey]:
    """Yield the person's taken keys that are usable, and whose addresses have not passed to another person."""
    if run.has_left(person):
        return
    imported = person.find_importable()
    for entry, (delivery, key) in person.find_taken().items():
        former_delivery, former_key = imported.get(entry, (delivery, key))
        lasts = times.parse(former_key.not_after) - run.observed.now > _LAST_DAYS
        if lasts and _is_usable(run, person, former_delivery, former_key, addressees):
            yield former_key
        elif _is_usable(run, person, delivery, key, addressees):
            yield key


def _is_usable(
    run: PeopleRun, person: Person, delivery: Delivery, key: DeliveredKey, addressees: Mapping[str, str]
) -> bool:
    order = person.find_last_replacement()
    if order and order.kind is Cause.RESEND and delivery.number < person.current_from:
        return False  # it may never have arrived
    reasons = delivery_plans.find_reasons(delivery, key, run.observed, Criteria(run.observed.now))
    has_own_addresses = all(addressees.get(address, person.id) == person.id for address in delivery.addresses)
    return has_own_addresses and not delivery_plans.is_unusable(person, delivery, key, reasons)


def _has_ended(run: PeopleRun, person: Person, digest: str, addressees: Mapping[str, str]) -> bool:
    """Return whether a published certificate must be deleted, even though its successor cannot be added."""
    for delivery in person.deliveries:
        for key in delivery.keys:
            if key.digest == digest:
                return _has_expired(run, key) or not _is_usable(run, person, delivery, key, addressees)
    return False


def _has_expired(run: PeopleRun, key: DeliveredKey) -> bool:
    return key.not_after <= run.observed.timestamp and run.observed.clocks_agree
