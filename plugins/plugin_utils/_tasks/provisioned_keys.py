# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of provisioned_keys: generate, archive and certify a host's keys, and enrol its disks.

1. Skip the keys of owners who have left.
   Check that keys can be archived. Change the passphrases of the items with ``old_passphrase``.
2. Run one pass for the keys (provisioning/provisioning_pass.py), without the missing ones whose items have mistakes or
   whose certificates could not be obtained (first_pass.py). Then archive the matches of the patterns.
3. Record what the status needs, describe the items, and warn of certificates that are due and of cloned keys.
4. Check and enrol the keys of the disks, which the first call has inspected (_lifecycle/operations/disk_enrolment.py).
"""

from __future__ import annotations

import datetime
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from ...module_utils._base import messages
from ...module_utils._base.algorithms import NONSIGNING
from ...module_utils._base.errors import OptionError, PolicyRefused, Refusal, SharingRefused
from ...module_utils._base.formats import times
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.messages import Message
from ...module_utils._base.option_specs import KEYS_OPTION_BY_MODULE
from ...module_utils._base.playbook_names import PROVISION, ROTATE
from ...module_utils._base.remedies import Remedy
from ...module_utils._protocol import disk_keys, key_archive
from ...module_utils._protocol.common import ErrorRow, TaskResult
from ...module_utils._protocol.provisioned_keys import ApplyOptions, Options
from .._ansible.controller_task import ControllerTask
from .._ansible.declared_cas import DeclaredCas
from .._ansible.failures import Failure
from .._ansible.host_reply import HostFailed, KeysFailed
from .._ansible.item_origins import Origin
from .._ansible.managed_host import Placement
from .._ansible.outcomes import ErrorClasses, Outcome
from .._certificates import absent_cas, due_dates, new_ca_keys
from .._custody.archive.archive_results import Archived
from .._custody.archive.sealer import Sealer
from .._custody.disks import disk_results
from .._custody.owners import declared_owners, former_owners
from .._items import refused_items
from .._items.declarations import Declaration
from .._lifecycle.declaration import described_items, unarchivable_keys
from .._lifecycle.operations import archiving, disk_enrolment, passphrase_changes, replaced_hosts
from .._lifecycle.operations.isolation import HOST_WIDE
from .._lifecycle.provisioning import ca_order, cloned_keys, first_pass, pass_results, split_addresses
from .._lifecycle.provisioning.first_pass import Provisioned, Provisioning
from .._lifecycle.provisioning.pass_observations import PassObservations
from .._lifecycle.provisioning.pass_results import PassOutcome, ProvisionedValues
from .._lifecycle.provisioning.provisioning_connection import ProvisioningConnection
from .._lifecycle.provisioning.provisioning_pass import PassSettings
from .._lifecycle.rotation import due_warnings
from .._state.ledger import location_notes
from .._state.ledger.entries import managed_keys
from .._state.vault.contract import Vault

_Task = ControllerTask[Options, Vault | None]
#: In the first step these are mistakes in the inventory, which stop the task before anything has changed.
_MISTAKES: ErrorClasses = (*HOST_WIDE, OptionError, PolicyRefused)
_KEY_LISTS = tuple(KEYS_OPTION_BY_MODULE.values())


def run(
    task: _Task,
    declared: Sequence[Declaration] = (),
    cas: DeclaredCas | None = None,
    read_origin: Callable[[], Origin] | None = None,
    root_error: ErrorRow | None = None,
) -> TaskResult:
    """Generate, archive and certify the task's keys, and return the combined result of the operations.

    ``declared`` is the option ``keys``, which has the owners. The keys of owners who have left are skipped. ``cas`` has
    the CAs that the inventory declares, which are certified first (ca_order.py). The items are described in the vault
    only with ``read_origin``. With ``root_error``, no key with ``ca_file`` or ``crl_file`` is generated.

    Raises:
        KeysFailed: A step failed for some keys.
        HostFailed: A step failed for all; the result includes everything that was done.
    """
    limits = task.params["_apply"]
    if limits is not None:
        task = _leave_to_rotation(task, limits)
    offline = _list_offline_cas(task)
    if offline:
        task = _without_keys(task, offline)
        if len(offline) == len(declared) and not task.params["disks"]:
            return {"changed": False, "results": []}  # the host may be switched off

    connection = ProvisioningConnection(task.send, task.params["disks"])
    host = task.describe_host(connection)
    disks = disk_enrolment.DiskEnrolment(
        host, task.params["disks"], task.params, task.expected, task.read_disk_credential
    )
    if disks.items:
        disk_enrolment.validate(disks)

    outcome, result = _run_for_keys(task, connection, declared, cas, root_error)
    is_complete = outcome.certified is not None  # otherwise the host, the vault or the inventory has a problem
    if is_complete and declared and read_origin:
        _describe_items(task, declared, outcome, read_origin)
    if disks.items and is_complete:
        enrolled = Outcome[disk_keys.Row].attempt(lambda: disk_enrolment.enrol(disks, connection.volumes))  # 4
        result = disk_results.attach(result, enrolled)
    if result.get("failed"):
        raise KeysFailed(result) if is_complete else HostFailed(result)
    return result


def _run_for_keys(
    task: _Task,
    connection: ProvisioningConnection,
    declared: Sequence[Declaration],
    cas: DeclaredCas | None,
    root_error: ErrorRow | None,
) -> tuple[PassOutcome, TaskResult]:
    ahead = due_dates.read_ahead(task.params["ahead"], times.now())
    owned = declared_owners.read(task.host, declared, task.params["key_owner"])
    task = _skip_departed(task, owned)  # 1
    host = task.describe_host(connection)
    patterns = [item for item in task.params["archive"] if item.get("match") is not None]
    if task.params["archive"]:
        archiving.require_usable(host, task.params)
    task = _without_keys(task, [item["key"] for item in patterns])
    task, provisioned = _provision(task, connection, declared, owned, cas, root_error)  # 2
    outcome = provisioned.outcome
    if patterns and not outcome.fatal:
        _archive_matches(task, connection, patterns, outcome)
    if not task.check_mode:
        new_ca_keys.remember(outcome.generated.rows)
    if cas is not None:
        ca_order.assign_rounds(outcome.waiting, task.params["certify"], cas)

    result = pass_results.build_result(outcome)
    values = ProvisionedValues()
    changes = outcome.archived.has_only_new_certificates if outcome.archived else {}
    if declared and any(changes.values()):
        values["_only_new_certificates"] = [key for key, is_only in changes.items() if is_only]
    if cas is not None and task.check_mode:
        unchecked_cas = ca_order.list_unchecked_cas(outcome.certificate_rows, task.params["certify"], cas)
        if unchecked_cas:
            values["unchecked_cas"] = unchecked_cas
    if outcome.archived and outcome.archived.recipients:
        for path, recipients in outcome.archived.recipients.items():
            task.show(escape_controls(f"{task.host}: the recipient of {path} is {recipients[0]}"))
    if provisioned.staged:
        values["staged"] = list(provisioned.staged)
    if outcome.certified is None:
        return outcome, {**result, **values}

    will_change = result["changed"] or bool(outcome.waiting)
    are_services_current = provisioned.services is not None and provisioned.services.relay["current"]
    values["services_outdated"] = bool(task.params["serve"]) and (will_change or not are_services_current)
    if any(item.has_trust_files for item in declared):
        values["has_trust_files"] = True
    values["changed_keys"] = _list_changed_keys(outcome, task.check_mode)

    certificates = {**connection.certificates, **outcome.certified.installed}
    _warn_of_due_certificates(task, connection.certificates, outcome, ahead)  # 3
    _record_managed_keys(task)
    _record_observations(task, provisioned, certificates, owned)
    compare_addresses(task, [*task.params["generate"], *task.params["certify"]], declared)
    cloned_keys.report(build_clone_context(task), task.params["generate"], outcome, certificates)
    _record_owners(task, owned, outcome)
    return outcome, {**result, **values}


def _provision(
    task: _Task,
    connection: ProvisioningConnection,
    declared: Sequence[Declaration],
    owned: Sequence[declared_owners.OwnedItem],
    cas: DeclaredCas | None,
    root_error: ErrorRow | None,
) -> tuple[_Task, Provisioned]:
    """Change passphrases, and run the pass. Also return the task without the keys whose change has failed.

    The pass could not open such a key, or ``regenerate`` would replace it.
    """
    keys = {item["key"] for item in task.params["generate"]}
    passphrases = passphrase_changes.change(task.describe_host(connection), connection, declared, keys)
    task = _without_keys(task, list(passphrases.errors))
    unarchivable = _find_unarchivable(task, declared)
    job = _build_job(task, connection, declared, cas, unarchivable, owned)
    if root_error:
        job = replace(job, mistakes={item.key: root_error for item in declared if item.has_trust_files})
    provisioned = first_pass.provision(job)
    for row in provisioned.outcome.generated.rows:
        if row["key"] in unarchivable and row["key_id"]:
            report = unarchivable_keys.report_existing if declared else unarchivable_keys.report_unlisted
            report(row["key"])
    provisioned.outcome.further.append(passphrases.outcome)
    provisioned.outcome.new_passphrases = passphrases.keys
    if errors := {**_find_refused(task, declared), **passphrases.errors}:
        provisioned.outcome.fail_keys(errors, Failure.of_keys(errors))
    return task, provisioned


def _find_unarchivable(task: _Task, declared: Sequence[Declaration]) -> dict[str, Refusal]:
    """Return, by location, the refusal to generate each key that needs an archive, and that the task cannot archive."""
    if not declared:  # the task has a list for each step
        listed = {item["key"] for item in task.params["archive"]}
        return {
            item["key"]: unarchivable_keys.explain_unlisted(item["key"])
            for item in task.params["generate"]
            if item["usage"] in NONSIGNING and item["state"] == "present"
            if item["archive"] != "never" and item["key"] not in listed
        }
    if task.params["recovery_groups"]:
        return {}
    keys = {item["key"] for item in task.params["generate"]}
    unarchivable = [item.key for item in declared if item.key in keys and item.is_archived]
    return {key: unarchivable_keys.explain_not_generated(key) for key in unarchivable}


def _find_refused(task: _Task, declared: Sequence[Declaration]) -> dict[str, ErrorRow]:
    """Return the errors of the items that the task's lists lack, except those that the role apply has left out."""
    limits = task.params["_apply"]
    left_out = limits["left_out"] if limits else ()
    return refused_items.find(item for item in declared if item.key not in left_out)


def _build_job(
    task: _Task,
    connection: ProvisioningConnection,
    declared: Sequence[Declaration],
    cas: DeclaredCas | None,
    unarchivable: Mapping[str, Refusal],
    owned: Sequence[declared_owners.OwnedItem],
) -> Provisioning:
    """Return the input of the pass, in which CSRs wait for the CAs that this run creates on the controller."""
    host = task.describe_host(connection)
    expected = task.expected
    if expected is None:
        expected = {} if task.vault is None else location_notes.find_expected(task.vault, task.host)

    params: Mapping[str, Any] = task.params
    items = {module: params[option] for module, option in KEYS_OPTION_BY_MODULE.items()}
    ca_obstacles = {}
    if cas is not None:
        new_cas = ca_order.plan_new_cas(task.params["certify"], cas, task.playbook_dir)
        items["key_certificate"] = new_cas.items
        ca_obstacles = new_cas.obstacles
    limits = task.params["_apply"]
    rotating = limits["permissions_only"] if limits else ()  # the rotation replaces or refuses another person's key
    may_declare = None if cas is None else cas.may_declare_key
    settings = PassSettings(
        task.params,
        Placement(expected),
        ca_obstacles,
        _MISTAKES,
        may_declare,
        adopts_keys=True,
        unarchivable=unarchivable,
        owned=[item for item in owned if item.location not in rotating],
        clones=build_clone_context(task),
        refusals=_refuse_second_keys(task, declared, expected),
    )
    return Provisioning(host, connection, items, settings)


def _refuse_second_keys(
    task: _Task, declared: Sequence[Declaration], expected: Mapping[str, str]
) -> dict[str, SharingRefused]:
    """Return, by location, why a missing key must be another host's instead of a new one."""
    if task.vault is None:
        return {}
    keys = {item["key"] for item in task.params["generate"] if item["state"] == "present"}
    items = [item for item in declared if item.key in keys]
    archived = [item for item in items if item.is_archived and not item.options.get("shared_hsm")]
    return {
        **replaced_hosts.find_refusals(task.describe_host(), archived, task.params["key_owner"], expected),
        **split_addresses.find_refusals(_build_address_context(task, task.vault), items),
    }


def _archive_matches(
    task: _Task, connection: ProvisioningConnection, patterns: Sequence[key_archive.KeyItem], outcome: PassOutcome
) -> None:
    """Archive the keys that patterns match, and add that to the outcome of the pass."""
    placement = Placement(reserved_locations=[item["key"] for item in task.params["archive"]])
    job = archiving.Archiving(
        task.describe_host(connection),
        [],
        task.params,
        placement,
        Sealer(connection),
        patterns=patterns,
        reports_takeovers=True,
    )

    def archive() -> Archived:
        try:
            return archiving.archive(job)
        finally:
            connection.send_queued()  # the receipts

    matched = Archived.attempt(archive)
    earlier = outcome.archived or Archived()
    failure = Failure.join([part.failure for part in (earlier, matched) if part.failure])
    outcome.archived = replace(earlier.merge(matched), failure=failure)
    outcome.errors.update({row["key"]: row["refusal"] for row in matched.rows if row["refusal"] and matched.failure})


def _skip_departed(task: _Task, owned: Sequence[declared_owners.OwnedItem]) -> _Task:
    """Return the task without the keys of owners who have left, and warn of each."""
    departed = declared_owners.find_departed(task.vault, owned)
    for item, person in departed.items():
        messages.report(declared_owners.explain_departure(item, person))
    return _without_keys(task, [item.location for item in departed])


def _list_offline_cas(task: _Task) -> list[str]:
    """Return and report the keys of the offline CAs that are in use. They may be absent, so none is generated."""
    keys = []
    for item in task.params["generate"]:
        if item["usage"] != "certificate_signing" or item["state"] != "present":
            continue
        key = item["key"]
        copies = [absent_cas.read_copy(task.vault, host, key) for host in (task.host, "localhost")]
        # Only then is the inventory searched.
        may_be_offline = item["lost"] == "replace" or any(copy and copy.is_offline for copy in copies)
        if may_be_offline and task.is_offline(task.host, key):
            keys.append(key)
            remedy = f"To change it, run {PROVISION.name} without offline in its issuers"
            task.show(escape_controls(f"{task.host}: {key} is skipped, because its CA is offline. {remedy}."))
    return keys


def _leave_to_rotation(task: _Task, limits: ApplyOptions) -> _Task:
    task = _without_keys(task, limits["left_out"])
    task = _without_keys(task, limits["permissions_only"], ("request", "certify", "serve"))
    disks = [item for item in task.params["disks"] if item["device"] not in limits["left_out"]]
    params: Options = {**task.params, "disks": disks}
    return replace(task, params=params)


def _without_keys(task: _Task, locations: Sequence[str], options: Iterable[str] = _KEY_LISTS) -> _Task:
    skipped = set(locations)
    params: Any = dict(task.params)
    for option in options:
        params[option] = [item for item in params[option] if item["key"] not in skipped]
    return replace(task, params=params)


def _record_owners(task: _Task, owned: Sequence[declared_owners.OwnedItem], outcome: PassOutcome) -> None:
    """Note the keys' owners, except in check mode."""
    if task.vault is None or task.check_mode or outcome.fatal:
        return
    locations = {row["key_id"]: row["key"] for row in outcome.generated.rows if row["key_id"]}
    former_owners.note_owners(task.vault, task.host, locations, owned)


def _list_changed_keys(outcome: PassOutcome, check_mode: bool) -> list[str]:
    """Return the keys whose change key_services may not see on the host.

    These are the replaced keys, those whose store has another certificate now and, in check mode, those that would get
    a certificate.
    """
    keys = []
    for row in outcome.generated.rows:
        holds_certificates = KeyLocation.parse(row["key"]).capabilities.holds_certificates
        if row["action"] == "replaced" or (row["action"] == "adjusted" and holds_certificates):
            keys.append(row["key"])
    if check_mode:
        keys += [row["key"] for row in outcome.certificate_rows if row["changed"] and row["key"]]
    return keys


def _warn_of_due_certificates(
    task: _Task, certificates: Mapping[str, str], outcome: PassOutcome, ahead: datetime.timedelta
) -> None:
    """Warn of each certificate that is due, and that this run does not replace."""
    if task.params["_apply"] is not None:  # its rotation renews them
        return
    replaced = {row["key"] for row in outcome.certificate_rows if row["problem"]}
    kept = {key: text for key, text in certificates.items() if text and key not in replaced}
    revoked = {} if outcome.fatal else due_warnings.find_revoked(task.vault, kept)
    for key, text in kept.items():
        reasons = due_warnings.describe_if_due(key, text, ahead, revoked.get(key))
        if reasons:
            remedy = Remedy(f"Run {ROTATE.playbook}, and schedule it")
            messages.report(Message("renewal-is-due", f"{key} is due for renewal: {reasons}", remedy, place=key))


def _describe_items(
    task: _Task, declared: Sequence[Declaration], outcome: PassOutcome, read_origin: Callable[[], Origin]
) -> None:
    encrypted_files = {row["key"]: row["encrypted"] for row in outcome.generated.rows}
    findings = replace(described_items.Findings.of(declared), encrypted_files=encrypted_files)
    described_items.record(task.describe_host(), findings, read_origin())


def _record_managed_keys(task: _Task) -> None:
    """Note in the vault which keys have certificates on this host."""
    if task.vault is None or task.check_mode:
        return
    certificate_paths = {}
    for key, path in first_pass.list_certificate_paths(task.params["generate"]).items():
        if not KeyLocation.parse(key).is_successor:  # a successor that the user's own tasks prepare
            certificate_paths[key] = path
    managed_keys.record(task.vault, task.host, certificate_paths)


def _record_observations(
    task: _Task,
    provisioned: Provisioned,
    certificates: Mapping[str, str],
    owned: Sequence[declared_owners.OwnedItem],
) -> None:
    """Record the keys' certificates for the status."""
    services = provisioned.services
    service_rows = {row["key"]: row for row in services.results} if services else {}
    observations = PassObservations(task.params, provisioned.outcome, certificates, service_rows)
    observations.record(task.describe_host(), owned)


def build_clone_context(task: ControllerTask[object, Vault | None]) -> cloned_keys.Context:
    """Return what the search for cloned keys needs of a task."""
    return cloned_keys.Context(
        task.vault, task.host, task.hosts, task.inventory, task.list_key_locations, task.read_shared_keys
    )


def compare_addresses(
    task: ControllerTask[object, Vault | None], items: Iterable[Mapping[str, object]], declared: Sequence[Declaration]
) -> None:
    """Report each of the host's email addresses for which another host has another decryption key."""
    if task.vault is not None:
        split_addresses.report(_build_address_context(task, task.vault), items, declared)


def _build_address_context(task: ControllerTask[object, Vault | None], vault: Vault) -> split_addresses.Context:
    return split_addresses.Context(vault, task.host, task.hosts, task.inventory, task.check_mode)
