# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whose keys a host has: the host's owner note decides, and without one the key's archive records."""

from __future__ import annotations

from collections.abc import Set
from dataclasses import dataclass

from ..vault.contract import Vault
from . import records
from .entries import owner_notes


@dataclass(frozen=True)
class HeldOwners:
    """The owners for whom a host has one key.

    Attributes:
        names: The owner in the note, or those of the records, with the latest last. If the note names the host, the
            person who had the key before is listed too.
        hosts: That host, and those that have archived the key.
    """

    names: tuple[str, ...]
    hosts: frozenset[str]

    @property
    def last_person(self) -> str:
        """The latest owner that is not a host; empty if there is none."""
        return next((name for name in reversed(self.names) if name not in self.hosts), "")


def read(vault: Vault, host: str, key_ids: Set[str]) -> dict[str, HeldOwners]:
    """Return, by key ID, the owners of those keys of a host for which the vault knows any."""
    noted = owner_notes.read_owners(vault, host, key_ids)
    found = {key_id: HeldOwners((owner,), frozenset({host})) for key_id, owner in noted.items()}
    passed_to_host = [key_id for key_id, owner in noted.items() if owner == host]
    for key_id, person in owner_notes.read_last_people(vault, host, passed_to_host).items():
        found[key_id] = HeldOwners((person, host), frozenset({host}))
    for key_id, revisions in records.read_valid(vault, key_ids - noted.keys()).items():
        if revisions:
            names = tuple(revision.key_owner for revision in revisions)
            found[key_id] = HeldOwners(names, frozenset({host, *(revision.host for revision in revisions)}))
    return found
