# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether a valid certificate still depends on a CA's former key, from what runs last saw on the hosts.

These are the hosts' claims. They can only keep an entry that a member has already, and never that of a banned key.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import observed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.observed_standing import NotedStates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


class CaDependence:
    """The valid certificates of some hosts."""

    def __init__(self, vault: Vault, hosts: Iterable[str]) -> None:
        """Read the hosts' certificates, and leave out those that are expired, revoked, replaced or withdrawn."""
        self._vault = vault
        #: For each certificate, the key identifiers of all CAs above it.
        self._lineages: set[frozenset[str]] = set()
        self._installed_roots: set[str] = set()

        keys_by_host = observed_keys.read_all(vault, hosts)
        noted = NotedStates(vault, keys_by_host)
        for host, keys in keys_by_host.items():
            for observed in keys.values():
                certificate = observed.certificate
                if certificate is None or noted.find_state(host, observed):
                    continue
                if certificate.is_self_signed:
                    self._installed_roots.add(certificate.key_id)
                elif times.now() < times.parse(certificate.not_after):
                    self._lineages.add(frozenset([certificate.ca_id, *(link.ca_id for link in certificate.chain)]))

    def needs_root(self, ca_id: str, key_id: str) -> bool:
        """Return whether a root is a former key with valid certificates. One that an item still has is not."""
        if key_id in self._installed_roots or standing.find_banned(self._vault, [key_id]):
            return False
        return any(ca_id in lineage for lineage in self._lineages)

    def needs_crl(self, ca_id: str, root_ids: Collection[str]) -> bool:
        """Return whether a CA's key is above a valid certificate under one of these roots."""
        return any(ca_id in lineage and not lineage.isdisjoint(root_ids) for lineage in self._lineages)
