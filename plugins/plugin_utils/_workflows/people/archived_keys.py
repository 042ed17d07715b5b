# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the archived keys that belong to people, or seem to.

The vault has no index by owner, so all records are read, except those of the keys that were generated for colleagues.
A key belongs to a person's history if it is archived for their ID or one of their former owners, and for no other
person's ID. A matching address alone selects nothing.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Iterable, Sequence
from functools import cached_property

from ....module_utils._base.algorithms import SIGNING
from ....module_utils._base.formats import age_locations, times
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.disks import locations
from ....module_utils._pki.keys import pem
from ....module_utils._pki.usage import certificate_reading
from ..._certificates import email_addresses, observed_certificates
from ..._custody.archive import certificate_addresses
from ..._state.ledger import archive_defects, certificate_standing, records, standing
from ..._state.ledger.entries.observed_keys import Certificate
from ..._state.ledger.owner_spellings import normalize
from ..._state.ledger.people import Concerned
from ..._state.ledger.person import DeliveredKey
from ..._state.vault.contract import Vault
from .key_entries import KeyEntry
from .staff_list import Row


class ArchivedKeys:
    """The archived keys that a PKCS#12 file could hold for some people: no disk keys, and no age identities."""

    def __init__(self, vault: Vault, concerned: Concerned, person_ids: Collection[str]) -> None:
        """Read the records. ``person_ids`` has the normalized IDs of all people."""
        self._vault = vault
        self._person_ids = frozenset(person_ids)
        self.revisions: dict[str, list[Record]] = {}
        self._key_ids_by_owner: dict[str, dict[str, str]] = {}
        for record in records.iterate_all_valid(vault, concerned.list_colleagues_keys()):
            if locations.is_disk(record.place) or age_locations.get_file(record.place) != record.place:
                continue
            self.revisions.setdefault(record.key_id, []).append(record)
            self._key_ids_by_owner.setdefault(normalize(record.key_owner), {})[record.key_id] = record.key_owner

    @property
    def owners(self) -> Collection[str]:
        """The normalized owners of the keys that were read."""
        return self._key_ids_by_owner.keys()

    def list_history(self, person_id: str, former_owners: Iterable[str]) -> dict[str, str]:
        """Return, by the ID of each key in a person's history, its owner as the archive spells it."""
        own_names = {normalize(name) for name in (person_id, *former_owners)}
        history = {}
        for name in (*map(normalize, former_owners), normalize(person_id)):
            history.update(self._key_ids_by_owner.get(name, {}))
        return {key_id: owner for key_id, owner in history.items() if self._list_people(key_id) <= own_names}

    def _list_people(self, key_id: str) -> set[str]:
        return {normalize(record.key_owner) for record in self.revisions[key_id]} & self._person_ids

    def list_other_owners(self, row: Row) -> list[str]:
        """Return the owners, other than people, of the keys outside a row's history that have one of its addresses."""
        history = self.list_history(row.id, row.former_owners)
        owners = set()
        for address in row.addresses:
            for key_id in self._key_ids_by_address.get(address, set()) - history.keys():
                owners.add(self.revisions[key_id][-1].key_owner)
        return sorted(owners)

    @cached_property
    def _key_ids_by_address(self) -> dict[str, set[str]]:
        """The keys that are no person's, by the addresses in their certificates."""
        by_address: dict[str, set[str]] = {}
        for key_id, revisions in self.revisions.items():
            if not self._list_people(key_id):
                for address in certificate_addresses.collect(revisions):
                    by_address.setdefault(address, set()).add(key_id)
        return by_address

    def find_adoptable(self, row: Row, entries: Sequence[KeyEntry], now: datetime.datetime) -> list[DeliveredKey]:
        """Return, for each entry that has one, the key of a row's history whose valid certificate lasts longest."""
        key_ids = set(self.list_history(row.id, row.former_owners))
        key_ids -= standing.find_banned(self._vault, key_ids)
        key_ids -= archive_defects.find(self._vault, key_ids).keys()
        adopted: list[DeliveredKey] = []
        for entry in entries:
            candidates = []
            for key_id in sorted(key_ids - {key.key_id for key in adopted}):
                candidates += _list_suitable(self.revisions[key_id], row, entry)
            valid = [key for key in candidates if key.not_before <= times.format_time(now) < key.not_after]
            revoked = certificate_standing.find_revoked(self._vault, valid)
            unrevoked = [key for key in valid if key not in revoked]
            if unrevoked:
                adopted.append(max(unrevoked, key=lambda key: key.not_after))
        return adopted


def _list_suitable(revisions: Sequence[Record], row: Row, entry: KeyEntry) -> list[DeliveredKey]:
    """Return a key with each of its certificates that has the row's addresses and the entry's extended key usages."""
    if entry.usage in SIGNING:
        return []
    suitable = []
    for der in sorted({der for record in revisions for der in record.certificates}):
        certificate = observed_certificates.read_certificate(
            pem.write("CERTIFICATE", der).decode(), revisions[-1].key_id
        )
        if certificate is None or not email_addresses.parse(der).issuperset(row.addresses):
            continue
        allowed = certificate_reading.read_tolerantly(der, "").extended_key_usage
        if allowed is None or set(allowed).issuperset(entry.extended_key_usage):
            suitable.append(describe_key(certificate, entry.name, revisions[-1].usage))
    return suitable


def describe_key(certificate: Certificate, entry: str, usage: str) -> DeliveredKey:
    """Return a certified key as a delivery records it."""
    return DeliveredKey(
        certificate.key_id,
        entry,
        usage,
        digest=certificate.digest,
        ca_id=certificate.ca_id,
        not_before=certificate.not_before,
        not_after=certificate.not_after,
    )
