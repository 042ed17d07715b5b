# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of applied_keys: observe a host, plan each of its keys (key_plans.py), and act.

1. Observe the host with one call, and plan the keys (rotation_survey.py).
2. Do the upkeep: generate, correct, archive, certify and remove keys (upkeep.py). Describe the items in the vault.
   The task ends here if the run renews nothing, or if the renewals must wait for the other hosts (second_look.py).
3. Renew the CRLs that are due. Register or archive the keys that a restored vault lacks (unknown_keys.py).
4. Finish the rotations whose services were observed with the new key: old signing keys are destroyed.
   Discard the successors that must not be used.
5. Check what can be known before anything is spent. Then generate, archive and certify the successors, and renew the
   certificates of the keys that stay (provisioning_pass.py). Archive the keys that are about to be replaced.
6. Switch to the successors that are ready. A key without services, notify tasks or handlers is finished at once.
   A key on a shared HSM is switched only when all its hosts are ready (shared_switches.py).
7. Remove the old keys whose retention period has passed.
8. Check the disks, enrol the new ones, and replace the keys that are due, once per run (disk_enrolment.py).
9. Report undeclared keys that are lost, unrecoverable or without a current CRL, once per run (undeclared_warnings.py).

Each step is the operation of a single module, and the keys that it has touched are then planned again. A key with a
problem stops, and the others continue. Where only Ansible can go on, the result says what it must do, and the routine
calls this module again afterwards (rotation_progress.py), and for each level of CAs on hosts (ca_passes.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from ...module_utils._base import messages, remedies
from ...module_utils._base.algorithms import SIGNING
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.formats.record import check_id
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol import disk_keys
from ...module_utils._protocol.applied_keys import Options
from ...module_utils._protocol.common import ErrorRow, TaskResult
from ...module_utils._protocol.disk_keys import DiskItem
from ...module_utils._protocol.key_archive import ArchiveSettings
from .._ansible.controller_task import ControllerTask
from .._ansible.declared_cas import DeclaredCas
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, KeysFailed
from .._ansible.item_origins import Origin
from .._ansible.managed_host import ManagedHost, Placement
from .._ansible.outcomes import Outcome
from .._certificates import absent_cas, due_dates, unused_certificates
from .._custody.archive import lost_keys
from .._custody.disks import declared_disks, undeclared_disks
from .._custody.disks.disk_plans import Rotation
from .._custody.owners import former_owners
from .._items import declarations, refused_items
from .._items.declarations import Declaration
from .._lifecycle.declaration import described_items, module_items, required_archives, unarchivable_keys
from .._lifecycle.operations import disk_enrolment, hsm_sharers, passphrase_changes, undeclared_warnings
from .._lifecycle.operations.batch_connection import BatchConnection, Overtaken
from .._lifecycle.provisioning import (
    ca_order,
    cloned_keys,
    installation,
    pass_results,
    service_reloads,
    split_addresses,
    unreloadable_units,
)
from .._lifecycle.provisioning.first_pass import Provisioning
from .._lifecycle.provisioning.provisioning_pass import PassSettings
from .._lifecycle.rotation import (
    absent_tokens,
    ca_passes,
    kept_predecessors,
    left_out,
    offline_cas,
    order_records,
    reload_guard,
    rotation_diffs,
    rotation_items,
    rotation_observations,
    rotation_peers,
    rotation_predictions,
    rotation_preparation,
    rotation_progress,
    rotation_results,
    rotation_steps,
    rotation_survey,
    second_look,
    shared_switches,
    supplied_certificates,
    unannounced_keys,
    unexpected_keys,
    unknown_keys,
    unrenewed_keys,
    upkeep,
)
from .._lifecycle.rotation.actions import BUSY_STEPS, SCOPES, NextStep
from .._lifecycle.rotation.planned_keys import PlannedKey, depends_on_sharing
from .._lifecycle.rotation.rotation_inspections import Inspections
from .._lifecycle.rotation.rotation_items import RotationItems
from .._lifecycle.rotation.rotation_peers import Peers
from .._lifecycle.rotation.rotation_progress import Progress
from .._lifecycle.rotation.rotation_state import RotationState
from .._state.ledger import location_notes, slot_notes, standing
from .._state.ledger.entries import observed_keys, owner_notes, token_users
from .._state.vault.contract import Vault
from . import key_rotation_info

_Task = ControllerTask[Options, Vault | None]


@dataclass(frozen=True)
class Play:
    """What the action adds to the task.

    Attributes:
        declared: The items of the option ``keys``, if the action has read them.
        read_origin: Without it, the items are not described in the vault.
        cas, find_root_error: See ``upkeep.Context``.
        query_service: Without it, nothing is known about the services before they are notified.
    """

    peers: Peers = field(default_factory=Peers)
    declared: Sequence[Declaration] | None = None
    read_origin: Callable[[], Origin] | None = None
    cas: DeclaredCas | None = None
    find_root_error: Callable[[], ErrorRow | None] = lambda: None
    query_service: unreloadable_units.Query = lambda _name: {}


def run(task: _Task, play: Play | None = None) -> TaskResult:
    """Make the host match its keys as far as possible without further tasks, and return the task's result.

    Raises:
        KeysFailed: Some keys have a problem.
        HostFailed: The host or the vault has failed.
    """
    play = play or Play()
    declared = declarations.read(task.params["keys"]) if play.declared is None else play.declared
    with observed_keys.collect_changes() as changes:
        try:
            return _install(task, declared) if task.params["certify"] else _apply(task, play, declared)
        finally:  # another key's failure must not hide the advice, which no later run repeats
            _report_unused_certificates(task, declared, changes)


def _report_unused_certificates(
    task: _Task, declared: Sequence[Declaration], changes: Sequence[observed_keys.CertificateChange]
) -> None:
    """Advise revoking the certificates for names that this task's changes have given up."""
    if task.vault is None or not changes:
        return
    items = [item for item in declared if item.has_key]
    issuers = {item.key: item.choose_issuer(task.params["issuer"]) for item in items}
    issuers.update({item["key"]: item.get("issuer") for item in task.params["certify"]})
    absent = {item.key for item in items if item.is_absent}
    context = unused_certificates.Context(task.vault, task.host, task.inventory, task.playbook_dir, issuers, absent)
    unused_certificates.report(context, changes)


def _apply(task: _Task, play: Play, declared: Sequence[Declaration]) -> TaskResult:
    """Observe and plan the keys, and take their steps."""
    state = _start(task, play, declared)
    offline = _list_offline_cas(task, state)
    _attempt(state, lambda: _record_unmanaged(state))
    _attempt(state, lambda: _change_passphrases(state))
    _attempt(state, lambda: _observe(state, play.peers))  # 1
    if state.progress.is_first and not task.params["is_second_look"]:
        unrenewed_keys.report_missing_certificates(state)
    if not state.is_upkeep_due:
        _describe_items(state, play, None)
        return _renew(task, state, play, None)

    context = upkeep.Context(
        _build_clone_context(task), _build_address_context(task), play.cas, offline, play.find_root_error
    )
    kept = upkeep.run(state, context)  # 2
    failure = _accept_upkeep(state, kept)
    unannounced_keys.report_corrected(state, kept.outcome.certificate_rows)
    if kept.is_complete:
        _describe_items(state, play, kept)
    if not state.scope.renews:
        return _end_without_renewals(task, state, kept, failure)
    if second_look.is_needed(state, kept):
        return _end_before_second_look(task, state, kept, failure)
    return _renew(task, state, play, kept, failure)


def _observe(state: RotationState, peers: Peers) -> None:
    """Inspect and plan the keys."""
    if state.is_upkeep_due:
        upkeep.foresee(state)
    try:
        _repeat_if_overtaken(state, lambda _is_repeated: rotation_survey.survey(state, peers))
    except Exception:
        if state.is_upkeep_due:  # the CRLs would have followed the upkeep, and other hosts need them
            rotation_survey.renew_crls(state, peers)
        raise


def _accept_upkeep(state: RotationState, kept: upkeep.Kept) -> Failure | None:
    """Add the upkeep to the task's result, and return its failure."""
    result = pass_results.build_result(kept.outcome)
    failure = Failure.find(result)
    for part in kept.outcome.list_all():
        state.absorb(part)
    values = {name: value for name, value in result.items() if name in pass_results.UpkeepValues.__annotations__}
    state.upkeep_values = {**values, **kept.values}
    if failure:
        state.upkeep_values["_upkeep_failure"] = failure.dump()
    return failure


def _record_unmanaged(state: RotationState) -> None:
    """Record the items with ``state: unmanaged``, in the first task of a run that is no incident."""
    if state.progress.is_first and not (state.params["is_second_look"] or state.criteria.compromised):
        state.changed |= described_items.record_unmanaged(state.host, state.items.unmanaged)


def _describe_items(state: RotationState, play: Play, kept: upkeep.Kept | None) -> None:
    """Describe the items in the vault, in the first task of a run that is no incident."""
    is_first = state.progress.is_first and not state.params["is_second_look"]
    if play.read_origin is None or not (is_first and state.items.declared) or state.criteria.compromised:
        return
    rows = kept.outcome.generated.rows if kept else ()
    # A rewritten file has its item's passphrase, and an item that has one counts as encrypted anyway.
    rewritten = set(state.new_passphrases).difference(state.progress.list_errors())
    encrypted_files: dict[str, bool | None] = dict.fromkeys(rewritten, False)
    encrypted_files.update({row["key"]: row["encrypted"] for row in rows})
    findings = replace(described_items.Findings.of(state.items.declared), encrypted_files=encrypted_files)
    described_items.record(state.host, findings, play.read_origin())


def _end_without_renewals(task: _Task, state: RotationState, kept: upkeep.Kept, failure: Failure | None) -> TaskResult:
    """Name what is due, enrol the disks, and return the result."""
    if failure and not kept.is_complete:
        raise HostFailed({**rotation_results.build_changes(state), **failure.build_result()})
    left_out.report_renewals(state, [row["key"] for row in kept.outcome.certificate_rows if row["problem"]])
    _compare_addresses(task, state, kept)
    if not task.params["disks"]:
        return _finish(state, {}, [failure])

    disks = Outcome[disk_keys.Row].attempt(lambda: _enrol_disks(task, state, None))  # 8
    state.absorb(disks)
    failure = Failure.join([part for part in (failure, disks.failure) if part])
    if failure:
        state.upkeep_values["_upkeep_failure"] = failure.dump()
    return _finish(state, {"disks": list(disks.rows)}, [failure])


def _end_before_second_look(
    task: _Task, state: RotationState, kept: upkeep.Kept, failure: Failure | None
) -> TaskResult:
    if task.params["previous"] is None:
        cause = "the renewals must follow the upkeep, which only the role keyops.lifecycle.apply can arrange; run that"
        return _finish(state, {}, [failure, Failure.of_error(OptionError(cause))])
    return _finish(state, {"_needs_second_look": True, "_has_due_keys": bool(state.select(*BUSY_STEPS))}, [failure])


def _renew(
    task: _Task, state: RotationState, play: Play, kept: upkeep.Kept | None, upkeep_failure: Failure | None = None
) -> TaskResult:
    """Take every step of the renewals that is possible now, and return the result."""
    set_aside = []
    if kept:
        if state.list_open() or kept.touched:
            _attempt(state, lambda: rotation_survey.renew_crls(state, play.peers))  # 3
        set_aside = second_look.set_aside(state, kept)
    if state.progress.is_first:
        state.progress.leaves_outdated = state.scope.keeps_up and not state.select(*BUSY_STEPS)
    _attempt(state, lambda: _advance(task, state, play))
    state.progress.results += [key.build_result_row() for key in set_aside]

    rotation_observations.record(state)
    _check_undeclared_keys(state)  # 9
    _compare_addresses(task, state, kept)
    values, failure = rotation_results.conclude(state)
    # The playbook compromise updates these files itself, after its revocations.
    if not task.params["compromised"] and any(item.has_trust_files for item in state.items.declared):
        values["has_trust_files"] = True
    return _finish(state, values, [upkeep_failure, failure])


def _finish(state: RotationState, values: Mapping[str, object], failures: Sequence[Failure | None]) -> TaskResult:
    """Return the task's result, or raise KeysFailed with it."""
    for path, recipients in state.recipients.items():
        state.host.show(escape_controls(f"{state.host.name}: the recipient of {path} is {recipients[0]}"))
    result = {**rotation_results.build_changes(state), **values}
    failure = Failure.join([failure for failure in failures if failure])
    if failure is None:
        return result
    steps = remedies.list_steps([failure.remedy, remedies.read(result)])
    raise KeysFailed({**result, **replace(failure, remedies=steps).build_result()})


def _install(task: _Task, declared: Sequence[Declaration]) -> TaskResult:
    """Install the certificates in the option ``certify``, and add them to the records of the keys in ``archive``."""
    params = task.params
    lists: module_items.ModuleLists = {module: [] for module in module_items.PASS_MODULES}
    lists["key_certificate"] = module_items.validate("key_certificate", params["certify"])
    lists["key_archive"] = module_items.validate("key_archive", params["archive"])
    settings: ArchiveSettings = rotation_items.read_given_settings(params, task.host)
    if lists["key_archive"]:
        settings = module_items.read_archive_settings(settings, declared)

    connection = BatchConnection(task.send, [], lambda: settings)
    pass_settings = PassSettings(settings, Placement(), fatal_at_first=upkeep.MISTAKES)
    outcome = installation.install(Provisioning(task.describe_host(connection), connection, lists, pass_settings))
    addresses = _build_address_context(task)
    if addresses and outcome.certified:
        split_addresses.report(addresses, lists["key_certificate"], ())
    if outcome.certified:  # only its certificate shows for whom a decryption key is
        cloned_keys.report(_build_clone_context(task), [], outcome, outcome.certified.installed)

    result = pass_results.build_result(outcome)
    result["diff"] = rotation_diffs.omit_successor_files(result.get("diff", ()))
    if result.get("failed"):
        raise KeysFailed(result) if outcome.certified else HostFailed(result)
    return result


def _list_offline_cas(task: _Task, state: RotationState) -> list[str]:
    """Return and report the keys of the offline CAs that are in use, if the upkeep would otherwise touch them."""
    keys = []
    for key, item in state.items.rotated.items():
        if not state.is_upkeep_due or item["usage"] != "certificate_signing":
            continue
        copies = [absent_cas.read_copy(task.vault, host, key) for host in (task.host, "localhost")]
        replaces_lost = state.items.get_declaration(key).options.get("lost") == "replace"
        # Only then is the inventory searched.
        may_be_offline = replaces_lost or any(copy and copy.is_offline for copy in copies)
        if may_be_offline and task.is_offline(task.host, key):
            keys.append(key)

    if not state.scope.renews:  # otherwise they are inspected, if their host is switched on
        for key in keys:
            state.progress.of(key).is_stopped = True
            remedy = f"To change it, run {APPLY.name} without offline in its issuers"
            task.show(escape_controls(f"{task.host}: {key} is skipped, because its CA is offline. {remedy}."))
    return keys


def _build_clone_context(task: _Task) -> cloned_keys.Context:
    return cloned_keys.Context(
        task.vault, task.host, task.hosts, task.inventory, task.list_key_locations, task.read_shared_keys
    )


def _build_address_context(task: _Task) -> split_addresses.Context | None:
    if task.vault is None:
        return None
    return split_addresses.Context(task.vault, task.host, task.hosts, task.inventory, task.check_mode)


def _compare_addresses(task: _Task, state: RotationState, kept: upkeep.Kept | None) -> None:
    """Report each of the host's email addresses for which another host has another decryption key."""
    context = _build_address_context(task)
    items: list[Mapping[str, object]] = list(state.items.rotated.values()) if state.scope.renews else []
    if kept:
        items += [*kept.items["private_key"], *kept.items["key_certificate"]]
    if context:
        # An incident replaces a shared key on each host, and must be able to end. The next ordinary run fails.
        split_addresses.report(context, items, () if state.criteria.compromised else state.items.declared)


def _attempt(state: RotationState, work: Callable[[], None]) -> None:
    """Call ``work``. If the host or the vault fails, raise HostFailed with the changes so far."""
    stopped = Outcome[None].attempt(work)
    if stopped.failure:  # its rows would be another module's
        changes = rotation_results.build_changes(state)
        raise HostFailed({**stopped.further_values, **stopped.failure.build_result(), **changes})


def _start(task: _Task, play: Play, declared: Sequence[Declaration]) -> RotationState:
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
        rotation_peers.require_known_paths(params["only"], locations, play.peers)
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
    for key in params["skipped"]:
        if key in items.rotated:
            progress.of(key).is_stopped = True
    _stop_refused(task, items, progress)

    scope = SCOPES[params["scope"]]
    connection = BatchConnection(task.send, _select_disks(task), lambda: items.archive_settings)
    host = task.describe_host(connection)
    state = RotationState(
        params=params,
        host=host,
        initial_key_ids=frozenset(lost_keys.find_expected_keys(host, []).on_host.values()),
        criteria=replace(key_rotation_info.read_criteria(task), compromised=compromised, renew_before=renew_before),
        items=items,
        progress=progress,
        connection=connection,
        inspections=Inspections(task.policy),
        scope=scope,
        is_upkeep_due=scope.keeps_up and progress.is_first and not params["is_second_look"],
        unobserved=set(params["skipped"]),
    )
    if params["disks"] and not scope.renews:
        disk_enrolment.validate(_build_disk_job(task, state))
    # Check mode creates no CA, so its later tasks still await one.
    if play.cas and scope.keeps_up and scope.renews and (state.is_upkeep_due or task.check_mode):
        for key in items.rotated:
            if ca_order.is_to_be_created(items.get_issuer(key), play.cas, task.playbook_dir):
                state.awaiting_ca.add(key)
    return state


def _stop_refused(task: _Task, items: RotationItems, progress: Progress) -> None:
    """Fail the keys whose items are refused. An incident only warns of them: its own search reports a stolen one."""
    for key, error in refused_items.find(map(items.get_declaration, items.rotated)).items():
        if task.params["compromised"]:
            cause = escape_controls(f"{key} is skipped: {error['message']}")
            messages.report(Message("key-skipped-in-incident", cause, remedies.read(error), place=key))
            progress.of(key).is_stopped = True
        else:
            progress.fail(key, error)


def _advance(task: _Task, state: RotationState, play: Play) -> None:
    """Take every step that is possible after the survey."""
    peers = play.peers
    if state.progress.is_first:
        offline_cas.skip_absent_keys(state, task.is_offline)
        absent_tokens.skip_current_keys(state)
        unrenewed_keys.note_attempts(state)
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
    rotation_predictions.predict_for_new_cas(state)

    _repeat_if_overtaken(state, partial(_execute, state, play))
    rotation_results.request_tasks(state)
    order_records.update(state)
    unannounced_keys.report_renewed(state)
    ca_passes.end_task(state)
    if state.progress.disks is None:
        disks = Outcome[disk_keys.Row].attempt(lambda: _rotate_disks(task, state))  # 8
        _record_disks(state, disks)


def _check_clones(task: _Task, state: RotationState) -> None:
    """Refuse the first certificate of a signing key that is another host's. Its renewal is a problem."""
    if state.criteria.compromised:
        return
    staying = [key for key in state.select(NextStep.CERTIFY) if not key.inspected.item["shared_hsm"]]
    key_ids = {key.key: str(key.row["key_id"]) for key in staying if key.row["usage"] in SIGNING}
    for key, message in cloned_keys.find_signing_clones(_build_clone_context(task), key_ids).items():
        if state.planned[key].row["leaf"]:
            messages.report(message)
        else:
            state.progress.fail(key, cloned_keys.refuse(message))


def _change_passphrases(state: RotationState) -> None:
    """Apply ``old_passphrase`` before any key is inspected, except in an incident. Each task predicts that anew."""
    if state.criteria.compromised or not (state.progress.is_first or state.host.check_mode):
        return
    keys = [key for key in state.list_open() if state.items.get_declaration(key).has_old_passphrase]
    if state.is_upkeep_due:
        keys += [item.key for item in state.items.selected if item.is_absent and item.has_old_passphrase]
    if not keys:
        return
    standing.require_in_service(state.host.vault, state.host.name)
    changed = passphrase_changes.change(state.host, state.connection, state.items.declared, keys)
    state.absorb(changed.outcome)
    state.fail_all(changed.errors, {})
    state.new_passphrases = changed.keys


def _select_disks(task: _Task) -> list[DiskItem]:
    only = task.params["only"]
    return [item for item in task.params["disks"] if not only or item["device"] in only]


def _rotate_disks(task: _Task, state: RotationState) -> Outcome[disk_keys.Row]:
    """Check the disks, and replace the keys that are due by the run's criteria."""
    criteria = state.criteria
    is_partial = bool(task.params["only"] or criteria.compromised)
    if not _select_disks(task):
        if not is_partial and not task.params["disks"]:
            _check_undeclared_disks(state.host)
        return Outcome()

    return _enrol_disks(task, state, Rotation(criteria.key_ids, criteria.before, criteria.compromised, is_partial))


def _enrol_disks(task: _Task, state: RotationState, rotation: Rotation | None) -> Outcome[disk_keys.Row]:
    return disk_enrolment.enrol(_build_disk_job(task, state), state.connection.volumes, rotation)


def _build_disk_job(task: _Task, state: RotationState) -> disk_enrolment.DiskEnrolment:
    settings = state.items.archive_settings
    disks = _select_disks(task)
    return disk_enrolment.DiskEnrolment(state.host, disks, settings, task.read_disk_credential)


def _check_undeclared_keys(state: RotationState) -> None:
    """Report undeclared keys in a run for all keys. The CRLs that this task has renewed must already be recorded."""
    if not state.progress.is_first or state.params["only"] or state.criteria.compromised:
        return
    found_ids = {row["key_id"] for row in state.progress.results}
    groups = state.params["recovery_groups"] or []
    declared = [item.coverage for item in (*state.items.declared, *state.items.unmanaged)]
    undeclared_warnings.report(state.host, declared, found_ids, groups)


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


def _execute(state: RotationState, play: Play, is_repeated: bool = False) -> None:
    peers = play.peers
    if is_repeated:
        state.refresh(state.list_open())
    rotation_steps.forget_outdated_notifications(state)
    rotation_steps.finish(state)  # 4
    ca_passes.defer(state, peers, only_finished=True)
    rotation_steps.continue_after_discarding(state)
    if state.host.check_mode:
        rotation_predictions.stop_failing_keys(state)
    rotation_steps.discard(state)
    reload_guard.refuse_unreloadable(state, play.query_service)
    supplied_certificates.install(state)
    rotation_preparation.prepare(state)  # 5
    _record_owners(state)
    shared_switches.agree(state)
    shared_switches.decide(state, peers)
    shared_switches.renew_postponed(state)
    has_ended = rotation_steps.switch(state)  # 6
    has_finished = rotation_steps.finish(state)
    if (has_ended or has_finished) and state.select(NextStep.PREPARE, NextStep.CERTIFY, NextStep.DISCARD):
        state.partners.clear()
        _execute(state, play)  # a key whose earlier rotation is now finished is due again
    supplied_certificates.remove_installed(state)
    rotation_steps.retire(state)  # 7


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
        unarchived=[key.key for key in planned if not key.inspected.options.is_archived],
    )
    progress.results = [key.build_result_row() for key in planned]
    progress.remedies += remedies.list_steps(key.reported_remedy for key in planned)
    progress.unrecorded = _list_unrecorded(planned, state.initial_key_ids)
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
        progress.fail(item.key, required_archives.explain(item.key, usage))


def _list_unrecorded(planned: Iterable[PlannedKey], expected_ids: frozenset[str]) -> list[str]:
    """Return the due decryption keys that the vault does not expect on this host, so that it knows no sharers either.

    A key may have a record only under the host's former name.
    """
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
            remedy = Remedy(f"Generate it with {APPLY.playbook}", advice.steps)
            messages.report(Message("key-not-generated-yet", f"{advice.text}{key.key} does not exist", remedy, key.key))
