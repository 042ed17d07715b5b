# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the audit's outcome: the data that is returned, stored in audit.json and shown in reports.

The return documentation of fleet_audit describes the format, ``keyops-audit/1``.
"""

from __future__ import annotations

import datetime
import functools
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import cast

from ....module_utils._base.formats import names, periods, times
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.usage.usages import NONSIGNING
from ....module_utils._protocol import fleet_audit as protocol
from ....module_utils._protocol.private_key_info import IN_CONFIGURATION
from ..._policy.policy_rules import Policy, Rule
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey
from . import accepted_findings, finding_kinds, fleet_assets, key_findings
from .accepted_findings import Acceptance, AcceptanceMatch
from .all_findings import AuditSettings, Evaluation
from .declared_usage import Usage
from .fleet_facts import Finding, ObservedVault

FORMAT = "keyops-audit/1"
_OWNER_ONLY = 0o700
_OWNER_READ = 0o400
_EXPIRED_KINDS = (finding_kinds.CERTIFICATE_EXPIRED, finding_kinds.UNDECLARED_CERTIFICATE_EXPIRED)
_REPAIRABLE_KINDS = (finding_kinds.READABLE_BY_OTHERS, finding_kinds.WRONG_OWNER)


# The outcome's rows are the instance dictionaries (``vars``) of these classes. Instances of one class share their keys,
# so they need half the memory of ordinary dictionaries. Each class has the same fields as the TypedDict of the same
# name in _protocol/fleet_audit.py.


@dataclass
class _FindingRow:
    id: str
    slug: str
    severity: str
    title: str
    host: str
    place: str
    key_id: str
    detail: str
    remedy: str
    fingerprint: str
    accepted: protocol.AppliedAcceptance | None


@dataclass
class _KeyRow:
    host: str
    place: str
    key_id: str | None
    algorithm: str | None
    usage: str | None
    usage_from: str | None
    protection: str
    container: str | None
    encrypted: bool | None
    mode: str | None
    owner: str | None
    group: str | None
    archived: bool | None
    frozen: bool
    state: str | None
    since: str | None
    since_from: str | None
    age_days: int | None
    period_days: int | None
    certificates: list[protocol.CertificateRow]
    findings: int
    worst: str | None


@dataclass
class _CertificateRow:
    kind: str
    subject: str
    not_after: str | None
    source: str


def build_outcome(
    hosts: Sequence[HostSurvey],
    vault: ObservedVault | None,
    settings: AuditSettings,
    evaluation: Evaluation,
    acceptances: Sequence[Acceptance],
) -> protocol.Outcome:
    """Build the content of audit.json from the results of the checks, with the most severe findings first."""
    all_keys: list[ObservedKey] = []
    for host in hosts:
        all_keys += host.keys
    key_count = _count_keys(all_keys, evaluation, vault)
    certificate_rows = fleet_assets.list_certificates(hosts)

    today = settings.audit_time.now.date()
    matches, unused = accepted_findings.match_acceptances(evaluation.findings, acceptances, today)
    finding_rows = [_describe_finding(finding, match) for finding, match in zip(evaluation.findings, matches)]
    finding_rows.sort(key=_rank_finding)
    key_rows = _build_key_rows(hosts, vault, settings, evaluation, finding_rows)

    return {
        "format": FORMAT,
        "time": times.format_time(settings.audit_time.now),
        "policy": settings.policy.name if settings.policy else None,
        "summary": _summarize(hosts, vault, finding_rows, key_rows, evaluation, key_count),
        "findings": finding_rows,
        "keys": key_rows,
        "certificates": certificate_rows,
        "disk_keys": fleet_assets.list_disk_keys(hosts, vault),
        "hosts": [_describe_host(host) for host in hosts],
        "vault": _describe_vault(vault),
        "notes": list(evaluation.notes),
        "unused_acceptances": [f"{acceptance.kind.id}: {acceptance.reason}" for acceptance in unused],
        "repairs": _list_repairs(all_keys, evaluation, settings.policy),
    }


def _count_keys(all_keys: Iterable[ObservedKey], evaluation: Evaluation, vault: ObservedVault | None) -> int:
    """Count the distinct keys on the hosts, ignoring each reported key ID that no matching public key confirms."""
    key_ids: set[str | None] = set(vault.unsearched_ids if vault else ())
    for key in all_keys:
        if _is_key_id_verified(key.host, key.location, key.key_id, evaluation):
            key_ids.add(key.key_id)
    return len(key_ids)


def _rank_finding(row: protocol.FindingRow) -> tuple[int, str, str, str]:
    """Return the sort key that orders findings by descending severity, then by ID, host and location."""
    return -finding_kinds.SEVERITIES.index(row["severity"]), row["id"], row["host"], row["place"]


def reaches_severity(outcome: protocol.Outcome, fail_at: str) -> bool:
    """Return whether the audit has a finding that is not accepted and has at least the severity ``fail_at``."""
    threshold = finding_kinds.SEVERITIES.index(fail_at)
    counts = outcome["summary"]["findings"]
    return any(counts[severity] for severity in finding_kinds.SEVERITIES[threshold:])


def _describe_finding(finding: Finding, match: AcceptanceMatch | None) -> protocol.FindingRow:
    """Build an entry of ``findings`` in audit.json. ``match`` is the operator's exemption for the finding, if any."""
    # Text that hosts sent is already escaped, but records and freezes in the vault also contain text from hosts.
    location = names.escape_controls(finding.location)
    detail = names.escape_controls(finding.detail)

    applied: protocol.AppliedAcceptance | None = None
    if match:
        acceptance = match.acceptance
        if match.is_expired:
            detail += f" (it was accepted until {acceptance.expires}: {acceptance.reason})"
        else:
            applied = {"reason": acceptance.reason, "expires": acceptance.expires.isoformat()}

    row = _FindingRow(
        id=finding.kind.id,
        slug=finding.kind.slug,
        severity=finding.severity or finding.kind.severity,
        title=finding.kind.title,
        host=finding.host,
        place=location,
        key_id=finding.key_id,
        detail=detail,
        remedy=names.escape_controls(str(finding.remedy)) if finding.remedy else finding.kind.remedy,
        fingerprint=finding.fingerprint,
        accepted=applied,
    )
    return cast(protocol.FindingRow, vars(row))


def _build_key_rows(
    hosts: Sequence[HostSurvey],
    vault: ObservedVault | None,
    settings: AuditSettings,
    evaluation: Evaluation,
    finding_rows: Iterable[protocol.FindingRow],
) -> list[protocol.KeyRow]:
    """Build the list ``keys`` of audit.json, with one entry for each location of a private key.

    ``finding_rows`` must be sorted by severity, the highest first.
    """
    unaccepted_by_host: dict[str, list[protocol.FindingRow]] = {}
    for row in finding_rows:
        if row["accepted"] is None:
            unaccepted_by_host.setdefault(row["host"], []).append(row)

    usages = iter(evaluation.usages)  # in the same order as the hosts and their keys
    key_rows = []
    for host in hosts:
        severities_by_location: dict[str, list[str]] = {}
        for row in unaccepted_by_host.get(host.name, ()):
            severities_by_location.setdefault(row["place"], []).append(row["severity"])

        for key in host.keys:
            usage = next(usages)
            severities = severities_by_location.get(key.location, [])
            key_rows.append(_describe_key(key, usage, vault, settings, severities))
    return key_rows


def _describe_key(
    key: ObservedKey, usage: Usage, vault: ObservedVault | None, settings: AuditSettings, severities: list[str]
) -> protocol.KeyRow:
    """Build an entry of ``keys`` in audit.json. ``severities`` has those of the key's findings, the highest first."""
    mode = None
    if key.mode is not None:
        mode = _format_mode(key.mode)

    since = None
    since_from = None
    age_days = None
    period_days = None
    earliest = key_findings.estimate_creation_time(key, vault)
    if earliest:
        since = earliest.text
        since_from = earliest.source
        age_days = (settings.audit_time.now - earliest.time).days
        period_days = _count_cryptoperiod_days(settings.policy, usage.name, earliest.time)

    row = _KeyRow(
        host=key.host,
        place=key.location,
        key_id=key.key_id,
        algorithm=key.algorithm,
        usage="dual" if usage.is_dual else usage.name,
        usage_from=", ".join(usage.stated) or None,
        protection=key.protection,
        container=key.container,
        encrypted=key.encrypted,
        mode=mode,
        owner=key.owner,
        group=key.group,
        archived=key_findings.is_archived(key.key_id, vault),
        frozen=bool(vault and key.key_id in vault.frozen),
        state=fleet_assets.find_key_state(key, vault),
        since=since,
        since_from=since_from,
        age_days=age_days,
        period_days=period_days,
        certificates=[_describe_certificate(certificate) for certificate in key.certificates],
        findings=len(severities),
        worst=severities[0] if severities else None,
    )
    return cast(protocol.KeyRow, vars(row))


def _describe_certificate(certificate: ObservedCertificate) -> protocol.CertificateRow:
    """Build the entry for a certificate or CSR in audit.json: its kind, subject, expiry and location."""
    row = _CertificateRow(certificate.kind, certificate.subject, certificate.not_after, certificate.source)
    return cast(protocol.CertificateRow, vars(row))


@functools.lru_cache(maxsize=64)  # There are few distinct modes, so the rows can share their strings.
def _format_mode(mode: int) -> str:
    """Format a file mode as four octal digits."""
    return f"{mode:04o}"


def _count_cryptoperiod_days(policy: Policy | None, usage: str | None, start: datetime.datetime) -> int | None:
    """Return the length in days of a key's cryptoperiod, or None if the policy sets none.

    This is the originator usage period if the policy has one, and otherwise the recipient usage period.
    """
    if policy is None:
        return None
    rules = policy.get_rules(usage)
    rule = rules.get("originator_usage_period") or rules.get("recipient_usage_period")
    if not rule:
        return None
    end = periods.add_period(start, str(rule.value))
    return (end - start).days


def _is_key_id_verified(host: str, location: str, key_id: str | None, evaluation: Evaluation) -> bool:
    """Return whether the key ID that a host reports for a key is confirmed by the public key.

    Without the public key, the ID is only a claim: a host can report another key's ID, or any number of invented ones.
    """
    return key_id is not None and (host, location) not in evaluation.unverified_locations


def _summarize(
    hosts: Sequence[HostSurvey],
    vault: ObservedVault | None,
    finding_rows: Sequence[protocol.FindingRow],
    key_rows: Sequence[protocol.KeyRow],
    evaluation: Evaluation,
    key_count: int,
) -> protocol.Summary:
    """Count the hosts, keys, certificates and findings for the audit's summary."""
    unaccepted = [row for row in finding_rows if row["accepted"] is None]
    unaccepted_by_severity = Counter(row["severity"] for row in unaccepted)
    unaccepted_by_id = Counter(row["id"] for row in unaccepted)
    all_by_id = Counter(row["id"] for row in finding_rows)

    encryption_keys = {}
    for row in key_rows:
        if row["usage"] in NONSIGNING and _is_key_id_verified(row["host"], row["place"], row["key_id"], evaluation):
            encryption_keys[row["key_id"]] = row

    archived_count = None
    if vault:
        archived_count = sum(bool(row["archived"]) for row in encryption_keys.values())

    return {
        "hosts": len(hosts),
        "hosts_audited": sum(host.problem is None for host in hosts),
        "places": len(key_rows),
        "keys": key_count,
        "certificates": sum(_count_certificates(host) for host in hosts),
        "findings": {severity: unaccepted_by_severity[severity] for severity in finding_kinds.SEVERITIES},
        "accepted": len(finding_rows) - len(unaccepted),
        "encryption_keys": len(encryption_keys),
        "archived": archived_count,
        "expired_certificates": sum(all_by_id[kind.id] for kind in _EXPIRED_KINDS),
        "expiring_certificates": all_by_id[finding_kinds.CERTIFICATE_EXPIRING.id],
        "by_id": dict(sorted(unaccepted_by_id.items())),
    }


def _count_certificates(host: HostSurvey) -> int:
    """Count the certificates on a host, excluding CSRs."""
    return sum(certificate.kind == "certificate" for certificate in host.certificates)


def _describe_host(host: HostSurvey) -> protocol.HostRow:
    """Build an entry of ``hosts`` in audit.json: whether the host was audited, and counts of what was found on it."""
    return {
        "host": host.name,
        "audited": host.problem is None,
        "problem": host.problem,
        "keys": len(host.keys),
        "certificates": _count_certificates(host),
        "ssh_entries": len(host.ssh_entries),
        "receipts": len(host.receipts),
        "fips_mode": host.fips_mode,
        "not_looked_at": host.not_looked_at,
    }


def _describe_vault(vault: ObservedVault | None) -> protocol.VaultSummary | None:
    """Return the vault's key counts, and the number and digest of its latest event, for audit.json."""
    if vault is None:
        return None
    number, digest = vault.head
    return {
        "archived_keys": len(vault.records),
        "registered_keys": len(vault.registered),
        "frozen_keys": len(vault.frozen),
        "head": {"number": number, "digest": digest},
    }


def _list_repairs(
    all_keys: Sequence[ObservedKey], evaluation: Evaluation, policy: Policy | None
) -> dict[str, list[protocol.Repair]]:
    """Return, by host, the safe fixes for wrong permissions of key files, one per file.

    A fix only removes bits from the mode, or sets an owner or group that the inventory or the policy names.
    """
    affected = set()
    for finding in evaluation.findings:
        if finding.kind in _REPAIRABLE_KINDS:
            affected.add((finding.host, finding.location))

    repairs: dict[tuple[str, str], protocol.Repair] = {}
    for key, usage in zip(all_keys, evaluation.usages):
        if (key.host, key.location) not in affected or key.mode is None or not key.path.startswith("/"):
            continue
        if key.container in IN_CONFIGURATION:  # its service may read it as another user
            continue
        rules = policy.get_rules(usage.name) if policy else {}
        changes = _plan_permission_changes(key, key.mode, rules)
        if changes:
            # Without the passphrase, the host cannot compare the key ID of an encrypted key.
            key_id = None if key.encrypted else key.key_id
            path = KeyLocation.parse(key.path).file or key.path
            repairs[key.host, path] = {"key": path, "key_id": key_id, **changes}

    by_host: dict[str, list[protocol.Repair]] = {}
    for (host, _path), repair in repairs.items():
        by_host.setdefault(host, []).append(repair)
    return by_host


def _plan_permission_changes(key: ObservedKey, mode: int, rules: Mapping[str, Rule]) -> protocol.Permissions:
    """Return the mode, owner and group that a key file should get, omitting whatever needs no change."""
    changes: protocol.Permissions = {}

    mode_rule = rules.get("maximum_mode")
    if mode_rule:
        allowed_bits = int(str(mode_rule.value), 8)
    else:
        declared_mode = key_findings.read_declared_mode(key) or 0
        allowed_bits = declared_mode | _OWNER_ONLY
    new_mode = mode & allowed_bits
    if new_mode != mode and new_mode & _OWNER_READ:
        changes["mode"] = f"{new_mode:04o}"

    owner = _choose_owner_or_group(key.declared.options.get("owner"), rules.get("owners"))
    if owner is not None and owner != key.owner:
        changes["owner"] = owner

    group = _choose_owner_or_group(key.declared.options.get("group"), rules.get("groups"))
    if group is not None and group != key.group:
        changes["group"] = group
    return changes


def _choose_owner_or_group(declared: object, rule: Rule | None) -> str | None:
    """Return the owner or group that a key file should have, or None if that is not determined.

    This is ``declared``, the value from the inventory, if set; or else the only value that the policy rule allows.
    """
    if declared:
        return str(declared)
    if rule and len(rule.value) == 1 and rule.value[0]:
        return str(rule.value[0])
    return None
