# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the keys that a host has on shared HSMs, whichever host happened to prove their possession.

That a host uses a key is only its word. The key counts as the host's if, in addition:

1. Its possession was proven at a location that the host declares with ``shared_hsm``, or at that of the successor.
2. The proving host declares the same. Or it has given the location up, and all remaining users declare the same.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping

from ....module_utils._base.locations.location import KeyLocation, can_be_shared
from ..._ansible.hsm_keys import ReadSharedKeys, SharedKey
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import holders, holdings, standing
from ..._state.ledger.history_index import HistoryIndex
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault


def find(
    vault: Vault, history: HistoryIndex, host: str, inventory_hosts: Collection[str], read_shared_keys: ReadSharedKeys
) -> dict[str, SharedKey]:
    """Return, by key ID, the declaration under which a host has or had each key."""
    declared = {key.identity: key for key in read_shared_keys(host) if isinstance(key, SharedKey)}
    if not declared:
        return {}
    claimed = {certificate.key_id for certificate in holdings.list_certificates(vault, host)}
    claimed |= history.list_claimed_on_tokens(host)
    evidence = KeyEvidence(vault, claimed)
    users = holders.find_token_users(evidence, inventory_hosts)

    proofs = [proof for proof in evidence.proofs if KeyLocation.parse(proof.location).identity_in_use in declared]  # 1
    journals = evidence.read_journals({proof.host for proof in proofs})
    found = {}
    for proof in proofs:
        shared_key = declared[KeyLocation.parse(proof.location).identity_in_use]
        owners = users[proof.key_id] if journals[proof.host].has_given_up(shared_key.identity) else {proof.host}
        if all(shared_key in read_shared_keys(owner) for owner in owners):  # 2
            found[proof.key_id] = shared_key
    return found


def find_old_keys(
    vault: Vault, host: str, searches: Mapping[str, HostSurvey], read_shared_keys: ReadSharedKeys
) -> dict[str, str]:
    """Return, by key ID, the HSM of each predecessor of a host's shared keys that is not banned, and may still exist.

    The host's PIN can use them, even if it joined after their rotation. Only claims show them, which ban nothing.
    Not every destruction is logged, so a key counts as gone only if a search of its HSM has not found it.
    """
    declared = [key for key in read_shared_keys(host) if isinstance(key, SharedKey)]
    if not declared:
        return {}
    found: set[str | None] = set()
    for search in searches.values():
        found.update(key.key_id for key in search.keys if can_be_shared(key.path))

    hsms: dict[str, str] = {}
    for shared_key in declared:
        replacements = holders.list_hsm_replacements(vault, shared_key.hsm, shared_key.identity)
        key_ids = {replacement.key_id for replacement in replacements}
        is_searched = any(replacement.successor in found for replacement in replacements)
        if is_searched:
            key_ids &= found
        unbanned = key_ids - standing.find_banned(vault, key_ids)
        hsms.update(dict.fromkeys(sorted(unbanned), shared_key.hsm))
    return hsms
