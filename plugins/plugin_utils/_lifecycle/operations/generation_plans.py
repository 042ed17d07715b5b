# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys private_key expects on a host, and what it records and reports after the host's work.

Nothing in this file calls a vault or a host. generation.py reads the facts, and writes the results. The host decides
what happens to each key (module_utils/_lifecycle/generation/key_plan.py).

Every mapping here is by location. A key ID of "" means that the location has no key, or that none is expected there.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import KeyLost
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol import private_key as protocol
from ..._custody.archive import lost_keys
from ..._custody.archive.displaced_keys import Displacement
from ..._custody.archive.lost_keys import ExpectedKeys
from ..._state.ledger.known_roots import KnownRoot
from . import unarchived_keys, undeclared_roots
from .hsm_sharers import Conflict


@dataclass(frozen=True)
class KnownKeys:
    """The keys that the vault knows at the task's locations, before the host's work.

    Attributes:
        expected: The keys that are lost if they are missing: archived keys, ``unarchived``, and shared keys.
        former: The keys that the host last had on tokens, and that are not archived.
        recorded: The former keys and the archived keys.
        unarchived: The expected keys that no agent can recover: those of CAs, and others that unarchived_keys.py names.
        if_missing: The conflict with a sharer that arises if a key is missing that is not archived.
        in_files: The keys that the host last had in the files of CAs, and of items without a certificate.
    """

    expected: ExpectedKeys
    former: Mapping[str, str]
    recorded: Mapping[str, str]
    unarchived: Mapping[str, str]
    if_missing: Mapping[str, Conflict]
    in_files: Mapping[str, str]

    def expect_files(self, key_ids: Mapping[str, str]) -> KnownKeys:
        """Return a copy that also expects these keys, which have no archive."""
        expected = replace(self.expected, in_task={**self.expected.in_task, **key_ids})
        return replace(self, expected=expected, unarchived={**self.unarchived, **key_ids})


@dataclass(frozen=True)
class Findings:
    """How the keys that the host has after its work compare with the vault.

    Attributes:
        held: The host's keys, except the refused ones.
        refused: The former keys that are back, and that the operator is not known to want.
        rolled_back: The former keys that are back, and that stay in use.
        conflicts: The shared keys that the host does not have.
    """

    held: Mapping[str, str]
    refused: Sequence[Displacement] = ()
    rolled_back: Sequence[Displacement] = ()
    conflicts: Mapping[str, Conflict] = field(default_factory=dict)

    @property
    def accepted(self) -> dict[str, str]:
        """The host's keys that the vault may record."""
        return {location: key_id for location, key_id in self.held.items() if location not in self.conflicts}


def list_shared_items(items: Iterable[protocol.KeyItem]) -> list[protocol.KeyItem]:
    """Return the items whose keys are to be present on a shared HSM."""
    return [item for item in items if item["shared_hsm"] and item["state"] == "present"]


def list_bound_items(items: Iterable[protocol.KeyItem]) -> list[protocol.KeyItem]:
    """Return the items that must have the same key as the other hosts of their shared HSM."""
    return [item for item in list_shared_items(items) if item["lost"] != "replace"]


def combine_known_keys(
    items: Iterable[protocol.KeyItem],
    archived: ExpectedKeys,
    on_tokens: Mapping[str, str],
    in_files: Mapping[str, str],
    if_missing: Mapping[str, Conflict],
) -> KnownKeys:
    """Combine what the vault knows. An archived key takes precedence over a token's former key, and over a sharer's.

    Args:
        on_tokens, in_files: The keys that the host last had on tokens, and in the files that it must keep.
        if_missing: The conflict with a sharer that arises if the host finds no key.
    """
    former = {location: key_id for location, key_id in on_tokens.items() if location not in archived.in_task}
    unarchived = unarchived_keys.select_expected(items, {**former, **in_files})
    conflicts = {location: conflict for location, conflict in if_missing.items() if location not in archived.in_task}
    sharers_keys = {location: conflict.key_id for location, conflict in conflicts.items()}
    return KnownKeys(
        expected=replace(archived, in_task={**archived.in_task, **unarchived, **sharers_keys}),
        former=former,
        recorded={**former, **archived.in_task},
        unarchived=unarchived,
        if_missing=conflicts,
        in_files=in_files,
    )


def expect_roots(expected: ExpectedKeys, moved_roots: Mapping[str, KnownRoot]) -> ExpectedKeys:
    """Return a copy that also expects each root at the location to which its item has moved."""
    root_ids = {location: root.key_id for location, root in moved_roots.items()}
    return replace(expected, in_task={**expected.in_task, **root_ids})


def classify_held_keys(held: Mapping[str, str], displaced: Mapping[str, Displacement]) -> Findings:
    """Return the findings about former keys that are back. A refused key does not count as held."""
    refused = {location: found for location, found in displaced.items() if found.is_refused}
    return Findings(
        held={location: key_id for location, key_id in held.items() if location not in refused},
        refused=list(refused.values()),
        rolled_back=[found for found in displaced.values() if not found.is_refused],
    )


def plan_locations(
    items: Iterable[protocol.KeyItem], rows: Iterable[protocol.Row], findings: Findings, archived: Mapping[str, str]
) -> dict[str, str]:
    """Return the archived key to expect from now on at each location whose key has changed.

    Args:
        archived: The archived keys that were expected at all locations of the host.
    """
    locations = {row["key"]: "" for row in rows if _frees_location(row)}
    for found in findings.rolled_back:
        if found.location.text not in findings.conflicts:
            is_archived = found.former_id in archived.values()
            locations[found.location.text] = found.former_id if is_archived else ""
    given_up = [item["key"] for item in items if item["shared_hsm"] and findings.held.get(item["key"]) == ""]
    locations.update(dict.fromkeys(_select_successors(given_up, archived), ""))
    return locations


def plan_files(items: Iterable[protocol.KeyItem], findings: Findings, known: KnownKeys) -> dict[str, str]:
    """Return the key to expect from now on in each file without a certificate, unless the vault already does."""
    key_ids = {**known.unarchived, **findings.accepted}
    archived_ids = set(known.expected.on_host.values())
    paths = key_ids.keys() & unarchived_keys.list_uncertified_files(items)
    changed = [path for path in sorted(paths) if key_ids[path] != known.in_files.get(path)]
    return {path: key_ids[path] for path in changed if key_ids[path] not in archived_ids}


def select_accepted_losses(items: Iterable[protocol.KeyItem], findings: Findings) -> dict[str, str]:
    """Return the ID of the present key at each location whose item gives up its former keys with ``lost: replace``."""
    accepted = findings.accepted
    locations = [item["key"] for item in items if item["lost"] == "replace"]
    return {location: accepted[location] for location in locations if accepted.get(location)}


def _frees_location(row: protocol.Row) -> bool:
    """Return whether a key's result entry shows that its path or URI is now empty or has a newly generated key.

    An archived key that was there before must then no longer be reported as lost.
    """
    return row["action"] in ("created", "replaced") or row["state"] == "absent"


def _select_successors(keys: Iterable[str], locations: Iterable[str]) -> list[str]:
    """Return the locations of these keys' successors. A host that gives up a shared key gives up its successor too."""
    identities = {KeyLocation.parse(key).identity for key in keys}
    if not identities:
        return []
    successors = [location for location in map(KeyLocation.parse, locations) if location.is_successor]
    return [
        successor.text
        for successor in successors
        if KeyLocation.parse(successor.without_rotation_suffix).identity in identities
    ]


def explain_unarchived_losses(
    items: Sequence[protocol.KeyItem],
    lost: Mapping[str, str],
    unarchived: Collection[str],
    moved_roots: Mapping[str, KnownRoot],
) -> dict[str, KeyLost]:
    """Return the error for each lost key that is not archived, and so cannot be recovered."""
    ca_locations = {item["key"] for item in items if item["certificate_authority"]}
    ca_locations.update(item["key"] for item in items if item["key"] in unarchived and unarchived_keys.is_ca(item))
    errors = {}
    for location, key_id in lost.items():
        if location in moved_roots:
            errors[location] = undeclared_roots.explain(location, moved_roots[location])
        elif location in ca_locations:
            errors[location] = lost_keys.explain_lost_ca_key(location, key_id)
        elif location in unarchived:
            errors[location] = lost_keys.explain_lost_unarchived_key(location, key_id)
    return errors
