# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Findings for which more than one key or host is compared: copies, lost keys, lonely certificates, receipts."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.folder_certificates import NO_FOLDER
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import places
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.lost_keys import request_command
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import finding_kinds
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    CertificateSeen,
    Finding,
    HostSeen,
    KeySeen,
    Moment,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.key_findings import parse_moment

#: Places that a finding about copies names.
_NAMED = 20
_MISSING_SEVERITY = "medium"
_KEEP_CERTIFICATE = "Keep the certificate. If its key is needed, recover it with the playbook request."
_RENEW_DATA_RECOVERY_AGENT = (
    "Have a new certificate issued, and add it to the domain policy: Windows cannot encrypt files while the policy "
    "has an expired one. Keep the old certificate and its key for existing files."
)
_BOUND = re.compile(r"search\.max_(?:files|seconds|results)")


def find_copies(keys: Iterable[KeySeen]) -> Iterator[Finding]:
    """Private keys that lie in more than one place of the fleet, one finding per key."""
    places: dict[str, list[KeySeen]] = {}
    for key in keys:
        if key.key_id:
            places.setdefault(key.key_id, []).append(key)
    for key_id, same in places.items():
        if len(same) > 1:
            where = [f"{key.host}:{key.place}" for key in same]
            more = f" and {len(where) - _NAMED} more" if len(where) > _NAMED else ""
            detail = f"it is stored in {len(where)} locations: {', '.join(where[:_NAMED])}{more}"
            # Who accepts two places by their fingerprint has not accepted a third.
            yield Finding(
                finding_kinds.KEY_IN_TWO_PLACES, same[0].host, same[0].place, key_id, detail, "\n".join(sorted(where))
            )


def find_lost_keys(hosts: Sequence[HostSeen], vault: VaultSeen, inventory: Sequence[str]) -> Iterator[Finding]:
    """Archived keys that are not at their place, nor anywhere else in the fleet.

    Args:
        inventory: as ``-i`` takes it, for the command that asks for them.
    """
    everywhere = {key.key_id for host in hosts for key in host.keys}
    for host in hosts:
        for place in host.absent:
            key_id = vault.belongs.get(host.name, {}).get(places.normalize(place))
            if key_id and key_id not in everywhere:
                archived = [record.created[:10] for record in vault.records.get(key_id, ())[:1]]
                detail = (
                    f"the key was archived{' on ' + archived[0] if archived else ''} and is now missing from the host"
                )
                remedy = (
                    "Do not generate a replacement. Request its recovery before it is needed: "
                    f"{request_command(inventory, host.name, [place])}"
                )
                yield Finding(finding_kinds.KEY_LOST, host.name, place, key_id, detail, remedy=remedy)


def find_lonely_certificates(
    hosts: Sequence[HostSeen], agents: frozenset[str], vault: VaultSeen | None
) -> Iterator[Finding]:
    """Certificates whose private key is nowhere in the fleet. Authorities' and recovery agents' are left out."""
    known = agents.union(key.key_id for host in hosts for key in host.keys if key.key_id)
    for host in hosts:
        for certificate in host.certificates:
            if (
                certificate.kind == "certificate"
                and not certificate.ca
                and certificate.key_id
                and certificate.key_id not in known
            ):
                archived = vault is not None and certificate.key_id in vault.records
                more = " Its key is archived." if archived else ""
                detail = (
                    "no host has the private key for the certificate of "
                    f"{certificate.subject or 'an unnamed subject'}.{more}"
                )
                subject = certificate.not_after or ""
                remedy = _KEEP_CERTIFICATE if archived else ""
                kind = finding_kinds.CERTIFICATE_WITHOUT_KEY
                yield Finding(kind, host.name, certificate.source, certificate.key_id, detail, subject, remedy=remedy)


def find_expiring_certificates(keys: Iterable[KeySeen], moment: Moment) -> Iterator[Finding]:
    """For each key in ``keyops_keys``, the certificate that its item names; else the one that expires last."""
    for key in (key for key in keys if key.declared):
        issued = [item for item in key.certificates if item.kind == "certificate"]
        named = [item for item in issued if key.declared.get("certificate") in (item.source, *item.others)]
        used = max(named or issued, key=lambda item: item.not_after or "", default=None)
        if used and (end := parse_moment(used.not_after)) and end <= moment.now + moment.warn:
            kind = finding_kinds.CERTIFICATE_EXPIRING if end > moment.now else finding_kinds.CERTIFICATE_EXPIRED
            detail = f"the certificate {used.source} {'expires' if end > moment.now else 'expired'} on {used.not_after}"
            yield Finding(kind, key.host, key.place, key.key_id or "", detail, used.not_after or "")


def find_ending_requesters(hosts: Sequence[HostSeen], named: Mapping[str, Any], moment: Moment) -> Iterator[Finding]:
    """Requesters' certificates that end.

    Args:
        named: host to the path of its certificate.
    """
    for host in hosts:
        path = str(named.get(host.name) or "")
        for certificate in host.certificates:
            if (
                certificate.kind == "certificate"
                and path in (certificate.source, *certificate.others)
                and (ending := _judge_end(certificate, moment))
            ):
                detail = f"the requester's certificate {ending[0]} on {certificate.not_after}"
                kind = finding_kinds.REQUESTER_CERTIFICATE_ENDS
                subject = certificate.not_after or ""
                yield Finding(kind, host.name, path, certificate.key_id, detail, subject, ending[1])


def find_ending_data_recovery_agents(hosts: Sequence[HostSeen], moment: Moment) -> Iterator[Finding]:
    """Certificates of data recovery agents for EFS that end. Old generations stay for old files, and are no finding."""
    newest: dict[str, CertificateSeen] = {}
    for certificate in (certificate for host in hosts for certificate in host.certificates):
        if certificate.kind == "certificate" and "msEFSRecovery" in (certificate.extended_key_usage or ()):
            before = newest.setdefault(certificate.subject, certificate)
            if (certificate.not_after or "") > (before.not_after or ""):
                newest[certificate.subject] = certificate
    for subject, certificate in newest.items():
        if ending := _judge_end(certificate, moment):
            detail = f"the certificate of the data recovery agent {subject} {ending[0]} on {certificate.not_after}"
            kind = finding_kinds.AGENT_CERTIFICATE_EXPIRING
            place = (certificate.host, certificate.source)
            yield Finding(kind, *place, certificate.key_id, detail, subject, ending[1], _RENEW_DATA_RECOVERY_AGENT)


def _judge_end(certificate: CertificateSeen, moment: Moment) -> tuple[str, str] | None:
    """The verb, and the severity where it is not the kind's; None for a certificate that does not end soon."""
    end = parse_moment(certificate.not_after)
    if end is None or end > moment.now + moment.warn:
        return None
    return ("expires", "") if end > moment.now else ("expired", "high")


def find_receipts_without_record(hosts: Sequence[HostSeen], vault: VaultSeen) -> Iterator[Finding]:
    """Receipts for which the vault has no sound record with the same sealed key."""
    for host in hosts:
        for receipt in host.receipts:
            recorded = {record.sealed_key for record in vault.records.get(receipt.key_id, ())}
            if receipt.sealed_key not in recorded:
                have = "other archives of this key" if recorded else "no archive of this key"
                detail = f"the receipt refers to the sealed key {receipt.sealed_key[:16]}, but the vault has {have}"
                yield Finding(
                    finding_kinds.RECEIPT_WITHOUT_RECORD, host.name, "", receipt.key_id, detail, receipt.sealed_key
                )


def find_frozen_keys(vault: VaultSeen, but: frozenset[str]) -> Iterator[Finding]:
    """Archived keys that are frozen, without ``but``: the evidence against those is a finding already."""
    for key_id, reason in sorted(vault.frozen.items()):
        if key_id in vault.records and key_id not in but:
            last = vault.records[key_id][-1]
            yield Finding(finding_kinds.KEY_FROZEN, last.host, last.place, key_id, reason)


def find_unaudited_places(hosts: Sequence[HostSeen]) -> Iterator[Finding]:
    """Hosts and places that were not searched."""
    for host in hosts:
        if host.problem:
            yield Finding(finding_kinds.HOST_NOT_AUDITED, host.name, detail=host.problem)
        if host.cut_short:
            named = dict.fromkeys(bound for text in host.not_looked_at for bound in _BOUND.findall(text))
            detail = f"the search ended early, because of {', '.join(named) or 'a limit'}"
            # What lies beyond the limit is as unknown as a host that nobody asked.
            severity = finding_kinds.HOST_NOT_AUDITED.severity
            yield Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, detail=detail, severity=severity)
        places: dict[str, list[str]] = {}
        for text in host.not_looked_at:
            place, colon, why = text.partition(": ")
            # Other texts are counts, such as of links that were not followed: they name no place.
            if colon and place[:1] == "/":
                places.setdefault(place, []).append(why)
        for place, reasons in places.items():
            # Somebody asked for this folder, so it is more than a remark.
            severity = _MISSING_SEVERITY if NO_FOLDER in reasons else ""
            detail = "; ".join(dict.fromkeys(reasons))
            yield Finding(finding_kinds.PLACE_NOT_AUDITED, host.name, place, "", detail, severity=severity)
