# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a directory with the certificates that others may use: the latest valid ones whose file has been taken.

A person cannot import a file without its page. So a usable certificate stays until its successor's page is taken too,
or until it is about to expire.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping

from ...module_utils._formats import times
from ...module_utils._keys import pem
from ...module_utils._protocol import _people_keys as protocol
from .._certificates.key_facts import Criteria
from .._ledger import records, unexpired_certificates
from .._ledger.person import Cause, DeliveredKey, Delivery, Person
from . import delivery_plans, file_names
from .people_run import PeopleRun

#: Mail programs and directories need some days to pass a new certificate on.
_LAST_DAYS = datetime.timedelta(days=3)


def update(run: PeopleRun) -> None:
    """Write the missing certificates, and delete those that may no longer be used. Other files stay."""
    addressees = {}
    for person in run.people.values():
        if not run.has_left(person):
            addressees.update(dict.fromkeys(person.addresses, person.id))

    wanted: dict[str, DeliveredKey] = {}
    owners: dict[str, str] = {}
    for person in run.people.values():
        entries = {entry for delivery in person.deliveries for entry in delivery.entries}
        owners.update({file_names.name_certificate(person, entry): person.id for entry in entries})
        for key in _list_usable(run, person, addressees):
            if key.not_after > run.observed.timestamp or not run.observed.clocks_agree:
                wanted[file_names.name_certificate(person, key.entry)] = key

    published = run.observed.station["certificates"]
    texts = _read_certificates(run, {name: key for name, key in wanted.items() if published.get(name) != key.digest})
    outdated = sorted(name for name in published if name in owners and name not in wanted)
    errors = run.change_station(protocol.ChangeRequest(unpublish=outdated, publish=texts))
    for name, error in errors.items():
        run.record_problem(owners.get(name, name), error)
    run.record_event("Added to the address book", [owners[name] for name in texts if name not in errors])
    run.record_event("Removed from the address book", [owners[name] for name in outdated if name not in errors])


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


def _read_certificates(run: PeopleRun, keys: Mapping[str, DeliveredKey]) -> dict[str, str]:
    """Return the PEM certificates of these keys, under the same names."""
    if not keys:
        return {}
    vault = run.host.vault
    key_ids = {key.key_id for key in keys.values()}
    certificates = unexpired_certificates.read(vault, records.read_valid(vault, key_ids), key_ids)
    by_digest = {certificate.digest: certificate.der for certificate in certificates}

    texts = {}
    for name, key in keys.items():
        if key.digest in by_digest:
            texts[name] = pem.write("CERTIFICATE", by_digest[key.digest]).decode()
        elif run.observed.clocks_agree:
            run.warnings.append(f"{name} is missing from the address book, because the vault lacks that certificate")
    return texts
