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

from ....module_utils._base.formats import times
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._protocol.archive_status import DeliveredRow, DeliveredSummary, HeldRequestRow
from ..._certificates import delivered_keys, due_dates, due_reasons
from ..._certificates.due_reasons import Check
from ..._certificates.key_facts import Criteria, InstalledCertificate, KeyFacts
from ..._state.ledger import (
    archive_defects,
    certificate_standing,
    certificates_in_use,
    exported_certificates,
    owner_spellings,
    people,
    standing,
)
from ..._state.ledger.entries import entry_issuers
from ..._state.ledger.exported_certificates import ExportedCertificate
from ..._state.ledger.key_evidence import Archives
from ..._state.ledger.people import People
from ..._state.ledger.person import DeliveredKey, Person
from ..._state.vault.contract import Vault

#: Most urgent first.
STATES = ("banned", "revoked", "expired", "overdue", "unrecoverable", "due", "valid")
PEOPLE = certificates_in_use.PEOPLE
DELIVER = certificates_in_use.DELIVER
_MAX_EXAMPLES = 3


@dataclass(frozen=True)
class Deliveries:
    """All people, the delivered certificates in the order of their expiry, and the IDs of those with a former CA's."""

    people: People
    rows: Sequence[DeliveredRow] = ()
    former_ca: Sequence[str] = ()
    in_use: Sequence[certificates_in_use.CertificateInUse] = ()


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
    former_ca = set()
    for person, key, facts in _list_current_keys(vault, known):
        state, failed = calendar.evaluate(person.station, facts)
        rows.append(_describe_key(person, key, state))
        if state == "valid" and Check.ISSUER_CHANGED in failed:
            former_ca.add(person.id)

    exported = exported_certificates.read(vault, archives, events, list_key_ids(known))
    rows += _describe_exports(vault, _drop_succeeded_by_people(exported, known), calendar)
    rows.sort(key=lambda row: (row["expires"], row["owner"]))
    usable = {row["key_id"] for row in rows if row["state"] not in ("banned", "revoked")}
    in_use = certificates_in_use.list_delivered(vault, known, [item for item in exported if item.key_id in usable])
    return Deliveries(known, rows, sorted(former_ca), in_use)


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
        former_ca=list(deliveries.former_ca),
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

    def evaluate(self, host: str, key: KeyFacts) -> tuple[str, set[Check]]:
        """Return the state of a delivered key, and the checks that it fails."""
        reasons = due_reasons.find(key, Criteria(self.now, self.ahead_by_host.get(host, due_dates.DEFAULT_AHEAD)))
        failed = {reason.check for reason in reasons}
        applies = {
            "banned": Check.BANNED in failed,
            "revoked": Check.REVOKED in failed or Check.CA_REVOKED in failed,
            "expired": key.certificate is not None and key.certificate.end <= self.now,
            "overdue": any(reason.is_overdue for reason in reasons),
            "unrecoverable": not failed.isdisjoint(due_reasons.UNRECOVERABLE),
            "due": Check.EXPIRY in failed,
            "valid": True,
        }
        return next(state for state in STATES if applies[state]), failed


def _list_current_keys(vault: Vault, known: People) -> Iterator[tuple[Person, DeliveredKey, KeyFacts]]:
    """Yield the current keys of the people who have not left."""
    by_station: dict[str, list[Person]] = {}
    for person in known.by_id.values():
        if not has_left(person, known):
            by_station.setdefault(person.station, []).append(person)

    issuers = entry_issuers.read(vault) if by_station else {}
    for station, present in by_station.items():
        facts = delivered_keys.read(vault, present, issuers.get(station, {}))
        for person in present:
            for entry, (delivery, key) in person.find_current().items():
                if entry in person.entries:
                    yield person, key, facts.describe(known, delivery, key)


def _describe_key(person: Person, key: DeliveredKey, state: str) -> DeliveredRow:
    return DeliveredRow(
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
    defects = archive_defects.find(vault, [item.key_id for item in latest.values() if not item.signs])
    for item in latest.values():
        if item.key_id in departed_keys or owner_spellings.normalize(item.owner) in departed_owners:
            continue
        certificate = InstalledCertificate(
            times.parse(item.not_before), times.parse(item.not_after), revocation=revoked.get(item.leaf)
        )
        facts = KeyFacts(
            is_banned=item.key_id in banned, archive_defect=defects.get(item.key_id), certificate=certificate
        )
        state, _failed = calendar.evaluate(item.host, facts)
        yield DeliveredRow(
            owner=item.owner,
            host=item.host,
            playbook=DELIVER,
            key_id=item.key_id,
            signs=item.signs,
            expires=item.not_after,
            state=state,
        )
