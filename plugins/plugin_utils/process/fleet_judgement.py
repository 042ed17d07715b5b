# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The fleet audit on the controller, as it reads: what was gathered, the vault, the judgement, the response."""

from __future__ import annotations

from collections.abc import Mapping, Set
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OptionError,
    StateError,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.agent_certificate import read_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Head
from ansible_collections.keyops.lifecycle.plugins.plugin_utils import known_heads, places
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.audit import (
    accepted_findings,
    all_findings,
    audit_outcome,
    gathered_facts,
    vault_facts,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.audit.finding_kinds import (
    LOG_WENT_BACK,
    PLACE_NOT_AUDITED,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.audit.fleet_facts import (
    Finding,
    HostSeen,
    Moment,
    VaultSeen,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.policy import policy_loading
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.process import signing_response, task_events
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.recoverability.survey import read_survey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils.status import status_data


def make_result(task: ControllerTask) -> dict:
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
    responses, head = (
        signing_response.respond(task, judgement.signing, seen) if seen and params["respond"] else ([], None)
    )
    if seen and head:
        seen = replace(seen, head=(head.number, head.digest))
    built = audit_outcome.build_outcome(hosts, seen, wanted, judgement, acceptances)
    status, notes = _read_status(task, seen, wanted.hosts | {host.name for host in hosts}, bool(responses))
    return {
        "changed": bool(responses),
        "audit": {**built, "responses": responses, "status": status, "notes": [*built["notes"], *notes]},
        "reached": params["fail_at"] != "never" and audit_outcome.is_reached(built, params["fail_at"]),
    }


def _read_status(
    task: ControllerTask, seen: VaultSeen | None, hosts: frozenset[str], has_responded: bool
) -> tuple[dict | None, list[str]]:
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


def _look(task: ControllerTask, hosts: tuple[HostSeen, ...]) -> VaultSeen:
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
    task_events.remember_head(task, Head(*seen.head))
    return replace(seen, belongs=_find_belonging(task, hosts, seen))


def _find_belonging(task: ControllerTask, hosts: tuple[HostSeen, ...], seen: VaultSeen) -> dict[str, places.Expected]:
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


def _find_rollback(task: ControllerTask, explained: Set[str]) -> list[Finding]:
    """A rollback that neither a receipt nor an earlier audit shows."""
    try:
        lost = {head.digest for head in known_heads.find_lost(task.vault)}
    except StateError as error:
        return [Finding(PLACE_NOT_AUDITED, place="events/", detail=str(error))]
    message = known_heads.explain_rollback(task.vault) if lost and not lost & explained else None
    return [Finding(LOG_WENT_BACK, place="events/", detail=message, subject=min(lost))] if message else []


def _read_mapping(value: object, option: str) -> Mapping:
    if not isinstance(value, Mapping):
        raise OptionError(f"{option}: give a dictionary by the hosts' inventory names")
    return value
