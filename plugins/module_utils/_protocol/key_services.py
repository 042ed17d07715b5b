# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the options, steps and rows of the module key_services."""

from __future__ import annotations

from typing import Any, TypedDict

from .common import ErrorRow, ExistingKeyItem, MessageRow, StateDirOptions
from .step import Step


class CrlCaOption(TypedDict):
    """The option ``crl_ca``."""

    host: str | None
    certificate: str


class VerifyOption(TypedDict):
    """How the host checks that a service uses its key: by ``port`` or by ``command``."""

    port: int | None
    address: str | None
    server_name: str | None
    starttls: str | None
    command: list[str] | None
    timeout: int


class KeyItem(ExistingKeyItem):
    """An item of ``keys``."""

    format: str | None
    certificate: str | None
    leaf: str | None
    chain: str | None
    fullchain: str | None
    ca_file: str | None
    crl_file: str | None
    crl_ca: CrlCaOption | None
    reload: list[str]
    restart: list[str]
    verify: VerifyOption | None
    search: bool
    usage: str | None
    request: str | None
    rotation_dir: str | None


class Options(StateDirOptions):
    """The module's options."""

    keys: list[KeyItem]
    changed_keys: list[str]
    manage_services: bool
    settling_time: float
    #: Hosts never receive it.
    observed: dict[str, Any] | None


class Row(TypedDict):
    """One key and its services."""

    key: str
    certificate: str | None
    reload: list[str]
    restart: list[str]
    key_id: str | None
    old_key_id: str | None
    version: str | None
    changed: bool
    pending: bool
    #: Whether it is pending only because ``verify`` has not passed yet. Its services get no reload or restart.
    only_check: bool
    #: Whether its rotation is unfinished, although its services need no further notification.
    is_announced: bool
    #: Why the key's files could not be read or written.
    error: ErrorRow | None


class UpdateReply(TypedDict):
    """The relay for applied_keys."""

    #: Whether there was nothing to write or report.
    current: bool


class ActionRecord(TypedDict):
    """A reload or restart of one unit whose outcome no run has seen. It may not even have begun."""

    #: The version of the key that the action was to load.
    version: str
    #: Identifies the unit's state before the action; empty if a later state proves nothing.
    stamp: str
    #: Whether the action has missed its deadline.
    is_overdue: bool


class AttemptRequest(TypedDict):
    """The state of the services before they are notified."""

    running: list[str]
    #: The stopped services that the service manager reports as failed.
    failed: list[str]
    #: By service name, the units that run its processes if it has none itself.
    parts: dict[str, list[str]]
    #: By key reference, the version of which the services are about to be notified; none if they are only checked.
    versions: dict[str, str]
    #: By unit, the value for ``ActionRecord``, where the service manager provides one.
    stamps: dict[str, str]


class AttemptRow(TypedDict):
    """What earlier notifications have left for one key."""

    key: str
    #: Its units that were notified of any key, and have not been seen working since.
    awaited: list[str]
    #: Those of them for which a command of the service manager is still running.
    commanded: list[str]
    #: By unit, the actions for the key's present version.
    actions: dict[str, ActionRecord]


#: By key reference, those of its services and their parts that must be running after the notification.
AttemptReply = dict[str, list[str]]


class Unit(TypedDict):
    """A running unit after the notification. What the service manager does not report is empty or 0."""

    name: str
    control_group: str
    main_pid: int
    #: Changes with each start of the unit.
    instance: str
    #: Whether this notification has restarted it.
    is_restarted: bool


class Confirmation(TypedDict):
    """What to do for one key after its services were notified."""

    #: The version of which they were notified. If the key has changed since, nothing is done.
    version: str
    #: Whether to run the key's option ``verify``.
    verify: bool
    #: Whether all of the key's services were stopped beforehand, and none was notified.
    is_stopped: bool
    #: Whether the notification has succeeded, so that the version is recorded unless ``verify`` fails.
    succeeded: bool
    #: By unit, the actions whose outcome is left to a later notification.
    open_actions: dict[str, ActionRecord]
    #: The units to search for the old certificate; none if the key has no search.
    units: list[Unit]
    #: Whether the key that they had before is banned.
    was_stolen: bool


class Previous(TypedDict):
    """The key and certificate that the services had before."""

    key_id: str
    version: str
    #: The certificate and its chain as PEM; empty for a key without one.
    certificate: str


class ConfirmationRow(TypedDict):
    """The outcome for one key."""

    key: str
    #: Whether the key still has the version of which its services were notified.
    is_same_version: bool
    #: Why ``verify`` has failed.
    problem: str | None
    #: Whether the services were seen with the installed certificate.
    is_seen: bool
    #: Why they may still use the old key or certificate, although nothing has failed.
    doubt: MessageRow | None
    #: After a failure, or if the services are stopped, what the host could restore; or else why it cannot.
    previous: Previous | None
    obstacle: str | None


class SourcedCrl(TypedDict):
    """A CRL in PEM, which the host has yet to verify."""

    crl: str
    #: Its file or CA, for messages.
    source: str
    #: Whether it is from a declared CA, which never withdraws a revocation, and may be under another root.
    is_declared: bool
    #: Whether it is of a CA's former key or name. Only the CA knows whether it must still be renewed.
    is_former: bool


class Gap(TypedDict):
    """Why some CAs have not provided their roots or CRLs."""

    error: ErrorRow
    #: Whether their hosts are only unreachable, which causes a warning while the file is usable.
    can_wait: bool
    #: Whether only check mode has left the gap, because it creates no CA and signs no CRL.
    is_predicted: bool
    #: Whether all CAs have answered, and only their due CRLs are not signed.
    is_unsigned: bool
    #: Whether they serve only people. The controller warns of that gap, and only an incident can make it an error.
    is_optional: bool


class SingleCa(TypedDict):
    """The CA to which an item limits its ``crl_file``."""

    #: In PEM, that of its present key, and then those of its former keys and names. Without any, it has a gap.
    certificates: list[str]
    gap: Gap | None


class TrustRequest(TypedDict):
    """What belongs in ``ca_file`` and ``crl_file``. Certificates are in PEM."""

    roots: list[str]
    #: Those of them that come from declared CAs.
    declared_roots: list[str]
    #: Other CAs. Each needs a CRL if it is under the roots, unless it is revoked or banned.
    cas: list[str]
    banned: list[str]
    crls: list[SourcedCrl]
    #: By the option whose file is therefore incomplete.
    gaps: dict[str, Gap]
    #: By key reference, the CA of each item with ``crl_ca``.
    single_cas: dict[str, SingleCa]
    #: Whether a revocation is to be distributed, so that no entry may wait for its CA.
    is_incident: bool
    #: The locations of the keys whose certificates only check mode has left in place.
    replaced_keys: list[str]
    #: The key identifiers of the former entries that stay. If None, the host only lists any that it has.
    needed: list[str] | None
    #: Those of them for which the controller prints the warning.
    explained: list[str]
    #: The key IDs of the former roots that the vault knows as banned or as a declared CA's.
    removable_roots: list[str]
    #: The key IDs of the former roots that stay, although only their name links them to a listed CA.
    namesakes: list[str]


class FormerEntry(TypedDict):
    """A root or CRL in a member's file that its CA no longer reports."""

    #: The key identifier in hexadecimal.
    ca_id: str
    #: The CA's name (RFC 4514).
    name: str
    #: The ID of a root's key; empty for a CRL.
    key_id: str
    #: Whether one of the member's own certificates depends on it.
    is_own: bool
    file: str
    #: For a CRL, the serial numbers in all CRLs of its key in that file, in hexadecimal.
    serials: list[str]


class CrlDates(TypedDict):
    """A CRL's thisUpdate and nextUpdate. The latter may be empty."""

    this_update: str
    next_update: str


class HeldRoot(TypedDict):
    """A root in a member's ``ca_file``."""

    file: str
    key_id: str
    description: str


class TrustRow(TypedDict):
    """The outcome for one key's ``ca_file`` and ``crl_file``."""

    key: str
    written: list[str]
    pending: bool
    error: ErrorRow | None
    #: By key identifier, the CRLs that its ``crl_file`` has now; None if it has no such file.
    crls: dict[str, CrlDates] | None
    #: The roots that its ``ca_file`` has now.
    roots: list[HeldRoot]


TRUST: Step[TrustRequest, list[FormerEntry], TrustRow] = Step("trust")
UPDATE: Step[None, UpdateReply, Row] = Step(None, "key_services")
ATTEMPT: Step[AttemptRequest, AttemptReply, AttemptRow] = Step("attempt")
#: The request is by key reference.
CONFIRM: Step[dict[str, Confirmation], None, ConfirmationRow] = Step("confirm")
#: The request has the previous version to restore, by key reference. The rows are those of ``UPDATE`` afterwards.
RESTORE: Step[dict[str, str], UpdateReply, Row] = Step("restore")
