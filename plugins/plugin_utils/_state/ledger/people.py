# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer who the people of the playbook people are, and which of their keys are still valid."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import Protocol

from ..vault.contract import Vault
from . import certificate_standing, standing
from .entries import delivered_cas, person_notes
from .owner_spellings import normalize
from .person import DeliveredKey, Delivery, Person


@dataclass(frozen=True)
class People:
    """All people, with the departures, bans and revocations that the vault records for them and their keys.

    Attributes:
        by_id: By ``Person.normalized_id``.
        departed: The normalized IDs of those who have left, whether the list or the playbook compromise said so.
        banned: The IDs of the banned keys of their deliveries.
        revoked: The IDs of those keys whose delivered certificate counts as revoked.
        damaged: The paths of the notes that were skipped.
        newer: Those of them that have a later release's format.
    """

    by_id: dict[str, Person]
    departed: frozenset[str] = frozenset()
    banned: frozenset[str] = frozenset()
    revoked: frozenset[str] = frozenset()
    damaged: Sequence[str] = ()
    newer: Sequence[str] = ()

    def find_newer_note(self, person_id: str) -> str | None:
        """Return the path of a person's note in a newer format. With one, their state here is out of date."""
        return person_notes.find_own(person_id, self.newer) if self.newer else None

    @staticmethod
    def find_person_of_note(path: str, person_ids: Iterable[str]) -> str | None:
        """Return the one of these IDs in whose series a note is stored."""
        return next((person_id for person_id in person_ids if person_notes.find_own(person_id, [path])), None)

    def build_new(self, person_id: str) -> Person:
        """Return the state of a person who is not in ``by_id``."""
        return person_notes.build_new(person_id, self.damaged)

    @cached_property
    def waiting(self) -> frozenset[tuple[str, str]]:
        """The station and path of each file and page that no run has seen taken."""
        locations: set[tuple[str, str]] = set()
        for person in self.by_id.values():
            for delivery in person.deliveries:
                locations.update((delivery.station, path) for path in delivery.waiting)
        return frozenset(locations)


class Owner(Protocol):
    """A person, or their row of the list."""

    @property
    def id(self) -> str:
        """The owner of their keys."""

    @property
    def former_owners(self) -> Sequence[str]:
        """The other owners whose keys belong to their history."""


@dataclass(frozen=True)
class Concerned:
    """The few ``people`` whose keys are searched, among ``everyone`` by normalized ID."""

    people: Sequence[Owner]
    everyone: Mapping[str, Person]

    def list_colleagues_keys(self) -> set[str]:
        """Return the IDs of the keys that were generated for other people, and that a search need not read.

        The keys of former owners are not among them, because a correction of the list can give those to anyone.
        """
        names: set[str] = set()
        for owner in self.people:
            names.update(map(normalize, [owner.id, *owner.former_owners]))

        own: set[str] = set()
        others: set[str] = set()
        for person_id, person in self.everyone.items():
            if person_id in names:
                own.update(person.list_generated_key_ids(), person.list_delivered_key_ids())
            else:
                others.update(person.list_generated_key_ids(), person.expired_key_ids)
        return others - own


def read(vault: Vault, further_ids: Iterable[str] = (), known_notes: dict[str, bytes] | None = None) -> People:
    """Return all people. The duty archiver or auditor suffices.

    Args:
        further_ids: The normalized IDs of people who may have no note yet, and whose departure is looked up too.
        known_notes: See ``person_notes.read_all``.
    """
    contents = {} if known_notes is None else known_notes
    by_id, damaged = person_notes.read_all(vault, contents)
    keys: list[DeliveredKey] = []
    held_key_ids: list[str] = []
    for person in by_id.values():
        for delivery in person.deliveries:
            keys += delivery.keys
            held_key_ids += [request.key_id for request in delivery.held]

    revoked = certificate_standing.find_revoked(vault, [key for key in keys if key.digest])
    return People(
        by_id,
        departed=standing.find_departed_owners(vault, {*by_id, *further_ids}),
        banned=standing.find_banned(vault, [key.key_id for key in keys] + held_key_ids),
        revoked=frozenset(key.key_id for key in [*revoked, *_list_with_invalid_chains(vault, keys)]),
        damaged=damaged,
        newer=[path for path in damaged if person_notes.is_newer(contents.get(path, b""))],
    )


def _list_with_invalid_chains(vault: Vault, keys: Sequence[DeliveredKey]) -> list[DeliveredKey]:
    """Return the keys that were delivered with a banned or revoked CA in their chain, which their notes do not have."""
    uses = delivered_cas.read(vault).uses if keys else ()
    cas = certificate_standing.read_cas(vault, [use.ca_id for use in uses], [use.chain for use in uses])
    invalid = []
    for key in keys:
        candidates = [use for use in uses if use.may_include(key.ca_id, key.not_before, key.not_after)]
        if candidates and all(cas.invalidates(use.ca_id, use.chain) for use in candidates):
            invalid.append(key)
    return invalid


def list_certified_by_stolen_cas(vault: Vault) -> list[str]:
    """Return the IDs of the people on staff whose current certificate is invalid only because of a CA."""
    known = read(vault)
    owners: dict[DeliveredKey, str] = {}
    for person in known.by_id.values():
        if person.left or person.normalized_id in known.departed:
            continue
        for entry, (_delivery, key) in person.find_current().items():
            if entry in person.entries and key.key_id in known.revoked:
                owners[key] = person.id
    revoked_themselves = certificate_standing.find_directly_revoked(vault, owners) if owners else set()
    return sorted({owner for key, owner in owners.items() if key not in revoked_themselves})


def list_open_deliveries(vault: Vault, stations: Collection[str]) -> tuple[list[tuple[Person, Delivery]], list[str]]:
    """Return these stations' deliveries that are unfinished or wait to be taken, and the paths of damaged notes."""
    by_id, damaged = person_notes.read_all(vault)
    deliveries = []
    for _id, person in sorted(by_id.items()):
        for delivery in person.deliveries:
            if delivery.station in stations and (delivery.is_in_progress or delivery.waiting):
                deliveries.append((person, delivery))
    return deliveries, damaged
