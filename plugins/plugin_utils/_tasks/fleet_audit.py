# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Run the module fleet_audit: evaluate the hosts and the vault, respond to archived keys that sign, store the results.

An event log head that the log has lost is checked in every later audit, until the log contains it again or the operator
acknowledges the loss. A rollback that was reported only once would be forgotten.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, replace
from typing import Any

from ...module_utils._base import remedies
from ...module_utils._base.errors import FormatError, OptionError, StateError
from ...module_utils._base.formats import paths, periods, times
from ...module_utils._base.formats.canonical import check_digest
from ...module_utils._base.remedies import Remedy
from ...module_utils._custody.sealing.agent_certificate import read_certificates
from ...module_utils._pki.statements.codec import Head
from ...module_utils._pki.usage import vouched_certificates
from ...module_utils._protocol import fleet_audit as protocol
from ...module_utils._protocol.archive_status import Status
from ...module_utils._protocol.common import LogHead, TaskResult
from .._ansible.controller_task import ControllerTask
from .._custody.recoverability.collector import pause_garbage_collector
from .._custody.recoverability.survey import read_survey
from .._items import declarations
from .._items.declarations import Declaration
from .._oversight.audit import (
    accepted_findings,
    all_findings,
    audit_outcome,
    delivery_findings,
    disk_checks,
    finding_actions,
    gathered_facts,
    incident_findings,
    location_findings,
    named_cas,
    offline_findings,
    overwrite_findings,
    past_recoveries,
    people_rows,
    play_findings,
    renewal_plans,
    signing_response,
    undeclared_findings,
    unresolved_findings,
    vault_facts,
    vouching,
)
from .._oversight.audit.finding_kinds import LOG_WENT_BACK, PLACE_NOT_AUDITED, REPAIR_STATE
from .._oversight.audit.fleet_facts import AuditTime, Finding, ObservedVault
from .._oversight.audit.proof_of_signing import Evidence
from .._oversight.audit.vault_facts import ACTION
from .._oversight.host_survey.survey import HostSurvey
from .._oversight.report import audit_files
from .._oversight.status import status_data, unlisted_hosts
from .._oversight.status.undeclared_items import InventoryItems
from .._policy import policy_loading
from .._state.ledger import alarms, holdings, location_notes
from .._state.ledger.entries import freezes
from .._state.ledger.slot_notes import SlotNote
from .._state.ledger.undeclared_keys import Coverage
from .._state.log import event_log, known_heads
from .._state.vault.contract import Vault

#: The findings of any kind in the result if all are stored in a file. Ansible takes minutes to pass on many.
_MAX_RETURNED_FINDINGS = 100
_Task = ControllerTask[protocol.Options, Vault | None]


@dataclass(frozen=True)
class _Inspection:
    """What the audit has found before it writes to the vault.

    Attributes:
        stored_slot_notes: By host, the vault's notes of keyslots. Those in ``observed_vault`` have this audit's checks.
    """

    observed_vault: ObservedVault | None
    stored_slot_notes: Mapping[str, Sequence[SlotNote]]
    evaluation: all_findings.Evaluation


@pause_garbage_collector()
def run(task: _Task) -> TaskResult:
    """Audit the keys on all hosts and the central key archive, and store the results in ``outcome_dir`` if it is set.

    Raises:
        FileError: A file from the last audit is damaged, which is detected before any check runs, or the results cannot
            be written.
        KeyopsError: An option or the policy is invalid, or the archive cannot be read.
    """
    if task.vault:
        task.vault.require_every_read()
    acknowledged = read_known_lost_heads(task.params["known_lost_heads"])
    directory = task.params["outcome_dir"]
    if directory is None:
        result = perform_audit(task)
        return dict(_mark_limited(task, result))

    directory = audit_files.require_absolute(directory, "outcome_dir")
    expected_heads = []
    if task.vault:
        stored_heads = audit_files.read_heads(directory)
        expected_heads = [head for head in stored_heads.expected if head.digest not in acknowledged]

    params = task.params.copy()
    params["expected_heads"] = list(params["expected_heads"])
    for head in expected_heads:
        params["expected_heads"].append(LogHead(number=head.number, digest=head.digest))

    result = perform_audit(replace(task, params=params))
    result = _mark_limited(task, result)
    if not task.check_mode:
        _store_outcome(task, directory, result["audit"], expected_heads)
    return {**result, "changed": True, "audit": _shorten_outcome(result["audit"])}


def read_known_lost_heads(digests: Iterable[str]) -> frozenset[str]:
    """Validate the option ``known_lost_heads``: the digests of logged events whose loss the operator has acknowledged.

    Raises:
        OptionError: An item is not a SHA-256 digest.
    """
    try:
        return frozenset(check_digest(digest.lower()) for digest in digests)
    except FormatError as error:
        raise OptionError(
            "known_lost_heads: an item is not 64 hexadecimal digits; specify digests of event log heads"
        ) from error


def _store_outcome(task: _Task, directory: str, outcome: protocol.Outcome, expected_heads: list[Head]) -> None:
    """Write an audit's results to audit.json and to the history of audits, and a checkpoint of the event log.

    With the checkpoint, the next audit detects a rollback of the log. It has the number and digest of the last event,
    and those of the earlier checkpoints (``expected_heads``) that the log no longer contains.
    """
    heads = None
    if outcome["vault"] is not None:
        current_head = Head(**outcome["vault"]["head"])
        lost_heads = event_log.find_missing_heads(task.required_vault, expected_heads)
        heads = audit_files.StoredHeads(current_head, tuple(lost_heads))

    audit_files.create_private_directory(directory)
    audit_files.create_private_directory(f"{directory}/{audit_files.HISTORY}")
    files = audit_files.build_outcome_files(directory, outcome, heads)
    audit_files.write_files(files)


def _mark_limited(task: _Task, result: protocol.Result) -> protocol.Result:
    """Return the audit's result, with a note added if Ansible's ``--limit`` restricted it to some hosts.

    The stored history of audits shows the restriction too.
    """
    limit = task.params["limit"]
    if not limit:
        return result

    outcome = result["audit"].copy()
    outcome["limit"] = limit
    outcome["notes"] = [*outcome["notes"], f"hosts outside --limit {limit}"]
    return {**result, "audit": outcome}


def _shorten_outcome(outcome: protocol.Outcome) -> protocol.Outcome:
    """Shorten an audit's results for Ansible: omit its inventories, and keep only the most severe problems.

    Problems that the operator has accepted as known risks are omitted too.
    """
    return {
        **outcome,
        "keys": [],
        "certificates": [],
        "disk_keys": [],
        "people": [],
        "delivered_certificates": [],
        "recoveries": [],
        "findings": _list_most_severe(outcome),
    }


def _list_most_severe(outcome: protocol.Outcome) -> list[protocol.FindingRow]:
    """Return the most severe findings that are not accepted, and then the first of each kind that they lack."""
    rows: list[protocol.FindingRow] = []
    kinds = set()
    for row in outcome["findings"]:
        if row["accepted"] is None and (len(rows) < _MAX_RETURNED_FINDINGS or row["id"] not in kinds):
            rows.append(row)
            kinds.add(row["id"])
    return rows


def perform_audit(task: _Task) -> protocol.Result:
    """Audit the keys on all hosts and the central key archive, and return all results without writing report files.

    With the option ``respond``, this also stores an alarm for each archived key that is used for signing, and blocks
    its recovery if that use is proven.

    Raises:
        OptionError: An option is invalid.
        PolicyError: The policy is invalid. The message lists every mistake.
        VaultError: The vault cannot be read.
    """
    params = task.params
    keys_by_host = _read_mapping(params["declared"], "declared")
    declared = {
        host: declarations.omit_unmanaged(declarations.read_leniently(keys)) for host, keys in keys_by_host.items()
    }
    settings = _read_settings(task, declared)
    acceptances = accepted_findings.read_acceptances(params["accepted"], settings.audit_time.now.date())
    gathered = _read_mapping(params["gathered"], "gathered")
    vouched = vouched_certificates.parse(params["vouched_certificates"])
    hosts = vouching.mark_certificates(gathered_facts.read_hosts(gathered, declared), vouched)
    partly_known = {host.name for host in hosts if host.unreadable_lists}
    locations = {host: _list_locations(items) for host, items in declared.items() if host not in partly_known}

    with _scanning(task):
        inspection = _inspect_fleet(task, hosts, settings, locations)
    if _would_freeze(task, inspection):  # A freeze rests on the objects themselves, never on the cache.
        inspection = _inspect_fleet(task, hosts, settings, locations)
    observed_vault = inspection.observed_vault
    evaluation = inspection.evaluation

    has_new_checks = False
    disk_messages: list[str] = []
    if observed_vault:
        has_new_checks, disk_messages = disk_checks.store(
            task.required_vault, inspection.stored_slot_notes, observed_vault.survey.slot_notes, task.check_mode
        )
    elif any(host.volumes and host.volumes.headers for host in hosts):
        disk_messages = ["whether LUKS volumes have a disk key: keyops_vault is not set"]

    responses: list[protocol.ResponseRow] = []
    if observed_vault and params["respond"]:
        responses, new_head = freeze_and_raise_alarms(task, evaluation.signing_evidence, observed_vault)
        if new_head:
            observed_vault = replace(observed_vault, head=(new_head.number, new_head.digest))

    outcome = audit_outcome.build_outcome(hosts, observed_vault, settings, evaluation, acceptances)
    host_names = settings.hosts | {host.name for host in hosts}
    outcome["responses"] = responses
    with _scanning(task):
        status, status_notes, status_remedies = _read_status(
            task, observed_vault, host_names, bool(responses), locations
        )
        outcome["status"] = status
        outcome["notes"] += status_notes + disk_messages
        if observed_vault:
            outcome["notes"] += _note_unlisted_hosts(task, observed_vault, host_names, status)
            outcome["recoveries"] = past_recoveries.read(task.required_vault, observed_vault.events)
    if observed_vault and observed_vault.delivered:
        outcome["people"] = people_rows.list_people(observed_vault.delivered)
        outcome["delivered_certificates"] = people_rows.list_certificates(observed_vault.delivered)
    offered = [*finding_actions.list_remedies(_list_most_severe(outcome), evaluation.findings), *status_remedies]

    reached = params["fail_at"] != "never" and audit_outcome.reaches_severity(outcome, params["fail_at"])
    return {
        "changed": bool(responses) or has_new_checks,
        "audit": outcome,
        "reached": reached,
        "remedies": remedies.list_steps(offered),
    }


def _scanning(task: _Task) -> AbstractContextManager[None]:
    """Return the context in which the vault, if there is one, may answer from a scan."""
    if not task.vault:
        return nullcontext()
    return task.vault.scanning(stores_contents=not task.check_mode)


def _inspect_fleet(
    task: _Task,
    hosts: tuple[HostSurvey, ...],
    settings: all_findings.AuditSettings,
    locations: Mapping[str, Sequence[Coverage]],
) -> _Inspection:
    """Read the vault, and compare it with the hosts. Nothing is written to the vault."""
    observed_vault = None
    stored_slot_notes: Mapping[str, Sequence[SlotNote]] = {}
    if task.vault:
        stored = _inspect_vault(task, hosts, settings)
        stored = incident_findings.add(task.vault, stored, task.hosts, task.inventory, task.read_shared_keys)
        stored = location_findings.add_differences(task.vault, stored, hosts, task.is_offline, task.hosts)
        stored = overwrite_findings.add(task.vault, stored, hosts, task.inventory)
        stored = undeclared_findings.add(task.vault, stored, hosts, locations)
        stored_slot_notes = stored.survey.slot_notes
        observed_vault = disk_checks.check_fleet(task.vault, hosts, stored)

    gathered = _read_mapping(task.params["gathered"], "gathered")
    evaluation = all_findings.evaluate_fleet(hosts, observed_vault, settings)
    evaluation = offline_findings.excuse(evaluation, gathered, task.vault, task.is_offline_host, task.is_offline)
    if task.vault and observed_vault:
        findings = play_findings.adapt(
            task.vault, observed_vault, evaluation.findings, hosts, locations, task.inventory
        )
        evaluation = replace(evaluation, findings=tuple(findings))
    return _Inspection(observed_vault, stored_slot_notes, evaluation)


def _would_freeze(task: _Task, inspection: _Inspection) -> bool:
    """Return whether the audit would freeze a key of a vault server. Other vaults have no scan."""
    observed_vault = inspection.observed_vault
    if not observed_vault or not task.params["respond"] or task.check_mode or not task.required_vault.is_remote:
        return False
    response = _plan_response(task, inspection.evaluation.signing_evidence, observed_vault)
    return bool(response.freezes)


def _list_locations(items: Iterable[Declaration]) -> list[Coverage]:
    return [item.coverage for item in items if item.has_key]


def _read_settings(task: _Task, declared: Mapping[str, Sequence[Declaration]]) -> all_findings.AuditSettings:
    """Load the policy, and collect the options that the audit's checks need."""
    params = task.params
    policy = None
    if task.policy is not None:
        policy = policy_loading.load_policy(task.policy)

    now = times.now()
    warning_period = periods.parse_duration(params["expiring_within"], "expiring_within")
    return all_findings.AuditSettings(
        policy=policy,
        audit_time=AuditTime(now, warning_period),
        recovery_groups=params["recovery_groups"],
        trust_anchors=params["trust_anchors"],
        weak_keys=params["weak_keys"],
        tokens=params["tokens"],
        inventory=task.inventory,
        requesters=params["requesters"],
        hosts=frozenset([*task.hosts, "localhost"]),
        renewal=renewal_plans.read_settings(params["renewal"], now),
        playbook_dir=task.playbook_dir,
        cas=named_cas.list_named(params["renewal"], declared),
    )


def freeze_and_raise_alarms(
    task: _Task,
    evidence_by_key: Mapping[str, Sequence[Evidence]],
    observed_vault: ObservedVault,
) -> tuple[list[protocol.ResponseRow], Head | None]:
    """Raise alarms for archived keys that are used for signing, and block their recovery (freeze) if that is proven.

    Only encryption keys may be archived. ``evidence_by_key`` has, by key ID, evidence such as certificates.

    Returns:
        For each key, what was done, or would be done in check mode; and the number and digest of the new log event if
        an alarm was logged.
    """
    response = _plan_response(task, evidence_by_key, observed_vault)
    if task.check_mode:
        return response.rows, None

    for key_id, evidence_texts in response.freezes.items():
        freezes.freeze(task.required_vault, key_id, signing_response.REASON, evidence_texts)
    alarms.add(task.required_vault, dict(response.alarms))
    if not response.alarms:
        return response.rows, None

    detail = "archived keys that sign, found by the fleet audit"
    new_head = task.log.write(ACTION, "alarm", response.alarms, detail)
    return response.rows, new_head


def _plan_response(
    task: _Task, evidence_by_key: Mapping[str, Sequence[Evidence]], observed_vault: ObservedVault
) -> signing_response.Response:
    """Return the freezes and alarms that this evidence calls for, and that the vault does not have yet."""
    proven_key_ids = []
    for key_id, evidence in evidence_by_key.items():
        if any(piece.proof for piece in evidence):
            proven_key_ids.append(key_id)

    stored_evidence = freezes.read_evidence(task.required_vault, proven_key_ids)
    return signing_response.plan(evidence_by_key, stored_evidence, observed_vault)


def _read_status(
    task: _Task,
    observed_vault: ObservedVault | None,
    hosts: frozenset[str],
    has_responded: bool,
    locations: Mapping[str, Sequence[Coverage]],
) -> tuple[Status | None, list[str], list[Remedy]]:
    """Return a report on which archived keys can be recovered or None, the reasons for None, and its remedies.

    The report is that of the playbook ``status``. ``has_responded`` is whether this audit may have blocked the recovery
    of keys since it read the archive (``observed_vault``), in which case the archive is read again. ``locations`` has
    those of each audited host's items.
    """
    groups = task.params["recovery_groups"]
    if observed_vault is None or not observed_vault.survey.keys:
        return None, [], []
    if not groups:
        return None, ["whether today's agents can recover the archived keys: no host has keyops_recovery_groups"], []

    survey = observed_vault.survey
    if has_responded:  # This audit may have frozen keys since the vault was read.
        survey = replace(read_survey(task.required_vault, groups, hosts), slot_notes=survey.slot_notes)
    status, offered = status_data.read_status(
        task.required_vault,
        survey,
        observed_vault.events,
        hosts,
        task.inventory,
        differences=observed_vault.differences,
        open_steps=observed_vault.open_steps,
        delivered=observed_vault.delivered,
        items=InventoryItems(locations.get, task.list_unchecked_keys),
    )
    return status, [], offered


def _note_unlisted_hosts(
    task: _Task, observed_vault: ObservedVault, hosts: frozenset[str], status: Status | None
) -> list[str]:
    """Name the hosts that the inventory lacks. They are no finding, which could fail the audit."""
    if status:
        return unlisted_hosts.format_notes(status["unlisted_hosts"])
    return unlisted_hosts.format_notes(unlisted_hosts.read_rows(task.required_vault, observed_vault.survey, hosts))


def _inspect_vault(task: _Task, hosts: tuple[HostSurvey, ...], settings: all_findings.AuditSettings) -> ObservedVault:
    """Read the central key archive for the audit, check its event log for a rollback, and remember the last event."""
    params = task.params
    try:
        heads = [Head(item["number"], check_digest(item["digest"])) for item in params["expected_heads"]]
    except FormatError as error:
        raise OptionError("expected_heads: a digest is not 64 lower-case hexadecimal digits") from error
    acknowledged = {digest.lower() for digest in params["known_lost_heads"]}
    expected_heads = [head for head in heads if head.digest not in acknowledged]

    # The receipts are needed only for the event log heads that they contain.
    receipts = []
    for host in hosts:
        for receipt in host.receipts:
            if receipt.log_digest not in acknowledged:
                receipts.append(receipt)

    known_problems = [identifier.lower() for identifier in params["known_log_problems"]]
    signing_certificates = read_certificates(params["log_signing_certificates"], "log_signing_certificates")
    observed_vault = vault_facts.read_vault(
        task.required_vault,
        receipts,
        expected_heads,
        known_problems,
        signing_certificates,
        params["recovery_groups"],
        frozenset(task.hosts),
    )

    if not any(finding.kind is LOG_WENT_BACK for finding in observed_vault.findings):
        rollback_findings = tuple(_find_rollback(task, acknowledged))
        observed_vault = replace(observed_vault, findings=observed_vault.findings + rollback_findings)
    task.log.remember_head(Head(*observed_vault.head))

    observed_vault = delivery_findings.add(task.required_vault, observed_vault, hosts, settings.renewal)
    ca_files = named_cas.read_dates(settings.cas, task.playbook_dir)
    observed_vault = unresolved_findings.add_vault_facts(task.required_vault, hosts, observed_vault, ca_files)
    expected_keys = _find_expected_keys(task, hosts, observed_vault)
    return replace(observed_vault, expected_keys=expected_keys)


def _find_expected_keys(
    task: _Task, hosts: tuple[HostSurvey, ...], observed_vault: ObservedVault
) -> dict[str, location_notes.KeyIdsByLocation]:
    """Return, by host and key location, the ID of the archived key that should be stored there.

    The receipts that a host keeps after archiving show which keys it archived under a former host name.
    """
    audited_names = {host.name for host in hosts}
    recorded_names = {revisions[-1].host for revisions in observed_vault.records.values()}
    former_names = recorded_names - audited_names - set(task.hosts)
    recorded_by_host = holdings.find_archived_keys(task.required_vault, audited_names | former_names)

    former_locations = {}
    for name in sorted(former_names):
        for location, key_id in recorded_by_host.get(name, {}).items():
            former_locations[key_id] = location

    expected_by_host: dict[str, location_notes.KeyIdsByLocation] = {}
    for host in hosts:
        expected = {}
        for receipt in host.receipts:
            if receipt.key_id in former_locations and not receipt.is_removed:
                expected[former_locations[receipt.key_id]] = receipt.key_id
        # Locations that were recorded under the current host name take precedence.
        expected.update(recorded_by_host.get(host.name, {}))
        expected_by_host[host.name] = expected
    return expected_by_host


def _find_rollback(task: _Task, acknowledged: Set[str]) -> list[Finding]:
    """Return an audit finding if the event log lacks events that this Ansible controller has seen before.

    This detects a rollback that neither a host's archive receipt nor an earlier audit reveals.

    Args:
        acknowledged: The digests of events whose loss the operator has acknowledged.
    """
    try:
        lost = {head.digest for head in known_heads.find_missing_heads(task.required_vault)}
        replacement = known_heads.find_replacement(task.required_vault)
    except StateError as error:
        return [Finding(PLACE_NOT_AUDITED, location=paths.EVENTS, detail=str(error), remedy=REPAIR_STATE)]
    if replacement:
        detail, remedy = replacement.cause, replacement.remedy
        return [Finding(LOG_WENT_BACK, location=paths.EVENTS, detail=detail, subject="replaced", remedy=remedy)]
    if not lost or lost & acknowledged:
        return []

    rollback = known_heads.find_rollback(task.required_vault)
    if not rollback:
        return []
    return [Finding(LOG_WENT_BACK, location=paths.EVENTS, detail=str(rollback), subject=min(lost))]


def _read_mapping(value: object, option: str) -> Mapping[str, Any]:
    """Return an option's value; raise OptionError unless it is a dictionary."""
    if not isinstance(value, Mapping):
        raise OptionError(f"{option}: must be a dictionary keyed by inventory hostname")
    return value
