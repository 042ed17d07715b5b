# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of rotated_keys: execute the plan of each of a host's keys (key_plans.py), in one pass.

1. Inspect and plan the keys. Renew the CRLs that are due, and warn of managed keys that the task does not declare.
   Register or archive the keys that a restored vault lacks (unknown_keys.py).
2. Finish the rotations whose services were observed with the new key: old signing keys are destroyed.
3. Discard the successors that must not be used.
4. Check what can be known before anything is spent. Then generate, archive and certify the successors, and renew the
   certificates of the keys that stay (provisioning_pass.py). Archive the keys that are about to be replaced.
5. Switch to the successors that are ready. A key without services, notify tasks or handlers is finished at once.
   A key on a shared HSM is switched only when all its hosts are ready (shared_switches.py).
6. Remove the old keys whose retention period has passed.
7. Check the disks, and replace their keys that are due, once per run (disk_enrolment.py).
8. Warn of undeclared keys that are lost, unrecoverable or without a current CRL, once per run (undeclared_warnings.py).

For the role apply, a call may end after its survey, and return only a plan (apply_plans.py).

Each step is the operation of a single module, and the keys that it has touched are then planned again. A key with a
problem stops, and the others continue. Where only Ansible can go on, the result says what it must do, and the role
rotate calls this module again afterwards (rotation_progress.py), and for each level of CAs on hosts (ca_passes.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from ...module_utils._base import messages, remedies
from ...module_utils._base.algorithms import SIGNING
from ...module_utils._base.errors import KeyopsError, PolicyRefused
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.formats.record import check_id
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import PROVISION
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol import disk_keys
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.disk_keys import DiskItem
from ...module_utils._protocol.rotated_keys import Options
from .._ansible.controller_task import ControllerTask
from .._ansible.host_reply import HostFailed, KeysFailed
from .._ansible.item_origins import Origin
from .._ansible.managed_host import ManagedHost
from .._ansible.outcomes import Outcome
from .._certificates import due_dates
from .._custody.archive import lost_keys
from .._custody.disks import declared_disks, undeclared_disks
from .._custody.disks.disk_plans import Rotation
from .._custody.owners import former_owners
from .._items import declarations, refused_items
from .._items.declarations import Declaration
from .._lifecycle.declaration import described_items, required_archives, unarchivable_keys
from .._lifecycle.operations import disk_enrolment, hsm_sharers, passphrase_changes, undeclared_warnings
from .._lifecycle.provisioning import cloned_keys, service_reloads
from .._lifecycle.rotation import (
    absent_tokens,
    apply_plans,
    ca_passes,
    kept_predecessors,
    offline_cas,
    rotation_observations,
    rotation_peers,
    rotation_predictions,
    rotation_preparation,
    rotation_progress,
    rotation_results,
    rotation_steps,
    rotation_survey,
    shared_switches,
    supplied_certificates,
    unexpected_keys,
    unknown_keys,
)
from .._lifecycle.rotation.key_plans import NextStep
from .._lifecycle.rotation.planned_keys import PlannedKey, depends_on_sharing
from .._lifecycle.rotation.rotation_connection import Overtaken, RotationConnection
from .._lifecycle.rotation.rotation_inspections import Inspections
from .._lifecycle.rotation.rotation_items import RotationItems
from .._lifecycle.rotation.rotation_peers import Peers
from .._lifecycle.rotation.rotation_progress import Progress
from .._lifecycle.rotation.rotation_state import RotationState
from .._state.ledger import location_notes, slot_notes, standing
from .._state.ledger.entries import owner_notes, token_users
from .._state.vault.contract import Vault
from . import key_rotation_info, provisioned_keys

_Task = ControllerTask[Options, Vault | None]


def run(
    task: _Task,
    peers: Peers | None = None,
    declared: Sequence[Declaration] | None = None,
    read_origin: Callable[[], Origin] | None = None,
) -> TaskResult:
    """Rotate the keys that are due as far as possible without further tasks, and return the task's result.

    ``declared`` has the items of the option ``keys``, if the caller has read them. They are described in the vault only
    with ``read_origin``.

    Raises:
        KeysFailed: Some keys have a problem.
        HostFailed: The host or the vault has failed.
    """
    peers = peers or Peers()
    if declared is None:
        declared = declarations.read(task.params["keys"])
    state = _start(task, peers, declared)
    _attempt(state, lambda: _change_passphrases(state))
    before_survey = rotation_results.build_changes(state)
    plan = _survey(state, peers)  # 1
    if read_origin and _describes_items(state, plan):
        described_items.record(state.host, described_items.Findings.of(declared), read_origin())
    if plan and not plan["is_idle"]:
        return {**before_survey, "changed": state.changed, "_plan": plan}
    _attempt(state, lambda: _advance(task, state, peers))

    rotation_observations.record(state)
    _check_undeclared_keys(state)  # 8
    # An incident replaces a shared key on each host, and must be able to end. The next ordinary run fails.
    provisioned_keys.compare_addresses(
        task, state.items.rotated.values(), () if task.params["compromised"] else declared
    )
    values, failure = rotation_results.conclude(state)
    # The playbook compromise updates these files itself, after its revocations.
    if not task.params["compromised"] and any(item.has_trust_files for item in declared):
        values["has_trust_files"] = True
    if plan:
        values["_plan"] = plan
    result = {**rotation_results.build_changes(state), **values}
    if failure:
        raise KeysFailed({**failure.build_result(), **result})  # its remedies include the failure's
    return result


def _describes_items(state: RotationState, plan: apply_plans.ApplyPlan | None) -> bool:
    """Return whether this is the run's one task that describes the items. Under apply, provisioning usually does."""
    if not state.progress.is_first or state.criteria.compromised or not state.items.declared:
        return False
    if state.params["_apply"] is None:
        return True
    return plan is not None and all(item.key in plan["left_out"] for item in state.items.declared)


def _survey(state: RotationState, peers: Peers) -> apply_plans.ApplyPlan | None:
    """Inspect and plan the keys. Return the plan for the role apply, if that asks for one."""
    found: list[Message] = []
    plan = None
    try:
        with messages.hold() as found:
            work = partial(_repeat_if_overtaken, state, lambda _is_repeated: rotation_survey.survey(state, peers))
            _attempt(state, work)
            if (state.params["_apply"] or {}).get("plans"):
                plan = apply_plans.build(state)
    finally:
        if plan is None or plan["is_idle"]:  # otherwise the survey after provisioning reports what is still true
            messages.report(*found)
    return plan


def _attempt(state: RotationState, work: Callable[[], None]) -> None:
    """Call ``work``. If the host or the vault fails, raise HostFailed with the changes so far."""
    stopped = Outcome[None].attempt(work)
    if stopped.failure:  # its rows would be another module's
        changes = rotation_results.build_changes(state)
        raise HostFailed({**stopped.further_values, **stopped.failure.build_result(), **changes})


def _start(task: _Task, peers: Peers, declared: Sequence[Declaration]) -> RotationState:
    """Validate the options, and continue where the previous task of the run has stopped."""
    params = task.params
    items = RotationItems(params, declared, task.host)
    hsm_sharers.require_vault(task.vault, items.rotated.values())
    declared_disks.validate(params["disks"])
    service_reloads.check_settling_time(params["settling_time"])
    locations = items.locations + [item["device"] for item in params["disks"]]
    if (
        params["only"] and not task.explain_unreadable_lists()
    ):  # such a list may have the path, and the role fails for it
        rotation_peers.require_known_paths(params["only"], locations, peers)
    compromised = frozenset(check_id(key_id, "compromised") for key_id in params["compromised"])
    renew_before = None
    if params["renew_before"]:
        renew_before = due_dates.read_before(params["renew_before"], "renew_before", due_dates.RENEWAL)

    progress = Progress()
    previous: rotation_progress.Previous | None = params["previous"]
    if previous:
        services = {key: [*item["reload"], *item["restart"]] for key, item in items.served.items()}
        progress = rotation_progress.resume(previous, services)
        rotation_progress.start_retry(progress)
        if previous.get("starts_ca_pass"):
            ca_passes.start_pass(progress, task.check_mode)
    for key in _list_skipped(task):
        if key in items.rotated:
            progress.of(key).is_stopped = True
    _stop_refused(task, items, progress)

    connection = RotationConnection(task.send, _select_disks(task), lambda: items.archive_settings)
    return RotationState(
        params=params,
        host=task.describe_host(connection),
        expected=task.expected,
        criteria=replace(key_rotation_info.read_criteria(task), compromised=compromised, renew_before=renew_before),
        items=items,
        progress=progress,
        connection=connection,
        inspections=Inspections(task.policy),
    )


def _stop_refused(task: _Task, items: RotationItems, progress: Progress) -> None:
    """Fail the keys whose items are refused. An incident only warns of them: its own search reports a stolen one."""
    for key, error in refused_items.find(map(items.get_declaration, items.rotated)).items():
        if task.params["compromised"]:
            cause = escape_controls(f"{key} is skipped: {error['message']}")
            messages.report(Message("key-skipped-in-incident", cause, remedies.read(error), place=key))
            progress.of(key).is_stopped = True
        else:
            progress.fail(key, error)


def _advance(task: _Task, state: RotationState, peers: Peers) -> None:
    """Take every step that is possible after the survey."""
    if state.progress.is_first:
        offline_cas.skip_absent_keys(state, task.is_offline)
        absent_tokens.skip_current_keys(state)
        _record_findings(task, state)
        _check_clones(task, state)
    ca_passes.update_findings(state)
    state.accept_plans(state.planned)
    shared_switches.begin_task(state, peers, task.lockstep)
    if rotation_survey.must_wait(state, peers):
        state.progress.requests.resumes = True
        return
    if state.progress.disks is None:  # no earlier task of the run has come this far
        _repeat_if_overtaken(state, lambda _is_repeated: unknown_keys.record(state))
        ca_passes.defer(state, peers)
    rotation_survey.show_plans(state)

    _repeat_if_overtaken(state, partial(_execute, state, peers))
    rotation_results.request_tasks(state)
    ca_passes.end_task(state)
    if state.progress.disks is None:
        disks = Outcome[disk_keys.Row].attempt(lambda: _rotate_disks(task, state))  # 7
        _record_disks(state, disks)


def _check_clones(task: _Task, state: RotationState) -> None:
    """Refuse the first certificate of a signing key that is another host's. Its renewal is a problem."""
    if state.criteria.compromised:
        return
    staying = [key for key in state.select(NextStep.CERTIFY) if not key.inspected.item["shared_hsm"]]
    key_ids = {key.key: str(key.row["key_id"]) for key in staying if key.row["usage"] in SIGNING}
    for key, message in cloned_keys.find_signing_clones(provisioned_keys.build_clone_context(task), key_ids).items():
        if state.planned[key].row["leaf"]:
            messages.report(message)
        else:
            state.progress.fail(key, cloned_keys.refuse(message))


def _list_skipped(task: _Task) -> list[str]:
    limits = task.params["_apply"]
    return limits.get("skipped", []) if limits else []


def _change_passphrases(state: RotationState) -> None:
    """Apply ``old_passphrase`` before any key is inspected, except in an incident. Each task predicts that anew."""
    if state.criteria.compromised or not (state.progress.is_first or state.host.check_mode):
        return
    keys = [key for key in state.list_open() if state.items.get_declaration(key).has_old_passphrase]
    if not keys:
        return
    standing.require_in_service(state.host.vault, state.host.name)
    changed = passphrase_changes.change(state.host, state.connection, state.items.declared, keys)
    state.absorb(changed.outcome)
    state.fail_all(changed.errors, {})
    state.new_passphrases = changed.keys


def _select_disks(task: _Task) -> list[DiskItem]:
    only = task.params["only"]
    skipped = _list_skipped(task)
    disks = [item for item in task.params["disks"] if item["device"] not in skipped]
    return [item for item in disks if not only or item["device"] in only]


def _rotate_disks(task: _Task, state: RotationState) -> Outcome[disk_keys.Row]:
    """Check the disks, and replace the keys that are due by the run's criteria."""
    criteria = state.criteria
    is_partial = bool(task.params["only"] or criteria.compromised)
    disks = _select_disks(task)
    if not disks:
        if not is_partial and not task.params["disks"]:
            _check_undeclared_disks(state.host)
        return Outcome()

    settings = state.items.archive_settings
    job = disk_enrolment.DiskEnrolment(state.host, disks, settings, task.expected, task.read_disk_credential)
    rotation = Rotation(criteria.key_ids, criteria.before, criteria.compromised, is_partial)
    return disk_enrolment.enrol(job, state.connection.volumes, rotation)


def _check_undeclared_keys(state: RotationState) -> None:
    """Report undeclared keys in a run for all keys. The CRLs that this task has renewed must already be recorded."""
    if not state.progress.is_first or state.params["only"] or state.criteria.compromised:
        return
    found_ids = {row["key_id"] for row in state.progress.results}
    groups = state.params["recovery_groups"] or []
    declared = [item.coverage for item in state.items.declared]
    undeclared_warnings.report(state.host, declared, found_ids, groups, state.expected)


def _check_undeclared_disks(host: ManagedHost) -> None:
    if host.vault is None:
        return
    notes = slot_notes.read(host.vault, [host.name])[host.name]
    undeclared_disks.check(host.connection.call, host.vault, host.name, notes, host.check_mode)


def _record_disks(state: RotationState, disks: Outcome[disk_keys.Row]) -> None:
    state.progress.disks = list(disks.rows)
    state.absorb(disks)
    errors = {row["key"]: row["error"] for row in disks.rows if row["error"]}
    if disks.failure and not errors:
        errors["keyops_disks"] = disks.failure.build_row()
    state.progress.errors.update(errors)


def _repeat_if_overtaken(state: RotationState, work: Callable[[bool], None]) -> None:
    """Call ``work(False)``. If another run has changed some keys meanwhile, call ``work(True)`` for the others."""
    is_repeated = False
    while True:
        try:
            work(is_repeated)
            return
        except Overtaken as interruption:
            _leave(state, interruption.keys)
            is_repeated = True


def _execute(state: RotationState, peers: Peers, is_repeated: bool = False) -> None:
    if is_repeated:
        state.refresh(state.list_open())
    rotation_steps.forget_outdated_notifications(state)
    rotation_steps.finish(state)  # 2
    ca_passes.defer(state, peers, only_finished=True)
    rotation_steps.continue_after_discarding(state)
    if state.host.check_mode:
        rotation_predictions.stop_failing_keys(state)
    rotation_steps.discard(state)  # 3
    supplied_certificates.install(state)
    rotation_preparation.prepare(state)  # 4
    _record_owners(state)
    shared_switches.agree(state)
    shared_switches.decide(state, peers)
    shared_switches.renew_postponed(state)
    has_ended = rotation_steps.switch(state)  # 5
    has_finished = rotation_steps.finish(state)
    if (has_ended or has_finished) and state.select(NextStep.PREPARE, NextStep.CERTIFY, NextStep.DISCARD):
        state.partners.clear()
        _execute(state, peers)  # a key whose earlier rotation is now finished is due again
    supplied_certificates.remove_installed(state)
    rotation_steps.retire(state)  # 6


def _record_owners(state: RotationState) -> None:
    """Note who owns each key that has a successor, and that successor, before it can be activated."""
    if state.host.vault is None or state.host.check_mode:
        return
    locations = {}
    for key, planned in state.planned.items():
        row = planned.row
        if row["key_id"] and row["next_key_id"]:
            locations[row["key_id"]] = key
            locations[row["next_key_id"]] = key + owner_notes.SUCCESSOR_SUFFIX
    former_owners.note_owners(state.host.vault, state.host.name, locations, state.items.owned)


def _leave(state: RotationState, keys: Iterable[str]) -> None:
    """Skip the keys that a concurrent run has changed. The interrupted step starts again for the others."""
    for key in keys:
        state.leave(key)
    for taken in (state.discarded, state.prepared, state.switched):
        taken.clear()
    state.take_key_inspection()
    state.take_archive_facts()
    state.expected = None


def _record_findings(task: _Task, state: RotationState) -> None:
    """Record how the run has found the keys, and stop those that are lost or violate the policy."""
    progress = state.progress
    unexpected_keys.check(state)
    keys = state.list_open(state.planned)
    planned = [state.planned[key] for key in keys]
    if not state.criteria.compromised:
        key_rotation_info.require_vault(task, [key.row for key in planned])
    if not task.check_mode:
        # The host uses the old key of a shared HSM until its services have the new one.
        settled = [key for key in planned if not (key.inspected.item["shared_hsm"] and key.row["state"] == "switched")]
        token_users.record(task.vault, task.host, {key.key: key.row["key_id"] for key in settled if key.row["key_id"]})
        for settled_key in settled:
            if settled_key.row["key_id"]:
                hsm_sharers.join(state.host, settled_key.inspected.item)
    kept_predecessors.keep_unrecoverable(
        task.vault,
        task.params["recovery_groups"],
        task.read_inventory_groups,
        task.inventory,
        planned,
        state.criteria.compromised,
    )
    progress.results = [key.build_result_row() for key in planned]
    progress.remedies += remedies.list_steps(key.reported_remedy for key in planned)
    progress.unrecorded = _list_unrecorded(planned, task.expected or {})
    reply = state.inspections.build_reply(keys)
    progress.key_ids = key_rotation_info.find_known_key_ids(task, reply, sorted(state.criteria.key_ids))

    lost = key_rotation_info.find_lost(task, reply, planned)
    loss = key_rotation_info.explain_lost(task, lost)
    progress.lost = str(loss) if loss else None
    lost_files = {location_notes.normalize(KeyLocation.parse(location).file or location) for location in lost}
    for key in keys:
        if loss and location_notes.normalize(key) in lost_files:
            messages.report(*state.planned[key].messages)
            progress.fail(key, loss)
    _report_missing_keys(state)
    for renewed in state.select(NextStep.CERTIFY):
        if renewed.inspected.options.is_unarchivable:
            unarchivable_keys.report_existing(renewed.key)

    if task.policy is None:
        return
    considered = [item for item in state.items.declared if item.key in keys]
    for item in required_archives.list_required(considered, task.policy, task.params["recovery_groups"]):
        usage = state.planned[item.key].row["usage"]
        progress.fail(item.key, _explain_required_archive(item.key, usage))


def _list_unrecorded(planned: Iterable[PlannedKey], expected: Mapping[str, str]) -> list[str]:
    """Return the due decryption keys that the vault does not expect on this host, so that it knows no sharers either.

    A key may have a record only under the host's former name.
    """
    expected_ids = set(expected.values())
    unrecorded = []
    for key in planned:
        is_known_here = key.has_record and key.row["key_id"] in expected_ids
        if depends_on_sharing(key) and not is_known_here:
            unrecorded.append(key.key)
    return unrecorded


def _report_missing_keys(state: RotationState) -> None:
    """Report the missing keys that are neither lost nor delivered. Only warn of those that have left no other files."""
    planned = [state.planned[key] for key in state.list_open(state.planned)]
    missing = [key for key in planned if key.row["key_id"] is None and not key.inspected.is_delivered]
    if not missing:
        return

    advice = lost_keys.advise_merge(state.host.vault)
    for key in missing:
        problem = key.plan.problem
        if problem and advice:  # otherwise, accepting the plan reports it
            messages.report(*key.messages)
            state.progress.fail(key.key, lost_keys.prepend_advice(advice, problem))
        elif key.plan.state == "missing" and not problem:
            remedy = Remedy(f"Generate it with {PROVISION.playbook}", advice.steps)
            messages.report(Message("key-not-generated-yet", f"{advice.text}{key.key} does not exist", remedy, key.key))


def _explain_required_archive(key: str, usage: str | None) -> KeyopsError:
    return PolicyRefused(
        f"The policy requires archiving {key} (rule usages.{usage}.archive), but it would not be archived. Set "
        "keyops_recovery_groups and remove archive: false from this key in keyops_keys, or change the policy"
    )
