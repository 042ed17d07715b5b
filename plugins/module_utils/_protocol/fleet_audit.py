# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values of fleet_audit, which runs on the controller only."""

from __future__ import annotations

from typing import Any, TypedDict

from .archive_status import DeliveredRow, Status
from .common import AcceptedItem, LogHead, PolicyOptions, RemedyRow


class Options(PolicyOptions):
    """The module's options. The contents of the dictionaries are not validated."""

    recovery_groups: list[dict[str, Any]]
    #: The results of private_key_info, by host.
    gathered: dict[str, Any] | None
    gathered_as: str | None
    #: ``keyops_keys``, by host.
    declared: dict[str, Any]
    #: The results of hsm_info, by host.
    tokens: dict[str, Any]
    requesters: dict[str, Any]
    renewal: dict[str, Any]
    trust_anchors: list[str]
    vouched_certificates: list[object]
    expiring_within: str
    weak_keys: str
    accepted: list[AcceptedItem]
    expected_heads: list[LogHead]
    known_log_problems: list[str]
    known_lost_heads: list[str]
    log_signing_certificates: list[str]
    respond: bool
    fail_at: str
    limit: str | None
    outcome_dir: str | None


class AppliedAcceptance(TypedDict):
    """The acceptance that applies to a finding."""

    reason: str
    expires: str


class FindingRow(TypedDict):
    """An item of ``audit.findings``."""

    id: str
    slug: str
    severity: str
    title: str
    host: str
    place: str
    key_id: str
    detail: str
    remedy: str
    fingerprint: str
    accepted: AppliedAcceptance | None


class CertificateRow(TypedDict):
    """A certificate or CSR of a key."""

    kind: str
    subject: str
    not_after: str | None
    source: str


class FleetCertificateRow(TypedDict):
    """An item of ``audit.certificates``: one certificate, with all its locations as ``HOST:PATH``."""

    key_id: str
    algorithm: str | None
    subject: str
    issuer: str | None
    serial: str | None
    signature_algorithm: str | None
    not_before: str | None
    not_after: str | None
    usage: str | None
    locations: list[str]


class DiskKeyRow(TypedDict):
    """An item of ``audit.disk_keys``: the current disk key of a LUKS volume."""

    host: str
    device: str
    key_id: str
    state: str | None
    archived: bool


class _KeyRowOptional(TypedDict, total=False):
    #: A key state of NIST SP 800-57, if it is known. Files from earlier releases lack it.
    state: str | None


class KeyRow(_KeyRowOptional):
    """An item of ``audit.keys``: one location of a private key."""

    host: str
    place: str
    key_id: str | None
    algorithm: str | None
    usage: str | None
    usage_from: str | None
    protection: str
    container: str | None
    encrypted: bool | None
    mode: str | None
    owner: str | None
    group: str | None
    archived: bool | None
    frozen: bool
    #: The earliest time at which the key is known to have existed.
    since: str | None
    since_from: str | None
    age_days: int | None
    period_days: int | None
    certificates: list[CertificateRow]
    #: The number of findings that are not accepted, and their highest severity.
    findings: int
    worst: str | None


class PersonRow(TypedDict):
    """An item of ``audit.people``."""

    id: str
    name: str
    addresses: list[str]
    #: ``left``, ``none``, or the most urgent state of the person's current certificates.
    state: str
    #: When the first of them expires.
    expires: str | None
    #: The number of keys that the person has ever been given.
    key_count: int
    #: The cause and stage of the last delivery, and when it reached that stage.
    cause: str | None
    stage: str | None
    updated: str | None


class RecoveryRow(TypedDict):
    """An item of ``audit.recoveries``. What the vault no longer shows is None."""

    request_id: str
    key_owner: str | None
    key_ids: list[str]
    host: str
    requested_by: str | None
    requested: str | None
    reason: str | None
    approved_by: list[str]
    completed: str


class HostRow(TypedDict):
    """An item of ``audit.hosts``."""

    host: str
    audited: bool
    problem: str | None
    keys: int
    certificates: int
    ssh_entries: int
    receipts: int
    fips_mode: str | None
    not_looked_at: list[str]


class VaultSummary(TypedDict):
    """The return value ``audit.vault``."""

    archived_keys: int
    registered_keys: int
    frozen_keys: int
    head: LogHead


class Permissions(TypedDict, total=False):
    """The permissions of a key file that need to change."""

    mode: str
    owner: str
    group: str


class Repair(Permissions):
    """An item of the option ``keys`` of private_key_permissions."""

    key: str
    key_id: str | None


class ResponseRow(TypedDict):
    """An item of ``audit.responses``: the response to an archived key that signs."""

    key_id: str
    frozen: bool
    alarm: bool
    evidence: list[str]


class _SummaryOptional(TypedDict, total=False):
    # Files from earlier releases lack these.
    expired_certificates: int
    expiring_certificates: int


class Summary(_SummaryOptional):
    """The return value ``audit.summary``."""

    hosts: int
    hosts_audited: int
    places: int
    keys: int
    certificates: int
    #: The number of findings that are not accepted, by severity.
    findings: dict[str, int]
    accepted: int
    encryption_keys: int
    archived: int | None
    by_id: dict[str, int]


class _HistoryEntryOptional(TypedDict, total=False):
    limit: str


class HistoryEntry(_HistoryEntryOptional):
    """The part of an outcome that the history stores."""

    time: str
    summary: Summary


class _OutcomeOptional(TypedDict, total=False):
    responses: list[ResponseRow]
    status: Status | None
    # Files from earlier releases lack these.
    certificates: list[FleetCertificateRow]
    disk_keys: list[DiskKeyRow]
    # An audit without a vault lacks these too.
    people: list[PersonRow]
    delivered_certificates: list[DeliveredRow]
    recoveries: list[RecoveryRow]


class Outcome(HistoryEntry, _OutcomeOptional):
    """The return value ``audit``, and the content of audit.json."""

    format: str
    policy: str | None
    findings: list[FindingRow]
    keys: list[KeyRow]
    hosts: list[HostRow]
    vault: VaultSummary | None
    notes: list[str]
    unused_acceptances: list[str]
    #: By host.
    repairs: dict[str, list[Repair]]


class Result(TypedDict):
    """The module's return values."""

    changed: bool
    audit: Outcome
    reached: bool
    remedies: list[RemedyRow]
