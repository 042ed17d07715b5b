# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find problems with the archive as a whole: recoverability, retention, escrow and the post-quantum layer."""

from __future__ import annotations

import datetime
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils._base.algorithms import is_kem
from ....module_utils._base.formats import periods, times
from ....module_utils._base.formats.record import Record
from ....module_utils._pki.disks.locations import is_disk
from ..._custody.membership.roster import read_not_after
from ..._custody.recoverability import explanations
from ..._custody.recoverability.assessment import ABSENT, APPROVED_FOR_DESTRUCTION, CURRENT, NO_QUORUM, UNUSABLE
from ..._custody.recoverability.survey import Survey
from ..._policy import policy_evaluation
from ..._policy.policy_rules import Policy
from . import finding_kinds
from .fleet_facts import AuditTime, Finding, ObservedVault

#: A quarterly deposit is in time, even if its receipt takes a month.
_DEPOSIT_PERIOD = datetime.timedelta(days=120)


def find_past_retention(
    vault: ObservedVault, policy: Policy | None, live_key_ids: Collection[str], audit_time: AuditTime
) -> Iterator[Finding]:
    """Yield a finding for each archived key whose retention period (the rule ``archive_retention``) has expired.

    The period starts when the key's last certificate expires or, without a certificate, when the key was archived.
    Keys that a host still has, disk keys in use, and keys that were destroyed, are skipped.
    """
    if not policy:
        return

    for key_id, revisions in vault.records.items():
        latest = revisions[-1]
        rule = policy.get_rules(latest.usage).get("archive_retention")
        is_in_use = key_id in live_key_ids or key_id in vault.disk_keys_in_use
        if not rule or is_in_use or (key_id, latest.number) in vault.incomplete:
            continue

        expiry_times = []
        for revision in revisions:
            for certificate in revision.certificates:
                expiry_times.append(read_not_after(certificate))
        period_start = max(expiry_times, default=times.parse(latest.created))
        period_end = periods.add_period(period_start, rule.value)
        if audit_time.now < period_end:
            continue

        detail = (
            f"a key of {latest.key_owner}, archived from {latest.host}:{latest.place}; its retention period "
            f"expired on {period_end.date().isoformat()} (rule archive_retention: {rule.value})"
        )
        location = f"key of {latest.key_owner}"
        yield Finding(finding_kinds.RETENTION_OVER, location=location, key_id=key_id, detail=detail, subject=key_id)


def find_weak_layer_keys(
    vault: ObservedVault, policy: Policy | None, recovery_groups: Sequence[Mapping[str, Any]]
) -> Iterator[Finding]:
    """Yield one finding for each agent whose ML-KEM key is weaker than the policy allows for an archived key."""
    if policy is None:
        return
    violations = {}
    for usage in sorted({revisions[-1].usage for revisions in vault.records.values()}):
        for violation in policy_evaluation.evaluate_layer_algorithm(policy, usage, recovery_groups):
            violations[violation.text] = violation

    for text, violation in violations.items():
        yield Finding(
            finding_kinds.POLICY_VIOLATION,
            location="recovery groups",
            detail=f"{text}. {violation.describe_rule()}",
            subject=text,
            severity=violation.severity,
            remedy=f"To replace that key, {violation.remedy}.",
        )


def find_keys_without_post_quantum_layer(vault: ObservedVault, policy: Policy | None) -> Iterator[Finding]:
    """Yield a finding for each recovery group that can decrypt archived keys without a post-quantum key.

    A key counts only if the policy requires post-quantum encryption for it, or the vault already uses such encryption.
    An ML-KEM key always counts: the vault may hold shares of it that were stored without the layer.
    """
    records_by_group: dict[str, list[Record]] = {}
    severity = ""
    for key_id, revisions in vault.records.items():
        latest = revisions[-1]
        rule = None
        if policy:
            rule = policy.get_rules(latest.usage).get("post_quantum_layer")
        is_required = rule is not None and rule.value == "required"

        group_name = None
        if vault.unlayered is not None:
            group_name = vault.unlayered.get(key_id)
        elif is_required or is_kem(latest.algorithm):
            group_name = latest.groups[0].name
        if group_name is None or (key_id, latest.number) in vault.incomplete:
            continue

        records_by_group.setdefault(group_name, []).append(latest)
        if rule and is_required:
            severity = rule.severity

    for group_name, exposed in records_by_group.items():
        exposed.sort(key=lambda revision: not is_kem(revision.algorithm))
        is_urgent = is_kem(exposed[0].algorithm) and severity != "critical"
        examples = ", ".join(f"{revision.host}:{revision.place}" for revision in exposed[:5])
        detail = (
            f"{len(exposed)} of {len(vault.records)} archived keys could be decrypted with the shares in this vault "
            f"if RSA and ECDH were broken, such as {examples}"
        )
        classical_count = sum(not _can_layer_protect(revision) for revision in exposed)
        if classical_count:
            detail += f". Even with the layer, {classical_count} of them could be computed from their public keys"
        yield Finding(
            finding_kinds.OPEN_TO_QUANTUM_COMPUTERS,
            location=f"recovery group {group_name}",
            detail=detail,
            subject=group_name,
            severity="high" if is_urgent else severity,
        )


def _can_layer_protect(revision: Record) -> bool:
    """Return whether a quantum computer cannot derive the archived secret from the public key in its record."""
    return is_kem(revision.algorithm) or is_disk(revision.place)


def find_outdated_deposits(survey: Survey, now: datetime.datetime) -> Iterator[Finding]:
    """Yield an audit finding for each outdated escrow deposit (a copy of the archive that a third party keeps).

    Only the last confirmed copy for each recovery group is checked. It is outdated if it lacks revisions of archive
    records, or if the group's current agents cannot use it. A deposit that is merely behind is overdue once it has
    lacked a key for ``_DEPOSIT_PERIOD``.
    """
    limit = times.format_time(now - _DEPOSIT_PERIOD)
    for deposit in survey.deposits:
        outdated = []
        for assessment in survey.keys.values():
            if assessment.deposits.get(deposit.group, CURRENT) != CURRENT:
                outdated.append(assessment)
        if not outdated:
            continue

        states = Counter(assessment.deposits[deposit.group] for assessment in outdated)
        examples = ", ".join(explanations.format_key_name(assessment.key) for assessment in outdated[:5])
        explanation = explanations.explain_deposit(states)
        absent = [assessment.key for assessment in outdated if assessment.deposits[deposit.group] == ABSENT]
        is_overdue = deposit.created <= limit and any(key.revisions[0].created <= limit for key in absent)
        yield Finding(
            finding_kinds.ESCROW_BEHIND,
            location=f"recovery group {deposit.group}",
            detail=f"its last deposit is dated {deposit.created}: {explanation}, such as {examples}",
            subject=deposit.group,
            severity="high" if states[UNUSABLE] or is_overdue else "",
        )


def find_unrecoverable(vault: ObservedVault) -> Iterator[Finding]:
    """Yield an audit finding for each archived key that cannot be recovered because too few recovery agents remain.

    Keys that are approved for destruction are included. Damaged archives, and keys whose recovery is blocked (frozen),
    have separate findings.
    """
    for key_id, assessment in vault.survey.keys.items():
        if assessment.obstacle in (NO_QUORUM, APPROVED_FOR_DESTRUCTION) and not assessment.is_written_off:
            latest = assessment.key.revisions[-1]
            cause = explanations.explain_obstacle(assessment, vault.survey.roster)
            kind = finding_kinds.NOT_RECOVERABLE
            yield Finding(kind, latest.host, latest.place, key_id, cause.text, remedy=cause.remedy)


def find_keys_without_host(
    vault: ObservedVault, host_names: Collection[str], live_key_ids: Collection[str]
) -> Iterator[Finding]:
    """Yield a finding for each archived key whose host is not in the inventory, unless another host has the key."""
    for key_id, assessment in vault.survey.keys.items():
        if key_id not in live_key_ids and assessment.key.is_without_host(host_names):
            latest = assessment.key.revisions[-1]
            detail = f"a key of {latest.key_owner}; the host {latest.host} is not in the inventory"
            yield Finding(finding_kinds.KEY_WITHOUT_HOST, latest.host, latest.place, key_id, detail)
