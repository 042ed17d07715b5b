# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The end of a task of applied_keys: decide what the role must do next, and build the result."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypedDict

from ....module_utils._base import algorithms, remedies
from ....module_utils._base.errors import CertificateRefused, OptionError, ServiceError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.locations.location import build_successor_name
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._lifecycle.rotation import rotation_files
from ....module_utils._protocol import disk_keys
from ....module_utils._protocol.common import ErrorRow, MessageRow, RemedyRow, TaskResult
from ....module_utils._protocol.key_certificate import HeldRow
from ....module_utils._protocol.key_rotation_info import OldKeyRow, Row
from ..._ansible.failures import Failure
from . import rotation_observations, rotation_rows, shared_switches, supplied_certificates, unrenewed_keys
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_progress import DumpedProgress, Progress
from .rotation_state import RotationState


class OutcomeRow(TypedDict, total=False):
    """What a run has done with one key; see ``KeyProgress``. The first three members are always present."""

    outcome: str
    key_id: str | None
    error: ErrorRow | None
    held: HeldRow
    awaited_request: str
    waits_for: list[str]
    doubt: MessageRow


class RotatedValues(TypedDict, total=False):
    """The return values for the renewals. Those after ``removed`` are omitted if there is nothing to report."""

    results: list[Row]
    key_ids: dict[str, bool]
    lost: str | None
    outcomes: dict[str, OutcomeRow]
    expires: dict[str, str | None]
    switched: list[str]
    removed: list[OldKeyRow]
    not_notified: dict[str, dict[str, str]]
    recorded: dict[str, str]
    disks: list[disk_keys.Row]
    instructions: list[str]
    remedies: list[RemedyRow]
    has_trust_files: bool
    progress: DumpedProgress
    _new_passphrases: list[str]
    #: The task has ended after the upkeep, and another must plan the renewals.
    _needs_second_look: bool
    _has_due_keys: bool
    _recipients: dict[str, list[str]]
    #: See ``service_outcomes.Cleared``.
    _cleared: dict[str, list[str]]


def list_replaced(outcomes: Mapping[str, OutcomeRow]) -> list[str]:
    """Return the keys that have been rotated or renewed, or would be."""
    return [key for key, row in outcomes.items() if row["outcome"] in ("rotated", "renewed")]


def request_tasks(state: RotationState) -> None:
    """Decide what the role must do next, and what becomes of the keys that still wait for a certificate."""
    for planned in state.select(NextStep.PREPARE):
        if not state.is_waiting_for_issuer(planned.key):
            _settle_waiting(state, planned)
    _request_notification(state)

    requests = state.progress.requests
    has_requests = bool(requests.waiting or requests.served or state.progress.retries)
    requests.resumes = has_requests and not state.host.check_mode
    shared_switches.end_task(state)
    for key in state.list_open(state.planned):
        # The next task need not inspect it, unless another host may give it a successor, or it has a file to remove.
        is_needed = key in state.progress.shared or supplied_certificates.is_installed(state.planned[key])
        if state.planned[key].plan.step is NextStep.NONE and not is_needed:
            unrenewed_keys.report_idle(state, state.planned[key])
            state.progress.of(key).is_stopped = True


def _settle_waiting(state: RotationState, key: PlannedKey) -> None:
    """Let a successor wait for a certificate from the operator, or fail its key if that cannot wait."""
    row = key.row
    progress = state.progress.of(key.key)
    if "verdict" in row or key.plan.is_urgent:
        message = f"There is no usable certificate: {row['problem']}. The old key stays in use"
        if key.plan.is_urgent:
            message += f", although {key.plan.describe_reasons()}"
        remedy = rotation_rows.get_problem_remedy(row)
        if not rotation_rows.awaits_next_order(row):
            remedy += _offer_certification("Get a valid certificate and run again", key)
        state.progress.fail(key.key, CertificateRefused(message, remedy))
    elif rotation_observations.is_rolled_back(state, row):
        message = f"Its last change was rolled back, and its successor waits: {row['problem']}"
        remedy = _offer_certification("Save the CA's reply to its CSR there, and run again", key)
        state.progress.fail(key.key, CertificateRefused(message, remedy))
    else:
        progress.outcome = "waiting"
        progress.is_stopped = True
        remedy = _offer_certification("Save the CA's reply to its CSR there, and run again", key)
        cause = f"{state.host.name}: the successor of {key.key} waits: {row['problem']}"
        instruction = escape_controls(f"{cause}. {remedy}")
        state.progress.remedies += remedy.steps
        state.progress.instructions.append(instruction)
        state.host.show(instruction)
        unrenewed_keys.report_waiting(state, key, remedy)


def _offer_certification(text: str, key: PlannedKey) -> Remedy:
    """Return the remedy for a successor that needs a certificate from the operator."""
    item = key.inspected.item
    if not item["request"]:
        # Not offered to programs: only a person can choose the subject.
        return Remedy(
            "Its item has no request, so it has no CSR. Add request, or save a certificate there; then run again"
        )
    request = build_successor_name(rotation_files.build_base_path(item, "request"))
    text += f". The CSR to submit is {request}"
    if algorithms.cannot_sign(item["algorithm"] or key.row["algorithm"] or ""):
        text += ". This key cannot sign its CSR, which most CAs refuse; the issuer authority certifies such keys"
    certificate = build_successor_name(rotation_files.build_base_path(item, "certificate"))
    return offer(text, "certify", request=request, certificate=certificate)


def _request_notification(state: RotationState) -> None:
    """Ask for the services of the switched and renewed keys, and for those that were out of date anyway."""
    progress = state.progress
    requests = progress.requests
    for planned in state.select(NextStep.FINISH):
        key = planned.key
        if progress.of(key).is_served and state.host.check_mode:
            continue  # an earlier pass has predicted the notification, and check mode finishes nothing
        if progress.of(key).is_served:
            remedy = offer("see the warnings above, and run again", "repeat")
            progress.fail(key, ServiceError(f"{key}: its services were not notified of the new key", remedy))
        elif state.needs_notification(key):
            requests.announced.append(key)

    outdated: list[str] = []
    if _is_time_for_outdated(state):
        outdated = progress.outdated
        progress.outdated = []

    requests.served = list(requests.announced)
    for key in state.items.served:
        is_renewed = progress.of(key).outcome == "renewed" and not progress.of(key).is_served
        is_outdated = key in outdated and progress.of(key).outcome != "overtaken"
        if key not in requests.announced and (is_renewed or is_outdated):
            requests.served.append(key)

    for key in requests.served:
        progress.of(key).is_served = True
        if key in state.planned:
            progress.of(key).served_key_id = state.planned[key].row["key_id"]


def _is_time_for_outdated(state: RotationState) -> bool:
    """Return whether to notify the outdated services now. They wait for new certificates, to be notified only once."""
    progress = state.progress
    is_deferred = any(dependant["is_deferred"] for dependant in progress.dependants.values())
    if progress.leaves_outdated or (state.scope.keeps_up and is_deferred and not progress.ca_level):
        return False
    return state.host.check_mode or not progress.requests.waiting


def build_changes(state: RotationState) -> TaskResult:
    """Return the members of a result that report what the task has changed."""
    changes: TaskResult = {**state.upkeep_values, "changed": state.changed, "diff": state.diff}
    if state.cleared:
        changes["_cleared"] = state.cleared
    if state.recipients:
        changes["_recipients"] = state.recipients
    if state.scope.keeps_up and state.progress.outdated:
        changes["services_outdated"] = True
    if state.new_passphrases:
        changes["_new_passphrases"] = list(state.new_passphrases)
    return changes


def _list_expiry_times(progress: Progress) -> dict[str, str | None]:
    """Return when the keys' certificates expire. A new one counts only once no service can still have the old one."""
    expiry_times = {row["key"]: row["not_after"] for row in progress.results}
    for key, not_after in progress.expires.items():
        is_in_doubt = progress.of(key).error or progress.of(key).outcome == "unconfirmed"
        if not is_in_doubt and key not in progress.requests.served:
            expiry_times[key] = not_after
    return expiry_times


def _build_outcomes(progress: Progress) -> dict[str, OutcomeRow]:
    """Return, by location, what has happened to each key."""
    outcomes: dict[str, OutcomeRow] = {}
    for key, key_progress in progress.keys.items():
        outcome = "failed" if key_progress.error else key_progress.outcome
        if outcome:
            outcomes[key] = {"outcome": outcome, "key_id": key_progress.key_id, "error": key_progress.error}
        if outcome and key_progress.held:
            outcomes[key]["held"] = key_progress.held
        if key_progress.awaited_request:
            outcomes[key]["awaited_request"] = key_progress.awaited_request
        if key_progress.awaited:
            outcomes[key]["waits_for"] = key_progress.awaited
        if outcome and key_progress.doubt:
            outcomes[key]["doubt"] = key_progress.doubt
    return outcomes


def conclude(state: RotationState) -> tuple[RotatedValues, Failure | None]:
    """Return the task's return values, and its failure if any key has a problem."""
    progress = state.progress
    for key, row in state.inspections.rows.items():
        progress.expires[key] = row["not_after"]
    rotated = [key for key, key_progress in progress.keys.items() if key_progress.is_rotated]
    result: RotatedValues = {
        "results": progress.results,
        "key_ids": progress.key_ids,
        "lost": progress.lost,
        "outcomes": _build_outcomes(progress),
        "expires": _list_expiry_times(progress),
        "switched": list(dict.fromkeys([*rotated, *progress.requests.announced])),  # handlers may read it
        "removed": progress.removed,
    }

    not_notified = {key: found.not_notified for key, found in progress.keys.items() if found.not_notified}
    if not_notified:
        result["not_notified"] = not_notified
    if progress.recorded:
        result["recorded"] = progress.recorded
    if progress.disks:
        result["disks"] = progress.disks
    if progress.instructions:
        result["instructions"] = progress.instructions
    errors = progress.list_errors()
    needs_role = progress.requests.resumes or bool(progress.requests.served)
    if needs_role and state.params["previous"] is None:
        message = "the rotation needs tasks or services that only the role keyops.lifecycle.apply can run; run that"
        errors[state.host.name] = OptionError(message).build_row()
    has_cards = bool(state.params["exports"] and result["switched"])
    has_sharers = bool(progress.shared) and state.params["previous"] is not None  # they read the progress
    awaits_cas = bool(progress.crls or progress.dependants)
    if needs_role or awaits_cas or has_cards or has_sharers or errors:
        result["progress"] = progress.dump()
    failure = Failure.of_keys(errors) if errors else None
    steps = remedies.list_steps([Remedy(steps=(*(failure.remedies if failure else ()), *progress.remedies))])
    if steps:
        result["remedies"] = steps
    return result, failure
