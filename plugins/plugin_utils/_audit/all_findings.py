# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The whole judgement, step by step: from the facts of hosts and vault to findings. It writes nothing."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import (
    agent_findings,
    archive_findings,
    declared_usage,
    fleet_findings,
    fleet_keys,
    key_findings,
    token_findings,
    weak_keys,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.declared_usage import Usage
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.finding_kinds import (
    ARCHIVED_KEY_SIGNS,
    KEY_BANNED,
    KEY_RETURNED,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    Finding,
    HostSeen,
    KeySeen,
    Moment,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.proof_of_signing import (
    Anchors,
    Evidence,
    find_evidence,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import key_notes


@dataclass(frozen=True)
class Wanted:
    """What the audit is asked for, beside what was gathered.

    Attributes:
        recovery_groups: as they are configured now.
        trust_anchors: PEM.
        weak_keys: ``auto``, ``required`` or ``off``.
        tokens: host to the result of hsm_info.
        inventory: as ``-i`` takes it.
        requesters: host to the path of the certificate that signs its recovery requests.
        hosts: all hosts of the inventory, audited or not.
    """

    policy: Policy | None
    moment: Moment
    recovery_groups: Sequence[Mapping[str, Any]] = ()
    trust_anchors: Sequence[str] = ()
    weak_keys: str = "auto"
    tokens: Mapping[str, Any] = field(default_factory=dict)
    inventory: Sequence[str] = ()
    requesters: Mapping[str, Any] = field(default_factory=dict)
    hosts: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Judgement:
    """What the audit found.

    Attributes:
        usages: of every key, in the order of the hosts and their keys.
        signing: archived keys of which there is evidence that they sign, with all of it.
        notes: checks that could not be made.
        unproven: host and place of keys whose public key does not prove their key ID; any host can claim the ID of any
            key.
    """

    findings: tuple[Finding, ...]
    usages: tuple[Usage, ...]
    signing: dict[str, list[Evidence]]
    notes: tuple[str, ...]
    unproven: frozenset[tuple[str, str]] = frozenset()


def judge_fleet(hosts: Sequence[HostSeen], vault: VaultSeen | None, wanted: Wanted) -> Judgement:
    """Everything that is wrong, the worst first.

    Raises:
        OptionError: when a trust anchor cannot be read, or a required library is missing.
    """
    all_keys = [key for host in hosts for key in host.keys]
    usages = tuple(declared_usage.find_usage(key, vault) for key in all_keys)
    signing = _gather_signing(hosts, all_keys, vault, wanted.trust_anchors)
    public = fleet_keys.collect_public_keys(hosts)
    weak = weak_keys.find_weak_keys(public.known, wanted.weak_keys)
    known = key_findings.Known(wanted.policy, vault, wanted.moment, frozenset(signing))
    findings: list[Finding] = [
        finding for key, used in zip(all_keys, usages) for finding in key_findings.judge_key(key, used, known)
    ]
    findings += public.contradictions
    findings += _find_weak(hosts, all_keys, weak)
    findings += fleet_findings.find_copies(all_keys)
    findings += fleet_findings.find_lonely_certificates(
        hosts, agent_findings.list_agent_keys(vault, wanted.recovery_groups), vault
    )
    findings += fleet_findings.find_expiring_certificates(all_keys, wanted.moment)
    findings += fleet_findings.find_ending_requesters(hosts, wanted.requesters, wanted.moment)
    findings += fleet_findings.find_ending_data_recovery_agents(hosts, wanted.moment)
    findings += fleet_findings.find_unaudited_places(hosts)
    findings += token_findings.find_unsound_tokens(
        wanted.tokens, frozenset(host.name for host in hosts if host.problem)
    )
    if vault:
        findings += vault.findings
        findings += _find_discarded(all_keys, vault)
        findings += fleet_findings.find_lost_keys(hosts, vault, wanted.inventory)
        findings += fleet_findings.find_receipts_without_record(hosts, vault)
        findings += agent_findings.find_agent_problems(vault, wanted.recovery_groups, wanted.moment)
        findings += fleet_findings.find_frozen_keys(vault, frozenset(signing))
        live = {str(key.key_id) for key in all_keys}
        findings += archive_findings.find_past_retention(vault, wanted.policy, live, wanted.moment)
        findings += archive_findings.find_unrecoverable(vault)
        findings += archive_findings.find_hostless(vault, wanted.hosts | {host.name for host in hosts}, live)
        findings += archive_findings.find_undeposited(vault)
        findings += archive_findings.find_unlayered(vault, wanted.policy)
        findings += _find_signing(signing, all_keys, vault)
    notes = [weak.note] if weak.note else []
    notes += vault.survey.roster.problems if vault else ()
    return Judgement(tuple(findings), usages, signing, tuple(notes), public.unproven)


def _gather_signing(
    hosts: Sequence[HostSeen], all_keys: Sequence[KeySeen], vault: VaultSeen | None, anchors: Sequence[str]
) -> dict[str, list[Evidence]]:
    """Evidence by key ID, of archived keys only."""
    loaded = Anchors(anchors, (certificate for host in hosts for certificate in host.certificates))
    archived = set(vault.records) if vault else set()
    places: dict[str, list[KeySeen]] = {}
    for key in all_keys:
        if key.key_id is not None and key.key_id in archived:
            places.setdefault(key.key_id, []).append(key)
    certificates: dict[str, list[CertificateSeen]] = {}
    for certificate in (certificate for host in hosts for certificate in host.certificates):
        if certificate.key_id in archived:
            certificates.setdefault(certificate.key_id, []).append(certificate)
    authorized: dict[str, list[Evidence]] = {}
    for host in hosts:
        for key_id, place in host.authorized:
            if key_id in archived:
                authorized.setdefault(key_id, []).append(Evidence(f"it stands for SSH in {host.name}:{place}"))
    signing = {}
    for key_id in sorted(archived & ({*places, *certificates, *authorized} | (vault.registered if vault else set()))):
        evidence = [
            *_find_registered(key_id, vault),
            *find_evidence(places.get(key_id, ()), certificates.get(key_id, ()), loaded),
        ]
        evidence += authorized.get(key_id, ()) if not any("for SSH" in piece.text for piece in evidence) else ()
        if evidence:
            signing[key_id] = evidence
    return signing


def _find_discarded(all_keys: Sequence[KeySeen], vault: VaultSeen) -> Iterator[Finding]:
    for key, key_id in ((key, key.key_id) for key in all_keys if key.key_id):
        if key_id in vault.banned:
            yield Finding(KEY_BANNED, key.host, key.place, key_id, "anyone who has a copy can use it")
        elif (
            key.declared
            and vault.replacements
            and not key_notes.is_kept_for_reading(key.place, key_id)
            and key_notes.locate_replacement(key_id, key.host) in vault.replacements
        ):
            yield Finding(KEY_RETURNED, key.host, key.place, key_id, "an earlier rotation on this host replaced it")


def _find_registered(key_id: str, vault: VaultSeen | None) -> Iterator[Evidence]:
    if vault and key_id in vault.registered:
        proof = "the entry holds the key's own proof" if key_id in vault.proven else None
        yield Evidence(f"the signing register has it (signing/{key_id})", proof)


def _find_signing(
    signing: Mapping[str, list[Evidence]], all_keys: Sequence[KeySeen], vault: VaultSeen
) -> Iterator[Finding]:
    places: dict[str, KeySeen] = {}
    for key in all_keys:
        places.setdefault(key.key_id or "", key)
    for key_id, evidence in signing.items():
        record = vault.records[key_id][-1]
        current = places.get(key_id)
        host, place = (current.host, current.place) if current else (record.host, record.place)
        proven = [piece for piece in evidence if piece.proof]
        detail = "; ".join(f"{piece.text} ({piece.proof})" if piece.proof else piece.text for piece in evidence[:5])
        ending = (
            ""
            if proven
            else ". Anyone could have created this evidence, so it raises an alarm but does not freeze the key"
        )
        yield Finding(ARCHIVED_KEY_SIGNS, host, place, key_id, detail + ending)


def _find_weak(hosts: Sequence[HostSeen], all_keys: Sequence[KeySeen], weak: weak_keys.WeakKeys) -> Iterator[Finding]:
    """One per place of the private key; without a private key, one per certificate and SSH entry."""
    located = set()
    for key in all_keys:
        if key.key_id is not None and key.key_id in weak.by_key_id:
            located.add(key.key_id)
            kind, detail = weak.by_key_id[key.key_id]
            yield Finding(kind, key.host, key.place, key.key_id or "", detail)
    for host in hosts:
        public = [(certificate.key_id, certificate.source) for certificate in host.certificates] + list(host.authorized)
        for key_id, place in dict.fromkeys(public):
            if key_id in weak.by_key_id and key_id not in located:
                kind, detail = weak.by_key_id[key_id]
                yield Finding(kind, host.name, place, key_id, f"{detail}. Its private key was not found in the fleet")
