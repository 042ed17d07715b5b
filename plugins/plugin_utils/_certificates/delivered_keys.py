# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Gather the facts that due_reasons.py checks of people's keys, for the playbook people and for the status."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ...module_utils._base.formats import times
from .._state.ledger import archive_defects
from .._state.ledger.archive_defects import ArchiveDefect
from .._state.ledger.certificate_standing import RevocationCause
from .._state.ledger.entries import issuer_notes
from .._state.ledger.entries.entry_issuers import EntryIssuer
from .._state.ledger.people import People
from .._state.ledger.person import DeliveredKey, Delivery, Person
from .._state.vault.contract import Vault
from .key_facts import ChangedTerms, InstalledCertificate, KeyFacts, KeyOptions


@dataclass(frozen=True)
class DeliveredFacts:
    """What the notes of a station's people do not show about their keys.

    Attributes:
        issuers: By entry, the desired issuer.
        defects: By key ID, what is wrong with its archive.
        noted_issuer_ids: By a certificate's digest, its issuer. It is read only if the desired CA's key is unknown.
        issuer_expiries: By entry, the earliest expiry in the desired issuer's chain, if it is known.
    """

    issuers: Mapping[str, EntryIssuer] = field(default_factory=dict)
    defects: Mapping[str, ArchiveDefect] = field(default_factory=dict)
    noted_issuer_ids: Mapping[str, str] = field(default_factory=dict)
    issuer_expiries: Mapping[str, datetime.datetime] = field(default_factory=dict)

    def describe(self, people: People, delivery: Delivery, key: DeliveredKey) -> KeyFacts:
        """Return the facts of a key in a delivery."""
        actual_issuer, wanted_issuer = self._identify_issuers(delivery, key)
        edited = self.issuers.get(key.entry, EntryIssuer()).edited
        changed_terms = tuple(name for name, time in edited.items() if delivery.created < time)
        certificate = InstalledCertificate(
            times.parse(key.not_before),
            times.parse(key.not_after),
            issuer_id=actual_issuer,
            revocation=RevocationCause.OWN if key.key_id in people.revoked else None,
            changed_terms=ChangedTerms(changed_terms) if changed_terms else None,
        )
        return KeyFacts(
            KeyOptions(key.entry, issuer_id=wanted_issuer, issuer_not_after=self.issuer_expiries.get(key.entry)),
            key.key_id,
            usage=key.usage,
            generated=times.parse(delivery.created),
            is_banned=key.key_id in people.banned,
            archive_defect=self.defects.get(key.key_id),
            certificate=certificate,
        )

    def _identify_issuers(self, delivery: Delivery, key: DeliveredKey) -> tuple[str | None, str]:
        """Return comparable identities of a certificate's issuer and of the desired one."""
        wanted = self.issuers.get(key.entry, EntryIssuer())
        if wanted.ca_id:
            return key.ca_id or "unidentified", wanted.ca_id

        # Release 1.4.0 noted no issuer for a signing key, so another key of the same file and CA stands in.
        for other in (key, *delivery.keys):
            is_alike = other.ca_id == key.ca_id and self.issuers.get(other.entry) == wanted
            if is_alike and other.digest in self.noted_issuer_ids:
                return self.noted_issuer_ids[other.digest], wanted.issuer_id
        return None, wanted.issuer_id


def read(
    vault: Vault, people: Iterable[Person], issuers: Mapping[str, EntryIssuer], further_key_ids: Iterable[str] = ()
) -> DeliveredFacts:
    """Read the facts of these people's current and published keys, and the defects of some further keys."""
    keys = []
    for person in people:
        if not person.left:
            for latest in (person.find_current(), person.find_taken(), person.find_importable()):
                keys += [key for _delivery, key in latest.values()]

    archived = {key.key_id for key in keys if not key.signs}
    unidentified = {entry for entry, issuer in issuers.items() if not issuer.ca_id}
    noted = {key.digest: key.issuer_id for key in keys if key.issuer_id}
    unread = {key.digest for key in keys if key.entry in unidentified} - noted.keys()
    noted.update(issuer_notes.read_by_digest(vault, unread))
    return DeliveredFacts(issuers, archive_defects.find(vault, archived.union(further_key_ids)), noted)


def add_issuers(vault: Vault, keys: Sequence[DeliveredKey]) -> tuple[DeliveredKey, ...]:
    """Return newly certified keys with the issuers that the vault has noted for them."""
    noted = issuer_notes.read_by_digest(vault, [key.digest for key in keys])
    return tuple(replace(key, issuer_id=noted.get(key.digest, "")) for key in keys)
