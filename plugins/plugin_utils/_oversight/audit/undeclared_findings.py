# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the problems of keys that the vault's notes place on an audited host, and that no item declares.

A lost key or an expired certificate does the same harm without an item, so it has the same effect. A key that
today's agents cannot recover is found like any other (archive_findings.py).
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.formats import times
from ..._state.ledger import member_crls, standing, undeclared_keys
from ..._state.ledger.entries import observed_keys
from ..._state.ledger.undeclared_keys import Coverage, UndeclaredKey
from ..._state.vault.contract import Vault
from ..host_survey.host_rows import parse_timestamp
from ..host_survey.survey import HostSurvey
from . import crl_findings, finding_kinds
from .fleet_facts import Finding, ObservedVault


def add(
    vault: Vault, observed: ObservedVault, hosts: Sequence[HostSurvey], declared: Mapping[str, Collection[Coverage]]
) -> ObservedVault:
    """Return the vault's facts with these findings. ``declared`` has the locations of each host's items."""
    audited = [host for host in hosts if not host.problem and host.name in declared]
    existing_ids = {key.key_id for host in hosts for key in host.keys}
    findings: list[Finding] = []
    unsearched_ids: set[str] = set()
    recorded = observed_keys.read_all(vault, [host.name for host in audited])
    for host in audited:
        expected = observed.expected_keys.get(host.name, {})
        keys = undeclared_keys.select(declared[host.name], expected, recorded[host.name])
        if not keys or standing.read_host(vault, host.name).is_out_of_service:
            continue
        unsearched_ids.update(_list_unsearched(host, keys))
        keys = undeclared_keys.omit_unmanaged(vault, host.name, keys)
        remaining = [key for key in keys if host.noted_files.get(key.location) is not False]
        findings += _find_lost(host, keys, existing_ids | observed.banned)  # a banned key is never lost
        findings += _find_expired(host, remaining)
        findings += _find_outdated_crls(vault, host.name, remaining)
    return replace(observed, findings=(*observed.findings, *findings), unsearched_ids=frozenset(unsearched_ids))


def _find_outdated_crls(vault: Vault, host: str, keys: Sequence[UndeclaredKey]) -> Iterator[Finding]:
    observed = {key.location: key.observed for key in keys}
    for location, detail in undeclared_keys.describe_due_crls(vault, keys).items():
        expiry = member_crls.find_expiry(observed[location], times.now())
        if expiry:
            yield crl_findings.build_expired_file_finding(host, location, expiry, is_declared=False)
        else:
            yield Finding(finding_kinds.UNDECLARED_CRL_DUE, host, location, detail=detail)


def _find_lost(
    host: HostSurvey, keys: Sequence[UndeclaredKey], existing_ids: Collection[str | None]
) -> Iterator[Finding]:
    """Yield a finding for each archived key whose file is gone, and that no audited host has."""
    detail = "the key was archived and is now missing from the host"
    for key in keys:
        lost_ids = [key_id for key_id in key.archived_ids if key_id not in existing_ids]
        if lost_ids and host.noted_files.get(key.location) is False:
            yield Finding(finding_kinds.UNDECLARED_KEY_LOST, host.name, key.location, lost_ids[-1], detail)


def _find_expired(host: HostSurvey, keys: Sequence[UndeclaredKey]) -> Iterator[Finding]:
    """Yield a finding for each key whose last recorded certificate has expired, unless another tool has renewed it."""
    now = times.now()
    for key in keys:
        certificate = key.observed.certificate
        if certificate is None or now < times.parse(certificate.not_after):
            continue
        key_ids = {certificate.key_id, *(found.key_id for found in host.keys if found.path == key.location)}
        ends = [parse_timestamp(found.not_after) for found in host.certificates if found.key_id in key_ids]
        if not any(end and now < end for end in ends):
            kind = finding_kinds.UNDECLARED_CERTIFICATE_EXPIRED
            detail = f"its last known certificate expired on {certificate.not_after}"
            yield Finding(kind, host.name, key.location, certificate.key_id, detail, subject=certificate.not_after)


def _list_unsearched(host: HostSurvey, keys: Sequence[UndeclaredKey]) -> Iterator[str]:
    """Yield the noted IDs of the keys whose files exist, but are encrypted or outside the search."""
    identified = {found.path for found in host.keys if found.key_id}
    for key in keys:
        if not host.noted_files.get(key.location) or key.location in identified:
            continue
        if key.archived_ids:
            yield from key.archived_ids
        elif key.observed.certificate:
            yield key.observed.certificate.key_id
