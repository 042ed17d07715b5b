# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Findings about the archive as a whole: recoverability, retention, escrow and the post-quantum layer."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding, Moment, VaultSeen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import read_not_after
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import explanations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import (
    CONDEMNED,
    CURRENT,
    NO_QUORUM,
    UNUSABLE,
)


def find_past_retention(
    vault: VaultSeen, policy: Policy | None, live: Collection[str], moment: Moment
) -> Iterator[Finding]:
    """Keys whose ``archive_retention`` is over; none that a host still has, and none that was destroyed.

    It counts from the end of the last certificate; without one, from when the key was archived.
    """
    for key_id, series in vault.records.items() if policy else ():
        latest = series[-1]
        rule = policy.rule_for(latest.usage).get("archive_retention") if policy else None
        if not rule or key_id in live or (key_id, latest.number) in vault.incomplete:
            continue
        ends = [read_not_after(certificate) for revision in series for certificate in revision.certificates]
        since = max(ends, default=times.parse(latest.created))
        over = times.find_period_end(since, rule.value)
        if moment.now >= over:
            detail = (
                f"a key of {latest.key_owner}, archived from {latest.host}:{latest.place}; its retention period "
                "expired on "
                f"{over.date().isoformat()} (rule archive_retention: {rule.value})"
            )
            yield Finding(finding_kinds.RETENTION_OVER, "", f"key of {latest.key_owner}", key_id, detail, key_id)


def find_unlayered(vault: VaultSeen, policy: Policy | None) -> Iterator[Finding]:
    """Keys that open without a post-quantum key, where some have the layer or the policy wants it: one per group."""
    groups: dict[str, list[Record]] = {}
    severity = ""
    for key_id, series in vault.records.items():
        latest = series[-1]
        rule = policy.rule_for(latest.usage).get("post_quantum_layer") if policy else None
        is_wanted = rule is not None and rule.value == "required"
        group = latest.groups[0].name if vault.unlayered is None else vault.unlayered.get(key_id)
        if group is None or (vault.unlayered is None and not is_wanted) or (key_id, latest.number) in vault.incomplete:
            continue
        groups.setdefault(group, []).append(latest)
        severity = rule.severity if rule and is_wanted else severity
    for group, open_keys in groups.items():
        shown = ", ".join(f"{revision.host}:{revision.place}" for revision in open_keys[:5])
        detail = (
            f"{len(open_keys)} of {len(vault.records)} archived keys could be decrypted with the shares in this vault "
            f"if RSA and ECDH were broken, such as {shown}"
        )
        kind = finding_kinds.OPEN_TO_QUANTUM_COMPUTERS
        yield Finding(kind, "", f"recovery group {group}", "", detail, group, severity)


def find_undeposited(vault: VaultSeen) -> Iterator[Finding]:
    """Groups whose last deposit with a receipt lacks revisions, or is of no use to today's escrow agents."""
    for deposit in vault.survey.deposits:
        keys = vault.survey.keys.values()
        behind = [found for found in keys if found.deposits.get(deposit.group, CURRENT) != CURRENT]
        if behind:
            states = Counter(found.deposits[deposit.group] for found in behind)
            shown = ", ".join(explanations.name_key(found.key) for found in behind[:5])
            detail = (
                f"its last deposit is dated {deposit.created}: {explanations.explain_deposit(states)}, such as {shown}"
            )
            severity = "high" if states[UNUSABLE] else ""
            place = f"recovery group {deposit.group}"
            yield Finding(finding_kinds.ESCROW_BEHIND, "", place, "", detail, deposit.group, severity)


def find_unrecoverable(vault: VaultSeen) -> Iterator[Finding]:
    """Keys for which today's agents have no quorum. Frozen and damaged archives have findings of their own."""
    for key_id, found in vault.survey.keys.items():
        if found.obstacle in (NO_QUORUM, CONDEMNED) and not found.is_written_off:
            latest = found.key.revisions[-1]
            cause = explanations.explain_obstacle(found, vault.survey.roster)
            kind = finding_kinds.NOT_RECOVERABLE
            yield Finding(kind, latest.host, latest.place, key_id, cause.text, remedy=cause.remedy)


def find_hostless(vault: VaultSeen, hosts: Collection[str], live: Collection[str]) -> Iterator[Finding]:
    """Archived keys of hosts that are not in the inventory, unless the audit found them on another host."""
    for key_id, found in vault.survey.keys.items():
        if key_id not in live and found.key.is_without_host(hosts):
            latest = found.key.revisions[-1]
            detail = f"a key of {latest.key_owner}; the host {latest.host} is not in the inventory"
            yield Finding(finding_kinds.KEY_WITHOUT_HOST, latest.host, latest.place, key_id, detail)
