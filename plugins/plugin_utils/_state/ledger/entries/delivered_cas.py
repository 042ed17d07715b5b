# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store a journal of the CAs that have certified delivered keys, so that a run need not read every person or export.

Its entries are unverified claims. They only ever last longer, until their certificates have expired, so concurrent
writers cannot drop a CA that is in use.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import asdict, dataclass
from typing import Any

from .....module_utils._base.errors import FormatError
from .....module_utils._base.formats import canonical, paths, times
from ...vault import journal
from ...vault.contract import Vault
from ..certificate_chains import Chain, parse_chain

_JOURNAL = "delivered"
_INDEXED = "indexed"
_FIELDS = {
    **dict.fromkeys(("host", "issuer", "ca_id", "not_before", "not_after"), str),
    "chain": list,
    "is_chain_known": bool,
}


@dataclass(frozen=True)
class CaUse:
    """The certificates of one CA key and chain that a host has, or has delivered.

    Attributes:
        issuer: The CA's name, or empty.
        ca_id: The authority key identifier in hexadecimal, or empty.
        is_chain_known: If false, any CA may be above the issuer.
        not_before, not_after: The period that includes the validity of all these certificates.
    """

    host: str
    issuer: str
    ca_id: str
    chain: Chain
    is_chain_known: bool
    not_before: str
    not_after: str

    @property
    def lineage(self) -> frozenset[str]:
        """The key identifiers of the issuer and of the known CAs above it."""
        return frozenset([self.ca_id, *(link.ca_id for link in self.chain)]) - {""}

    @property
    def has_expired(self) -> bool:
        """Whether all these certificates have expired."""
        return times.parse(self.not_after) <= times.now()

    def may_include(self, ca_id: str, not_before: str, not_after: str) -> bool:
        """Return whether a certificate with this issuer and validity may be one of these."""
        return ca_id == self.ca_id and self.not_before <= not_before and not_after <= self.not_after


@dataclass(frozen=True)
class Note:
    """The unexpired entries. ``indexed`` has the playbooks whose deliveries from before the note are included."""

    uses: Sequence[CaUse] = ()
    indexed: frozenset[str] = frozenset()

    def covers(self, host: str, ca_id: str, not_after: str) -> bool:
        """Return whether a host's use of a CA is noted until this time."""
        return any((use.host, use.ca_id) == (host, ca_id) and use.not_after >= not_after for use in self.uses)


def read(vault: Vault) -> Note:
    """Return the note. A damaged one is empty, and is built again."""
    return _parse(journal.read(vault, paths.observed_ca, [_JOURNAL])[_JOURNAL])


def add(vault: Vault, uses: Sequence[CaUse], indexed: Iterable[str] = ()) -> None:
    """Add to the note, and drop what has expired."""

    def revise(table: journal.Table) -> journal.Entries:
        note = _parse(table)
        entries: dict[str, Mapping[str, Any]] = {}
        for use in sorted([*note.uses, *uses], key=lambda use: use.not_after):
            members = {**asdict(use), "chain": [asdict(link) for link in use.chain]}
            name = canonical.hash_bytes(canonical.dumps({**members, "not_before": "", "not_after": ""}))
            members["not_before"] = min(use.not_before, entries.get(name, members)["not_before"])
            entries[name] = members
        playbooks = note.indexed.union(indexed)
        if playbooks:
            entries[_INDEXED] = dict.fromkeys(playbooks, True)
        return entries

    journal.update(vault, paths.observed_ca, _JOURNAL, revise)


def _parse(table: journal.Table) -> Note:
    entries = dict(table.entries)
    indexed = frozenset(entries.pop(_INDEXED, ()))
    try:
        uses = [_parse_use(members) for members in entries.values()]
        return Note([use for use in uses if not use.has_expired], indexed)
    except FormatError:
        return Note()


def _parse_use(members: Mapping[str, Any]) -> CaUse:
    canonical.check_fields(members, _FIELDS, "a CA")
    return CaUse(**{**members, "chain": parse_chain(members["chain"])})
