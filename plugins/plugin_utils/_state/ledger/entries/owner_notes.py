# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note in the vault who owns each certified key, because the signing register does not say so.

A departure can then find a signing key whose item has left the inventory. A key that belongs to its host, which is the
default, needs no note until it has had another owner. The key ID is the host's claim: ownerships.py checks its proof.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import partial

from .....module_utils._base.formats import paths
from .....module_utils._base.locations.location import build_successor_name
from ...vault import numbered
from ...vault.contract import Vault
from .. import standing
from . import notes

#: Appended to a location for a key that a rotation has generated for it. In these notes, it follows a whole URI too.
SUCCESSOR_SUFFIX = build_successor_name("")
_FORMAT = "keyops-key-owner/1"
_MEMBERS = ("key_id", "host", "key", "key_owner")


@dataclass(frozen=True)
class Ownership:
    """A statement that a key at a location of a host belongs to an owner; ``created`` is its time."""

    key_id: str
    host: str
    location: str
    owner: str
    created: str = ""


def record(vault: Vault, host: str, locations: Mapping[str, str], owners: Mapping[str, str]) -> None:
    """Note the owners that are new or have changed. ``locations`` is by key ID, and ``owners`` by location."""
    add(vault, host, find_changes(vault, host, locations, owners))


def add(vault: Vault, host: str, ownerships: Iterable[Ownership]) -> None:
    """Note the owners of keys on a host."""
    changes = {ownership.key_id: partial(_encode, ownership) for ownership in ownerships}
    if changes:
        numbered.add(vault, partial(_build_path, host), changes)


def find_changes(
    vault: Vault, host: str, locations: Mapping[str, str], owners: Mapping[str, str]
) -> dict[Ownership, str]:
    """Return the statements that ``record`` would note, each with the key's owner so far.

    The key of a person who has left gets no other owner.
    """
    current = {}
    for key_id, location in locations.items():
        owner = owners.get(location) or owners.get(location.removesuffix(SUCCESSOR_SUFFIX))
        if owner:
            current[key_id] = Ownership(key_id, host, location, owner)
    if not current:
        return {}

    latest = numbered.read_last(vault, partial(_build_path, host), current)
    changes = {}
    for key_id, ownership in current.items():
        note = notes.load(latest.get(key_id, b""), _FORMAT, _MEMBERS)
        known_owner = note["key_owner"] if note else host
        if ownership.owner != known_owner:
            changes[key_id] = known_owner
    if not changes:
        return {}
    for key_id in standing.find_departed_keys(vault, changes):
        del changes[key_id]
    return {current[key_id]: known_owner for key_id, known_owner in changes.items()}


def read_owners(vault: Vault, host: str, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the owner that a host has last named for each of these keys, if any."""
    owners = {}
    for key_id, content in numbered.read_last(vault, partial(_build_path, host), key_ids).items():
        note = notes.load(content, _FORMAT, _MEMBERS)
        if note:
            owners[key_id] = note["key_owner"]
    return owners


def read_last_people(vault: Vault, host: str, key_ids: Iterable[str]) -> dict[str, str]:
    """Return the last owner other than itself that a host has named for each of these keys, if any."""
    people = {}
    for key_id, contents in numbered.read(vault, partial(_build_path, host), key_ids).items():
        for content in contents:
            note = notes.load(content, _FORMAT, _MEMBERS)
            if note and note["key_owner"] != host:
                people[key_id] = note["key_owner"]
    return people


def read_all(vault: Vault, skipped: Iterable[str] = ()) -> Iterable[Ownership]:
    """Yield the notes of all keys but the ``skipped`` ones. Those of a key on one host come oldest first."""
    for note in notes.read(vault, notes.walk_key_paths(vault, paths.KEY_OWNERS, skipped), _FORMAT, _MEMBERS):
        yield Ownership(note["key_id"], note["host"], note["key"], note["key_owner"], note["created"])


def _encode(ownership: Ownership, _number: int) -> bytes:
    return notes.dump(
        _FORMAT, key_id=ownership.key_id, host=ownership.host, key=ownership.location, key_owner=ownership.owner
    )


def _build_path(host: str, key_id: str, number: int) -> str:
    return paths.key_owner(key_id, notes.hash_host(host), number)
