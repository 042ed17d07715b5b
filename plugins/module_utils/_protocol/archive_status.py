# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options and return values of archive_status, which runs on the controller."""

from __future__ import annotations

from typing import Any, TypedDict

from .common import AcceptedItem


class Options(TypedDict):
    """The options of archive_status."""

    recovery_groups: list[dict[str, Any]]
    find: str | None
    dest: str | None
    accepted: list[AcceptedItem]


class FindingRow(TypedDict):
    """A finding of the audit that the vault alone shows, and for which the status fails."""

    id: str
    host: str
    place: str
    key_id: str
    fingerprint: str
    text: str


class KeyCounts(TypedDict):
    """The number of archived keys in each state."""

    recoverable: int
    at_risk: int
    not_recoverable: int
    written_off: int
    destroyed: int


class TallyRow(TypedDict):
    """The keys that share a cause, reason or host."""

    text: str
    key_count: int
    examples: list[str]


class AgentRow(TypedDict):
    """A recovery agent in the inventory."""

    name: str
    agent_id: str
    groups: list[str]
    state: str
    last_proof: str | None
    expires: str
    key_count: int


class VoteSummary(TypedDict):
    """The progress of a recovery request or decision towards a quorum."""

    approved: list[str]
    awaited: list[str]
    needed: int
    possible: bool


class OpenRow(VoteSummary):
    """The members that open recovery requests and open decisions share."""

    id: str
    reason: str
    expires: str
    key_count: int


class RequestRow(OpenRow):
    """An open recovery request."""

    host: str
    key_owner: str
    drill: bool


class DecisionRow(OpenRow):
    """An open decision."""

    purpose: str
    #: The number of keys that were put on hold after the decision was created.
    held: int


class RetirementRow(TypedDict):
    """A pending retirement of old revisions."""

    id: str | None
    key_count: int
    former_agents: list[str]
    not_before: str | None
    objection: str | None


class LetterRow(TypedDict):
    """An open letter to an agent."""

    agent: str
    step: str
    sent: str
    state: str
    reason: str
    optional: bool


class DepositRow(TypedDict):
    """The deposits of one escrow group."""

    group: str
    received: str | None
    awaiting_receipt: str | None
    counts: dict[str, int]


class DrillRow(TypedDict):
    """A completed recovery drill."""

    host: str
    completed: str
    seconds: int


class NextStepRow(TypedDict):
    """A recommended action."""

    text: str
    command: str | None


class InstalledRow(TypedDict):
    """The certificate that a run last saw for a key of a host."""

    host: str
    key: str
    key_id: str | None
    issuer: str | None
    #: When it or its chain expires.
    expires: str | None
    state: str
    unverified: bool
    #: The state is ``unknown`` only for lack of a certificate: the key itself was seen.
    uncertified: bool
    #: The state is ``unknown``, but the event log shows that the key was recovered since it was missing.
    recovered: bool
    #: When a key that is ``uncertified`` or ``recovered`` was present.
    seen: str | None
    #: When the recovery of an ``unknown`` key was requested, if it has not been seen since.
    requested: str | None


class CaRow(TypedDict):
    """The issuer of certificates in use."""

    name: str
    certificate_count: int
    expires: str | None
    state: str
    crl_expires: str | None
    crl_state: str
    #: For an offline CA, the time from which it has something to sign.
    needed_from: str | None
    mount: str | None


class HeldRequestRow(TypedDict):
    """A request that a CA holds for approval, or has denied."""

    host: str
    #: The key's reference, or the ID of the person whose file waits for it.
    subject: str
    reference: str
    since: str
    #: ``pending``, ``denied`` or ``unwanted``.
    state: str


class CertificateSummary(TypedDict):
    """The certificates of the inventory's hosts. The lists of certificates have only the first few."""

    counts: dict[str, int]
    next_to_expire: list[InstalledRow]
    overdue: list[InstalledRow]
    unusable: list[InstalledRow]
    rolled_back: list[InstalledRow]
    unknown: list[InstalledRow]
    uncertified: list[InstalledRow]
    recovered: list[InstalledRow]
    requested: list[InstalledRow]
    unverified: list[InstalledRow]
    #: All TLS keys whose services are reloaded or restarted without ``verify``.
    unchecked: list[InstalledRow]
    former_ca: list[InstalledRow]
    outdated_crls: list[InstalledRow]
    held_requests: list[HeldRequestRow]
    cas: list[CaRow]
    unrecorded_hosts: list[str]


class DeliveredRow(TypedDict):
    """An owner's latest certificate of one kind, whose key ``playbook`` has delivered from ``host``."""

    owner: str
    host: str
    playbook: str
    key_id: str
    signs: bool
    expires: str
    state: str


class DeliveredSummary(TypedDict):
    """The delivered certificates. The lists have only the first few."""

    counts: dict[str, int]
    #: The number of people who have not left, and of those who have.
    people: int
    left: int
    to_replace_count: int
    to_replace: list[DeliveredRow]
    next_to_expire: list[DeliveredRow]
    #: The IDs of all people whose valid certificates are not from their present issuer.
    former_ca: list[str]
    held_requests: list[HeldRequestRow]


class VolumeRow(TypedDict):
    """A LUKS volume of a host, as a run last saw it."""

    host: str
    uuid: str
    device: str
    key_id: str | None
    state: str
    detail: str


class VolumeSummary(TypedDict):
    """The number of volumes in each state, and the first few that need attention."""

    counts: dict[str, int]
    examples: list[VolumeRow]


class DifferenceRow(TypedDict):
    """A recorded key that its location lacks."""

    cause: str
    host: str
    key: str
    key_id: str
    former_host: str | None
    text: str
    remedy: str
    command: str | None


class UnlistedHostRow(TypedDict):
    """A host that the inventory lacks. Only unexpired certificates count, and ``expires`` is that of the last."""

    host: str
    archived_key_count: int
    uncertified_key_count: int
    certificate_count: int
    expires: str | None


class Status(TypedDict):
    """The return value ``status``, in the format ``keyops-status/1``."""

    format: str
    time: str
    vault: str
    stale: str | None
    counts: KeyCounts
    certificates: CertificateSummary
    delivered: DeliveredSummary
    disks: VolumeSummary
    differences: list[DifferenceRow]
    unfinished_departures: list[str]
    not_recoverable: list[TallyRow]
    written_off: list[TallyRow]
    alarms: list[TallyRow]
    at_risk: list[TallyRow]
    without_host: list[TallyRow]
    unlisted_hosts: list[UnlistedHostRow]
    former_agents: list[TallyRow]
    holds: list[TallyRow]
    freezes: list[TallyRow]
    agents: list[AgentRow]
    requests: list[RequestRow]
    decisions: list[DecisionRow]
    retirements: list[RetirementRow]
    letters: list[LetterRow]
    deposits: list[DepositRow]
    drill: DrillRow | None
    problems: list[str]
    next: list[NextStepRow]


class CertificateRow(TypedDict):
    """A certificate of an archived key."""

    sha1: str
    sha256: str
    subject: str
    serial: str | None
    email: list[str]
    expires: str | None


class HistoryRow(TypedDict):
    """An event that names an archived key."""

    number: int
    time: str
    action: str
    outcome: str
    actor: str
    detail: str


class KeyRow(TypedDict):
    """An archived key, as listed in the file ``dest``."""

    key_id: str
    key_owner: str | None
    place: str | None
    usage: str | None
    algorithm: str | None
    host: str | None
    recoverable: bool
    obstacle: str | None
    written_off: str | None
    alarm: str | None
    risks: list[str]
    causes: list[str]
    group: str | None
    threshold: int | None
    margin: int | None
    holders: list[str]
    proven: list[str]
    former_quorum: list[str]
    without_host: bool
    holds: list[str]
    freeze_id: str | None
    deposits: dict[str, str]


class Row(KeyRow):
    """An archived key that matches ``find``."""

    certificates: list[CertificateRow]
    history: list[HistoryRow]
    #: For a disk key: ``valid``, ``not_checked``, ``stale``, ``former`` or ``untested``.
    keyslot: str | None
