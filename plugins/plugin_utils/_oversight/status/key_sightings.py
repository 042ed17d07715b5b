# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out what is last known about the presence of keys that have no recorded certificate.

A request does not record that it has found a key lost, and on a vault server the duty restorer cannot record anything
that it sees (observed_keys.py). But a request names the host and each key's destination, and a host recovers a key only
to that destination. So a request shows that a key is missing, and the event of its recovery that it is back.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass

from ....module_utils._base.errors import FormatError, RecoveryError
from ....module_utils._base.formats import paths
from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.statements import request_statement
from ....module_utils._pki.statements.event_statement import Event
from ....module_utils._pki.statements.request_statement import RecoveryRequest
from ..._state.ledger.entries.observed_keys import ObservedKey, ObservedKeys
from ..._state.vault import paging
from ..._state.vault.contract import Vault
from . import activity

_PAGE_SIZE = 200


@dataclass
class Sighting:
    """What is known about one key. Times are empty if there is none.

    Attributes:
        seen: When it was last known to be present.
        is_recovered: Only the event of a recovery shows that it is no longer missing.
        recovered: When it was last recovered.
        requested: When the last request for its location was created that has not been carried out.
    """

    seen: str = ""
    is_recovered: bool = False
    recovered: str = ""
    requested: str = ""

    @property
    def is_lost(self) -> bool:
        """Whether its recovery was requested, and it has not been seen or recovered since."""
        return bool(self.requested) and self.requested >= max(self.seen, self.recovered)

    def add_recovery(self, event: Event, observed: ObservedKey) -> None:
        """Add a recovery to the key's location. It is a sighting unless a later run has missed the key."""
        self.recovered = max(self.recovered, event.time)
        is_back = 0 < observed.missing_after < event.number
        if is_back or observed.seen:
            self.seen = max(self.seen, event.time)
            self.is_recovered |= is_back


def find(
    vault: Vault, keys_by_host: Mapping[str, ObservedKeys], events: Iterable[Event]
) -> dict[tuple[str, str], Sighting]:
    """Return the sighting of each key without a certificate, by its host and reference."""
    sightings = {}
    for host, keys in keys_by_host.items():
        for key, observed in keys.items():
            if observed.certificate is None:
                sightings[host, key] = Sighting(observed.seen)
    if not sightings:
        return sightings

    recoveries = _index_recoveries(events)
    for request_id, request in _read_requests(vault, {host for host, _key in sightings}):
        keys = keys_by_host[request.host]
        for key, key_id in _match_destinations(keys, request).items():
            sighting = sightings.get((request.host, key))
            if sighting is None:
                continue
            recovery = recoveries.get((request_id, request.host, key_id))
            if recovery:
                sighting.add_recovery(recovery, keys[key])
            else:
                sighting.requested = max(sighting.requested, request.created)
    return sightings


def find_recovered(vault: Vault, hosts: Collection[str], events: Iterable[Event]) -> dict[str, dict[str, str]]:
    """Return, by host and location, the ID of the key that was last recovered there."""
    recoveries = _index_recoveries(event for event in events if event.host in hosts)
    if not recoveries:
        return {}
    keys: dict[str, dict[str, str]] = {}
    for request_id, request in sorted(_read_requests(vault, hosts), key=lambda pair: pair[1].created):
        for key_id, destination in zip(request.key_ids, request.places):
            if destination and (request_id, request.host, key_id) in recoveries:
                keys.setdefault(request.host, {})[KeyLocation.parse(destination).normal_form] = key_id
    return keys


def _index_recoveries(events: Iterable[Event]) -> dict[tuple[str | None, str, str], Event]:
    """Return the last event of each recovery, by request ID, host and key ID."""
    recoveries = {}
    for event in events:
        if event.action == "recover" and event.outcome == "success":
            request_id = activity.find_subject(event)
            for key_id, _detail in event.keys:
                recoveries[request_id, event.host, key_id] = event
    return recoveries


def _read_requests(vault: Vault, hosts: Collection[str]) -> Iterator[tuple[str, RecoveryRequest]]:
    """Yield the verified requests of these hosts with their IDs, including expired ones."""
    for path, content in paging.read_each(vault, activity.walk_statement_paths(vault, paths.REQUESTS), _PAGE_SIZE):
        request_id = path.split("/", 1)[1]
        try:
            if RecoveryRequest.read_unverified(content).host in hosts:
                yield request_id, request_statement.verify(content, request_id)
        except FormatError, RecoveryError:
            continue  # activity.py reports it


def _match_destinations(keys: ObservedKeys, request: RecoveryRequest) -> dict[str, str]:
    """Return the ID of the key that a request is to put at each of these references, if any."""
    key_ids = {}
    for key_id, destination in zip(request.key_ids, request.places):
        if destination:
            key_ids[KeyLocation.parse(destination).normal_form] = key_id
    return {key: key_ids[destination] for key, destination in spellings.match(keys, key_ids).items()}
