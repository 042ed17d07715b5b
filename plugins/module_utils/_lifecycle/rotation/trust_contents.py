# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide what a member's ``ca_file`` or ``crl_file`` is to contain. An entry is dropped only for a reason.

- While a CA has not answered, every entry stays that no other CA replaces.
- An unexpired entry that its CA no longer reports is a *former* one. The controller decides whether it stays
  (plugin_utils/_lifecycle/trust/former_entries.py).
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from ..._base.errors import StateError
from ..._pki.ca import crl_sets, trust_entries, trusted_cas
from ..._pki.ca.trust_entries import Entry
from ..._protocol.key_services import Gap, TrustRequest

if TYPE_CHECKING:
    from cryptography import x509


@dataclass(frozen=True)
class Content:
    """The next content of a file.

    Attributes:
        present: The entries that the file has.
        current: The entries that the CAs and the lists provide, or that stay because of a problem.
        awaited: The entries that stay until a CA answers.
        former: The entries that stay if a valid certificate depends on them.
        problems: Why some entries are not up to date, each with its remedy.
        is_ordered: Whether the order of the entries matters.
        own_issuers: The key identifiers of the CAs that have issued the member's own certificates. An entry of such a
            CA comes first, because etcd and Node read only the first CRL of a file.
    """

    present: Sequence[Entry]
    current: Sequence[Entry]
    awaited: Sequence[Entry] = ()
    former: Sequence[Entry] = ()
    problems: Sequence[StateError] = field(default_factory=list)
    is_ordered: bool = False
    own_issuers: Collection[str] = ()

    def list_kept(self, needed: Collection[str]) -> list[Entry]:
        """Return the former entries of the CAs with these key identifiers."""
        return [entry for entry in self.former if entry.ca_id in needed]

    def list_entries(self, needed: Collection[str]) -> list[Entry]:
        """Return all entries of the file. Their order does not depend on which CAs have answered."""
        entries = [*self.current, *self.awaited, *self.list_kept(needed)]
        if not self.is_ordered and {entry.text for entry in entries} == {entry.text for entry in self.present}:
            entries = list(self.present)
        return sorted(entries, key=lambda entry: entry.ca_id not in self.own_issuers)


def plan_roots(request: TrustRequest, present_roots: Sequence[x509.Certificate], has_gap: bool) -> Content:
    """Return the content of ``ca_file``."""
    present = [trust_entries.of_root(root) for root in present_roots]
    current = [trust_entries.of_root(root) for root in trusted_cas.load(request["roots"])]
    missing = trust_entries.list_missing(present, current)
    if has_gap:
        return Content(present, current, awaited=missing)
    return Content(present, current, former=_select_former(missing))


def plan_crls(
    request: TrustRequest,
    present_crls: Sequence[x509.CertificateRevocationList],
    own_chains: Mapping[str, Sequence[x509.Certificate]],
    replaced: Collection[str],
    gap: Gap | None,
    kept_roots: Sequence[x509.Certificate],
) -> Content:
    """Return the content of a ``crl_file`` for all CAs. The other arguments are those of ``crl_sets.select``."""
    has_gap = gap is not None and not gap["is_unsigned"]
    selection = crl_sets.select(request, own_chains, present_crls, replaced, has_gap, kept_roots)
    present = [trust_entries.of_crl(crl) for crl in present_crls]
    if gap and gap["is_predicted"]:
        return Content(present, current=[], awaited=present, problems=selection.lasting_problems)
    current = [trust_entries.of_crl(crl) for crl in selection.crls]
    missing = trust_entries.list_missing(present, current)
    if has_gap or not current:
        return Content(present, current, awaited=missing, problems=selection.problems)
    return Content(present, current, former=_select_former(missing), problems=selection.problems)


def plan_single_crl(
    request: TrustRequest, present_crls: Sequence[x509.CertificateRevocationList], cas: Sequence[str], has_gap: bool
) -> Content:
    """Return the content of a ``crl_file`` for one CA, which has these certificates."""
    present = [trust_entries.of_crl(crl) for crl in present_crls]
    if has_gap:
        return Content(present, current=[], awaited=present)
    selection = crl_sets.select_for_ca(request, trusted_cas.load(cas), present_crls)
    current = [trust_entries.of_crl(crl) for crl in selection.crls]
    return Content(present, current or present, problems=selection.problems, is_ordered=True)


def _select_former(missing: Sequence[Entry]) -> list[Entry]:
    return [entry for entry in missing if entry.ca_id and not entry.has_expired]
