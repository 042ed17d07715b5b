# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Separate the keys that no item declares, so that the status advises no playbook that would skip them.

A host's variables are read only if one of its keys needs attention, is requested, or has services.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Collection, Iterable

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol.archive_status import RequestRow
from ..._ansible.managed_host import ListLocations
from ..._custody.approvals import stored_requests
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import holdings, undeclared_keys
from ..._state.vault.contract import Vault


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

    def is_unchecked(self, host: str, location: str) -> bool:
        """Return whether the item of this location is a TLS key that has services and no ``verify``."""
        return undeclared_keys.is_declared(location, self._list_unchecked(host))

    def find_requests_without_item(self, vault: Vault, requests: Iterable[RequestRow]) -> set[str]:
        """Return the IDs of the recovery requests that restore a key to a file that has no item."""
        request_ids = set()
        for request in requests:
            if not request["possible"]:  # the status recommends no step for it
                continue
            files = [location for location in _read_destinations(vault, request) if KeyLocation.parse(location).file]
            if not all(self.declares(request["host"], location) for location in files):
                request_ids.add(request["id"])
        return request_ids

    def find_unrecoverable(self, vault: Vault, survey: Survey, hosts: Collection[str]) -> dict[str, tuple[str, str]]:
        """Return, by key ID, the host and location of each undeclared key that cannot be recovered."""
        keys = [assessed.key for assessed in survey.keys.values() if assessed.needs_attention]
        holders = {key.new_host or key.revisions[-1].host for key in keys if key.revisions}.intersection(hosts)
        if not holders:
            return {}
        key_ids = {key.key_id for key in keys}
        found = {}
        for host, expected in holdings.find_archived_keys(vault, holders).items():
            declared = self._list_locations(host)
            if declared is None:
                continue
            for key in undeclared_keys.select(declared, expected, {}):
                found.update(dict.fromkeys(key_ids.intersection(key.archived_ids), (host, key.location)))
        return found


def _read_destinations(vault: Vault, request: RequestRow) -> list[str]:
    """Return where a request restores its keys. A key without a destination returns to its location on the host."""
    destinations = stored_requests.read_destinations(vault, request["id"])
    locations = [location for location in destinations.values() if location]
    if len(locations) < len(destinations):
        expected = holdings.find_archived_keys(vault, [request["host"]]).get(request["host"], {})
        locations += [location for location, key_id in expected.items() if destinations.get(key_id) == ""]
    return locations
