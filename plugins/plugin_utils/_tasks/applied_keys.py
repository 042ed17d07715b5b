# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of applied_keys: continue a run's history for one host, as far as one task can.

_lifecycle/loop/ has the loop and its steps. Where only Ansible can go on, the task returns its new events. The routine
(_roles/routines/apply.py) then takes the waits that they call for, and calls this module again.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ...module_utils._base import remedies
from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.formats.record import check_id
from ...module_utils._protocol.applied_keys import Options
from ...module_utils._protocol.common import TaskResult
from ...module_utils._protocol.key_archive import ArchiveSettings
from .._ansible.controller_task import ControllerTask
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, KeysFailed
from .._ansible.managed_host import Placement
from .._certificates import due_dates, revocation_notes, unused_certificates
from .._custody.disks import declared_disks
from .._items import declarations
from .._items.declarations import Declaration
from .._lifecycle.declaration import module_items
from .._lifecycle.loop import history, host_steps, loop, results, table
from .._lifecycle.loop.history import HOST, History, Move, Step
from .._lifecycle.loop.world import Play, World
from .._lifecycle.operations import disk_enrolment, hsm_sharers
from .._lifecycle.operations.batch_connection import BatchConnection
from .._lifecycle.provisioning import cloned_keys, installation, pass_results, service_reloads, split_addresses
from .._lifecycle.provisioning.first_pass import Provisioning
from .._lifecycle.provisioning.provisioning_pass import PassSettings
from .._lifecycle.rotation import rotation_diffs, rotation_items, rotation_peers
from .._state.ledger.entries import observed_keys
from .._state.vault.contract import Vault
from . import key_rotation_info

Task = ControllerTask[Options, Vault | None]


def run(task: Task, play: Play | None = None) -> TaskResult:
    """Make the host match its keys as far as possible without further tasks, and return the task's result.

    Raises:
        KeysFailed: Some keys have a problem, and no routine has called the module.
        HostFailed: The host or the vault has failed.
    """
    play = play or Play()
    declared = declarations.read(task.params["keys"]) if play.declared is None else play.declared
    with observed_keys.collect_changes() as changes, revocation_notes.withhold_crls(bool(task.params["outage"])):
        try:
            if task.params["certify"]:
                return _install(task, declared)
            world = _start(task, play, declared)
            loop.advance(world)
            return _report_events(world) if world.has_role else _report_result(world)
        finally:  # another key's failure must not hide the advice, which no later run repeats
            _report_unused_certificates(task, declared, changes)


def _start(task: Task, play: Play, declared: Sequence[Declaration]) -> World:
    """Validate the options, and continue where the previous task of the run has stopped."""
    params = task.params
    compromised = frozenset(check_id(key_id, "compromised") for key_id in params["compromised"])
    renew_before = None
    if params["renew_before"]:
        renew_before = due_dates.read_before(params["renew_before"], "renew_before", due_dates.RENEWAL)
    criteria = replace(key_rotation_info.read_criteria(task), compromised=compromised, renew_before=renew_before)
    previous = History(history.load(params["previous"] or ()))
    world = World(params, task.describe_host(), task.send, play, declared, criteria, previous)

    if not world.scope.only_rescues:
        hsm_sharers.require_vault(task.vault, world.items.rotated.values())
    declared_disks.validate(params["disks"])
    service_reloads.check_settling_time(params["settling_time"])
    # A list that cannot be read may have the path, and the role fails for it.
    if params["only"] and not task.explain_unreadable_lists():
        locations = world.items.locations + [item["device"] for item in params["disks"]]
        rotation_peers.require_known_paths(params["only"], locations, play.peers)
    if params["disks"] and not world.scope.renews:
        disk_enrolment.validate(host_steps.build_disk_job(world))
    return world


def _report_events(world: World) -> TaskResult:
    """Return the task's new events. A failure of the host is raised instead, so that the action can explain it."""
    events = [event for event in world.list_new_events() if not event.stops_host]
    result = {**_describe_changes(world), "_events": history.dump(events)}
    if failure := results.find_host_failure(world.history):
        raise HostFailed({**result, **failure.build_result()})
    if steps := remedies.list_steps(remedies.read(event.error) for event in events if event.error):
        result["remedies"] = steps
    return result


def _report_result(world: World) -> TaskResult:
    """Return the result of a task that no routine follows, or raise it as a failure."""
    events = world.history
    is_unfinished = any(move.step is Step.MEET or _is_renewal(events, move) for move in table.choose(events))
    if is_unfinished or (world.scope.renews and any(map(events.is_open, events.list_keys()))):
        cause = "the rotation needs tasks or services that only the role keyops.lifecycle.apply can run; run that"
        events.add([results.note_failure(Step.REPORT, Failure.of_error(OptionError(cause)))])
    values, failure = results.fold(events, world.scope)
    result = {**values, **_describe_changes(world)}
    if failure is None:
        return result
    failed = {**result, **replace(failure, remedies=values.get("remedies", ())).build_result()}
    raise HostFailed(failed) if events.is_stopped(HOST) else KeysFailed(failed)


def _is_renewal(events: History, move: Move) -> bool:
    return any(event.move.level for event in table.list_unserved(events, move.key))


def _describe_changes(world: World) -> TaskResult:
    """Return what the task has changed, and what the action needs for the fact ``keyops_age_recipients``."""
    events = world.list_new_events()
    recipients = {path: found for event in events for path, found in event.details.get("recipients", {}).items()}
    for path, found in recipients.items():
        world.host.show(escape_controls(f"{world.host.name}: the recipient of {path} is {found[0]}"))
    return {
        **world.history.read(HOST).get("further_values", {}),
        "changed": any(event.changed for event in events),
        "diff": [entry for event in events for entry in event.diff],
        "_recipients": recipients,
        "_examined": [row["key"] for row in results.merge_rows(events)["generated"]],
    }


def _report_unused_certificates(
    task: Task, declared: Sequence[Declaration], changes: Sequence[observed_keys.CertificateChange]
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


def _install(task: Task, declared: Sequence[Declaration]) -> TaskResult:
    """Install the certificates in the option ``certify``, and add them to the records of the keys in ``archive``."""
    params = task.params
    lists: module_items.ModuleLists = {module: [] for module in module_items.PASS_MODULES}
    lists["key_certificate"] = module_items.validate("key_certificate", params["certify"])
    lists["key_archive"] = module_items.validate("key_archive", params["archive"])
    settings: ArchiveSettings = rotation_items.read_given_settings(params, task.host)
    if lists["key_archive"]:
        settings = module_items.read_archive_settings(settings, declared)

    connection = BatchConnection(task.send, [], lambda: settings)
    pass_settings = PassSettings(settings, Placement())
    host = task.describe_host(connection)
    outcome = installation.install(Provisioning(host, connection, lists, pass_settings))
    if host.vault is not None and outcome.certified:
        split_addresses.report(host, lists["key_certificate"], ())
    if outcome.certified:  # only its certificate shows for whom a decryption key is
        cloned_keys.report(host, [], outcome, outcome.certified.installed)

    result = pass_results.build_result(outcome)
    result["diff"] = rotation_diffs.omit_successor_files(result.get("diff", ()))
    if result.get("failed"):
        raise KeysFailed(result) if outcome.certified else HostFailed(result)
    return result
