# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a new certificate may come from another CA than the one in use.

The operator orders such a move with the item's own ``issuer``, or by changing the issuer of a certificate that this
collection has installed. ``keyops_issuer`` alone orders none: it replaces another tool's certificate only if it has
issued that, or if both are publicly trusted.
"""

from __future__ import annotations

import enum
from collections.abc import Sequence

from ...module_utils._base.errors import KeyopsError
from ...module_utils._pki.ca import ca_replies, trusted_cas
from .._state.ledger.certificate_chains import read_ca_id
from .._state.ledger.entries import issuer_notes
from .._state.vault.contract import Vault
from . import system_roots
from .issued import IssuedCertificate
from .issuer_kinds import registry
from .issuer_kinds.issuer import Issuer


class Move(enum.Enum):
    """What the inventory states about a change of CA."""

    ORDERED = enum.auto()
    #: The issuer is the same as before, or there is none. Only the trust in both certificates is compared.
    NOT_ORDERED = enum.auto()
    #: The certificate in use is another tool's, and the issuer is ``keyops_issuer``.
    FORBIDDEN = enum.auto()


def classify(installed_issuer_id: str | None, issuer_id: str | None, keeps_ca: bool) -> Move:
    """Return what holds for a certificate. ``keeps_ca`` is the item's option ``keep_ca``."""
    if not issuer_id or issuer_id == installed_issuer_id:
        return Move.NOT_ORDERED
    return Move.FORBIDDEN if keeps_ca and not installed_issuer_id else Move.ORDERED


def find_installed_issuer(in_use: IssuedCertificate | None, noted_on_host: str | None, vault: Vault | None) -> str:
    """Return the issuer from which this collection has ordered a certificate, on any host; empty if it has not."""
    if noted_on_host or in_use is None or vault is None:
        return noted_on_host or ""
    return issuer_notes.read(vault, [in_use.facts.der]).get(in_use.facts.der, "")


def has_issued(issuer: Issuer, current: IssuedCertificate, playbook_dir: str, vault: Vault | None) -> bool | None:
    """Return whether an issuer has issued a certificate, or None if only its next certificate will show that."""
    if issuer.signs_with_subject_key:
        return current.description["self_signed"]
    try:
        chains = [trusted_cas.load([text]) for text in issuer.fetch_ca_certificates(playbook_dir, vault)]
        cas = [chain[0] for chain in chains if chain]
        if cas:
            return any(trusted_cas.has_issued(ca, current.chain[0]) for ca in cas)
        present = issuer.find_present_ca(playbook_dir, vault)
    except KeyopsError:  # an order reports why the issuer is unusable
        return None
    ca_id = read_ca_id(current.facts.der)
    return present.ca_id == ca_id if present and ca_id else None


def is_same_trust(new_ders: Sequence[bytes], old_ders: Sequence[bytes], issuer_id: str | None) -> bool:
    """Return whether two chains have a CA in common, or are both publicly trusted. Intermediates may vary."""
    old_cas = list_cas(old_ders)
    for name, ca_id in list_cas(new_ders):
        if any(name == old_name and (ca_id == old_id or "" in (ca_id, old_id)) for old_name, old_id in old_cas):
            return True
    return registry.may_be_public(issuer_id or "") and system_roots.verify(old_ders) and system_roots.verify(new_ders)


def list_cas(ders: Sequence[bytes]) -> list[tuple[str, str]]:
    """Return the name and the key identifier by which each certificate of a chain names its issuer."""
    return [(ca_replies.hash_names(der)[1], read_ca_id(der)) for der in ders]
