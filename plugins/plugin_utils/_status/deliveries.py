# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the certificates whose keys were delivered, by the playbook people or through ``keyops_exports``.

No host has these keys, so no rotation sees them. Only an owner's latest certificate of each kind counts, and none of an
owner who has left.
"""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import (
    DeliveredRow,
    DeliveredSummary,
    HeldRequestRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.event_statement import Event
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import (
    certificate_standing,
    owner_spellings,
    people,
    standing,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.key_evidence import Archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.people import People
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.person import Person
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import exported_certificates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.exported_certificates import ExportedCertificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Most urgent first.
STATES = ("banned", "revoked", "expired", "overdue", "due", "valid")
#: The playbooks that deliver keys.
PEOPLE = "people"
DELIVER = "deliver"
_MAX_EXAMPLES = 3


@dataclass(frozen=True)
class Deliveries:
    """All people, and the delivered certificates in the order of their expiry."""

    people: People
    rows: Sequence[DeliveredRow] = ()


def read(
    vault: Vault,
    archives: Archives,
    events: Iterable[Event],
    ahead_by_host: Mapping[str, datetime.timedelta] | None = None,
) -> Deliveries:
    """Return what was delivered.

    Args:
        events: At least those that ``exported_certificates.is_needed`` selects.
        ahead_by_host: The values of ``keyops_rotate_ahead`` that are known.
    """
    known = people.read(vault)
    calendar = _Calendar(times.now(), ahead_by_host or {})
    rows: list[DeliveredRow] = []
    for person in known.by_id.values():
        if not has_left(person, known):
            rows += _describe_person(person, known, calendar)

    exported = exported_certificates.read(vault, archives, events, list_key_ids(known))
    rows += _describe_exports(vault, _drop_succeeded_by_people(exported, known), calendar)
    rows.sort(key=lambda row: (row["expires"], row["owner"]))
    return Deliveries(known, rows)


def has_left(person: Person, known: People) -> bool:
    """Return whether the list or the playbook compromise has reported a person's departure."""
    return bool(person.left) or person.normalized_id in known.departed


def list_key_ids(known: People) -> set[str]:
    """Return the IDs of all keys that were generated for people, or delivered to them."""
    key_ids: set[str] = set()
    for person in known.by_id.values():
        key_ids.update(person.list_delivered_key_ids(), person.unused_key_ids)
    return key_ids


def needs_successor(row: DeliveredRow) -> bool:
    """Return whether the operator must act. A person's certificate that is only due is left to the nightly run."""
    return row["state"] != "valid" and (row["state"] != "due" or row["playbook"] == DELIVER)


def count_states(rows: Iterable[DeliveredRow]) -> dict[str, int]:
    """Return the number of certificates in each state."""
    found = Counter(row["state"] for row in rows)
    return {state: found[state] for state in STATES}


def summarize(deliveries: Deliveries) -> DeliveredSummary:
    """Return the totals, and the first few certificates that need a successor or expire next."""
    known = deliveries.people
    left = sum(has_left(person, known) for person in known.by_id.values())
    urgent = [row for row in deliveries.rows if needs_successor(row)]
    others = [row for row in deliveries.rows if not needs_successor(row)]
    return DeliveredSummary(
        counts=count_states(deliveries.rows),
        people=len(known.by_id) - left,
        left=left,
        to_replace_count=len(urgent),
        to_replace=urgent[:_MAX_EXAMPLES],
        next_to_expire=others[:1],
        held_requests=list(_list_held_requests(known)),
    )


def _list_held_requests(known: People) -> Iterator[HeldRequestRow]:
    for person in sorted(known.by_id.values(), key=lambda person: person.id):
        for delivery in person.deliveries:
            if delivery.is_in_progress and not has_left(person, known):
                for request in delivery.held:
                    yield from request.describe(delivery.station, person.id, is_stolen=request.key_id in known.banned)


@dataclass(frozen=True)
class _Calendar:
    """The present time, and how long before their expiry each host's certificates are due."""

    now: datetime.datetime
    ahead_by_host: Mapping[str, datetime.timedelta]

    def evaluate(self, host: str, not_before: str, not_after: str) -> str:
        """Return the state of a certificate that is neither banned nor revoked."""
        start = times.parse(not_before)
        end = times.parse(not_after)
        ahead = self.ahead_by_host.get(host, due_dates.DEFAULT_AHEAD)
        if end <= self.now:
            return "expired"
        if due_dates.compute_overdue_time(start, end, ahead) <= self.now:
            return "overdue"
        return "due" if due_dates.compute_due_time(start, end, ahead) <= self.now else "valid"


def _describe_person(person: Person, known: People, calendar: _Calendar) -> Iterator[DeliveredRow]:
    for entry, (_delivery, key) in person.find_current().items():
        if entry not in person.entries:
            continue
        if key.key_id in known.banned:
            state = "banned"
        elif key.key_id in known.revoked:
            state = "revoked"
        else:
            state = calendar.evaluate(person.station, key.not_before, key.not_after)
        yield DeliveredRow(
            owner=person.id,
            host=person.station,
            playbook=PEOPLE,
            key_id=key.key_id,
            signs=key.signs,
            expires=key.not_after,
            state=state,
        )


def _drop_succeeded_by_people(exported: Iterable[ExportedCertificate], known: People) -> list[ExportedCertificate]:
    """Omit the certificates of owners to whom the playbook people has since delivered such a key."""
    served: set[tuple[str, bool]] = set()
    for person in known.by_id.values():
        names = (person.id, *person.former_owners, *person.addresses, *person.former_addresses)
        for _delivery, key in person.find_current().values():
            served.update((owner_spellings.normalize(name), key.signs) for name in names)
    return [item for item in exported if (owner_spellings.normalize(item.owner), item.signs) not in served]


def _describe_exports(
    vault: Vault, exported: Sequence[ExportedCertificate], calendar: _Calendar
) -> Iterator[DeliveredRow]:
    if not exported:
        return
    key_ids = [item.key_id for item in exported]
    banned = standing.find_banned(vault, key_ids)
    revoked = certificate_standing.find_revoked(vault, [item.leaf for item in exported])
    departed_keys = standing.find_departed_keys(vault, key_ids)
    departed_owners = standing.find_departed_owners(vault, [item.owner for item in exported])

    def rank(item: ExportedCertificate) -> tuple[str, bool, str]:
        is_usable = item.key_id not in banned and item.leaf not in revoked
        return item.not_before, is_usable, item.not_after

    latest = {item.series: item for item in sorted(exported, key=rank)}
    for item in latest.values():
        if item.key_id in departed_keys or owner_spellings.normalize(item.owner) in departed_owners:
            continue
        if item.key_id in banned:
            state = "banned"
        elif item.leaf in revoked:
            state = "revoked"
        else:
            state = calendar.evaluate(item.host, item.not_before, item.not_after)
        yield DeliveredRow(
            owner=item.owner,
            host=item.host,
            playbook=DELIVER,
            key_id=item.key_id,
            signs=item.signs,
            expires=item.not_after,
            state=state,
        )
