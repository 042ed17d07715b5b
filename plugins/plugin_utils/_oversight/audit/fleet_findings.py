# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find problems that show only across keys or hosts: copies, certificates without keys, and receipts."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ....module_utils._base.formats.names import join_first
from ..host_survey.host_rows import parse_timestamp
from ..host_survey.survey import HostSurvey, ObservedCertificate, ObservedKey, UnreadableKey
from ..status import deliveries
from . import declared_copies, finding_kinds, finding_steps, kept_files
from .fleet_facts import AuditTime, Finding, ObservedVault

#: The most locations that a finding about copies lists.
_MAX_LISTED_LOCATIONS = 20
_SEPARATE_CLONE = finding_steps.build_remedy(
    "If a host is a clone, run the playbook apply, which prints the command that gives it its own key. If the "
    "hosts must share the key, give their certificates a common name, or accept this finding.",
    finding_steps.ACCEPT,
)
_KEEP_CERTIFICATE = "Keep the certificate. If its key is needed, recover it with the playbook request."
_RENEW_DATA_RECOVERY_AGENT = (
    "Have a new certificate issued, and add it to the domain policy: Windows cannot encrypt files while the policy "
    "has an expired one. Keep the old certificate and its key for existing files."
)


def find_copies(
    keys: Sequence[ObservedKey], vault: ObservedVault | None, signing_key_ids: Collection[str]
) -> Iterator[Finding]:
    """Yield one finding for each private key that is stored in more than one location, unless that is deliberate."""
    copies_by_key: dict[str, list[ObservedKey]] = {}
    for key in keys:
        if key.key_id:
            copies_by_key.setdefault(key.key_id, []).append(key)

    shared_tokens = declared_copies.find_shared_tokens(keys)
    for key_id, views in copies_by_key.items():
        copies = declared_copies.merge_views(views, shared_tokens)
        if len(copies) == 1:
            continue
        are_declared = declared_copies.are_deliberate(copies, vault, signing_key_ids)
        if are_declared and not declared_copies.have_different_names(copies):
            continue
        locations = [f"{key.host}:{key.location}" for key in copies]
        detail = f"it is stored in {len(locations)} locations: {join_first(locations, _MAX_LISTED_LOCATIONS)}"

        # All locations are part of the fingerprint, so accepting two copies does not accept a third.
        subject = "\n".join(sorted(locations))
        first = copies[0]
        finding = Finding(finding_kinds.KEY_IN_TWO_PLACES, first.host, first.location, key_id, detail, subject)
        if are_declared:
            detail += ". Its hosts certify it for different names, so each can read the others' data"
            subject += "\ndifferent names"  # accepting this does not accept the same copies once they sign
            finding = replace(finding, detail=detail, subject=subject, severity="medium", remedy=_SEPARATE_CLONE)
        yield finding


def _collect_key_ids(hosts: Sequence[HostSurvey]) -> set[str]:
    """Return the IDs of all private keys on these hosts."""
    key_ids = set()
    for host in hosts:
        for key in host.keys:
            if key.key_id:
                key_ids.add(key.key_id)
    return key_ids


def _collect_unidentified_algorithms(hosts: Sequence[HostSurvey]) -> set[str]:
    """Return the algorithms of the keys whose key ID their host cannot compute."""
    algorithms: set[str] = set()
    for host in hosts:
        for key in host.keys:
            needs_library = isinstance(key, UnreadableKey) and key.needs_library
            if key.algorithm and (key.is_unsupported or needs_library):
                algorithms.add(key.algorithm)
    return algorithms


def find_certificates_without_key(
    hosts: Sequence[HostSurvey], agent_key_ids: frozenset[str], vault: ObservedVault | None
) -> Iterator[Finding]:
    """Yield a finding for each certificate whose private key is on no host.

    The certificates of CAs, recovery agents and people are skipped, and so are those that are kept on purpose.
    So is one whose host has an unidentified key of its algorithm, which is a finding already.
    """
    known_key_ids = _collect_key_ids(hosts)
    known_key_ids.update(agent_key_ids)
    if vault and vault.delivered:
        known_key_ids.update(deliveries.list_key_ids(vault.delivered.people))
    unidentified_in_fleet = _collect_unidentified_algorithms(hosts)
    for host in hosts:
        unidentified_on_host = _collect_unidentified_algorithms([host])
        for certificate in host.certificates:
            if certificate.kind != "certificate" or certificate.ca:
                continue
            if not certificate.key_id or certificate.key_id in known_key_ids:
                continue
            path = kept_files.find_unkept_path(certificate, vault)
            if path is None or certificate.algorithm in unidentified_on_host:
                continue

            subject_name = certificate.subject or "an unnamed subject"
            detail = f"no host has the private key for the certificate of {subject_name}."
            if certificate.algorithm in unidentified_in_fleet:
                detail += f" However, it may belong to an {certificate.algorithm} key that could not be read (KL024)."
            remedy = ""
            if vault is not None and certificate.key_id in vault.records:
                detail += " Its key is archived."
                remedy = _KEEP_CERTIFICATE
            yield Finding(
                finding_kinds.CERTIFICATE_WITHOUT_KEY,
                host=host.name,
                location=path,
                key_id=certificate.key_id,
                detail=detail,
                subject=certificate.not_after or "",
                remedy=remedy,
            )


def find_expiring_requester_certificates(
    hosts: Sequence[HostSurvey], paths_by_host: Mapping[str, Any], audit_time: AuditTime
) -> Iterator[Finding]:
    """Yield a finding for each expired or expiring certificate with which a host signs its recovery requests.

    Args:
        paths_by_host: The path of that certificate on each host.
    """
    for host in hosts:
        path = str(paths_by_host.get(host.name) or "")
        for certificate in host.certificates:
            if certificate.kind != "certificate" or not certificate.is_stored_at(path):
                continue
            expiry = _check_expiry(certificate, audit_time)
            if expiry is None:
                continue

            verb, severity = expiry
            yield Finding(
                finding_kinds.REQUESTER_CERTIFICATE_ENDS,
                host=host.name,
                location=path,
                key_id=certificate.key_id,
                detail=f"the requester's certificate {verb} on {certificate.not_after}",
                subject=certificate.not_after or "",
                severity=severity,
            )


def find_expiring_data_recovery_agents(hosts: Sequence[HostSurvey], audit_time: AuditTime) -> Iterator[Finding]:
    """Yield a finding for each Windows EFS data recovery agent whose newest certificate has expired or expires soon.

    Older certificates are not reported, because they are kept for existing files.
    """
    newest_by_subject: dict[str, ObservedCertificate] = {}
    for host in hosts:
        for certificate in host.certificates:
            if certificate.kind != "certificate" or "msEFSRecovery" not in (certificate.extended_key_usage or ()):
                continue
            newest = newest_by_subject.get(certificate.subject)
            if newest is None or (certificate.not_after or "") > (newest.not_after or ""):
                newest_by_subject[certificate.subject] = certificate

    for subject, certificate in newest_by_subject.items():
        expiry = _check_expiry(certificate, audit_time)
        if expiry is None:
            continue

        verb, severity = expiry
        yield Finding(
            finding_kinds.AGENT_CERTIFICATE_EXPIRING,
            host=certificate.host,
            location=certificate.source,
            key_id=certificate.key_id,
            detail=f"the certificate of the data recovery agent {subject} {verb} on {certificate.not_after}",
            subject=subject,
            severity=severity,
            remedy=_RENEW_DATA_RECOVERY_AGENT,
        )


def _check_expiry(certificate: ObservedCertificate, audit_time: AuditTime) -> tuple[str, str] | None:
    """Check whether a certificate has expired or expires soon.

    Returns:
        ``("expired", "high")``, ``("expires", "")``, or None if neither applies. The second item is the severity of the
        audit finding; empty means the default.
    """
    not_after = parse_timestamp(certificate.not_after)
    if not_after is None or not_after > audit_time.now + audit_time.warning_period:
        return None
    if not_after > audit_time.now:
        return "expires", ""
    return "expired", "high"


def find_receipts_without_record(hosts: Sequence[HostSurvey], vault: ObservedVault) -> Iterator[Finding]:
    """Yield an audit finding for each key that a host's receipt says was archived, if the vault lacks that archive."""
    for host in hosts:
        for receipt in host.receipts:
            revisions = vault.records.get(receipt.key_id, ())
            if any(revision.sealed_key == receipt.sealed_key for revision in revisions):
                continue

            in_vault = "other archives of this key" if revisions else "no archive of this key"
            yield Finding(
                finding_kinds.RECEIPT_WITHOUT_RECORD,
                host=host.name,
                key_id=receipt.key_id,
                detail=f"the receipt refers to the sealed key {receipt.sealed_key[:16]}, but the vault has {in_vault}",
                subject=receipt.sealed_key,
            )


def find_frozen_keys(vault: ObservedVault, already_reported: frozenset[str]) -> Iterator[Finding]:
    """Yield an audit finding for each archived key whose recovery is blocked (frozen) in the vault.

    Args:
        already_reported: The IDs of keys to skip, because the evidence that they sign is a finding already.
    """
    for key_id, reason in sorted(vault.frozen.items()):
        if key_id in vault.records and key_id not in already_reported:
            latest = vault.records[key_id][-1]
            yield Finding(finding_kinds.KEY_FROZEN, latest.host, latest.place, key_id, reason)
