# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find problems with recovery agents: expiring certificates, and groups in which too few agents can still approve.

Every agent certificate in the inventory is checked, because no host can archive while one of them has expired. The
certificates in archive records are checked only if the inventory has no recovery groups.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any, NamedTuple

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import times
from ....module_utils._pki.keys import pem
from ....module_utils._pki.keys.identity import key_id_of_certificate
from ..._custody.membership.roster import Agent, read_not_after
from ..._custody.recoverability.assessment import UNPROVEN, Route
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import agent_standing
from . import finding_kinds, finding_steps
from .fleet_facts import AuditTime, Finding, ObservedVault

#: The time that a new group has for its first proofs.
_FIRST_PROOF_PERIOD = datetime.timedelta(days=30)
#: No host can archive once an agent's certificate has expired, so its renewal is overdue this long before.
_OVERDUE_PERIOD = datetime.timedelta(days=15)
#: The purpose of each certificate of an agent, by the member that contains it.
_PURPOSE_BY_MEMBER = {
    "encryption_certificate": "encryption",
    "signing_certificate": "signing",
    "wrapping_certificate": "wrapping",
    "post_quantum_certificate": "post-quantum",
}
#: By purpose, the remedies that replace the usual one. No module reissues this certificate while the old one exists.
_REMEDIES = {
    "post-quantum": finding_steps.build_single_step(
        "Have the agent move post-quantum.pem away and run keyops-agent enrol again, which issues a new "
        "certificate for the same key. Then put the new agent.yml into the recovery group.",
        "renew_agent",
    ),
}


class _AgentCertificate(NamedTuple):
    """One certificate of a recovery agent."""

    agent_name: str
    purpose: str
    der: bytes


def collect_agent_key_ids(vault: ObservedVault | None, recovery_groups: Sequence[Mapping[str, Any]]) -> frozenset[str]:
    """Return the key IDs of the recovery agents' certificates, from the archive records and from the inventory."""
    key_ids = set()
    for revisions in vault.records.values() if vault else ():
        for group in revisions[-1].groups:
            for agent in group.agents:
                key_ids.add(agent.agent_id)
                key_ids.add(_read_key_id(agent.signing_certificate))
                key_ids.add(_read_key_id(agent.wrapping_certificate))

    for certificate in _read_configured_certificates(recovery_groups):
        key_ids.add(_read_key_id(certificate.der))

    key_ids.discard("")
    return frozenset(key_ids)


def find_agent_problems(
    survey: Survey, recovery_groups: Sequence[Mapping[str, Any]], audit_time: AuditTime
) -> Iterator[Finding]:
    """Yield findings for expiring agent certificates, unavailable agents, and recovery groups whose quorum is at risk.

    A quorum is at risk if too few agents have valid certificates, or have recently proved that they can decrypt their
    shares. There is one finding per certificate, agent or group, however many archive records name it.
    """
    certificates = list(_read_configured_certificates(recovery_groups))
    if not certificates:
        certificates = _list_recorded_certificates(survey)
    yield from _find_expiring_certificates(certificates, audit_time)

    agents = survey.roster.agents
    for agent in agents:
        if not agent.can_approve:
            yield _build_unavailable_agent_finding(agent)

    unproven = list(_find_unproven_groups(survey, audit_time.now))
    yield from unproven
    reported = {(finding.location, finding.subject) for finding in unproven}
    for routes in _collect_routes_by_group(survey):
        route = routes[0]
        valid_count = sum(agent.expires > audit_time.now for agent in route.holders)
        if valid_count < route.group.threshold:
            yield _build_no_quorum_finding(routes, valid_count)
        elif UNPROVEN in route.risks and any(agent.proof for agent in agents):
            # Missing proofs are reported only once some agent has delivered one.
            finding = _build_missing_proofs_finding(route)
            if (finding.location, finding.subject) not in reported:
                yield finding


def _find_unproven_groups(survey: Survey, now: datetime.datetime) -> Iterator[Finding]:
    """Yield a finding for each group whose quorum has no current proofs, although keys have long depended on it.

    That is for 30 days, or for as long as a proof lasts if a quorum has once proven. A key depends on its best group,
    unless a quorum of any of its groups has current proofs.
    """
    first_limit = times.format_time(now - _FIRST_PROOF_PERIOD)
    later_limit = times.format_time(now - agent_standing.PROOF_VALIDITY)
    routes_by_group: dict[tuple[str, str], Route] = {}
    for assessed in survey.keys.values():
        if not assessed.is_recoverable or any(UNPROVEN not in route.risks for route in assessed.routes):
            continue
        best = assessed.routes[0]
        limit = later_limit if any(map(_has_ever_proven, assessed.routes)) else first_limit
        if any(route.revision.created <= limit for route in assessed.routes if route.margin >= 0):
            routes_by_group.setdefault((best.group.name, _join_agent_ids(best)), best)

    for route in routes_by_group.values():
        yield replace(_build_missing_proofs_finding(route), severity="high")


def _has_ever_proven(route: Route) -> bool:
    """Return whether a quorum has passed a proof, however long ago. An agent who has failed one is not a holder."""
    return sum(bool(agent.proof) for agent in route.holders) >= route.group.threshold


def _collect_routes_by_group(survey: Survey) -> list[list[Route]]:
    """Return one list per recovery group, with an entry (``Route``) for each archived key that it can recover.

    If a key's archive record has several revisions with the group, the entry is for the one that is best for recovery.
    Groups count as the same if they have the same name, threshold and agents. A key that no group can recover is left
    out, because it gets a separate audit finding.
    """
    routes_by_group: dict[tuple[str, int, str], list[Route]] = {}
    for assessment in survey.keys.values():
        # The best route is listed first, so in reverse order it replaces the others of its group.
        best_routes: dict[str, Route] = {}
        for route in reversed(assessment.routes):
            if route.margin >= 0:
                best_routes[route.group.name] = route

        for route in best_routes.values():
            group_identity = (route.group.name, route.group.threshold, _join_agent_ids(route))
            routes_by_group.setdefault(group_identity, []).append(route)
    return list(routes_by_group.values())


def _list_recorded_certificates(survey: Survey) -> list[_AgentCertificate]:
    """Return the distinct agent certificates in the latest archive records, starting with the one that expires last."""
    certificates = []
    for revisions in filter(None, survey.archives.values()):
        for group in revisions[-1].groups:
            for agent in group.agents:
                for member, purpose in _PURPOSE_BY_MEMBER.items():
                    der = getattr(agent, member, b"")
                    if der:
                        certificates.append((agent.name, purpose, der))

    distinct = [_AgentCertificate(*fields) for fields in dict.fromkeys(certificates)]
    return sorted(distinct, key=lambda certificate: read_not_after(certificate.der), reverse=True)


def _find_expiring_certificates(certificates: Iterable[_AgentCertificate], audit_time: AuditTime) -> Iterator[Finding]:
    """Yield a finding for each agent certificate that has expired or expires soon.

    Of several certificates for the same key, only the first is checked.
    """
    first_by_key: dict[str | bytes, _AgentCertificate] = {}
    for certificate in certificates:
        key_identity = _read_key_id(certificate.der) or certificate.der
        first_by_key.setdefault(key_identity, certificate)

    for agent_name, purpose, der in first_by_key.values():
        not_after = read_not_after(der)
        if not_after > audit_time.now + max(audit_time.warning_period, _OVERDUE_PERIOD):
            continue

        verb = "expires" if not_after > audit_time.now else "expired"
        severity = "high" if not_after <= audit_time.now + _OVERDUE_PERIOD else ""
        detail = f"the {purpose} certificate of the agent {agent_name} {verb} on {times.format_time(not_after)}"
        yield Finding(
            finding_kinds.AGENT_CERTIFICATE_EXPIRING,
            location=agent_name,
            key_id=_read_key_id(der),
            detail=detail,
            subject=purpose,
            severity=severity,
            remedy=_REMEDIES.get(purpose, ""),
        )


def _build_unavailable_agent_finding(agent: Agent) -> Finding:
    """Build the finding for a recovery agent who is reported lost, or failed to prove access to their shares."""
    if agent.proof and not agent.is_lost:
        cause = f"failed the proof of {agent.proof.created}"
    else:
        cause = "is reported lost"
    detail = f"the agent {agent.name} ({', '.join(agent.groups)}) {cause}, and does not count towards any quorum"
    return Finding(finding_kinds.AGENT_UNAVAILABLE, location=agent.name, key_id=agent.agent_id, detail=detail)


def _build_missing_proofs_finding(route: Route) -> Finding:
    """Build the finding for a recovery group in which too few agents have recently proved access to their shares."""
    overdue = ", ".join(agent.name for agent in route.holders if not agent.is_proven)
    detail = (
        f"{len(route.proven)} of its agents have passed a proof within {agent_standing.PROOF_VALIDITY.days} days, and "
        f"a recovery requires {route.group.threshold}; proofs are due from {overdue}"
    )
    location = f"recovery group {route.group.name}"
    return Finding(finding_kinds.AGENTS_UNPROVEN, location=location, detail=detail, subject=_join_agent_ids(route))


def _build_no_quorum_finding(routes: Sequence[Route], valid_count: int) -> Finding:
    """Build the audit finding for a recovery group in which too few agents (``valid_count``) have valid certificates.

    ``routes`` has an entry for each archived key that depends on the group.
    """
    group = routes[0].group
    agent_names = ", ".join(agent.name for agent in group.agents)
    examples = ", ".join(f"{route.revision.host}:{route.revision.place}" for route in routes[:5])
    detail = (
        f"recovery requires {group.threshold} of the agents {agent_names}, and {valid_count} have valid certificates; "
        f"{len(routes)} archived keys depend on them, such as {examples}"
    )
    location = f"recovery group {group.name}"
    return Finding(
        finding_kinds.QUORUM_UNREACHABLE, location=location, detail=detail, subject=_join_agent_ids(routes[0])
    )


def _join_agent_ids(route: Route) -> str:
    """Return the IDs of a recovery group's agents, separated by commas."""
    return ",".join(agent.agent_id for agent in route.group.agents)


def _read_configured_certificates(recovery_groups: Sequence[Mapping[str, Any]]) -> Iterator[_AgentCertificate]:
    """Yield the agents' certificates in the option ``recovery_groups``, skipping missing and malformed ones."""
    for group in recovery_groups:
        for agent in group.get("agents") or ():
            for member, purpose in _PURPOSE_BY_MEMBER.items():
                try:
                    der = pem.read_single_block(str(agent.get(member)), pem.CERTIFICATE)
                except FormatError:
                    continue
                yield _AgentCertificate(str(agent.get("name")), purpose, der)


def _read_key_id(der: bytes) -> str:
    """Return the key ID of a certificate, or an empty string if the certificate is malformed."""
    try:
        return key_id_of_certificate(der)
    except FormatError:
        return ""
