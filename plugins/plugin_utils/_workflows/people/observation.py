# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what a plan needs from the station and the vault. Only the keys of people who have work are searched."""

from __future__ import annotations

import contextlib
import datetime
from collections.abc import Mapping, Sequence
from dataclasses import replace

from ....module_utils._base import messages
from ....module_utils._base.errors import StateError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.names import join_first
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import _people_keys as protocol
from ..._ansible import run_files
from ..._ansible.host_reply import explain_malformed_reply
from ..._ansible.managed_host import ManagedHost
from ..._state.ledger import holders, location_notes, standing
from ..._state.ledger import people as ledger_people
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.people import Concerned, Owner, People
from ..._state.ledger.person import FOR_DEVICES, Cause, Order
from ..._state.vault.contract import Vault
from ..incidents.owner_keys import KnownKeys
from . import (
    delivery_plans,
    file_names,
    forgotten_keys,
    key_entries,
    orders,
    own_keys,
)
from .archived_keys import ArchivedKeys
from .plan_inputs import Observed, Wanted
from .staff_list import Row

_STATION_FIELDS = {
    "time": str,
    "directory": str,
    "work_directory": str,
    "work": dict,
    "waiting": list,
    "directory_aliases": dict,
    "certificates": dict,
    "refusals": dict,
    "delivered": dict,
    "receipts": dict,
    "tables": dict,
}
_ALIAS_FIELDS = {protocol.FILES: list, protocol.PAGES: list}
_WORK_FIELDS = {"keys": dict, "digest": str, "is_released": bool}
_MAX_NAMED_PEOPLE = 10


class PeopleNotes:
    """The people's notes that a station's run has read.

    Every task lists the notes afresh, and reads only those that are new. They contain no secret.
    """

    def __init__(self, vault: Vault, station: str, is_first: bool) -> None:
        self._vault = vault
        self._name = f"notes of people for {station} in {vault.address}"
        self._contents: dict[str, bytes] = {}
        if vault.is_remote and not is_first:
            kept = run_files.read(self._name) or {}
            self._contents = {path: canonical.decode_base64(text) for path, text in kept.items()}

    def read_people(self, listed_ids: Sequence[str]) -> People:
        """Return the present state of all people."""
        return ledger_people.read(self._vault, listed_ids, self._contents)

    def keep(self) -> None:
        """Hand the notes to the run's next task, unless the vault is a file anyway."""
        if not self._vault.is_remote:
            return
        with contextlib.suppress(StateError):  # that task then reads them again, and a revocation still goes ahead
            run_files.write(self._name, {path: canonical.encode_base64(note) for path, note in self._contents.items()})


def observe(
    host: ManagedHost,
    now: datetime.datetime,
    inspected: protocol.Station | None,
    people: People,
    wanted: Wanted,
) -> Observed:
    """Return what the vault and the station have. ``inspected`` is None if the station has not answered."""
    station = inspected or _build_empty_station()
    expected = location_notes.find_expected(host.required_vault, host.name) if inspected else {}
    return Observed(
        now,
        host.name,
        station,
        people,
        host.all_names,
        _find_other_stations(host, people),
        expected,
        _find_origins(host, station, expected),
        forgotten_keys=forgotten_keys.find(host.required_vault, station, people, wanted.staff.rows),
        is_station_known=inspected is not None,
        unknown_stations=_find_unknown_stations(host, people),
    )


def inspect_station(host: ManagedHost, people: People) -> protocol.Station:
    """Return the station's validated report of its files."""
    request = protocol.InspectRequest(waiting=[], inherited=[])
    for person in people.by_id.values():
        for delivery in person.deliveries:
            if delivery.is_in_progress:
                continue
            paths = [path for path in delivery.waiting if file_names.is_named_for(person, path)]
            if delivery.station == host.name:
                request["waiting"] += paths
            elif delivery.station not in host.all_names:
                request["inherited"] += paths
    station = host.connection.call(protocol.INSPECT, request).relay
    with explain_malformed_reply("its files"):
        canonical.check_fields(station, _STATION_FIELDS, "the reply")
        times.parse(station["time"])
        canonical.check_fields(station["directory_aliases"], _ALIAS_FIELDS, "the aliases of its directories")
        for work in station["work"].values():
            canonical.check_fields(work, _WORK_FIELDS, "a working directory")
            for key_id in filter(None, work["keys"].values()):
                canonical.check_digest(str(key_id))
        canonical.check_fields(station["delivered"], dict.fromkeys(station["delivered"], str), "the delivered keys")
        for key_id in station["delivered"]:
            canonical.check_digest(key_id)
    return station


def _build_empty_station() -> protocol.Station:
    now = times.format_time(times.now())
    return protocol.Station(
        time=now,
        directory="",
        work_directory="",
        work={},
        waiting=[],
        directory_aliases={},
        certificates={},
        refusals={},
        delivered={},
        receipts={},
        tables={},
    )


def add_earlier_keys(host: ManagedHost, observed: Observed, wanted: Wanted) -> Observed:
    """Add, for each person who has lost a device, the keys that their note does not account for.

    A repeated order gets those that it has missed, because a former owner was named, or a vault merged, only later.
    """
    rows = {row.normalized_id: row for row in wanted.staff.rows}
    everyone = observed.people.by_id
    affected: dict[str, Owner] = {}
    repeated: dict[str, Order | None] = {}
    for person_id, kind in wanted.orders.items():
        if kind is not Cause.LOST_DEVICE:
            continue
        person = delivery_plans.observe(everyone[person_id], observed) if person_id in everyone else None
        affected[person_id] = rows.get(person_id) or everyone[person_id]
        repeated[person_id] = orders.find_repeated(person, kind, wanted.reason, observed.now) if person else None
    if not affected:
        return observed

    known = KnownKeys(host.required_vault, host.all_names, Concerned(list(affected.values()), everyone))
    earlier = {}
    for person_id, owner in affected.items():
        order = repeated[person_id]
        earlier[person_id] = own_keys.select_earlier(
            known, host.required_vault, owner, order.created if order else None
        )
    return replace(observed, earlier_keys=earlier)


def _find_origins(
    host: ManagedHost, station: protocol.Station, expected: Mapping[str, str]
) -> dict[str, set[tuple[str, str]]]:
    """Return where each key was proven that is in a working directory, or is expected in one."""
    key_ids = {key_id for location, key_id in expected.items() if location.startswith(station["work_directory"])}
    for work in station["work"].values():
        key_ids.update(filter(None, work["keys"].values()))
    return holders.find_origins(KeyEvidence(host.required_vault, key_ids))


def _find_other_stations(host: ManagedHost, people: People) -> set[str]:
    stations = {person.station for person in people.by_id.values()}
    for person in people.by_id.values():
        stations.update(delivery.station for delivery in person.deliveries)
    others = stations.intersection(host.all_names) - {host.name}
    return others - standing.find_out_of_service(host.required_vault, others)


def _find_unknown_stations(host: ManagedHost, people: People) -> set[str]:
    absent = {person.station for person in people.by_id.values()}.difference(host.all_names, [host.name, ""])
    return absent - standing.find_out_of_service(host.required_vault, absent) if absent else set()


def add_archived_keys(
    host: ManagedHost, observed: Observed, wanted: Wanted, entries: Sequence[key_entries.KeyEntry]
) -> Observed:
    """Add the keys that new and changed rows already have. Valid ones count as current for these ``entries``.

    For these rows, and for people who get a new device, report the keys that only have their address.
    """
    rows = wanted.staff.rows
    rows_to_compare = []
    new_rows = []
    for row in rows:
        person = observed.people.by_id.get(row.normalized_id)
        is_known = person and (person.addresses, person.former_owners) == (row.addresses, row.former_owners)
        if not is_known:
            new_rows.append(row)
        if not is_known or wanted.orders.get(row.normalized_id) in FOR_DEVICES:
            rows_to_compare.append(row)
    if not rows_to_compare:
        return observed

    concerned = Concerned(rows_to_compare, observed.people.by_id)
    archived = ArchivedKeys(
        host.required_vault, concerned, {*observed.people.by_id, *(row.normalized_id for row in rows)}
    )
    _report_other_owners(archived, rows_to_compare, wanted)
    if not new_rows:
        return observed

    adoptable = {}
    if entries:
        adoptable = {row.normalized_id: archived.find_adoptable(row, entries, observed.now) for row in new_rows}
    return replace(observed, owners_with_keys=archived.owners, adoptable=adoptable)


def _report_other_owners(archived: ArchivedKeys, rows: Sequence[Row], wanted: Wanted) -> None:
    """Report the keys with the addresses of these rows that are archived for other owners."""
    matches = []
    for row in rows:
        owners = ", ".join(archived.list_other_owners(row))
        if owners and wanted.orders.get(row.normalized_id) in FOR_DEVICES:
            cause = f"{row.id}: the order leaves out keys with their address, because these are archived for {owners}"
            text = "If that owner is the same person, add it to their former_owners"
            remedy = offer(text, "add_former_owner", person=row.id) + (
                ", and repeat the order. If the old keys are already delivered, order keyops_people_add_device too"
            )
            messages.report(Message("order-omits-other-owners", cause, remedy, place=row.id))
        elif owners:
            matches.append(f"{row.id} ({owners})")
    if matches:
        cause = (
            "keys with the addresses of these people are archived for other owners, and stay with those: "
            f"{join_first(matches, _MAX_NAMED_PEOPLE)}"
        )
        messages.report(Message("keys-of-other-owners", cause))
