# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The audit's outcome as data (audit.md, ``keyops-audit/1``): what is returned, kept in files and reported."""

from __future__ import annotations

import datetime
import functools
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import names, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import fleet_audit as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.usages import NONSIGNING
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import (
    accepted_findings,
    finding_kinds,
    key_findings,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.accepted_findings import Acceptance, Accepted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.all_findings import Judgement, Wanted
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.declared_usage import Usage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    Finding,
    HostSeen,
    KeySeen,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy, Rule

FORMAT = "keyops-audit/1"
_OWNER_ONLY = 0o700
_REPAIRED = (finding_kinds.READABLE_BY_OTHERS, finding_kinds.WRONG_OWNER)


# The outcome's rows are dictionaries: ``vars`` of these. Those of one class share their names, so they take half of the
# memory of others. Each class has the same fields as the TypedDict of that name in _protocol/fleet_audit.py.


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
    hosts: Sequence[HostSeen],
    vault: VaultSeen | None,
    wanted: Wanted,
    judgement: Judgement,
    acceptances: Sequence[Acceptance],
) -> protocol.Outcome:
    """The outcome; findings the worst first."""
    all_keys = [key for host in hosts for key in host.keys]
    distinct = len({key.key_id for key in all_keys if _is_proven(key.host, key.place, key.key_id, judgement)})
    accepted, unused = accepted_findings.match_acceptances(judgement.findings, acceptances, wanted.moment.now.date())
    rows = [_describe_finding(finding, decision) for finding, decision in zip(judgement.findings, accepted)]
    rows.sort(key=lambda row: (-finding_kinds.SEVERITIES.index(row["severity"]), row["id"], row["host"], row["place"]))
    inventory = _list_keys(hosts, vault, wanted, judgement, rows)
    return {
        "format": FORMAT,
        "time": times.write_time(wanted.moment.now),
        "policy": wanted.policy.name if wanted.policy else None,
        "summary": _summarize(hosts, vault, rows, inventory, judgement, distinct),
        "findings": rows,
        "keys": inventory,
        "hosts": [_describe_host(host) for host in hosts],
        "vault": _describe_vault(vault),
        "notes": list(judgement.notes),
        "unused_acceptances": [f"{acceptance.kind.id}: {acceptance.reason}" for acceptance in unused],
        "repairs": _list_repairs(all_keys, judgement, wanted.policy),
    }


def is_reached(outcome: protocol.Outcome, fail_at: str) -> bool:
    """Whether there is a finding of this severity or a worse one that is not accepted."""
    limit = finding_kinds.SEVERITIES.index(fail_at)
    return any(outcome["summary"]["findings"][severity] for severity in finding_kinds.SEVERITIES[limit:])


def _describe_finding(finding: Finding, decision: Accepted | None) -> protocol.FindingRow:
    counts = decision is not None and not decision.is_over
    # What hosts sent is escaped already; records and freezes in the vault hold texts of hosts too.
    place = names.show(finding.place)
    detail = names.show(finding.detail)
    if decision and decision.is_over:
        detail += f" (it was accepted until {decision.acceptance.expires}: {decision.acceptance.reason})"
    row = _FindingRow(
        id=finding.kind.id,
        slug=finding.kind.slug,
        severity=finding.severity or finding.kind.severity,
        title=finding.kind.title,
        host=finding.host,
        place=place,
        key_id=finding.key_id,
        detail=detail,
        remedy=finding.remedy or finding.kind.remedy,
        fingerprint=finding.fingerprint,
        accepted={"reason": decision.acceptance.reason, "expires": decision.acceptance.expires.isoformat()}
        if decision and counts
        else None,
    )
    return cast(protocol.FindingRow, vars(row))


def _list_keys(
    hosts: Sequence[HostSeen],
    vault: VaultSeen | None,
    wanted: Wanted,
    judgement: Judgement,
    rows: Iterable[protocol.FindingRow],
) -> list[protocol.KeyRow]:
    by_host: dict[str, list[protocol.FindingRow]] = {}
    for row in rows:
        if row["accepted"] is None:
            by_host.setdefault(row["host"], []).append(row)
    usages = iter(judgement.usages)
    inventory = []
    for host in hosts:
        severities: dict[str, list[str]] = {}  # by place, the worst first
        for row in by_host.get(host.name, ()):
            severities.setdefault(row["place"], []).append(row["severity"])
        for key in host.keys:
            inventory.append(_describe_key(key, next(usages), vault, wanted, severities.get(key.place, [])))
    return inventory


def _describe_key(
    key: KeySeen, used: Usage, vault: VaultSeen | None, wanted: Wanted, severities: list[str]
) -> protocol.KeyRow:
    since = key_findings.find_first_sight(key, vault)
    row = _KeyRow(
        host=key.host,
        place=key.place,
        key_id=key.key_id,
        algorithm=key.algorithm,
        usage="dual" if used.is_dual else used.name,
        usage_from=", ".join(used.stated) or None,
        protection="token" if key.on_token else "file",
        container=key.container,
        encrypted=key.encrypted,
        mode=None if key.mode is None else _write_mode(key.mode),
        owner=key.owner,
        group=key.group,
        archived=key_findings.is_archived(key.key_id, vault),
        frozen=bool(vault and key.key_id in vault.frozen),
        since=since.text if since else None,
        since_from=since.what if since else None,
        age_days=(wanted.moment.now - since.moment).days if since else None,
        period_days=_count_days(wanted.policy, used.name, since.moment if since else None),
        certificates=[_describe_certificate(certificate) for certificate in key.certificates],
        findings=len(severities),
        worst=severities[0] if severities else None,
    )
    return cast(protocol.KeyRow, vars(row))


def _describe_certificate(certificate: CertificateSeen) -> protocol.CertificateRow:
    row = _CertificateRow(certificate.kind, certificate.subject, certificate.not_after, certificate.source)
    return cast(protocol.CertificateRow, vars(row))


@functools.lru_cache(maxsize=64)  # files have few modes, which share their texts
def _write_mode(mode: int) -> str:
    return f"{mode:04o}"


def _count_days(policy: Policy | None, usage: str | None, since: datetime.datetime | None) -> int | None:
    """Days of the key's cryptoperiod: while it protects new data, or else while it may be used at all."""
    if policy is None or since is None:
        return None
    rules = policy.rule_for(usage)
    rule = rules.get("originator_usage_period") or rules.get("recipient_usage_period")
    return (times.find_period_end(since, str(rule.value)) - since).days if rule else None


def _is_proven(host: str, place: str, key_id: str | None, judgement: Judgement) -> bool:
    """Without its public key, a key ID is a host's word: it may be another's, or any number that are nowhere."""
    return key_id is not None and (host, place) not in judgement.unproven


def _summarize(
    hosts: Sequence[HostSeen],
    vault: VaultSeen | None,
    rows: Sequence[protocol.FindingRow],
    inventory: Sequence[protocol.KeyRow],
    judgement: Judgement,
    distinct: int,
) -> protocol.Summary:
    counted = Counter(row["severity"] for row in rows if row["accepted"] is None)
    needed = {
        row["key_id"]: row
        for row in inventory
        if row["usage"] in NONSIGNING and _is_proven(row["host"], row["place"], row["key_id"], judgement)
    }.values()
    return {
        "hosts": len(hosts),
        "hosts_audited": sum(host.problem is None for host in hosts),
        "places": len(inventory),
        "keys": distinct,
        "certificates": sum(certificate.kind == "certificate" for host in hosts for certificate in host.certificates),
        "findings": {severity: counted[severity] for severity in finding_kinds.SEVERITIES},
        "accepted": sum(row["accepted"] is not None for row in rows),
        "encryption_keys": len(needed),
        "archived": sum(bool(row["archived"]) for row in needed) if vault else None,
        "expired_certificates": sum(row["id"] == finding_kinds.CERTIFICATE_EXPIRED.id for row in rows),
        "expiring_certificates": sum(row["id"] == finding_kinds.CERTIFICATE_EXPIRING.id for row in rows),
        "by_id": dict(sorted(Counter(row["id"] for row in rows if row["accepted"] is None).items())),
    }


def _describe_host(host: HostSeen) -> protocol.HostRow:
    return {
        "host": host.name,
        "audited": host.problem is None,
        "problem": host.problem,
        "keys": len(host.keys),
        "certificates": sum(certificate.kind == "certificate" for certificate in host.certificates),
        "ssh_entries": len(host.authorized),
        "receipts": len(host.receipts),
        "not_looked_at": list(host.not_looked_at),
    }


def _describe_vault(vault: VaultSeen | None) -> protocol.VaultSummary | None:
    if vault is None:
        return None
    return {
        "archived_keys": len(vault.records),
        "registered_keys": len(vault.registered),
        "frozen_keys": len(vault.frozen),
        "head": {"number": vault.head[0], "digest": vault.head[1]},
    }


def _list_repairs(
    all_keys: Sequence[KeySeen], judgement: Judgement, policy: Policy | None
) -> dict[str, list[protocol.Repair]]:
    """What can be mended without harm: modes that only lose bits, owners that somebody has named. One per file."""
    wrong = {(finding.host, finding.place) for finding in judgement.findings if finding.kind in _REPAIRED}
    repairs: dict[tuple[str, str], protocol.Repair] = {}
    for key, used in zip(all_keys, judgement.usages):
        if (key.host, key.place) in wrong and key.mode is not None and key.path[:1] == "/":
            rules = policy.rule_for(used.name) if policy else {}
            path = key.path
            change = _repair(key, key.mode, rules)
            if change:
                # Without its passphrase, the host cannot compare the key ID of an encrypted key.
                key_id = None if key.encrypted else key.key_id
                repairs[key.host, path] = {"key": path, "key_id": key_id, **change}
    by_host: dict[str, list[protocol.Repair]] = {}
    for (host, dummy), item in repairs.items():
        by_host.setdefault(host, []).append(item)
    return by_host


def _repair(key: KeySeen, mode: int, rules: Mapping[str, Rule]) -> protocol.Permissions:
    change: protocol.Permissions = {}
    most = rules.get("maximum_mode")
    narrowed = mode & (int(str(most.value), 8) if most else (key_findings.read_declared_mode(key) or 0) | _OWNER_ONLY)
    if narrowed != mode and narrowed & 0o400:
        change["mode"] = f"{narrowed:04o}"
    owner = _choose_name(key.declared.get("owner"), rules.get("owners"))
    if owner is not None and owner != key.owner:
        change["owner"] = owner
    group = _choose_name(key.declared.get("group"), rules.get("groups"))
    if group is not None and group != key.group:
        change["group"] = group
    return change


def _choose_name(declared: object, rule: Rule | None) -> str | None:
    """Return the owner or group from ``keyops_keys``, else the only one that the rule allows, else None."""
    only = rule.value[0] if rule and len(rule.value) == 1 else None
    wanted = declared or only
    return str(wanted) if wanted else None
