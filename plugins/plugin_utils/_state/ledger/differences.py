# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare what was found at the declared key locations of hosts with what the vault records there.

The audit passes what it has just seen, and the status what runs last saw. A location that was not inspected, or at
which no key was ever in service, is not listed. All inputs are claims, so a difference is only reported.
"""

from __future__ import annotations

import enum
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats import age_locations
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.statements.event_statement import Event
from ..vault.contract import Vault
from . import holdings, key_movements, location_notes, standing
from .entries import observed_keys

#: Key IDs by host and location.
FleetKeys = Mapping[str, Mapping[str, str]]
#: The valid revisions of archive records, by key ID.
Archives = Mapping[str, Sequence[Record]]


class Cause(enum.Enum):
    """Why a location lacks its key. The values appear in the status."""

    MISSING = "missing"
    #: A key that a rotation has replaced is back there.
    DISPLACED = "displaced"
    #: A host that has left the inventory had the key at this location, for the same owner.
    HOST_REPLACED = "host_replaced"


@dataclass(frozen=True)
class Difference:
    """A recorded key that its location lacks. ``is_noted`` means that a recovery request finds it by its location."""

    cause: Cause
    host: str
    location: str
    key_id: str
    is_noted: bool = False
    former_host: str = ""


@dataclass(frozen=True)
class Presence:
    """What was found at the declared locations of one host.

    Attributes:
        found: The key IDs, by location; empty for an unreadable key.
        absent: The locations without a key.
        identity_files: The age identity files that exist, each with the IDs of the keys that count as present.
    """

    found: Mapping[str, str]
    absent: Sequence[str]
    identity_files: Mapping[str, Collection[str]] = field(default_factory=dict)


def select_lost(vault: Vault | None, missing: Mapping[str, str]) -> dict[str, str]:
    """Return those of the missing keys, by location, that are lost. A banned key is not: it must leave its host."""
    if not missing:
        return {}
    banned = standing.find_banned(vault, missing.values())
    return {location: key_id for location, key_id in missing.items() if key_id not in banned}


def find_lost(vault: Vault, host: str, found: Mapping[str, str | None]) -> dict[str, str]:
    """Return, by location, the IDs of the keys that a host lacks at these locations, whose items have no certificate.

    A key without an archive is only lost if its location is empty.

    Args:
        found: By location, the ID of the key that is there, or None.
    """
    if not found:
        return {}
    expected = _select(location_notes.find_expected(vault, host), found)
    missing = {location: key_id for location, key_id in expected.items() if key_id != found[location]}
    empty = [location for location, key_id in found.items() if not key_id and location not in expected]
    if empty:
        last_seen = _select(holdings.find_token_keys(vault, host).current, empty)
        last_seen.update(holdings.find_last_file_keys(vault, host, empty))
        missing.update({location: key_id for location, key_id in last_seen.items() if key_id})
    return select_lost(vault, missing)


def list_last_found(keys: observed_keys.ObservedKeys) -> dict[str, str]:
    """Return the IDs of the keys that runs last found at the locations that have had a certificate."""
    uncertified = {location: key.seen_key for location, key in keys.items() if key.seen_key}
    return uncertified | observed_keys.list_certified(keys)


def compare(
    vault: Vault, present: Mapping[str, Presence], archived: FleetKeys, recovered: FleetKeys
) -> list[Difference]:
    """Return the keys that are missing or displaced.

    Args:
        archived: The archived keys that are expected on the hosts.
        recovered: The keys that recoveries have installed. They are expected even before they are archived from there.
    """
    observed = observed_keys.read_all(vault, present)
    differences: list[Difference] = []
    unnoted = {}
    for host, presence in present.items():
        declared = [*presence.found, *presence.absent]
        expected = archived.get(host, {})
        missing = find_missing_archived(presence, expected)
        lost = select_lost(vault, missing)
        differences += [Difference(Cause.MISSING, host, key, key_id, is_noted=True) for key, key_id in lost.items()]

        recorded = _select(observed_keys.list_last_certified(observed[host]), declared) | _select(expected, declared)
        differences += _find_displaced(vault, host, presence, recorded)
        recorded = _select(recovered.get(host, {}), declared) | recorded
        reported = {location_notes.normalize(age_locations.get_file(key)) for key in missing}
        remaining = [key for key in presence.absent if location_notes.normalize(key) not in reported]
        if remaining:
            unnoted[host] = {key: recorded.get(key, "") for key in remaining}
    return differences + _find_missing_unnoted(vault, unnoted, recovered)


def find_missing_archived(presence: Presence, expected: Mapping[str, str]) -> dict[str, str]:
    """Return, by location, those of a host's expected archived keys that are absent."""
    noted = _select(expected, [*presence.absent, *presence.found])
    missing = {location: noted[location] for location in presence.absent if location in noted}
    missing.update(age_locations.select(expected, set(map(location_notes.normalize, presence.absent))))
    for path, key_ids in presence.identity_files.items():
        identities = age_locations.select(expected, {location_notes.normalize(path)})
        missing.update({location: key_id for location, key_id in identities.items() if key_id not in key_ids})
    return missing


def _find_displaced(vault: Vault, host: str, presence: Presence, recorded: Mapping[str, str]) -> Iterator[Difference]:
    found_ids = set(presence.found.values())
    for location, key_id in presence.found.items():
        recorded_id = recorded.get(location, key_id)
        if not key_id or recorded_id in found_ids or location in presence.identity_files:
            continue
        if holdings.follow_rotations(vault, host, key_id) == recorded_id and select_lost(
            vault, {location: recorded_id}
        ):
            yield Difference(Cause.DISPLACED, host, location, recorded_id)


def _find_missing_unnoted(vault: Vault, absent: FleetKeys, recovered: FleetKeys) -> list[Difference]:
    """Return the keys that were in service at empty locations, and were not given up. An unknown ID is empty."""
    hosts = absent.keys() - standing.find_out_of_service(vault, absent)
    registered = holdings.find_registered_keys(vault, {host for host in hosts if not all(absent[host].values())})
    missing = []
    for host in sorted(hosts):
        known = _select(registered.get(host, {}), absent[host])
        known.update(holdings.find_last_file_keys(vault, host, absent[host]))
        known.update({location: key_id for location, key_id in absent[host].items() if key_id})
        if any(KeyLocation.parse(location).file is None for location in absent[host]):
            known.update(_select(holdings.find_token_keys(vault, host).current, absent[host]))
        missing += [Difference(Cause.MISSING, host, location, key_id) for location, key_id in known.items() if key_id]
    if not missing:
        return []

    removed = location_notes.find_removed_keys(vault)  # a delivery removes its keys too
    departed = standing.find_departed_keys(vault, [key.key_id for key in missing])
    removed -= _find_returned(vault, [key for key in missing if (key.host, key.key_id) in removed], recovered)
    return [key for key in missing if (key.host, key.key_id) not in removed and key.key_id not in departed]


def _find_returned(vault: Vault, keys: Sequence[Difference], recovered: FleetKeys) -> set[tuple[str, str]]:
    """Return the host and ID of each of these keys that was recovered to its location, and not removed since."""
    candidates = set()
    for key in keys:
        if key.key_id in _select(recovered.get(key.host, {}), [key.location]).values():
            candidates.add((key.host, key.key_id))
    if not candidates:
        return set()
    movements = key_movements.read(vault, {host for host, _key_id in candidates}).hosts
    return {(host, key_id) for host, key_id in candidates if key_id not in movements[host].removed}


def find_replaced_hosts(
    vault: Vault, hosts: Collection[str], archives: Archives, events: Iterable[Event]
) -> list[Difference]:
    """Return the keys of former hosts in whose place one of the inventory's ``hosts`` has archived another key.

    A difference ends when that host recovers the key, any host archives it, or the former host is retired.
    """
    former_hosts = index_former_hosts((record for revisions in archives.values() for record in revisions), hosts)
    if not former_hosts:
        return []
    left = LeftKeys(holdings.find_archived_keys(vault, set().union(*former_hosts.values())), archives)
    current = holdings.find_archived_keys(vault, hosts)
    held_ids = {key_id for keys in current.values() for key_id in keys.values()}
    recovered: set[tuple[str, str]] = set()
    for event in events:
        if event.action == "recover" and event.outcome == "success":
            recovered.update((event.host, key_id) for key_id, _detail in event.keys)

    differences = []
    for host, keys in sorted(current.items()):
        for location, key_id in keys.items():
            own = [record for record in archives.get(key_id, ()) if record.host == host]
            if own:
                differences += left.match(host, location, own[-1].key_owner, own[0].created)
    settled = held_ids | {found.key_id for found in differences if (found.host, found.key_id) in recovered}
    return list({found.key_id: found for found in differences if found.key_id not in settled}.values())


def index_former_hosts(records: Iterable[Record], hosts: Collection[str]) -> dict[str, set[str]]:
    """Return, by key owner, the hosts that have archived a key and are not among ``hosts``."""
    current = {*hosts, "localhost"}
    former: dict[str, set[str]] = {}
    for record in records:
        if record.host not in current:
            former.setdefault(record.key_owner, set()).add(record.host)
    return former


class LeftKeys:
    """The archived keys that are still expected on hosts which have left the inventory."""

    def __init__(self, expected: FleetKeys, archives: Archives) -> None:
        """Index the keys by owner and location."""
        self._keys: dict[tuple[str, str], list[Record]] = {}
        for host, keys in sorted(expected.items()):
            for location, key_id in keys.items():
                own = [record for record in archives.get(key_id, ()) if record.host == host]
                if own:
                    self._keys.setdefault((own[-1].key_owner, _identify(location)), []).append(own[0])

    def match(self, host: str, location: str, owner: str, archived_at: str) -> list[Difference]:
        """Return the earlier keys of the same owner and location as a key of ``host``."""
        file = age_locations.get_file(location)
        return [
            Difference(Cause.HOST_REPLACED, host, file, record.key_id, former_host=record.host)
            for record in self._keys.get((owner, _identify(location)), ())
            if record.created <= archived_at
        ]


def _identify(location: str) -> str:
    return KeyLocation.parse(location_notes.normalize(age_locations.get_file(location))).identity


def _select(key_ids: Mapping[str, str], declared: Iterable[str]) -> dict[str, str]:
    """Return the key IDs of the declared locations, from those by stored location."""
    return {location: key_ids[stored] for location, stored in spellings.match(declared, key_ids).items()}
