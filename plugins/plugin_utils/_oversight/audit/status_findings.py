# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the harm for which the status fails, as findings of the audit, so that one acceptance covers both reports.

The status contacts no host, so each finding rests on what a run has recorded. What no run has seen is no finding, and
neither is anything that follows only from a host's absence in the inventory, which may be a slice.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils._base import remedies
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._protocol.archive_status import DifferenceRow, FindingRow, InstalledRow, VolumeRow
from ..._custody.recoverability.survey import Survey
from ..._state.ledger.differences import Cause
from ..status import certificate_states, volume_states
from ..status.undeclared_items import InventoryItems
from . import accepted_findings, agent_findings, archive_findings, crl_findings
from . import finding_kinds as kinds
from .accepted_findings import Acceptance
from .fleet_facts import AuditTime, Finding

_HARMFUL = ("high", "critical")
_KINDS_BY_CERTIFICATE_STATE = {
    "expired": kinds.CERTIFICATE_EXPIRED,
    "banned": kinds.KEY_BANNED,
    "revoked": kinds.CERTIFICATE_REVOKED,
}
_FINISH_RECOVERY = offer(
    "Complete its request. If too few of its agents remain, request the key under another owner that it has, or give "
    "it up with 'lost: replace'",
    "investigate",
)
_WITHOUT_NEXT_STEP = (kinds.KEY_OVERWRITTEN, kinds.RECORD_MISSING)
_KINDS_BY_VOLUME_STATE = {volume_states.BANNED: kinds.KEY_BANNED, volume_states.UNTESTED: kinds.VOLUME_UNPROTECTED}


def find_missing_keys(
    differences: Iterable[DifferenceRow], installed: Sequence[InstalledRow], survey: Survey, items: InventoryItems
) -> Iterator[Finding]:
    """Yield a finding for each key that a run has missed, also while its recovery is requested."""
    in_use = {row["key_id"] for row in installed if row["state"] in certificate_states.IN_TIME}
    for row in differences:
        if row["cause"] == Cause.HOST_REPLACED.value or row["key_id"] in in_use:  # such as in a failover cluster
            continue
        is_archived = row["key_id"] in survey.archives
        if items.declares(row["host"], row["key"]):
            kind = kinds.KEY_LOST if is_archived else kinds.KEY_MISSING
        elif is_archived:
            kind = kinds.UNDECLARED_KEY_LOST
        else:
            continue
        yield Finding(kind, row["host"], row["key"], row["key_id"], row["text"])

    for key in installed:
        if key["requested"]:
            kind = kinds.KEY_LOST if items.declares(key["host"], key["key"]) else kinds.UNDECLARED_KEY_LOST
            detail = "the key is lost, and its recovery is not finished"
            yield Finding(kind, key["host"], key["key"], detail=detail, remedy=_FINISH_RECOVERY)


def find_unusable_certificates(installed: Iterable[InstalledRow], items: InventoryItems) -> Iterator[Finding]:
    """Yield a finding for each certificate in use that has expired or is revoked, or whose key is banned."""
    for row in installed:
        kind = _KINDS_BY_CERTIFICATE_STATE.get(row["state"])
        if kind is None:
            continue
        if kind is kinds.CERTIFICATE_EXPIRED and not items.declares(row["host"], row["key"]):
            kind = kinds.UNDECLARED_CERTIFICATE_EXPIRED
        yield Finding(kind, row["host"], row["key"], row["key_id"] or "", f"its certificate is {row['state']}")


def find_expired_crls(expiries: Mapping[tuple[str, str], str], items: InventoryItems) -> Iterator[Finding]:
    """Yield a finding for each ``crl_file`` with an expired CRL. ``expiries`` is by host and key."""
    for (host, location), expiry in expiries.items():
        yield crl_findings.build_expired_file_finding(host, location, expiry, items.declares(host, location))


def find_alarms(reasons: Mapping[str, str], survey: Survey) -> Iterator[Finding]:
    """Yield a finding for each archived key with evidence that it signs. ``reasons`` has that evidence by key ID."""
    for key_id, reason in reasons.items():
        revisions = survey.archives[key_id]
        host, location = (revisions[-1].host, revisions[-1].place) if revisions else ("", "")
        yield Finding(kinds.ARCHIVED_KEY_SIGNS, host, location, key_id, reason)


def find_exposed_volumes(volumes: Iterable[VolumeRow]) -> Iterator[Finding]:
    """Yield a finding for each volume that a banned key opens, or whose archived key no keyslot has confirmed."""
    for row in volumes:
        kind = _KINDS_BY_VOLUME_STATE.get(row["state"])
        if kind:
            yield Finding(kind, row["host"], row["device"], row["key_id"] or "", row["detail"])


def find_unreliable_groups(
    survey: Survey, recovery_groups: Sequence[Mapping[str, Any]], now: datetime.datetime
) -> list[Finding]:
    """Return those findings about agents and escrow deposits for which the audit fails by default."""
    findings = [
        *agent_findings.find_agent_problems(survey, recovery_groups, AuditTime(now, datetime.timedelta(0))),
        *archive_findings.find_outdated_deposits(survey, now),
    ]
    return [finding for finding in findings if (finding.severity or finding.kind.severity) in _HARMFUL]


def select_unaccepted(
    findings: Sequence[Finding], acceptances: Sequence[Acceptance], today: datetime.date
) -> list[Finding]:
    """Return the findings that no acceptance covers today."""
    matches, _unused = accepted_findings.match_acceptances(findings, acceptances, today)
    return [finding for finding, match in zip(findings, matches) if match is None or match.is_expired]


def describe(finding: Finding) -> FindingRow:
    """Return a finding's row in the result of archive_status."""
    place = ":".join(filter(None, (finding.host, finding.location)))
    detail = f"{place}: {finding.detail}" if place else finding.detail
    return FindingRow(
        id=finding.kind.id,
        host=finding.host,
        place=finding.location,
        key_id=finding.key_id,
        fingerprint=finding.fingerprint,
        text=escape_controls(f"{finding.kind.id} {detail}"),
    )


def format_lines(findings: Sequence[Finding]) -> list[str]:
    """Return the end of the status's screen: the first finding of each kind, and how to accept one."""
    by_kind: dict[str, list[Finding]] = {}
    for finding in findings:
        by_kind.setdefault(finding.kind.id, []).append(finding)
    if not by_kind:
        return []

    lines = ["The status fails for these findings:"]
    for first, *others in by_kind.values():
        more = f", and {len(others)} more of this kind" if others else ""
        lines.append(f"  {describe(first)['text']} (fingerprint {first.fingerprint}){more}")
        if _shows_remedy(first):
            lines.append(escape_controls(f"    {_get_remedy(first).text}"))
    entry = "{id: ID, host: HOST, place: PATH, reason: WHY, expires: YYYY-MM-DD}"
    return [*lines, f"{remedies.ACCEPTANCE_LABEL} {entry}, or name its fingerprint instead of host and place"]


def _shows_remedy(finding: Finding) -> bool:
    """Return whether the status's next steps may lack a finding's remedy, as for a request without a quorum."""
    return finding.kind in _WITHOUT_NEXT_STEP or finding.remedy == _FINISH_RECOVERY


def _get_remedy(finding: Finding) -> Remedy:
    return Remedy() + finding.remedy if finding.remedy else Remedy(finding.kind.remedy, finding.kind.list_steps()[:1])


def list_remedies(findings: Iterable[Finding]) -> Iterator[Remedy]:
    """Yield the remedies in ``format_lines`` that a program may follow."""
    for finding in findings:
        if _shows_remedy(finding):
            yield _get_remedy(finding)
        if finding.kind.offers_acceptance:
            label = remedies.ACCEPTANCE_LABEL
            yield offer(label, "accept_finding", id=finding.kind.id, fingerprint=finding.fingerprint)
