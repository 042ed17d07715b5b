# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer who owns each key that the vault knows, and which keys were last at each location.

A key belongs to the owner that was named last, in an archive record or an owner note. Where a host has proven
possession of a key, other hosts' notes do not count, so no host can have another's certificate revoked. The exception
is a renamed host: the inventory lacks the proving host, and the note has the same location.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Set
from dataclasses import replace
from functools import cached_property

from ....module_utils._base.locations import spellings
from ....module_utils._base.locations.location import KeyLocation
from ..vault.contract import Vault
from . import holdings, key_movements, owner_spellings, records, signing_register
from .entries import key_notes, observed_keys, owner_notes, person_notes
from .entries.owner_notes import Ownership
from .key_evidence import KeyEvidence
from .people import Concerned


class Ownerships:
    """All keys and certificates that the vault knows. One instance serves any number of departures.

    Attributes:
        latest: By key ID, the statement of ownership that is in effect.
        archived: The IDs of the keys with an archive record.
        certificates: Every certificate in DER, including expired ones.
        archived_certificates: By key ID, those in its archive records.
        past_owners: By key ID, the normalized names of all owners that were ever recorded for it.
        people: The people of the playbook people, by normalized ID.
    """

    def __init__(self, vault: Vault, hosts: Collection[str], concerned: Concerned | None = None) -> None:
        """Read the vault of these hosts, which has no index by owner. The duty archiver suffices.

        Args:
            concerned: The only people for whom it must answer. Their colleagues' own keys are then left out.
        """
        self._vault = vault
        self._hosts = hosts
        self.people = concerned.everyone if concerned else person_notes.read_all(vault)[0]
        skipped = concerned.list_colleagues_keys() if concerned else set()
        self.archived: set[str] = set()
        self.certificates = {certificate.der for certificate in key_notes.iterate_certificates(vault, skipped)}
        self.archived_certificates: dict[str, set[bytes]] = {}
        self.past_owners: dict[str, set[str]] = {}
        statements = self._read_proven(vault, skipped)
        proven_ids = {key_id for key_id, _host in statements}
        of_former_names = _select_unlisted(statements.values(), set(hosts))
        for note in owner_notes.read_all(vault, skipped):
            is_renamed = _identify(note) in of_former_names
            if (note.key_id, note.host) in statements or note.key_id not in proven_ids or is_renamed:
                statements[note.key_id, note.host] = note
                self.past_owners.setdefault(note.key_id, set()).add(owner_spellings.normalize(note.owner))

        self.latest: dict[str, Ownership] = {}
        self._key_ids_by_host: dict[str, dict[str, list[str]]] = {}
        for statement in sorted(statements.values(), key=lambda statement: (statement.created, statement.location)):
            self.latest[statement.key_id] = statement
            self._add_location(statement)

    @cached_property
    def person_ids(self) -> dict[str, set[str]]:
        """Person IDs by normalized key owner: the person with that ID, or else those with it as a former owner."""
        person_ids: dict[str, set[str]] = {}
        for person_id, person in self.people.items():
            for owner in person.former_owners:
                person_ids.setdefault(owner_spellings.normalize(owner), set()).add(person_id)
        person_ids.update({person_id: {person_id} for person_id in self.people})
        return person_ids

    @cached_property
    def recipients(self) -> dict[str, str]:
        """By key ID, the ID of the person for whom the playbook people has generated the key."""
        recipients = {}
        for person_id, person in self.people.items():
            recipients.update(dict.fromkeys(person.list_generated_key_ids(), person_id))
        return recipients

    @cached_property
    def movements(self) -> Mapping[str, key_movements.Movements]:
        """By host, the keys that have arrived there or left."""
        return key_movements.read(self._vault, self._hosts).hosts

    @cached_property
    def expected(self) -> dict[str, dict[str, str]]:
        """By host and location, the IDs of the archived keys that should be there."""
        return holdings.find_archived_keys(self._vault, self._hosts)

    @cached_property
    def observed(self) -> Mapping[str, Mapping[str, observed_keys.ObservedKey]]:
        """By host and location, the keys that runs have observed."""
        return observed_keys.read_all(self._vault, self._hosts)

    def _read_proven(self, vault: Vault, skipped: Set[str]) -> dict[tuple[str, str], Ownership]:
        """Return, by key ID and host, what the signing register and the archive records say."""
        statements = {}
        for entry in signing_register.iterate_proven_of(vault, None, skipped):
            statement = Ownership(entry.key_id, entry.host, entry.place, entry.host, entry.created)
            statements[entry.key_id, entry.host] = statement
        for record in records.iterate_all_valid(vault, skipped):
            self.archived.add(record.key_id)
            self.certificates.update(record.certificates)
            self.archived_certificates.setdefault(record.key_id, set()).update(record.certificates)
            self.past_owners.setdefault(record.key_id, set()).add(owner_spellings.normalize(record.key_owner))
            statement = Ownership(record.key_id, record.host, record.place, record.key_owner, record.created)
            earlier = statements.get((record.key_id, record.host))
            if earlier and earlier.owner == statement.owner:  # new agents or certificates do not make it newer
                statement = replace(statement, created=earlier.created)
            statements[record.key_id, record.host] = statement
        return statements

    def _add_location(self, statement: Ownership) -> None:
        """Add a successor to the keys at its location. Any other key replaces them: a station reuses its paths."""
        location = statement.location.removesuffix(owner_notes.SUCCESSOR_SUFFIX)
        key_ids = self._key_ids_by_host.setdefault(statement.host, {}).setdefault(location, [])
        if location == statement.location:
            key_ids.clear()
        key_ids.append(statement.key_id)

    def list_unreplaced(self) -> set[str]:
        """Return the IDs of the latest key at each location, and of its successors."""
        unreplaced: set[str] = set()
        for on_host in self._key_ids_by_host.values():
            unreplaced.update(*on_host.values())
        return unreplaced

    def list_keys_at(self, host: str, location: str) -> list[str]:
        """Return the IDs of the latest key at a host's location and of its successors, oldest first."""
        on_host = self._key_ids_by_host.get(host, {})
        stored = location if location in on_host else spellings.choose(location, on_host)
        return on_host[stored] if stored else []


def find_owners(vault: Vault, evidence: KeyEvidence) -> dict[str, set[str]]:
    """Return the normalized owners that the holders of a few keys have named, without reading all keys."""
    owners: dict[str, set[str]] = {key_id: set() for key_id in evidence.key_ids}
    for key_id, revisions in evidence.archives.items():
        owners[key_id].update(owner_spellings.normalize(record.key_owner) for record in revisions)

    key_ids_by_host: dict[str, set[str]] = {}
    for proof in evidence.proofs:
        key_ids_by_host.setdefault(proof.host, set()).add(proof.key_id)
    for host, key_ids in key_ids_by_host.items():
        for key_id, owner in owner_notes.read_owners(vault, host, key_ids).items():
            owners[key_id].add(owner_spellings.normalize(owner))
    return owners


def _select_unlisted(proofs: Collection[Ownership], hosts: Set[str]) -> set[tuple[str, str]]:
    """Return the ID and location of each key whose possession none of these hosts has proven."""
    listed_ids = {proof.key_id for proof in proofs if proof.host in hosts}
    return {_identify(proof) for proof in proofs if proof.key_id not in listed_ids}


def _identify(statement: Ownership) -> tuple[str, str]:
    """Return a statement's key ID, and the identity of its item's location."""
    location = statement.location.removesuffix(owner_notes.SUCCESSOR_SUFFIX)
    return statement.key_id, KeyLocation.parse(location).identity_in_use
