# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys are retired with a host, so that its retirement revokes their certificates and no others.

A host has proven possession of every key that it generated or imported, but an enrolment station or an import host has
held other people's keys. A key outlives the host if it was exported, was imported from a PKCS#12 file, was removed from
the host before the retirement, or is also on a host in service. A host that the inventory lacks counts as in service
until it is retired, because it may have been renamed, or belong to another inventory.
The operator can state that the removed keys are not in use elsewhere.
A CA's key that has vanished from a host may have been moved, so it outlives the host too.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence, Set
from dataclasses import dataclass, field

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._pki.keys import reference
from ..._ansible.hsm_keys import SharedKey
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import ca_notes, holders, holdings, key_movements, location_notes, standing
from ..._state.ledger.entries.key_notes import KnownCertificate
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault

#: The reason why a key that someone else has does not end with its host.
DELIVERED = "the key was exported or delivered"
_REMOVED_EARLIER = (
    "the key was removed from the host earlier. Unless it is in use elsewhere, repeat this command with "
    "-e keyops_revoke_removed=true"
)


@dataclass(frozen=True)
class RetiringHost:
    """A host that is being retired.

    Attributes:
        proven: The IDs of the keys whose possession the host has ever proven.
        present: The IDs of the keys that the retirement removes from the host.
        on_shared_hsms: The keys that count as proven by any host that shares them (shared_hsm_keys.py).
        is_searched: Whether the host still exists, so that ``present`` has all its keys.
        ends_removed_keys: Whether the keys that were removed from it earlier end with it too.
    """

    name: str
    proven: Collection[str]
    present: Collection[str]
    on_shared_hsms: Mapping[str, SharedKey] = field(default_factory=dict)
    is_searched: bool = False
    ends_removed_keys: bool = False


@dataclass(frozen=True)
class EndingKeys:
    """The keys of a retiring host.

    Attributes:
        ending: The IDs of the keys that are retired with the host.
        outliving: By key ID, the reason why each other key stays in use.
    """

    ending: frozenset[str]
    outliving: Mapping[str, str]


def classify(
    vault: Vault,
    survey: Survey,
    hosts: Sequence[RetiringHost],
    inventory: Set[str],
    leaving: Set[str],
    read_movements: key_movements.ReadHistory,
) -> dict[str, EndingKeys]:
    """Divide each host's keys into those that end with it and those that stay in use. The vault is searched once.

    Args:
        survey: At least the keys that ``hosts`` have proven, share on an HSM, or have had a certificate for.
        leaving: The hosts that count as retired, although the vault may not record that yet. It includes ``hosts``.
        read_movements: Returns what the event log records about some hosts.
    """
    names = [host.name for host in hosts]
    certificates = holdings.find_certificates(vault, names)
    key_ids = {host.name: _list_keys(vault, host, certificates[host.name], leaving) for host in hosts}
    evidence = KeyEvidence(vault, set().union(*key_ids.values()), survey.archives, read_movements)
    hsm_identities = {key_id: key.identity for host in hosts for key_id, key in host.on_shared_hsms.items()}
    others = holders.find_holders(evidence, inventory, leaving, hsm_identities)
    rotations = {(rotation.host, rotation.key_id) for rotation in evidence.replacements}
    past = _Past(certificates, rotations, read_movements(names))

    classified = {}
    for host in hosts:
        reasons = _explain_outliving(vault, survey, host, key_ids[host.name], past)
        for key_id in key_ids[host.name]:
            if others[key_id]:
                reasons[key_id] = _explain_sharing(frozenset(others[key_id]), inventory)
        classified[host.name] = EndingKeys(frozenset(key_ids[host.name] - reasons.keys()), reasons)
    return classified


@dataclass(frozen=True)
class _Past:
    """What the retiring hosts have done. ``certificates`` is by host; ``rotations`` has hosts and replaced keys."""

    certificates: Mapping[str, Sequence[KnownCertificate]]
    rotations: Set[tuple[str, str]]
    history: key_movements.History


def _list_keys(
    vault: Vault, host: RetiringHost, certificates: Sequence[KnownCertificate], leaving: Set[str]
) -> set[str]:
    """Return the IDs of the keys that may end with a host."""
    own = {*host.proven, *host.on_shared_hsms}
    claimed = {certificate.key_id for certificate in certificates} - own

    # The host that proved possession of a shared key may have been retired first.
    provers = {proof.key_id: proof.host for proof in KeyEvidence(vault, claimed).register_proofs}
    retired = standing.find_retired(vault, provers.values())
    return own | {key_id for key_id, prover in provers.items() if prover in retired or prover in leaving}


def _explain_outliving(
    vault: Vault, survey: Survey, host: RetiringHost, key_ids: set[str], past: _Past
) -> dict[str, str]:
    """Return, by key ID, why a host's key stays in use even if no other host is known to have it."""
    certificates = past.certificates[host.name]
    certified = {certificate.key_id for certificate in certificates}
    used_on_host = {key_id for key_id in key_ids if (host.name, key_id) in past.rotations}.union(host.present)
    movements = past.history.hosts[host.name]
    vanished = key_ids.difference(host.present, movements.removed_in_retirement) if host.is_searched else set()
    vanished_cas = {known.key_id for known in certificates if known.key_id in vanished and ca_notes.is_ca(known.der)}
    imported = _find_imported(KeyEvidence(vault, key_ids - used_on_host - certified, survey.archives), host.name)
    if imported:
        imported -= location_notes.find_keystore_keys(vault, host.name)
    removed = set() if host.ends_removed_keys else (key_ids - used_on_host) & movements.removed

    # Of several reasons for one key, the last is shown.
    key_ids_by_reason = {
        "the CA's key may have been moved. If the CA has ended, use the module revoked_certificates": vanished_cas,
        "the host has not proven that it has the key": certified - key_ids,
        _REMOVED_EARLIER: removed,
        "the key was imported from a PKCS#12 file": imported,
        DELIVERED: key_ids & past.history.exported,
    }
    reasons = {}
    for reason, outliving_key_ids in key_ids_by_reason.items():
        for key_id in outliving_key_ids:
            reasons[key_id] = reason
    return reasons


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
        "exists, run apply on the remaining hosts, and then retire that name with -e keyops_host_is_gone=true"
    )
