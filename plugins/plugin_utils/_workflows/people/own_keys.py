# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys the playbook people may ban and revoke for a person.

A lost device ends the same history as a departure (_workflows/incidents/owner_keys.py). The selection is kept in the
person's note, which is unsigned. So every run verifies it against what the keys' own hosts have proven.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from functools import cached_property

from ....module_utils._base import messages
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import offer
from ....module_utils._protocol._people_keys import WORK_DIRECTORY
from ..._custody.owners import certified_names
from ..._state.ledger import holders, ownerships, standing, unexpired_certificates
from ..._state.ledger.commands import format_assignment
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import Owner
from ..._state.ledger.person import Person
from ..._state.ledger.unexpired_certificates import Certificate
from ..._state.vault.contract import Vault
from ..incidents import owner_keys
from ..incidents.owner_keys import KnownKeys
from .people_run import PeopleRun


def select_earlier(known: KnownKeys, vault: Vault, owner: Owner, repeated_at: str | None) -> set[str]:
    """Return the certified keys of a person that their note does not account for, and report the spared ones.

    Args:
        repeated_at: The time of the order that this one repeats, if any. A later key cannot have been on that device.
    """
    person_id, former_owners = owner.id, owner.former_owners
    own_id = normalize(person_id)
    former_ids = known.people.keys() & set(map(normalize, former_owners))
    key_ids = set(owner_keys.select(known, (), own_id, former_owners).key_ids)
    for former_id in former_ids:
        key_ids |= owner_keys.select(known, (), former_id).key_ids

    certified = {certificate.key_id for certificate, _names in known.unexpired}
    certified.update(key_id for key_id in key_ids if known.archived_certificates.get(key_id))
    key_ids &= certified
    banned = standing.find_banned(vault, key_ids)
    if repeated_at:
        key_ids = {key_id for key_id in key_ids - banned if known.latest[key_id].created < repeated_at}

    selected = set()
    for key_id in sorted(key_ids):
        ownership = known.latest[key_id]
        if own_id in known.people and _is_noted(known.people[own_id], key_id, ownership.location):
            continue  # the person's note shows whether it has reached a file
        objection = _find_use_elsewhere(known, key_id)
        if not objection:
            selected.add(key_id)
        elif key_id not in banned:
            _report_spared(person_id, key_id, objection)
    return selected


def _is_noted(person: Person, key_id: str, location: str) -> bool:
    """Return whether a key was generated for a delivery in the note. A merge can bring back those of others."""
    if key_id in person.list_generated_key_ids():
        return True
    return any(delivery.is_in_progress and f"/{delivery.token}/" in location for delivery in person.deliveries)


def _find_use_elsewhere(known: KnownKeys, key_id: str) -> str:
    """Return why a lost device does not end a key; empty if it does."""
    if key_id not in known.archived and not KeyLocation.parse(known.latest[key_id].location).file:
        return "it cannot leave its token"
    return "a service uses it" if _has_services(known, key_id) else ""


def _has_services(known: KnownKeys, key_id: str) -> bool:
    on_host = known.observed.get(known.latest[key_id].host, {})
    return any(key.has_services and key.certificate and key.certificate.key_id == key_id for key in on_host.values())


class SelectedKeys:
    """The keys that people's notes name for revocation. ``certificates`` has the unexpired ones by key ID."""

    def __init__(self, run: PeopleRun, people: Sequence[Person]) -> None:
        self._run = run
        self.certificates: dict[str, list[Certificate]] = {}
        for person in people:
            self.certificates.update({revocation.key_id: [] for revocation in person.revocations})
        self._evidence = KeyEvidence(run.vault, self.certificates)
        for certificate in unexpired_certificates.read(run.vault, self._evidence.archives, self.certificates):
            self.certificates[certificate.key_id].append(certificate)

    @cached_property
    def _owners(self) -> dict[str, set[str]]:
        return ownerships.find_owners(self._run.vault, self._evidence)

    @cached_property
    def _origins(self) -> dict[str, set[tuple[str, str]]]:
        return holders.find_origins(self._evidence)

    def drop_foreign(self, person: Person) -> Person:
        """Return the person without the selected keys that are not theirs to end, and report the unbanned ones."""
        kept = []
        for revocation in person.revocations:
            objection = self._find_objection(person, revocation.key_id)
            if not objection:
                kept.append(revocation)
            elif not standing.find_banned(self._run.vault, [revocation.key_id]):
                _report_spared(person.id, revocation.key_id, objection)
        return replace(person, revocations=tuple(kept))

    def _find_objection(self, person: Person, key_id: str) -> str:
        """Return why a key must not end with a person's; empty if it may."""
        owners = set(self._owners[key_id])
        locations = [location for _host, location in self._origins[key_id]]
        if locations and all(WORK_DIRECTORY in location for location in locations):
            if not owners:  # a run was killed before it noted the owner, and so before any delivery
                return ""
        elif any(map(owner_keys.is_for_server_or_ca, self.certificates[key_id])):
            return "it is a server's or a CA's"
        else:
            for certificate in self.certificates[key_id]:
                owners |= certified_names.read_certificate(certificate.der).list_people("")
        return "" if owners & self._list_names(person) else "the vault does not show it to be this person's"

    def _list_names(self, person: Person) -> set[str]:
        """Return the normalized owners of a person's history. No host and no present colleague is among them."""
        names = {person.normalized_id}
        for name in map(normalize, person.former_owners):
            colleague = self._run.plan.people.get(name)
            if not (colleague and colleague.is_served):
                names.add(name)
        return names.difference(map(normalize, self._run.observed.hosts))


def _report_spared(person_id: str, key_id: str, objection: str) -> None:
    cause = f"{person_id}: key {key_id[:16]} is not revoked, because {objection}"
    text = f"If it may be exposed, run compromise with {format_assignment('keyops_compromised_keys', key_id)}"
    remedy = offer(text, "run", playbook="compromise", keyops_compromised_keys=key_id, keyops_reason="REASON")
    messages.report(Message("key-of-person-spared", cause, remedy, person_id, key_id))
