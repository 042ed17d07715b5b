# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the archived keys that an unknown key has overwritten, from the order of a host's location notes.

A run that replaces or removes a key first notes that its location is free, and a rotation notes where the old key has
moved. So a key was overwritten if another key directly follows it at its location, and it is not noted again later.
A key that the host has had before or has recovered is not unknown: the operator has put it there. But a key that a
rotation has replaced returns with any older backup, so it counts as unknown.

The notes are claims, so the result is only reported.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base.locations import spellings
from ....module_utils._pki.statements.event_statement import Event
from ..vault.contract import Vault
from . import location_notes, replaced_keys


@dataclass(frozen=True)
class Overwrite:
    """The key ``new_id`` has taken the location of the archived key ``former_id``.

    Attributes:
        is_return: Whether the host has had ``new_id`` before.
    """

    location: str
    former_id: str
    new_id: str
    is_return: bool = False


def find(vault: Vault, found: Mapping[str, Mapping[str, str]]) -> dict[str, list[Overwrite]]:
    """Return, by host, the overwritten keys of some locations. This reads all location notes of these hosts.

    Args:
        found: By host and declared location, the ID of the key that is there now; empty if that is not known.
    """
    histories = location_notes.read_histories(vault, found)
    traced = {host: trace(histories[host], key_ids) for host, key_ids in found.items()}
    former_keys = [(host, overwrite.former_id) for host, overwrites in traced.items() for overwrite in overwrites]
    if not former_keys:
        return traced
    returned = [(host, key.new_id) for host, overwrites in traced.items() for key in overwrites if key.is_return]
    rotated = replaced_keys.read(vault, [*former_keys, *returned])

    def is_unexplained(host: str, overwrite: Overwrite) -> bool:
        is_unknown = not overwrite.is_return or rotated.includes(host, overwrite.new_id)
        return is_unknown and not rotated.includes(host, overwrite.former_id)

    return {host: [key for key in overwrites if is_unexplained(host, key)] for host, overwrites in traced.items()}


def trace(history: Sequence[tuple[str, str]], found: Mapping[str, str]) -> list[Overwrite]:
    """Return the overwritten keys of the locations in ``found``, whether or not their present keys are noted yet.

    Args:
        history: The location and key ID of each entry in a host's notes, oldest first.
    """
    noted_at = spellings.match(found, dict(history))
    present = [(noted, found[declared]) for declared, noted in noted_at.items() if found[declared]]

    key_ids: dict[str, str] = {}
    last_locations: dict[str, str] = {}
    overwrites: dict[str, tuple[str, str, bool]] = {}
    for location, key_id in [*history, *present]:
        former_id = key_ids.get(location, "")
        was_still_there = bool(former_id) and last_locations[former_id] == location
        if was_still_there and key_id not in ("", former_id):
            overwrites[former_id] = (location, key_id, key_id in last_locations)
        overwrites.pop(key_id, None)
        key_ids[location] = key_id
        last_locations[key_id] = location

    declared_as = {noted: declared for declared, noted in noted_at.items()}
    return [
        Overwrite(declared_as[location], former_id, new_id, is_return)
        for former_id, (location, new_id, is_return) in overwrites.items()
        if location in declared_as and former_id not in found.values()
    ]


def exclude_recoveries(overwrites: Iterable[Overwrite], host: str, events: Iterable[Event]) -> list[Overwrite]:
    """Return those of a host's overwrites whose new key the agents have not recovered to that host."""
    recovered_ids: set[str] = set()
    for event in events:
        if event.action == "recover" and event.outcome == "success" and event.host == host:
            recovered_ids.update(key_id for key_id, _detail in event.keys)
    return [overwrite for overwrite in overwrites if overwrite.new_id not in recovered_ids]


def give_up(vault: Vault, host: str, found: Mapping[str, str]) -> None:
    """Release the overwritten keys of these locations, so that they are no longer reported.

    Args:
        found: By declared location, the ID of the key that is there now.

    Raises:
        VaultForbidden: The credential may not write location notes.
    """
    overwrites = find(vault, {host: found})[host]
    for overwrite in overwrites:
        location_notes.record_release(vault, host, overwrite.location, overwrite.former_id)
