# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List where hosts may still have the keys of an owner who leaves, from the vault alone.

Removing an item's key leaves its predecessors and its successor, and a recovered copy has no item at all. Copies that
this collection has not made are unknown here; the audit finds them.
"""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import dataclass

from ....module_utils._base.locations.location import KeyLocation
from ..._state.ledger.entries.owner_notes import SUCCESSOR_SUFFIX, Ownership
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault
from .owner_keys import KnownKeys


@dataclass(frozen=True, order=True)
class Copy:
    """A key on a host. The location of a recovered copy is unknown, and therefore empty."""

    host: str
    location: str
    key_id: str

    def describe(self) -> str:
        """Return its line in a report."""
        location = self.location or " wherever it was recovered to"
        return f"{self.host}:{location} (key {self.key_id})"


def find(vault: Vault, known: KnownKeys, key_ids: Collection[str], hosts: Collection[str]) -> list[Copy]:
    """Return each copy of these keys on these hosts that no run is known to have removed."""
    if not key_ids:
        return []
    movements = known.movements
    copies: set[Copy] = set()
    for host in hosts:
        copies.update(Copy(host, "", key_id) for key_id in movements[host].recovered_copies.keys() & key_ids)

    for host, expected in known.expected.items():
        for location, key_id in expected.items():
            if key_id in key_ids:
                copies.add(Copy(host, location, key_id))

    for (host, key_id), location in _locate_unarchived(vault, known, key_ids).items():
        if host in hosts and key_id not in movements[host].erased:
            copies.add(Copy(host, location, key_id))
    return sorted(copies)


def _locate_unarchived(vault: Vault, known: KnownKeys, key_ids: Collection[str]) -> dict[tuple[str, str], str]:
    """Return, by host and key ID, the last known location of each key that has no archive and so no location note."""
    unarchived = set(key_ids) - known.archived
    locations = {}
    for key_id in known.list_unreplaced() & unarchived:
        statement = known.latest[key_id]
        locations[statement.host, key_id] = _locate_statement(statement)

    rotations = KeyEvidence(vault, unarchived).replacements
    for rotation in rotations:
        if (rotation.host, rotation.successor) in locations:
            locations[rotation.host, rotation.successor] = rotation.location
    for rotation in rotations:
        predecessor = KeyLocation.parse(rotation.location).locate_predecessor(rotation.key_id)
        locations[rotation.host, rotation.key_id] = predecessor
    return locations


def _locate_statement(statement: Ownership) -> str:
    """Return a key's location. An owner note appends a successor's suffix to a whole URI, and not to its label."""
    location = statement.location.removesuffix(SUCCESSOR_SUFFIX)
    if location == statement.location:
        return location
    return KeyLocation.parse(location).locate_successor()
