# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Declare the results that the roles register, from which the summary and ``keyops_result`` are built.

Any member may be missing, because the task may have failed or been skipped. Import this file only for the type
checker: it would load the code of all roles.
"""

from __future__ import annotations

from typing import TypedDict

from ....module_utils._protocol import (
    _people_keys,
    archive_status,
    data_recovery,
    disk_keys,
    fleet_audit,
    hsm_certificate,
    hsm_token,
    key_export,
    key_recovery,
    lost_key_info,
    recovery_request,
)
from ....module_utils._protocol.common import ErrorRow, MessageRow
from ..._ansible.failures import FailureValues
from ..._lifecycle.loop.key_results import ProvisionedKey
from ..._lifecycle.loop.results import KeyValues
from ..._lifecycle.provisioning.pass_results import ArchivedValues, GeneratedValues
from ..._lifecycle.provisioning.service_outcomes import Action


class ServicesReport(TypedDict, total=False):
    """What has happened to a host's services. The mappings are by key reference."""

    is_down: bool
    errors: dict[str, ErrorRow]
    #: By service name, the reason.
    not_notified: dict[str, dict[str, str]]
    #: Each ``ca_file`` and ``crl_file`` that was written.
    trust_files: list[str]
    #: The reloads and restarts for TLS keys without ``verify``.
    _unchecked: dict[str, list[Action]]
    #: The keys whose services were reloaded or restarted successfully.
    _loaded: list[str]
    #: Why the services of a key may still use the old key or certificate.
    _doubts: dict[str, MessageRow]
    #: The names of the services that have missed a deadline, or were still busy with an earlier action.
    _slow: list[str]


class ServeResult(FailureValues, total=False):
    services: ServicesReport


class TokenValues(TypedDict):
    results: list[hsm_token.Row]


class ApplyResult(KeyValues, ServeResult, total=False):
    """The result of the roles apply, provision and rotate. The last has none of the members for the upkeep."""

    changed: bool
    by_key: dict[str, ProvisionedKey]
    tokens: TokenValues | None
    has_trust_files: bool
    #: A key on a shared HSM waits for the play with all hosts.
    awaits_hosts: bool
    _events: list[dict[str, object]]
    #: By location, the IDs of the keys that the call has recovered.
    _recovered: dict[str, str]
    #: Why a list is missing from the keys.
    _unreadable_lists: FailureValues


class PeopleResult(FailureValues, total=False):
    lines: list[str]
    totals: _people_keys.Totals
    awaited: _people_keys.Awaited
    progress: _people_keys.Progress
    failed_ids: list[str]
    #: The recovery requests that the run has created or continued.
    request_ids: list[str]
    #: Those that belong to no single person.
    failures: list[FailureValues]
    #: All failures, with which the role fails at its end.
    problem: FailureValues


class DisksResult(FailureValues, total=False):
    results: list[disk_keys.Row]


class ExportResult(FailureValues, total=False):
    results: list[key_export.Row]


class CardsResult(FailureValues, total=False):
    results: list[hsm_certificate.Row]


class RequestResult(FailureValues, total=False):
    request_id: str | None
    results: list[recovery_request.Row]
    letter_lines: list[str]


class PendingResult(FailureValues, total=False):
    open_requests: list[lost_key_info.PendingRequest]


class RecoveryResult(FailureValues, total=False):
    results: list[key_recovery.Row]


class DecryptionResult(FailureValues, total=False):
    results: list[data_recovery.Row]


class AuditResult(FailureValues, total=False):
    audit: fleet_audit.Outcome
    reached: bool


class StatusResult(FailureValues, total=False):
    status: archive_status.Status
    unprotected_volumes: int
    findings: list[archive_status.FindingRow]


#: These variables of a host. In a class, Python would mangle their names.
Variables = TypedDict(
    "Variables",
    {
        "__keyops_module_probe": FailureValues,
        "__keyops_sudo": FailureValues,
        "keyops_provisioned": ApplyResult,
        "keyops_rotation": ApplyResult,
        "__keyops_served": ServeResult,
        "__keyops_people": PeopleResult,
        "__keyops_archived": ArchivedValues,
        "__keyops_archived_disks": DisksResult,
        "__keyops_exported": FailureValues,
        "__keyops_delivered": ExportResult,
        "__keyops_cards": CardsResult,
        "__keyops_cleared": GeneratedValues,
        "__keyops_selected": FailureValues,
        "__keyops_requester_found": FailureValues,
        "__keyops_requester_certified": FailureValues,
        "keyops_request": RequestResult,
        "__keyops_requests_by_owner": list[RequestResult],
        "__keyops_known": FailureValues,
        "__keyops_pending": PendingResult,
        "__keyops_choice": FailureValues,
        "__keyops_requested": FailureValues,
        "__keyops_recovery": RecoveryResult,
        "__keyops_recoveries_by_owner": list[RecoveryResult],
        "__keyops_data_recovered": DecryptionResult,
        "__keyops_audit_gathered": FailureValues,
        "__keyops_searched": FailureValues,
        "__keyops_failure": str,
        "__keyops_awaits_crls": bool,
        "keyops_audit": AuditResult,
        "__keyops_status": StatusResult,
        "__keyops_host_failure": str,
        "__keyops_host_error": FailureValues,
        "__keyops_service_down": bool,
        "__keyops_batch_succeeded": bool,
    },
    total=False,
)
