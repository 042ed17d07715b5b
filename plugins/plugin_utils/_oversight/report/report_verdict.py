# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Derive the verdict that opens the audit's page.

It is clean only if every host was audited, every finding is accepted, and every archived key is recoverable. It does
not depend on the option ``fail_at``, which audit.json does not record.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal

from ....module_utils._protocol.fleet_audit import Outcome
from ..._custody.recoverability.explanations import format_key_count
from ..audit.finding_kinds import SEVERITIES


@dataclass(frozen=True)
class Verdict:
    """An audit's result in a few words, and the numbers that lead to it. ``level`` is a class of the style sheet."""

    level: Literal["urgent", "review", "clean"]
    headline: str
    reasons: list[str]


def assess(audit: Outcome) -> Verdict:
    """Return the verdict of an audit."""
    summary = audit["summary"]
    findings = summary["findings"]
    status = audit.get("status")
    unrecoverable = status["counts"]["not_recoverable"] if status else 0
    reasons = _list_reasons(audit, unrecoverable)

    if findings["critical"] or findings["high"] or unrecoverable:
        return Verdict("urgent", "Action required", reasons)
    if any(findings.values()):
        return Verdict("review", "Findings to review", reasons)
    if summary["hosts_audited"] < summary["hosts"] or audit.get("limit"):
        return Verdict("review", "Incomplete audit", reasons)
    return Verdict("clean", "No open findings" if summary["accepted"] else "No findings", reasons)


def _list_reasons(audit: Outcome, unrecoverable: int) -> list[str]:
    """Return sentences that count the findings, the unrecoverable keys and the audited hosts."""
    summary = audit["summary"]
    counts = {severity: summary["findings"][severity] for severity in reversed(SEVERITIES)}
    counts["accepted"] = summary["accepted"]
    parts = [f"{count} {name}" for name, count in counts.items() if count]

    reasons = []
    if parts:
        reasons.append(f"Findings: {', '.join(parts)}.")
    if unrecoverable:
        reasons.append(f"Archived, but not recoverable: {format_key_count(unrecoverable)}.")
    scope = " within --limit" if audit.get("limit") else ""
    reasons.append(f"Hosts audited: {summary['hosts_audited']} of {summary['hosts']}{scope}.")
    if not audit.get("vault"):
        reasons.append("No vault was given, so archives were not checked.")
    return reasons
