# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Findings about recovery agents: certificates that end, and groups in which too few agents could still approve.

Every certificate in the inventory is watched: with an expired one there, no host can archive. Those in the records are
watched only if the inventory has no recovery groups.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import pem
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import Finding, Moment, VaultSeen
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import agent_proofs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Agent, read_not_after
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.assessment import UNPROVEN, Route

#: The certificates of a configured agent.
_MEMBERS = {
    "encryption_certificate": "encryption",
    "signing_certificate": "signing",
    "wrapping_certificate": "wrapping",
    "post_quantum_certificate": "post-quantum",
}
#: No module makes this certificate anew while the old one is there.
_REMEDIES = {
    "post-quantum": "Have the agent move post-quantum.pem away and run the playbook enrol again, which issues a new "
    "certificate for the same key. Then put the new agent.yml into the recovery group.",
}


def list_agent_keys(vault: VaultSeen | None, current: Sequence[Mapping[str, Any]]) -> frozenset[str]:
    """Key IDs of all certificates of the agents, recorded and configured."""
    key_ids = set()
    for record in list_latest_records(vault):
        for group in record.groups:
            for agent in group.agents:
                key_ids |= {agent.agent_id, *map(_read_key_id, (agent.signing_certificate, agent.wrapping_certificate))}
    key_ids.update(_read_key_id(der) for dummy, dummy2, der in _read_current(current))
    return frozenset(key_ids - {""})


def find_agent_problems(vault: VaultSeen, current: Sequence[Mapping[str, Any]], moment: Moment) -> Iterator[Finding]:
    """Certificates that expire, agents who cannot approve, and groups with too few valid certificates or proofs.

    One finding per certificate, agent, and group with the same agents, however many records name them.
    """
    yield from _find_expiring(list(_read_current(current)) or _list_recorded(vault), moment)
    agents = vault.survey.roster.agents
    yield from (_make_unavailable(agent) for agent in agents if not agent.can_approve)
    alike: dict[tuple[str, int, str], list[Route]] = {}
    for found in vault.survey.keys.values():
        # Of each group, its best route. A key without any is a finding of its own.
        for route in {route.group.name: route for route in reversed(found.routes) if route.margin >= 0}.values():
            alike.setdefault((route.group.name, route.group.threshold, _join_ids(route)), []).append(route)
    for routes in alike.values():
        route = routes[0]
        valid = sum(agent.expires > moment.now for agent in route.holders)
        if valid < route.group.threshold:
            yield _make_unreachable(routes, valid)
        elif UNPROVEN in route.risks and any(agent.proof for agent in agents):  # from the first proof on
            yield _make_unproven(route)


def list_latest_records(vault: VaultSeen | None) -> list[Record]:
    """The last revision of each key's record."""
    return [series[-1] for series in vault.records.values()] if vault else []


def _list_recorded(vault: VaultSeen) -> list[tuple[str, str, bytes]]:
    """As ``_read_current``, from the newest revisions; those that expire last come first."""
    certificates = dict.fromkeys(
        (agent.name, what, der)
        for record in list_latest_records(vault)
        for group in record.groups
        for agent in group.agents
        for member, what in _MEMBERS.items()
        if (der := getattr(agent, member, b""))
    )
    return sorted(certificates, key=lambda item: read_not_after(item[2]), reverse=True)


def _find_expiring(certificates: Iterable[tuple[str, str, bytes]], moment: Moment) -> Iterator[Finding]:
    """A finding for each key whose certificate ends.

    Args:
        certificates: name of the agent, purpose and DER; of those for the same key, the first counts.
    """
    first: dict[str | bytes, tuple[str, str, bytes]] = {}
    for name, what, der in certificates:
        first.setdefault(_read_key_id(der) or der, (name, what, der))
    for name, what, der in first.values():
        end = read_not_after(der)
        if end <= moment.now + moment.warn:
            verb, severity = ("expires", "") if end > moment.now else ("expired", "high")
            detail = f"the {what} certificate of the agent {name} {verb} on {times.write_time(end)}"
            kind = finding_kinds.AGENT_CERTIFICATE_EXPIRING
            yield Finding(kind, "", name, _read_key_id(der), detail, what, severity, _REMEDIES.get(what, ""))


def _make_unavailable(agent: Agent) -> Finding:
    why = f"failed the proof of {agent.proof.created}" if agent.proof and not agent.is_lost else "is reported lost"
    detail = f"the agent {agent.name} ({', '.join(agent.groups)}) {why}, and does not count towards any quorum"
    return Finding(finding_kinds.AGENT_UNAVAILABLE, "", agent.name, agent.agent_id, detail)


def _make_unproven(route: Route) -> Finding:
    late = ", ".join(agent.name for agent in route.holders if not agent.is_proven)
    detail = (
        f"{len(route.proven)} of its agents have passed a proof within {agent_proofs.LASTING.days} days, and a "
        f"recovery requires {route.group.threshold}; proofs are due from {late}"
    )
    place = f"recovery group {route.group.name}"
    return Finding(finding_kinds.AGENTS_UNPROVEN, "", place, "", detail, _join_ids(route))


def _make_unreachable(routes: Sequence[Route], valid: int) -> Finding:
    group = routes[0].group
    names = ", ".join(agent.name for agent in group.agents)
    shown = ", ".join(f"{route.revision.host}:{route.revision.place}" for route in routes[:5])
    detail = (
        f"recovery requires {group.threshold} of the agents {names}, and {valid} have valid certificates; "
        f"{len(routes)} archived keys depend on them, such as {shown}"
    )
    place = f"recovery group {group.name}"
    return Finding(finding_kinds.QUORUM_UNREACHABLE, "", place, "", detail, _join_ids(routes[0]))


def _join_ids(route: Route) -> str:
    return ",".join(agent.agent_id for agent in route.group.agents)


def _read_current(groups: Sequence[Mapping[str, Any]]) -> Iterator[tuple[str, str, bytes]]:
    """Name of the agent, purpose and DER of each certificate in ``recovery_groups``; what is none is left out."""
    for group in groups:
        for agent in group.get("agents") or ():
            for member, what in _MEMBERS.items():
                try:
                    yield str(agent.get("name")), what, pem.read_only(str(agent.get(member)), pem.CERTIFICATE)
                except FormatError:
                    continue


def _read_key_id(der: bytes) -> str:
    try:
        return key_id_of_certificate(der)
    except FormatError:
        return ""
