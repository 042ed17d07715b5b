# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Separate the keys that no item declares, so that the status advises no playbook that would skip them.

A host's variables are read only if one of its keys needs attention, is requested, or has services. The descriptions of
its items are read only if such a key has no item.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import NamedTuple

from ....module_utils._protocol.archive_status import RequestRow
from ..._ansible.managed_host import ListLocations
from ..._custody.approvals import stored_requests
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import holdings, key_managers, undeclared_keys
from ..._state.ledger.key_managers import Manager
from ..._state.vault.contract import Vault


class ManagedKey(NamedTuple):
    """A key's location, and who manages it."""

    location: str
    manager: Manager


class InventoryItems:
    """The key locations that the inventory declares. A key counts as declared if its host's items are unknown."""

    def __init__(
        self,
        list_locations: ListLocations = lambda _host: None,
        list_unchecked: Callable[[str], Collection[str]] = lambda _host: (),
    ) -> None:
        """Prepare to read each host's items once."""
        self._list_locations = functools.cache(list_locations)
        self._list_unchecked = functools.cache(list_unchecked)

    def declares(self, host: str, location: str) -> bool:
        """Return whether an item of the host covers this location."""
        declared = self._list_locations(host)
        return declared is None or undeclared_keys.is_declared(location, declared)

    def select_with_own_item(self, vault: Vault, host: str, key_ids: Mapping[str, str]) -> dict[str, str]:
        """Return those key IDs, by location, whose location an item of the inventory or of a play names.

        A pattern that matches it does not count.
        """
        named = [coverage for coverage in self._list_locations(host) or () if isinstance(coverage, str)]
        of_inventory = {key: key_id for key, key_id in key_ids.items() if undeclared_keys.is_declared(key, named)}
        others = {key: key_id for key, key_id in key_ids.items() if not self.declares(host, key)}
        return of_inventory | select_keys_of_plays(vault, host, others)

    def is_unchecked(self, host: str, location: str) -> bool:
        """Return whether the item of this location is a TLS key that has services and no ``verify``."""
        return undeclared_keys.is_declared(location, self._list_unchecked(host))

    def find_managers(self, vault: Vault, keys: Collection[tuple[str, str]]) -> list[ManagedKey]:
        """Return who manages each of these keys, which are given by host and location."""
        hosts = {host for host, location in keys if not self.declares(host, location)}
        by_host = (
            key_managers.read_all(vault, {host: self._list_locations(host) or () for host in hosts}) if hosts else {}
        )
        found = []
        for host, location in keys:
            manager = Manager(host, location) if self.declares(host, location) else by_host[host].find(location)
            found.append(ManagedKey(location, manager))
        return found

    def find_requests_without_item(self, vault: Vault, requests: Iterable[RequestRow]) -> dict[str, list[ManagedKey]]:
        """Return, by ID, all keys of each recovery request that restores a key without an item."""
        found = {}
        for request in requests:
            if not request["possible"]:  # the status recommends no step for it
                continue
            locations = _read_destinations(vault, request)
            keys = self.find_managers(vault, [(request["host"], location) for location in locations])
            if not all(key.manager.is_item for key in keys):
                found[request["id"]] = keys
        return found

    def find_unrecoverable(self, vault: Vault, survey: Survey, hosts: Collection[str]) -> dict[str, ManagedKey]:
        """Return, by key ID, each undeclared key that cannot be recovered."""
        keys = [assessed.key for assessed in survey.keys.values() if assessed.needs_attention]
        holders = {key.new_host or key.revisions[-1].host for key in keys if key.revisions}.intersection(hosts)
        found = self.find_archived(vault, holders, {key.key_id for key in keys})
        return {key_id: key for (_host, key_id), key in found.items()}

    def find_archived(
        self, vault: Vault, hosts: Collection[str], key_ids: Collection[str]
    ) -> dict[tuple[str, str], ManagedKey]:
        """Return, by host and key ID, those of the archived keys that these hosts have without an item."""
        if not hosts:
            return {}
        locations = {}
        for host, expected in holdings.find_archived_keys(vault, hosts).items():
            declared = self._list_locations(host)
            if declared is None:
                continue
            for key in undeclared_keys.select(declared, expected, {}):
                locations.update({(host, key_id): key.location for key_id in key.archived_ids if key_id in key_ids})
        keys = self.find_managers(vault, [(host, location) for (host, _key_id), location in locations.items()])
        return dict(zip(locations, keys))


def select_keys_of_plays(vault: Vault, host: str, key_ids: Mapping[str, str]) -> dict[str, str]:
    """Return those key IDs, by location, whose location an item of a team's play names, and not with a pattern."""
    if not key_ids:
        return {}
    managers = key_managers.read(vault, host, ())
    selected = {}
    for location, key_id in key_ids.items():
        manager = managers.find(location)
        if manager.is_play and manager.description and manager.description.coverage == location:
            selected[location] = key_id
    return selected


def _read_destinations(vault: Vault, request: RequestRow) -> list[str]:
    """Return where a request restores its keys. A key without a destination returns to its location on the host."""
    destinations = stored_requests.read_destinations(vault, request["id"])
    locations = [location for location in destinations.values() if location]
    if len(locations) < len(destinations):
        expected = holdings.find_archived_keys(vault, [request["host"]]).get(request["host"], {})
        locations += [location for location, key_id in expected.items() if destinations.get(key_id) == ""]
    return locations
