# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether a rotation on a host has replaced a key. The answer is that host's claim.

Only the names of the notes are used, so a damaged one counts too. holdings.py has their contents.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass

from ....module_utils._base.formats import paths
from ....module_utils._base.locations.location import KeyLocation
from ..vault import paging
from ..vault.contract import Vault
from .entries import key_notes


@dataclass(frozen=True)
class ReplacedKeys:
    """The replacements that were looked up. The default has none."""

    _note_paths: frozenset[str] = frozenset()

    def includes(self, host: str, key_id: str) -> bool:
        """Return whether a rotation on this host has replaced the key."""
        return bool(self._note_paths) and key_notes.build_replacement_path(key_id, host) in self._note_paths


def read(vault: Vault, keys: Iterable[tuple[str, str]]) -> ReplacedKeys:
    """Look up these pairs of host and key ID."""
    note_paths = [key_notes.build_replacement_path(key_id, host) for host, key_id in keys]
    return ReplacedKeys(frozenset(vault.exists(note_paths)))


def read_all(vault: Vault) -> ReplacedKeys:
    """Look up all keys of all hosts. The credential must be allowed to list them, as the auditor's is."""
    return ReplacedKeys(frozenset(paging.walk_paths(vault, paths.REPLACED_KEYS)))


def find_reappeared(vault: Vault, host: str, keys: Mapping[str, str]) -> dict[str, str]:
    """Return, by key ID, the location of each replaced key that is not where a rotation keeps it.

    Args:
        keys: The IDs of the host's keys, by location.
    """
    locations = {}
    for location, key_id in keys.items():
        if not KeyLocation.parse(location).is_named_after(key_id):
            locations[key_id] = location
    replaced = read(vault, [(host, key_id) for key_id in locations])
    return {key_id: locations[key_id] for key_id in sorted(locations) if replaced.includes(host, key_id)}
