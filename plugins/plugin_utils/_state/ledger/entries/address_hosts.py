# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store, for each email address, a journal of the hosts that have had a decryption certificate for it.

It is an index of the hosts' recorded certificates (observed_keys.py). Its entries are unverified claims.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from .....module_utils._base.formats import canonical, paths, times
from ...vault import journal
from ...vault.contract import Vault
from .. import standing


def read(vault: Vault, addresses: Iterable[str]) -> dict[str, frozenset[str]]:
    """Return the hosts of each address."""
    addresses_by_digest = {_hash(address): address for address in addresses}
    tables = journal.read(vault, paths.address_hosts, addresses_by_digest)
    return {addresses_by_digest[digest]: frozenset(table.entries) for digest, table in tables.items()}


def add(vault: Vault, address: str, host: str, inventory_hosts: Collection[str]) -> None:
    """List a host for an address, and drop the hosts that are out of service and have left the inventory."""

    def revise(table: journal.Table) -> journal.Entries:
        entries = {**table.entries, host: {"added": times.format_time(times.now())}}
        for name in standing.find_out_of_service(vault, table.entries.keys() - inventory_hosts):
            del entries[name]
        return entries

    journal.update(vault, paths.address_hosts, _hash(address), revise)


def _hash(address: str) -> str:
    return canonical.hash_bytes(address.encode())
