# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find problems that show only across keys or hosts: copies, lost keys, certificates without keys, and receipts."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.directory_certificates import NOT_A_DIRECTORY
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import location_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.lost_keys import build_request_command
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import declared_copies, finding_kinds, kept_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    AuditTime,
    Finding,
    ObservedCertificate,
    ObservedHost,
    ObservedKey,
    ObservedVault,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.host_rows import parse_timestamp

#: The most locations that a finding about copies lists.
_MAX_LISTED_LOCATIONS = 20
_MISSING_DIRECTORY_SEVERITY = "medium"
_KEEP_CERTIFICATE = "Keep the certificate. If its key is needed, recover it with the playbook request."
_RENEW_DATA_RECOVERY_AGENT = (
    "Have a new certificate issued, and add it to the domain policy: Windows cannot encrypt files while the policy "
    "has an expired one. Keep the old certificate and its key for existing files."
)
#: The names of the options of private_key_info that can stop a search early.
_SEARCH_LIMIT = re.compile(r"search\.max_(?:files|seconds|results)")


def find_copies(
    keys: Iterable[ObservedKey], vault: ObservedVault | None, signing_key_ids: Collection[str]
) -> Iterator[Finding]:
    """Yield one finding for each private key that is stored in more than one location, unless that is deliberate."""
    copies_by_key: dict[str, list[ObservedKey]] = {}
    for key in keys:
        if key.key_id:
            copies_by_key.setdefault(key.key_id, []).append(key)

    for key_id, copies in copies_by_key.items():
        if len(copies) == 1 or declared_copies.are_deliberate(copies, vault, signing_key_ids):
            continue
        locations = [f"{key.host}:{key.location}" for key in copies]
        detail = f"it is stored in {len(locations)} locations: {', '.join(locations[:_MAX_LISTED_LOCATIONS])}"
        if len(locations) > _MAX_LISTED_LOCATIONS:
            detail += f" and {len(locations) - _MAX_LISTED_LOCATIONS} more"

        # All locations are part of the fingerprint, so accepting two copies does not accept a third.
        subject = "\n".join(sorted(locations))
        first = copies[0]
        yield Finding(finding_kinds.KEY_IN_TWO_PLACES, first.host, first.location, key_id, detail, subject)


def find_lost_keys(hosts: Sequence[ObservedHost], vault: ObservedVault, inventory: Sequence[str]) -> Iterator[Finding]:
    """Yield a finding for each archived key that is missing from its location and is nowhere else in the fleet.

    Args:
        inventory: The inventory sources, for the ``-i`` options of the recovery command that the finding suggests.
    """
    existing_key_ids = _collect_key_ids(hosts)
    for host in hosts:
        expected_keys = vault.expected_keys.get(host.name, {})
        identity_files = [key.path for key in host.keys if key.declared and key.container == "age"]
        identity_files += host.missing_keys
        identities = age_locations.select(expected_keys, set(map(location_notes.normalize, identity_files)))
        for location in (*host.missing_keys, *identities):
            key_id = expected_keys.get(location_notes.normalize(location))
            if not key_id or key_id in existing_key_ids:
                continue

            on_date = ""
            revisions = vault.records.get(key_id)
            if revisions:
                on_date = " on " + revisions[0].created[:10]
            detail = f"the key was archived{on_date} and is now missing from the host"
            command = build_request_command(inventory, host.name, [location])
            remedy = f"Do not generate a replacement. Request its recovery before it is needed: {command}"
            assessed = vault.survey.keys.get(key_id)
            if assessed and assessed.is_written_off:
                remedy = "Its archive is written off. Unless a backup has the file, remove its item from keyops_keys."
            yield Finding(finding_kinds.KEY_LOST, host.name, location, key_id, detail, remedy=remedy)


def _collect_key_ids(hosts: Sequence[ObservedHost]) -> set[str]:
    """Return the IDs of all private keys on these hosts."""
    key_ids = set()
    for host in hosts:
        for key in host.keys:
            if key.key_id:
                key_ids.add(key.key_id)
    return key_ids


def _collect_unidentified_algorithms(hosts: Sequence[ObservedHost]) -> set[str]:
    """Return the algorithms of the post-quantum keys whose key ID is unknown."""
    algorithms: set[str] = set()
    for host in hosts:
        algorithms.update(key.algorithm for key in host.keys if key.algorithm and key.is_unsupported)
    return algorithms


def find_certificates_without_key(
    hosts: Sequence[ObservedHost], agent_key_ids: frozenset[str], vault: ObservedVault | None
) -> Iterator[Finding]:
    """Yield a finding for each certificate whose private key is on no host.

    The certificates of CAs and recovery agents are skipped, and so are those that this collection keeps on purpose.
    So is one whose host has an unidentified key of its algorithm, which is a finding already.
    """
    known_key_ids = _collect_key_ids(hosts)
    known_key_ids.update(agent_key_ids)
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
    hosts: Sequence[ObservedHost], paths_by_host: Mapping[str, Any], audit_time: AuditTime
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


def find_expiring_data_recovery_agents(hosts: Sequence[ObservedHost], audit_time: AuditTime) -> Iterator[Finding]:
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


def find_receipts_without_record(hosts: Sequence[ObservedHost], vault: ObservedVault) -> Iterator[Finding]:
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


def find_unaudited_locations(hosts: Sequence[ObservedHost]) -> Iterator[Finding]:
    """Yield findings for hosts that were not audited, searches that stopped early, and paths that were skipped."""
    for host in hosts:
        if host.problem:
            yield Finding(finding_kinds.HOST_NOT_AUDITED, host.name, detail=host.problem)

        if host.search_incomplete:
            limits = ", ".join(_list_exceeded_limits(host.not_looked_at)) or "a limit"
            detail = f"the search ended early, because of {limits}"
            # The files beyond the limit are as unknown as those of a host that was not audited.
            severity = finding_kinds.HOST_NOT_AUDITED.severity
            yield Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, detail=detail, severity=severity)

        for path, reasons in _group_reasons_by_path(host.not_looked_at).items():
            # A missing directory is more serious, because the operator asked for it to be searched. The host
            # (host_search.py) writes this reason from the same constant, so the two sides cannot drift apart.
            severity = _MISSING_DIRECTORY_SEVERITY if NOT_A_DIRECTORY in reasons else ""
            detail = "; ".join(dict.fromkeys(reasons))
            yield Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, path, detail=detail, severity=severity)


def _list_exceeded_limits(not_looked_at: Iterable[str]) -> list[str]:
    """Return the names of the limit options that cut short a host's search for key files, without duplicates.

    ``not_looked_at`` has the host's messages about what it skipped.
    """
    limits = []
    for sentence in not_looked_at:
        for limit in _SEARCH_LIMIT.findall(sentence):
            if limit not in limits:
                limits.append(limit)
    return limits


def _group_reasons_by_path(not_looked_at: Iterable[str]) -> dict[str, list[str]]:
    """Return, by path, the reasons that a host gives for skipping it in the search for key files.

    ``not_looked_at`` has the host's messages. They have to be split here, because their format is a public return value
    of the module private_key_info. Those about a path have the form ``PATH: REASON``. Compare a reason only with a
    constant that the host side also uses.
    """
    reasons_by_path: dict[str, list[str]] = {}
    for sentence in not_looked_at:
        path, separator, reason = sentence.partition(": ")
        # Other sentences name no path. They give counts, such as the number of links that were not followed.
        if separator and path.startswith("/"):
            reasons_by_path.setdefault(path, []).append(reason)
    return reasons_by_path
