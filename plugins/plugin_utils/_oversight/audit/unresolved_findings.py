# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the declared keys that still have a revoked certificate, or whose last change was rolled back.

The items that a rotation skips without failing are exempt: absent ones, and those of an owner who has left.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._protocol.revoked_certificates import CaDates
from ..._custody.owners import declared_owners
from ..._state.ledger import certificate_chains, certificate_standing
from ..._state.ledger.certificate_standing import RevocationCause
from ..._state.ledger.entries import observed_keys
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey
from . import crl_findings, finding_kinds, kept_files
from .fleet_facts import Finding, ObservedVault
from .renewal_plans import Planner


def add_vault_facts(
    vault: Vault, hosts: Iterable[HostSurvey], observed: ObservedVault, ca_files: Mapping[str, CaDates]
) -> ObservedVault:
    """Return the audit's facts about the vault with its notes on the declared keys of these hosts.

    ``ca_files`` is the result of ``named_cas.read_dates``.
    """
    keys = [key for host in hosts for key in host.keys if _is_rotated(key)]
    leaves: set[certificate_chains.Leaf] = set()
    for key in keys:
        leaves.update(_build_leaf(key, found) for found in key.certificates if found.der)
    revoked = certificate_standing.find_revoked(vault, leaves)
    recorded = observed_keys.read_all(vault, {key.host for key in keys})
    delivered = observed.delivered.in_use if observed.delivered else ()
    crls = crl_findings.find(vault, keys, recorded, delivered, ca_files)

    rolled_back: set[tuple[str, str]] = set()
    reassigned: set[tuple[str, str]] = set()  # only a run sees an owner that the host's variables name
    for host, entries in recorded.items():
        rolled_back.update((host, location) for location, entry in entries.items() if entry.is_rolled_back)
        reassigned.update((host, location) for location, entry in entries.items() if entry.is_reassigned)
    skipped = _find_skipped(vault, [key for key in keys if key.key_id in observed.departed]) - reassigned
    return replace(
        observed,
        findings=(*observed.findings, *crls),
        revoked=revoked,
        rolled_back=frozenset(rolled_back),
        skipped=skipped,
    )


def _find_skipped(vault: Vault, departed_keys: Iterable[ObservedKey]) -> frozenset[tuple[str, str]]:
    """Return the host and location of those keys that have no services, and whose items name no new owner."""
    keys_by_item = {}
    for key in departed_keys:
        for item in declared_owners.read(key.host, [key.declared], None):
            if not (item.has_services or item.is_server):
                keys_by_item[item] = key
    departed = declared_owners.find_departed(vault, list(keys_by_item))
    skipped = [
        key for item, key in keys_by_item.items() if item in departed or not key.declared.options.get("key_owner")
    ]
    return frozenset((key.host, key.location) for key in skipped)


def find(keys: Sequence[ObservedKey], vault: ObservedVault | None, planner: Planner) -> Iterator[Finding]:
    """Yield a finding for each revoked certificate that an item names, and for each rollback."""
    vault = vault or ObservedVault()
    for key in filter(_is_rotated, keys):
        if (key.host, key.location) in vault.skipped:
            continue
        key_id = key.key_id or ""
        path = planner.get_certificate_path(key)
        installed = [found for found in key.certificates if found.kind == "certificate" and found.is_stored_at(path)]
        causes = {_find_revocation(key, certificate, vault, planner) for certificate in installed}
        if causes and None not in causes:  # a file may also keep earlier certificates of its key
            is_inherited = causes == {RevocationCause.OF_CA}
            detail = f"the certificate {path} is {'from a banned or revoked CA' if is_inherited else 'revoked'}"
            yield Finding(finding_kinds.CERTIFICATE_REVOKED, key.host, key.location, key_id, detail)
        if (key.host, key.declared.key) in vault.rolled_back:
            detail = "its services rejected a new key or certificate, and the previous one was restored"
            yield Finding(finding_kinds.CHANGE_ROLLED_BACK, key.host, key.location, key_id, detail)


def _build_leaf(key: ObservedKey, certificate: ObservedCertificate) -> certificate_chains.Leaf:
    return certificate_chains.Leaf(certificate.der, key.installed.chain if key.installed else ())


def _is_rotated(key: ObservedKey) -> bool:
    return kept_files.is_in_use(key) and not key.declared.is_absent


def _find_revocation(
    key: ObservedKey, certificate: ObservedCertificate, vault: ObservedVault, planner: Planner
) -> RevocationCause | None:
    if planner.is_revoked_at_ca(key, certificate.der):
        return RevocationCause.OWN
    return vault.revoked.get(_build_leaf(key, certificate))
