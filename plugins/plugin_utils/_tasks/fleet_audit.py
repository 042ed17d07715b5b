# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A fleet audit whose outcome is kept: the heads of the log that past audits saw, the judgement, the files.

A head that the log lost is asked for in every audit from then on, until the log holds it again or somebody
acknowledges the loss: a rollback that is reported once and never again would be forgotten.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence, Set
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OptionError,
    StateError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import fleet_audit as protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.archive_status import Status
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.agent_certificate import read_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import freezes, places
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit import (
    accepted_findings,
    all_findings,
    audit_outcome,
    gathered_facts,
    signing_response,
    vault_facts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.finding_kinds import (
    LOG_WENT_BACK,
    PLACE_NOT_AUDITED,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.fleet_facts import (
    Finding,
    HostSeen,
    Moment,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.proof_of_signing import Evidence
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._audit.vault_facts import ACTION
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log, known_heads
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy import policy_loading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report import audit_files
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import alarms
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status import status_data
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.collector import pause_collector
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._status.survey import read_survey

#: Findings that the result has where everything is in the file: Ansible takes minutes to pass on many.
_SHOWN = 100


@pause_collector()
def run(task: ControllerTask[protocol.Options]) -> TaskResult:
    """The result of fleet_audit.

    Raises:
        FileError: what the last audit kept is broken, or nothing can be written there. All is read before it is judged.
        KeyopsError: as ``make_result``.
    """
    lost = read_known_lost(task.params["known_lost_heads"])
    folder = task.params["outcome_dir"]
    if folder is None:
        return dict(_mark_limited(task, make_result(task)))
    folder = audit_files.require_absolute(folder, "outcome_dir")
    kept = audit_files.read_heads(folder) if task.vault else audit_files.KeptHeads(None)
    expected = [head for head in kept.expected if head.digest not in lost]
    kept_heads = [protocol.LogHead(number=head.number, digest=head.digest) for head in expected]
    params = task.params.copy()
    params["expected_heads"] = [*params["expected_heads"], *kept_heads]
    result = _mark_limited(task, make_result(replace(task, params=params)))
    if not task.check_mode:
        _keep(task, folder, result["audit"], expected)
    return {**result, "changed": True, "audit": _choose_shown(result["audit"])}


def read_known_lost(digests: Iterable[str]) -> frozenset[str]:
    """The digests of heads whose loss was looked into.

    Raises:
        OptionError: one of them is no digest.
    """
    try:
        return frozenset(check_digest(digest.lower()) for digest in digests)
    except FormatError as error:
        raise OptionError(
            "known_lost_heads: an item is not 64 hexadecimal digits; specify digests of event log heads"
        ) from error


def _keep(task: ControllerTask[protocol.Options], folder: str, outcome: protocol.Outcome, expected: list[Head]) -> None:
    heads = None
    if outcome["vault"] is not None:
        last = Head(**outcome["vault"]["head"])
        heads = audit_files.KeptHeads(last, tuple(event_log.find_lost(task.vault, expected)))
    for path in (folder, f"{folder}/{audit_files.HISTORY}"):
        audit_files.make_folder(path)
    audit_files.write_files(audit_files.make_outcome_files(folder, outcome, heads))


def _mark_limited(task: ControllerTask[protocol.Options], result: protocol.Result) -> protocol.Result:
    """An audit of a part of the fleet says so, also in the history."""
    limit = task.params["limit"]
    if not limit:
        return result
    built = result["audit"]
    return {
        **result,
        "audit": {**built, "limit": limit, "notes": [*built["notes"], f"hosts outside --limit {limit}"]},
    }


def _choose_shown(outcome: protocol.Outcome) -> protocol.Outcome:
    counting = (row for row in outcome["findings"] if row["accepted"] is None)
    return {**outcome, "keys": [], "findings": [row for row, dummy in zip(counting, range(_SHOWN))]}


def make_result(task: ControllerTask[protocol.Options]) -> protocol.Result:
    """The result of fleet_audit.

    Raises:
        OptionError: when an option cannot be.
        PolicyError: with every mistake in the policy.
        VaultError: when the vault cannot be read.
    """
    params = task.params
    wanted = all_findings.Wanted(
        policy=policy_loading.load_policy(task.policy) if task.policy is not None else None,
        moment=Moment(times.now(), times.parse_duration(params["expiring_within"], "expiring_within")),
        recovery_groups=params["recovery_groups"],
        trust_anchors=params["trust_anchors"],
        weak_keys=params["weak_keys"],
        tokens=params["tokens"],
        inventory=task.inventory,
        requesters=params["requesters"],
        hosts=frozenset([*task.hosts, "localhost"]),
    )
    acceptances = accepted_findings.read_acceptances(params["accepted"], wanted.moment.now.date())
    hosts = gathered_facts.read_hosts(
        _read_mapping(params["gathered"], "gathered"), _read_mapping(params["declared"], "declared")
    )
    seen = _look(task, hosts) if task.vault else None
    judgement = all_findings.judge_fleet(hosts, seen, wanted)
    responses, head = respond(task, judgement.signing, seen) if seen and params["respond"] else ([], None)
    if seen and head:
        seen = replace(seen, head=(head.number, head.digest))
    built = audit_outcome.build_outcome(hosts, seen, wanted, judgement, acceptances)
    status, notes = _read_status(task, seen, wanted.hosts | {host.name for host in hosts}, bool(responses))
    return {
        "changed": bool(responses),
        "audit": {**built, "responses": responses, "status": status, "notes": [*built["notes"], *notes]},
        "reached": params["fail_at"] != "never" and audit_outcome.is_reached(built, params["fail_at"]),
    }


def respond(
    task: ControllerTask[protocol.Options], signing: Mapping[str, Sequence[Evidence]], seen: VaultSeen
) -> tuple[list[protocol.ResponseRow], Head | None]:
    """Freeze and alarm; per key what was done, or would be done in check mode, and the log's head after an alarm."""
    proven = [key_id for key_id in signing if any(piece.proof for piece in signing[key_id])]
    response = signing_response.plan(signing, freezes.read_evidence(task.vault, proven), seen)
    if task.check_mode:
        return response.rows, None
    for key_id, evidence in response.freezes.items():
        freezes.freeze(task.vault, key_id, signing_response.REASON, evidence)
    alarms.add(task.vault, dict(response.alarms))
    detail = "archived keys that sign, found by the fleet audit"
    return response.rows, task.log.write(ACTION, "alarm", response.alarms, detail) if response.alarms else None


def _read_status(
    task: ControllerTask[protocol.Options], seen: VaultSeen | None, hosts: frozenset[str], has_responded: bool
) -> tuple[Status | None, list[str]]:
    """The summary of the playbook ``status``, or a note on why there is none."""
    groups = task.params["recovery_groups"]
    if seen is None or not seen.survey.keys:
        return None, []
    if not groups:
        return None, ["whether today's agents can recover the archived keys: no host has keyops_recovery_groups"]
    try:
        survey = read_survey(task.vault, groups, hosts) if has_responded else seen.survey  # keys may be frozen by now
        return status_data.read_status(task.vault, survey, seen.events, hosts, task.inventory), []
    except VaultForbidden:
        return None, ["agents' proofs, requests and deposits: this credential may not read them; use the auditor's"]


def _look(task: ControllerTask[protocol.Options], hosts: tuple[HostSeen, ...]) -> VaultSeen:
    params = task.params
    try:
        heads = [Head(item["number"], check_digest(item["digest"])) for item in params["expected_heads"]]
    except FormatError as error:
        raise OptionError("expected_heads: a digest is not 64 lower-case hexadecimal digits") from error
    # Receipts are here for their heads only.
    lost = {digest.lower() for digest in params["known_lost_heads"]}
    seen = vault_facts.read_vault(
        task.vault,
        [receipt for host in hosts for receipt in host.receipts if receipt.log_digest not in lost],
        [head for head in heads if head.digest not in lost],
        [mark.lower() for mark in params["known_log_problems"]],
        read_certificates(params["log_signing_certificates"], "log_signing_certificates"),
        params["recovery_groups"],
        frozenset(task.hosts),
    )
    if not any(finding.kind is LOG_WENT_BACK for finding in seen.findings):
        seen = replace(seen, findings=(*seen.findings, *_find_rollback(task, lost)))
    task.log.remember_head(Head(*seen.head))
    return replace(seen, belongs=_find_belonging(task, hosts, seen))


def _find_belonging(
    task: ControllerTask[protocol.Options], hosts: tuple[HostSeen, ...], seen: VaultSeen
) -> dict[str, places.Expected]:
    """By host, which key belongs where. Its receipts show which keys it archived under a former name."""
    names = {host.name for host in hosts}
    former = {series[-1].host for series in seen.records.values()} - names - set(task.hosts)
    noted = places.find_everywhere(task.vault, names | former)
    earlier = {key_id: place for name in sorted(former) for place, key_id in noted.get(name, {}).items()}
    return {
        host.name: {
            **{earlier[item.key_id]: item.key_id for item in host.receipts if item.key_id in earlier},
            **noted.get(host.name, {}),
        }
        for host in hosts
    }


def _find_rollback(task: ControllerTask[protocol.Options], explained: Set[str]) -> list[Finding]:
    """A rollback that neither a receipt nor an earlier audit shows."""
    try:
        lost = {head.digest for head in known_heads.find_lost(task.vault)}
    except StateError as error:
        return [Finding(PLACE_NOT_AUDITED, place="events/", detail=str(error))]
    message = known_heads.explain_rollback(task.vault) if lost and not lost & explained else None
    return [Finding(LOG_WENT_BACK, place="events/", detail=message, subject=min(lost))] if message else []


def _read_mapping(value: object, option: str) -> Mapping[str, Any]:
    if not isinstance(value, Mapping):
        raise OptionError(f"{option}: must be a dictionary keyed by inventory hostname")
    return value
