# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that a host has on shared HSMs, whichever host happened to prove their possession.

That a host uses a key is only its word. The key counts as the host's if, in addition:

1. Its possession was proven at a location that the host declares with ``shared_hsm``, or at that of the successor.
2. The proving host declares the same. Or it has given the location up, and all remaining users declare the same.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import hsm_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.hsm_keys import ReadSharedKeys, SharedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import host_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import (
    key_notes,
    signing_register,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def find(
    vault: Vault, survey: Survey, host: str, inventory_hosts: Collection[str], read_shared_keys: ReadSharedKeys
) -> dict[str, SharedKey]:
    """Return, by key ID, the declaration under which a host has or had each key. ``survey`` has all archived keys."""
    declared = {key.identity: key for key in read_shared_keys(host) if isinstance(key, SharedKey)}
    if not declared:
        return {}
    claimed = token_users.select_ever_used(vault, host, [*survey.keys, *host_keys.list_signing_keys(vault)])
    claimed.update(certificate.key_id for certificate in key_notes.read_certificates(vault, (), host))
    users = token_users.find(vault, claimed, inventory_hosts)

    found = {}
    for key_id, prover, location in _list_proofs(vault, survey, claimed):
        shared_key = declared.get(hsm_keys.identify_key_in_use(location))  # 1
        if shared_key is None:
            continue
        owners = users[key_id] if token_users.has_given_up(vault, prover, shared_key.identity) else {prover}
        if all(shared_key in read_shared_keys(owner) for owner in owners):  # 2
            found[key_id] = shared_key
    return found


def _list_proofs(vault: Vault, survey: Survey, key_ids: set[str]) -> Iterable[tuple[str, str, str]]:
    """Yield the key ID, the host and the location of each proof of possession of these keys."""
    for key_id, host in signing_register.read_hosts(vault, key_ids).items():
        yield key_id, host, signing_register.find_location(vault, key_id)
    for key_id in key_ids & survey.keys.keys():
        for record in survey.keys[key_id].key.revisions:
            yield key_id, record.host, record.place
