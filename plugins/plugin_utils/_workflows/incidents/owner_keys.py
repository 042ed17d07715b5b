# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the keys and certificates of an owner who leaves, from the vault and the inventory.

1. A key belongs to the owner that the vault names (_state/ledger/ownerships.py).
2. A key that has no owner but its host belongs to the owner of the item at its location.
3. A key belongs to the person whom all certificates in its archive identify, even if they have expired. Only a host
   that has the key can add certificates there.
4. A personal certificate for the owner's address is selected, even if its key has another owner. That selects no other
   certificate of the key, because a host can forge such a certificate for any public key.
5. No rule selects a key, or a certificate of a key, that belongs to another person of the playbook people.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence, Set
from dataclasses import dataclass, field
from functools import cached_property

from ..._custody.owners import certified_names
from ..._custody.owners.certified_names import CertifiedNames
from ..._custody.owners.declared_owners import OwnedItem
from ..._state.ledger import owner_spellings
from ..._state.ledger.ownerships import Ownerships
from ..._state.ledger.unexpired_certificates import Certificate, parse_unexpired


class KnownKeys(Ownerships):
    """The vault's keys and owners, with the people whom their certificates name."""

    @cached_property
    def unexpired(self) -> list[tuple[Certificate, CertifiedNames]]:
        """The unexpired certificates, each with its names."""
        certificates = parse_unexpired(self.certificates)
        return [(certificate, certified_names.read_certificate(certificate.der)) for certificate in certificates]

    @cached_property
    def certified_people(self) -> dict[str, frozenset[str]]:
        """By key ID, the addresses that every certificate in the key's archive identifies."""
        people = {}
        for key_id, certificates in self.archived_certificates.items():
            owner = self.latest[key_id].owner
            identified = [certified_names.read_certificate(der).list_people(owner) for der in certificates]
            if identified:
                people[key_id] = frozenset.intersection(*identified)
        return people

    def list_keys_of(self, item: OwnedItem) -> list[str]:
        """Return the IDs of the latest key at an item's location and of its successors, oldest first."""
        return self.list_keys_at(item.host, item.location)


@dataclass
class OwnerKeys:
    """The keys and certificates that an owner's departure takes out of use.

    Attributes:
        owners: The normalized names whose keys end.
        addresses: The normalized names whose personal certificates end, regardless of the key's owner.
        key_ids: The owner's keys.
        certificates: The unexpired certificates to revoke.
        mentions: The unexpired certificates that have the owner's address, but are a server's, a CA's or a team's.
        anonymous: The other unexpired certificates that contain no address of a person.
        still_certified: The IDs of the keys that have an unexpired certificate which is not to be revoked.
        names: All owners and personal addresses that the vault and the inventory know, normalized.
    """

    owners: set[str] = field(default_factory=set)
    addresses: set[str] = field(default_factory=set)
    key_ids: set[str] = field(default_factory=set)
    certificates: list[Certificate] = field(default_factory=list)
    mentions: list[Certificate] = field(default_factory=list)
    anonymous: list[Certificate] = field(default_factory=list)
    still_certified: set[str] = field(default_factory=set)
    names: set[str] = field(default_factory=set)

    def includes(self, item: OwnedItem) -> bool:
        """Return whether an item has one of the owners, or requests a personal certificate for one of the addresses."""
        is_owned = owner_spellings.normalize(item.owner) in self.owners & item.people
        return is_owned or not self.addresses.isdisjoint(item.people)


def select(
    known: KnownKeys, items: Sequence[OwnedItem], owner: str, former_owners: Iterable[str] = (), address: str = ""
) -> OwnerKeys:
    """Return the keys and certificates of an owner, whose name is normalized. ``items`` are the whole inventory's.

    Args:
        former_owners: A person's further key owners. One that another person has too selects nothing.
        address: The normalized address by which the operator has named the person.
    """
    selected = OwnerKeys({owner}, {owner, address} - {""})
    for name in map(owner_spellings.normalize, former_owners):
        if known.person_ids.get(name, set()) <= {owner}:
            selected.owners.add(name)
    if owner in known.people:  # an ID may be an address that has passed on
        for person_id, person in known.people.items():
            if person_id != owner:
                selected.addresses.difference_update(person.addresses, person.former_addresses)
    foreign = _list_keys_of_other_people(known, owner, selected.owners)  # 5

    for key_id, statement in known.latest.items():  # 1
        name = owner_spellings.normalize(statement.owner)
        selected.names.add(name)
        is_certified = not selected.addresses.isdisjoint(known.certified_people.get(key_id, ()))  # 3
        is_own = name in selected.owners or is_certified or known.recipients.get(key_id) == owner
        if is_own and key_id not in foreign:
            selected.key_ids.add(key_id)
            selected.names.add(owner)

    for item in items:  # 2
        selected.names |= item.people
        if selected.includes(item):
            selected.key_ids.update(set(_list_unowned_keys(known, item)) - foreign)

    for certificate, names in known.unexpired:  # 4
        ownership = known.latest.get(certificate.key_id)
        people = names.list_people(ownership.owner if ownership else "")
        selected.names |= people
        if certificate.key_id in foreign:
            selected.still_certified.add(certificate.key_id)
        elif certificate.key_id in selected.key_ids or selected.addresses & people:
            selected.certificates.append(certificate)
        else:
            selected.still_certified.add(certificate.key_id)
            if selected.addresses & names.addresses:
                selected.mentions.append(certificate)
            elif not people:
                selected.anonymous.append(certificate)
    return selected


def is_for_server_or_ca(certificate: Certificate) -> bool:
    """Return whether others than a person may depend on a certificate."""
    return bool(certificate.description["ca"]) or certified_names.read_certificate(certificate.der).is_server


def _list_keys_of_other_people(known: KnownKeys, owner: str, own_names: Set[str]) -> set[str]:
    """Return the IDs of the keys that were generated for another person, or whose owner is another person's name."""
    foreign = {key_id for key_id, person_id in known.recipients.items() if person_id != owner}
    other_names = known.person_ids.keys() - own_names
    for key_id, statement in known.latest.items():
        if key_id not in known.recipients and owner_spellings.normalize(statement.owner) in other_names:
            foreign.add(key_id)
    return foreign


def list_same_address(known: KnownKeys, selected: OwnerKeys, owner: str) -> list[tuple[str, Certificate]]:
    """Return the unselected personal certificates with an address of a listed person, each with its key's owner."""
    person = known.people.get(owner)
    addresses = {*person.addresses, *person.former_addresses} if person else set()
    foreign = _list_keys_of_other_people(known, owner, selected.owners)
    found = []
    for certificate, names in known.unexpired:
        if certificate.key_id in foreign:
            continue
        ownership = known.latest.get(certificate.key_id)
        if ownership and addresses & names.list_people(ownership.owner) and certificate not in selected.certificates:
            found.append((ownership.owner, certificate))
    return found


def list_related(known: KnownKeys, selected: OwnerKeys) -> list[tuple[str, Certificate]]:
    """Return the certificates that may be the person's under another name, each with the owner of its key.

    They name no person, and their keys have the same owner as a key that was selected only for its address.
    """
    other_names = set()
    for certificate in selected.certificates:
        ownership = known.latest.get(certificate.key_id)
        if ownership and ownership.owner != ownership.host:
            other_names.add(ownership.owner)
    related = []
    for certificate in selected.anonymous:
        ownership = known.latest.get(certificate.key_id)
        if ownership and ownership.owner in other_names:
            related.append((ownership.owner, certificate))
    return related


def _list_unowned_keys(known: KnownKeys, item: OwnedItem) -> Iterable[str]:
    """Yield the keys at an item's location that the vault attributes only to the host or the item's owner."""
    for key_id in known.list_keys_of(item):
        if known.latest[key_id].owner in (item.host, item.owner):
            yield key_id
