# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run all checks of the fleet audit on the facts from the hosts and the vault. Nothing is written here."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ....module_utils._base.formats.names import join_first
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._pki.keys import curve25519
from ....module_utils._protocol.private_key_info import FIPS_BYPASSED, PREDECESSOR
from ..._policy.policy_rules import Policy
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey
from . import (
    agent_findings,
    archive_findings,
    declared_usage,
    fleet_findings,
    fleet_keys,
    kept_files,
    key_findings,
    location_findings,
    named_cas,
    renewal_findings,
    token_findings,
    unresolved_findings,
    vouching,
    weak_keys,
)
from .declared_usage import Usage
from .finding_kinds import ARCHIVED_KEY_SIGNS, FIPS_MODE_BYPASSED, KEY_BANNED, KEY_OF_DEPARTED_OWNER, KEY_RETURNED
from .fleet_facts import AuditTime, Finding, ObservedVault
from .proof_of_signing import Evidence, TrustStore, attribute_to_converted_key, build_ssh_evidence, find_evidence
from .renewal_plans import Planner, RenewalSettings


@dataclass(frozen=True)
class AuditSettings:
    """The inputs of an audit other than the facts about the hosts' keys and the vault.

    Attributes:
        recovery_groups: The recovery groups that are configured now.
        trust_anchors: CA certificates in PEM format.
        weak_keys: Whether to use the library badkeys: ``auto``, ``required`` or ``off``.
        tokens: By host, the result of hsm_info.
        inventory: The inventory sources, in the form that ``-i`` accepts.
        requesters: By host, the path of the certificate with which it signs recovery requests.
        hosts: All hosts of the inventory, whether audited or not.
        renewal: By host, the settings that determine what a rotation would do.
        playbook_dir: The base directory of relative paths on the controller.
        cas: The file and token CAs that the inventory names.
    """

    policy: Policy | None
    audit_time: AuditTime
    recovery_groups: Sequence[Mapping[str, Any]] = ()
    trust_anchors: Sequence[str] = ()
    weak_keys: str = "auto"
    tokens: Mapping[str, Any] = field(default_factory=dict)
    inventory: Sequence[str] = ()
    requesters: Mapping[str, Any] = field(default_factory=dict)
    hosts: frozenset[str] = frozenset()
    renewal: Mapping[str, RenewalSettings] = field(default_factory=dict)
    playbook_dir: str = ""
    cas: Sequence[named_cas.NamedCa] = ()


@dataclass(frozen=True)
class Evaluation:
    """The results of all checks.

    Attributes:
        usages: The usage of every key, in the order of the hosts and their keys.
        signing_evidence: By key ID, all evidence that an archived key signs.
        notes: Descriptions of the checks that could not be run.
        unverified_locations: The host and location of each key whose key ID is not confirmed by a public key. Any host
            can claim the ID of any key.
    """

    findings: tuple[Finding, ...]
    usages: tuple[Usage, ...]
    signing_evidence: dict[str, list[Evidence]]
    notes: tuple[str, ...]
    unverified_locations: frozenset[tuple[str, str]] = frozenset()


def evaluate_fleet(hosts: Sequence[HostSurvey], vault: ObservedVault | None, settings: AuditSettings) -> Evaluation:
    """Run every audit check on the hosts and the vault, and return the findings in the order of the checks.

    Raises:
        OptionError: A trust anchor cannot be read, or a required library is missing.
    """
    all_keys: list[ObservedKey] = []
    for host in hosts:
        all_keys += host.keys

    usages = tuple(declared_usage.determine_usage(key, vault) for key in all_keys)
    signing_evidence = _collect_signing_evidence(hosts, all_keys, vault, settings.trust_anchors)
    signing_key_ids = frozenset(signing_evidence)
    public_keys = fleet_keys.collect_public_keys(hosts)
    weaknesses = weak_keys.find_weak_keys(public_keys.by_key_id, settings.weak_keys)

    findings: list[Finding] = []
    now = settings.audit_time.now
    planner = Planner(all_keys, vault, settings.policy, now, settings.renewal, settings.playbook_dir)
    agent_key_ids = agent_findings.collect_agent_key_ids(vault, settings.recovery_groups)
    context = key_findings.KeyContext(
        settings.policy, vault, settings.audit_time, planner, signing_key_ids, agent_key_ids
    )
    for key, usage in zip(all_keys, usages):
        findings += key_findings.evaluate_key(key, usage, context)
    ca_keys, notes = named_cas.observe(settings.cas, all_keys, settings.playbook_dir)
    findings += _evaluate_ca_keys(ca_keys, context, findings)

    findings += public_keys.contradictions
    findings += _locate_weak_keys(hosts, all_keys, weaknesses, vault)
    findings += fleet_findings.find_copies(all_keys, vault, signing_key_ids)
    findings += fleet_findings.find_certificates_without_key(hosts, agent_key_ids, vault)
    findings += vouching.find_vouched_certificates(hosts)
    findings += renewal_findings.find_overdue_certificates(all_keys, usages, vault, planner)
    findings += unresolved_findings.find(all_keys, vault, planner)
    findings += fleet_findings.find_expiring_requester_certificates(hosts, settings.requesters, settings.audit_time)
    findings += fleet_findings.find_expiring_data_recovery_agents(hosts, settings.audit_time)
    findings += location_findings.evaluate(hosts, vault, settings.inventory)
    findings += _find_bypassed_fips_mode(hosts)
    unaudited_hosts = frozenset(host.name for host in hosts if host.problem)
    findings += token_findings.find_token_problems(settings.tokens, unaudited_hosts)

    if weaknesses.note:
        notes.append(weaknesses.note)

    if vault:
        live_key_ids = {str(key.key_id) for key in all_keys}
        host_names = settings.hosts | {host.name for host in hosts}
        findings += vault.findings
        findings += _find_banned_or_replaced_keys(all_keys, vault)
        findings += _find_departed_keys(all_keys, vault)
        findings += fleet_findings.find_receipts_without_record(hosts, vault)
        findings += agent_findings.find_agent_problems(vault.survey, settings.recovery_groups, settings.audit_time)
        findings += fleet_findings.find_frozen_keys(vault, signing_key_ids)
        findings += archive_findings.find_past_retention(vault, settings.policy, live_key_ids, settings.audit_time)
        findings += archive_findings.find_unrecoverable(vault)
        findings += archive_findings.find_keys_without_host(vault, host_names, live_key_ids)
        findings += archive_findings.find_outdated_deposits(vault.survey, now)
        findings += archive_findings.find_keys_without_post_quantum_layer(vault, settings.policy)
        findings += archive_findings.find_weak_layer_keys(vault, settings.policy, settings.recovery_groups)
        findings += _find_archived_keys_that_sign(signing_evidence, all_keys, vault)
        notes += vault.survey.roster.problems

    return Evaluation(tuple(findings), usages, signing_evidence, tuple(notes), public_keys.unverified_locations)


def _evaluate_ca_keys(
    keys: Sequence[ObservedKey], context: key_findings.KeyContext, earlier: Sequence[Finding]
) -> list[Finding]:
    """Return the findings about the CAs' keys, except those that the scan of their hosts has already caused."""
    locations = {key.location for key in keys}
    known = {(finding.host, finding.location, finding.detail) for finding in earlier if finding.location in locations}
    findings = []
    for key in keys:
        for finding in key_findings.evaluate_ca_key(key, context):
            if (finding.host, finding.location, finding.detail) not in known:
                known.add((finding.host, finding.location, finding.detail))
                findings.append(finding)
    return findings


def _collect_signing_evidence(
    hosts: Sequence[HostSurvey],
    all_keys: Sequence[ObservedKey],
    vault: ObservedVault | None,
    anchor_pems: Sequence[str],
) -> dict[str, list[Evidence]]:
    """Return, by key ID, the evidence that archived keys are also used for signing."""
    all_certificates: list[ObservedCertificate] = []
    for host in hosts:
        all_certificates += host.certificates

    # Invalid trust anchors are rejected even without a vault.
    anchors = TrustStore(anchor_pems, all_certificates)
    if not vault:
        return {}
    converted_ids: dict[str, str] = {}  # by the ID of each possible Ed25519 original
    for key_id, revisions in vault.records.items():
        converted_ids.update(dict.fromkeys(curve25519.list_original_ids(revisions[0].public_key), key_id))
    archived = {*vault.records, *converted_ids}

    copies: dict[str, list[ObservedKey]] = {}
    for key in all_keys:
        if key.key_id is not None and key.key_id in archived:
            copies.setdefault(key.key_id, []).append(key)

    certificates: dict[str, list[ObservedCertificate]] = {}
    for certificate in all_certificates:
        if certificate.key_id in archived:
            certificates.setdefault(certificate.key_id, []).append(certificate)

    ssh_entries: dict[str, list[Evidence]] = {}
    for host in hosts:
        for key_id, location in host.ssh_entries:
            if key_id in archived:
                ssh_entries.setdefault(key_id, []).append(build_ssh_evidence(host.name, location))

    candidates = archived & vault.registered.union(copies, certificates, ssh_entries)
    evidence_by_key: dict[str, list[Evidence]] = {}
    for key_id in sorted(candidates):
        evidence = list(_find_register_evidence(key_id, vault))
        evidence += find_evidence(copies.get(key_id, ()), certificates.get(key_id, ()), anchors)
        # The entries in authorized_keys files are added only if the key's own hosts report no use for SSH.
        if not any(piece.is_ssh_use for piece in evidence):
            evidence += ssh_entries.get(key_id, ())
        if key_id in converted_ids:
            evidence = attribute_to_converted_key(key_id, evidence, copies.get(key_id, ()))
        if evidence:
            evidence_by_key.setdefault(converted_ids.get(key_id, key_id), []).extend(evidence)
    return evidence_by_key


def _find_bypassed_fips_mode(hosts: Sequence[HostSurvey]) -> Iterator[Finding]:
    """Yield a finding for each host in FIPS mode whose modules ignore that mode."""
    detail = "the host is in FIPS mode, but the cryptography library that handles its keys is not"
    for host in hosts:
        if host.fips_mode == FIPS_BYPASSED:
            yield Finding(FIPS_MODE_BYPASSED, host.name, detail=detail)


def _find_banned_or_replaced_keys(all_keys: Sequence[ObservedKey], vault: ObservedVault) -> Iterator[Finding]:
    """Yield findings for keys that were reported as compromised, or are in use again after a rotation replaced them."""
    for key in all_keys:
        key_id = key.key_id
        if not key_id:
            continue
        if key_id in vault.banned:
            yield Finding(KEY_BANNED, key.host, key.location, key_id, "anyone who has a copy can use it")
        elif (
            key.declared
            and key.kept_as != PREDECESSOR
            and vault.replacements.includes(key.host, key_id)
            and not KeyLocation.parse(key.path).is_named_after(key_id)
        ):
            yield Finding(KEY_RETURNED, key.host, key.location, key_id, "an earlier rotation on this host replaced it")


def _find_departed_keys(all_keys: Sequence[ObservedKey], vault: ObservedVault) -> Iterator[Finding]:
    """Yield a finding for each copy of a key whose owner has left."""
    for key in all_keys:
        if key.key_id and key.key_id in vault.departed:
            yield Finding(KEY_OF_DEPARTED_OWNER, key.host, key.location, key.key_id, "its owner has left")


def _find_register_evidence(key_id: str, vault: ObservedVault) -> Iterator[Evidence]:
    """Yield the key's entry in the vault's list of signing keys, if there is one, as evidence that it signs."""
    if key_id not in vault.registered:
        return
    proof = None
    if key_id in vault.proven:
        proof = "the entry holds the key's own proof"
    yield Evidence(f"the signing register has it (signing/{key_id})", proof)


def _find_archived_keys_that_sign(
    evidence_by_key: Mapping[str, list[Evidence]], all_keys: Sequence[ObservedKey], vault: ObservedVault
) -> Iterator[Finding]:
    """Yield a finding for each archived key with evidence that it is used for signing."""
    first_copies: dict[str, ObservedKey] = {}
    for key in all_keys:
        first_copies.setdefault(key.key_id or "", key)

    for key_id, evidence in evidence_by_key.items():
        detail = join_first([piece.describe() for piece in evidence], 5, "; ")
        if not any(piece.proof for piece in evidence):
            detail += ". Anyone could have created this evidence, so it raises an alarm but does not freeze the key"

        record = vault.records[key_id][-1]
        copy = first_copies.get(key_id)
        if copy:
            yield Finding(ARCHIVED_KEY_SIGNS, copy.host, copy.location, key_id, detail)
        else:
            yield Finding(ARCHIVED_KEY_SIGNS, record.host, record.place, key_id, detail)


def _locate_weak_keys(
    hosts: Sequence[HostSurvey],
    all_keys: Sequence[ObservedKey],
    weaknesses: weak_keys.WeakKeys,
    vault: ObservedVault | None,
) -> Iterator[Finding]:
    """Yield an audit finding for each copy of a weak private key.

    If no host has the private key, yield one for each certificate and authorized_keys entry with its public key
    instead, except for the certificates that this collection keeps on purpose.
    """
    located_key_ids = set()
    for key in all_keys:
        if key.key_id is not None and key.key_id in weaknesses.by_key_id:
            located_key_ids.add(key.key_id)
            kind, detail = weaknesses.by_key_id[key.key_id]
            yield Finding(kind, key.host, key.location, key.key_id, detail)

    for host in hosts:
        occurrences = []
        for certificate in host.certificates:
            if certificate.key_id in weaknesses.by_key_id and not kept_files.is_kept(certificate, vault):
                occurrences.append((certificate.key_id, certificate.source))
        occurrences += host.ssh_entries
        for key_id, location in dict.fromkeys(occurrences):
            if key_id in weaknesses.by_key_id and key_id not in located_key_ids:
                kind, detail = weaknesses.by_key_id[key_id]
                detail = f"{detail}. Its private key was not found in the fleet"
                yield Finding(kind, host.name, location, key_id, detail)
