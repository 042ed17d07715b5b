# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys are retired with a host, so that its retirement revokes their certificates and no others.

A host has proven possession of every key that it generated or imported, but an enrolment station or an import host has
held other people's keys. A key outlives the host if it was exported, was imported from a PKCS#12 file, was removed from
the host before the retirement, or is also on a host in service. A host that the inventory lacks counts as in service
until it is retired, because it may have been renamed, or belong to another inventory.
A CA's key that has vanished from a host may have been moved, so it outlives the host too.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.hsm_keys import SharedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._incidents import ca_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger import holders, holdings, key_movements, standing
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.key_evidence import KeyEvidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import Survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


@dataclass(frozen=True)
class RetiringHost:
    """A host that is being retired.

    Attributes:
        proven: The IDs of the keys whose possession the host has ever proven.
        present: The IDs of the keys that the retirement removes from the host.
        others: The other hosts of the inventory.
        leaving: The hosts that count as retired, although the vault may not record that yet.
        on_shared_hsms: The keys that count as proven by any host that shares them (shared_hsm_keys.py).
        is_searched: Whether the host still exists, so that ``present`` has all its keys.
    """

    name: str
    proven: Collection[str]
    present: Collection[str]
    others: Collection[str]
    leaving: Collection[str]
    on_shared_hsms: Mapping[str, SharedKey] = field(default_factory=dict)
    is_searched: bool = False


@dataclass(frozen=True)
class EndingKeys:
    """The keys of a retiring host.

    Attributes:
        ending: The IDs of the keys that are retired with the host.
        outliving: By key ID, the reason why each other key stays in use.
    """

    ending: frozenset[str]
    outliving: Mapping[str, str]


def classify(vault: Vault, survey: Survey, host: RetiringHost) -> EndingKeys:
    """Divide the keys of a host that is being decommissioned into those that end with it and those that stay in use.

    A key stays in use if, for example, it was exported or other hosts have it. ``survey`` describes all archived keys.
    """
    certificates = holdings.list_certificates(vault, host.name)
    certified = {certificate.key_id for certificate in certificates}
    own = {*host.proven, *host.on_shared_hsms}
    claimed = certified - own

    # The host that proved possession of a shared key may have been retired first.
    provers = {proof.key_id: proof.host for proof in KeyEvidence(vault, claimed).register_proofs}
    retired = standing.find_retired(vault, provers.values()).union(host.leaving)
    inherited = {key_id for key_id, prover in provers.items() if prover in retired}
    key_ids = own | inherited

    evidence = KeyEvidence(vault, key_ids, survey.archives)
    used_on_host = set(host.present)
    used_on_host.update(rotation.key_id for rotation in evidence.replacements if rotation.host == host.name)

    history = key_movements.read(vault, [host.name])
    movements = history.hosts[host.name]
    vanished = key_ids.difference(host.present, movements.removed_in_retirement) if host.is_searched else set()
    vanished_cas = {known.key_id for known in certificates if known.key_id in vanished and ca_notes.is_ca(known.der)}
    imported = _find_imported(KeyEvidence(vault, key_ids - used_on_host - certified, survey.archives), host.name)
    hsm_identities = {key_id: shared_key.identity for key_id, shared_key in host.on_shared_hsms.items()}
    dependants = holders.find_dependants(evidence, host.others, {host.name, *host.leaving}, hsm_identities)

    # Of several reasons for one key, the last is shown.
    key_ids_by_reason = {
        "the CA's key may have been moved. If the CA has ended, use the module revoked_certificates": vanished_cas,
        "the host has not proven that it has the key": claimed - inherited,
        "the key was removed from the host earlier": (key_ids - used_on_host) & movements.removed,
        "the key was imported from a PKCS#12 file": imported,
        "the key was exported or delivered": key_ids & history.exported,
    }
    reasons = {}
    for reason, outliving_key_ids in key_ids_by_reason.items():
        for key_id in outliving_key_ids:
            reasons[key_id] = reason
    for key_id, names in dependants.items():
        if names:
            reasons[key_id] = _explain_sharing(names, host.others)
    return EndingKeys(frozenset(key_ids - reasons.keys()), reasons)


def _find_imported(evidence: KeyEvidence, host: str) -> set[str]:
    """Return the IDs of the given keys that the host has had only in PKCS#12 files, which suggests an import."""
    imported = set()
    for key_id, locations in holders.find_proven_locations(evidence, host).items():
        # In the vault's records, only the name of a location marks a copy.
        if locations and all(reference.is_pkcs12(location) for location in locations):
            imported.add(key_id)
    return imported


def _explain_sharing(sharers: frozenset[str], inventory: Collection[str]) -> str:
    """Say why a key that these hosts also have stays in use, and what to do if the inventory has none of them."""
    if not sharers.isdisjoint(inventory):
        return "other hosts have the key"
    names = escape_controls(", ".join(sorted(sharers)))
    return (
        f"the key was also on {names}, which the inventory lacks. If that is a former name or a host that no longer "
        "exists, run provision on the remaining hosts, and then retire that name with -e keyops_host_is_gone=true"
    )
