# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find each ``crl_file`` that still accepts a revoked certificate, and that the playbook compromise cannot update."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedy_rows import offer
from ..._ansible.managed_host import ListLocations
from ..._items.list_advice import DECLARE_ROLE
from ..._state.ledger import member_crls, undeclared_keys
from ..._state.vault.contract import Vault
from .revocations import RevocationStatus


def list_steps(
    vault: Vault,
    hosts: Collection[str],
    revoked: RevocationStatus,
    list_locations: ListLocations,
    has_roots: Callable[[str], bool],
) -> Iterator[str]:
    """Yield a step for each such file. ``has_roots`` returns whether a host has ``keyops_trusted_roots``."""
    for host, key in member_crls.find_unaware(vault, hosts, revoked.ca_ids, revoked.newly_revoked):
        problem = escape_controls(f"The crl_file of {host}:{key} still accepts a revoked certificate")
        declared = list_locations(host)
        if declared is not None and not undeclared_keys.is_declared(key, declared):
            remedy = offer("Add it to keyops_keys, or run the play that declares it, and run this again", "add_item")
            removal = "If its service is gone, provision an item for the key with state: absent"
            yield f"{problem}, because that key is not in keyops_keys. {remedy}. {removal}. {DECLARE_ROLE}"
        elif not has_roots(host):
            remedy = offer("Set it in the inventory, and run this again", "correct")
            yield f"{problem}, because its host has no keyops_trusted_roots. {remedy}."
