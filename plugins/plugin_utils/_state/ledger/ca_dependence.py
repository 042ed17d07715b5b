# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether a valid certificate still depends on a CA's former key (certificates_in_use.py).

The answer can only keep an entry that a member has already, and never that of a banned key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ..vault.contract import Vault
from . import certificate_standing, certificates_in_use, standing
from .entries import observed_keys
from .observed_standing import NotedStates


class CaDependence:
    """The valid certificates of some hosts, and all that were delivered."""

    def __init__(self, vault: Vault, hosts: Iterable[str], ca_hosts: Collection[str], check_mode: bool) -> None:
        """Read the certificates' CAs. No person is read.

        Args:
            ca_hosts: The hosts that have a declared CA. A root that was seen on another host has lost its item.
        """
        self._vault = vault
        keys_by_host = observed_keys.read_all(vault, hosts)
        noted = NotedStates(vault, keys_by_host)
        self._installed_roots: set[str] = set()
        for host in keys_by_host.keys() & ca_hosts:
            for observed in keys_by_host[host].values():
                if (
                    observed.certificate
                    and observed.certificate.is_self_signed
                    and not noted.find_state(host, observed)
                ):
                    self._installed_roots.add(observed.certificate.key_id)

        delivered = certificates_in_use.DeliveredCas(vault, check_mode)
        delivered.include_exports()
        uses = delivered.list_uses()
        uses += [item.cas for item in certificates_in_use.list_on_hosts(keys_by_host, noted) if item.is_usable]
        self._lineages = {use.lineage for use in uses if not use.has_expired}
        self._may_need_any = delivered.lacks_people() or not all(use.is_chain_known for use in uses)

    def needs_root(self, ca_id: str, key_id: str) -> bool:
        """Return whether a root is a former key with valid certificates. One that an item still has is not."""
        if key_id in self._installed_roots or standing.find_banned(self._vault, [key_id]):
            return False
        return self._may_need(ca_id) or any(ca_id in lineage for lineage in self._lineages)

    def needs_crl(self, ca_id: str, root_ids: Collection[str]) -> bool:
        """Return whether a CA's key is above a valid certificate under one of these roots."""
        under_roots = [lineage for lineage in self._lineages if not lineage.isdisjoint(root_ids)]
        return self._may_need(ca_id) or any(ca_id in lineage for lineage in under_roots)

    def _may_need(self, ca_id: str) -> bool:
        """Return whether a valid certificate whose CAs are unknown could depend on this one."""
        return self._may_need_any and not certificate_standing.read_cas(self._vault, [ca_id]).invalidates(ca_id)
