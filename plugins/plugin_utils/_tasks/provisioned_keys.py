# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of provisioned_keys: generate, archive and certify a host's keys in one pass.

1. Generate the missing keys, unless their items have mistakes or their certificates could not be obtained
   (first_certificates.py). The same call inspects archives, CSRs, certificates and services (host_pass.py).
2. Archive the nonsigning keys.
3. Write the CSRs. A nonsigning key gets its CSR only after it is archived.
4. Have the certificates issued, validate them, and install them.
5. Add the new certificates to the archive records.
6. Check and enrol the keys of the disks, which the first call has inspected (disk_keys.py).

Each step runs its module's own entry file, with all its checks. It plans from the latest inspection, and calls the host
only if there is something to apply: a host that has everything is called once, and a new host four times, or three
if step 3 can write its files in the call of step 4 (csr_drafts.py). A key that fails in one step takes no part in the
later ones, and the others continue (isolation.py).

In check mode the host still has the old files, so steps 2 and 4 are told which keys and CSRs would be new.

rotated_keys runs the same steps for successors.
"""

from __future__ import annotations

import datetime
import os
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import is_kem
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    OptionError,
    PolicyRefused,
    VaultForbidden,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OPTION_BY_MODULE
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as archive_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_certificate as certificate_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import (
    ErrorRow,
    RecoveryGroupOptions,
    TaskResult,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_services import UpdateReply
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import (
    HeldKey,
    ItemsByModule,
    Options,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.declared_cas import DeclaredCas
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import (
    AnyHostReply,
    HostFailed,
    add_warnings,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    destroyed_archives,
    layered_archives,
    location_notes,
    lost_keys,
    token_users,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates import due_dates
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.current_certificates import PredictedKey
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks import disk_results
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._disks.declared_disks import SharedCall
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._owners import (
    declared_owners,
    former_owners,
    owner_notes,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning import (
    ca_order,
    csr_drafts,
    first_certificates,
    isolation,
    item_mistakes,
    pass_results,
    split_addresses,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.host_pass import (
    DraftsNotWritten,
    HostPass,
    KeysHeld,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.isolation import (
    HOST_WIDE,
    ErrorClasses,
    IsolatedResult,
    PassResult,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning.pass_observations import PassObservations
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation import due_warnings
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._standing import managed_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import (
    csr,
    disk_keys,
    key_archive,
    key_certificate,
    private_key,
)

_Task = ControllerTask[Options]
#: In the first step these are mistakes in the inventory, which stop the task before anything has changed.
_MISTAKES: ErrorClasses = (*HOST_WIDE, OptionError, PolicyRefused)


def run(task: _Task, declared: Sequence[object] = (), cas: DeclaredCas | None = None) -> TaskResult:
    """Generate, archive and certify the task's keys, and return the combined result of the modules.

    ``declared`` is the option ``keys``, which has the owners. The keys of owners who have left are skipped. ``cas`` has
    the CAs that the inventory declares, which are certified first (ca_order.py).

    Raises:
        HostFailed: A step failed for a key or for all; the result includes everything that was done.
    """
    if not task.params["disks"]:
        return _run_for_keys(task, declared, cas)

    disk_keys.validate(task)
    shared_call = SharedCall(task.send, task.params["disks"])
    result = isolation.capture_failure(lambda: _run_for_keys(replace(task, send=shared_call), declared, cas))
    if "certified" in result:  # otherwise the host, the vault or the inventory has a problem
        no_keys: dict[str, Any] = {option: [] for option in KEYS_OPTION_BY_MODULE.values()}
        without_keys = partial(task.send, other_keys=[], **no_keys)
        disks = isolation.capture_failure(lambda: disk_keys.run(replace(task, send=without_keys), shared_call.volumes))
        result = disk_results.attach(result, disks)
    if result.get("failed"):
        raise HostFailed(result)
    return result


def _run_for_keys(task: _Task, declared: Sequence[object], cas: DeclaredCas | None) -> TaskResult:
    ahead = due_dates.read_ahead(task.params["ahead"], times.now())
    owned = declared_owners.read(task.host, declared, task.params["key_owner"])
    task = _skip_departed(task, owned)
    if task.params["archive"]:
        prepare_archiving(task)
    if task.expected is None:
        expected = {} if task.vault is None else location_notes.find_expected(task.vault, task.host)
        task = replace(task, expected=expected)

    host, outcome, unfinished = _provision(_await_new_cas(task, cas))
    result = pass_results.combine(outcome)
    if cas is not None:
        ca_order.assign_rounds(result, task.params["certify"], cas)
        unchecked_cas = ca_order.list_unchecked_cas(result, task.params["certify"], cas) if task.check_mode else []
        if unchecked_cas:
            result["unchecked_cas"] = unchecked_cas
    for path, recipients in result.get("archived", {}).get("recipients", {}).items():
        task.show(escape_controls(f"{task.host}: the recipient of {path} is {recipients[0]}"))
    if unfinished:
        result["staged"] = unfinished
    if "certified" in outcome.steps:
        services = host.take_inspection("key_services")
        will_change = result["changed"] or "waiting" in outcome.steps["certified"]
        result["services_outdated"] = bool(task.params["serve"]) and (
            will_change or not _are_services_current(services)
        )
        result["changed_keys"] = _list_changed_keys(result, task.check_mode)
        result = add_warnings(result, _warn_of_due_certificates(task, host, outcome, ahead))
        result = add_warnings(result, _record_managed_keys(task))
        result = add_warnings(result, _record_observations(task, host, outcome, services, owned))
        result = add_warnings(result, compare_addresses(task, [*task.params["generate"], *task.params["certify"]]))
        result = add_warnings(result, _record_owners(task, owned, outcome))

    if result.get("failed"):
        raise HostFailed(result)
    return result


def _await_new_cas(task: _Task, cas: DeclaredCas | None) -> _Task:
    """Return the task in which CSRs wait for the CAs that this run creates on the controller."""
    if cas is None:
        return task
    new_cas = ca_order.plan_new_cas(task.params["certify"], cas, task.playbook_dir)
    return replace(task, params={**task.params, "certify": new_cas.items}, ca_obstacles=new_cas.obstacles)


def _skip_departed(task: _Task, owned: Sequence[declared_owners.OwnedItem]) -> _Task:
    """Return the task without the keys of owners who have left, and warn of each."""
    departed = declared_owners.find_departed(task.vault, owned)
    for item, person in departed.items():
        task.warn(declared_owners.explain_departure(item, person))
    skipped = {item.location for item in departed}
    params: Any = dict(task.params)
    for option in KEYS_OPTION_BY_MODULE.values():
        params[option] = [item for item in params[option] if item["key"] not in skipped]
    return replace(task, params=params)


def _record_owners(task: _Task, owned: Sequence[declared_owners.OwnedItem], outcome: PassResult) -> list[str]:
    """Note the keys' owners, except in check mode, and return a warning for each key that passes to another person."""
    if task.vault is None or outcome.fatal:
        return []
    rows = outcome.steps["generated"].get("results", ())
    locations = {row["key_id"]: row["key"] for row in rows if row["key_id"]}
    changes = owner_notes.find_changes(task.vault, task.host, locations, declared_owners.list_certified_owners(owned))
    if not task.check_mode:
        owner_notes.add(task.vault, task.host, changes)
    warnings = []
    for ownership, former_owner in changes.items():
        warnings += former_owners.warn_of_new_owner(ownership, former_owner)
    return warnings


def prepare_archiving(task: ControllerTask[RecoveryGroupOptions]) -> None:
    """Check the vault and the recovery groups first, so that no key is generated that could not be archived."""
    if task.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    key_archive.record_absent_agents(task)
    key_archive.read_groups(task.params)


def _provision(task: _Task) -> tuple[HostPass, PassResult, list[str]]:
    """Run the steps for all keys that may proceed; also return the keys that remain staged."""
    items = list_items_by_module(task.params)
    host = start_pass(task, items)
    mistakes = item_mistakes.find(items, task.policy)
    if task.check_mode:  # key_certificate finds the issuers' mistakes
        outcome = run_steps(task, host, _MISTAKES)
        _check_new_keys(task, outcome, mistakes)
        return host, outcome, []

    locations = [item["key"] for item in items["private_key"]]
    expected = lost_keys.find_expected_keys(task.vault, task.host, locations, task.expected)
    candidates = first_certificates.list_candidates(items, expected.in_task)
    issuer_errors = first_certificates.find_issuer_errors(
        candidates, task.policy, task.playbook_dir, decrypt=False, ca_obstacles=task.ca_obstacles
    )
    issuer_errors.update(first_certificates.find_unsupported_keys(candidates, items))
    staged_paths = first_certificates.find_staged_paths(candidates, [item["key"] for item in items["key_archive"]])
    ordinary = [item for item in candidates if not rotation_files.is_successor_name(item["certificate"])]
    refusals = first_certificates.find_policy_refusals(ordinary, task.policy, task.playbook_dir)
    to_hold = {*issuer_errors, *refusals, *staged_paths}
    replaceable = {item["key"] for item in items["private_key"] if item["lost"] == "replace"}
    irreplaceable = set(expected.in_task) - replaceable  # a lost key is reported as lost
    mistaken = mistakes.keys() - irreplaceable
    host.next_request["new_keys"] = first_certificates.build_checks(items, candidates, to_hold, mistaken, irreplaceable)
    try:
        return host, run_steps(task, host, _MISTAKES), []
    except KeysHeld as interruption:
        for row in interruption.held:
            if row["key"] in refusals and not row["has_certificate"]:
                issuer_errors.setdefault(row["key"], refusals[row["key"]])
        host_errors = {row["key"]: row["error"] for row in interruption.held if row["error"]}
        errors = item_mistakes.merge(mistakes, item_mistakes.merge(host_errors, issuer_errors))
        return _provision_around(task, interruption.held, errors, staged_paths)


def _check_new_keys(task: _Task, outcome: PassResult, mistakes: Mapping[str, ErrorRow]) -> None:
    """In check mode, add a failure for each new key that a real run would refuse, and no step has reported."""
    if outcome.fatal:
        return
    new_keys = _list_new_keys(outcome.steps["generated"]).difference(outcome.errors)
    errors = _find_outdated_staged_keys(task, new_keys)
    errors.update({key: error for key, error in mistakes.items() if key in new_keys})
    if errors:
        outcome.add("checked", IsolatedResult({"changed": False, **isolation.build_failure(errors)}, errors))


def _find_outdated_staged_keys(task: _Task, new_keys: Collection[str]) -> dict[str, ErrorRow]:
    """Return an error for each new key that an earlier run has staged with other options."""
    items = list_items_by_module(task.params)
    candidates = [item for item in first_certificates.list_candidates(items, ()) if item["key"] in new_keys]
    staged_paths = first_certificates.find_staged_paths(candidates, [item["key"] for item in items["key_archive"]])
    if not staged_paths:
        return {}

    host = start_pass(task, first_certificates.stage_items(items, staged_paths))
    host.exclude_keys([item["key"] for item in items["private_key"]])  # that leaves the staged paths
    generated = _run_module(task, host, "private_key", private_key.run)
    return first_certificates.find_outdated_keys(generated.errors, staged_paths.values())


def _provision_around(
    task: _Task, held: Sequence[HeldKey], obstacles: Mapping[str, ErrorRow], staged_paths: Mapping[str, str]
) -> tuple[HostPass, PassResult, list[str]]:
    """Run the steps without the held keys that cannot be certified, and with the others staged."""
    errors: dict[str, ErrorRow] = {}
    to_stage = {}
    for row in held:
        key = row["key"]
        error = obstacles.get(key)
        if error:
            errors[key] = error
        elif key in staged_paths:
            to_stage[key] = staged_paths[key]

    host = start_pass(task, first_certificates.stage_items(list_items_by_module(task.params), to_stage))
    host.exclude_keys(errors)
    for staged_path in to_stage.values():  # its certificate is new, and its path is not the final one
        host.next_request["certificates"].pop(staged_path, None)
    rotation_dirs = {os.path.dirname(os.path.dirname(path)) for path in to_stage.values()}
    host.next_request["directories"] = sorted(rotation_dirs.union(map(os.path.dirname, to_stage)))
    outcome = run_steps(task, host, _MISTAKES)
    first_certificates.explain_moved_keys(outcome, to_stage.values())
    first_certificates.explain_outdated_keys(outcome, to_stage.values())
    if errors:
        outcome.add("checked", first_certificates.report_held_keys(errors))

    certified = _list_certified(outcome)
    final_paths = {staged_path: key for key, staged_path in to_stage.items() if staged_path in certified}
    if final_paths:
        published = isolation.capture_failure(lambda: host.publish(final_paths))
        outcome.add("published", IsolatedResult({"changed": True, **published}))
    first_certificates.report_final_paths(outcome.steps, to_stage)
    return host, outcome, [key for key, staged_path in to_stage.items() if staged_path not in final_paths]


def _list_certified(outcome: PassResult) -> set[str | None]:
    """Return the keys that have a valid certificate after the pass."""
    rows: list[certificate_protocol.Row] = outcome.steps.get("certified", {}).get("results", [])
    return {row["key"] for row in rows if not row["error"] and (row["changed"] or not row["problem"])}


def list_items_by_module(params: Mapping[str, Any]) -> ItemsByModule:
    """Return, by module name, the list of keys that the task's options give to that module."""
    return {module: params[option] for module, option in KEYS_OPTION_BY_MODULE.items()}


def start_pass(task: _Task, items: ItemsByModule) -> HostPass:
    """Return the batched calls for these keys. The first also fetches their certificates."""
    keys_to_archive = [item["key"] for item in items["key_archive"]]
    known = {} if task.vault is None else task.expected
    belonging = lost_keys.find_expected_keys(task.vault, task.host, keys_to_archive, known)
    declared = [*keys_to_archive, *task.reserved_locations]
    reserved = lost_keys.find_reserved(task.vault, task.host, declared, belonging.on_host)
    facts_request = archive_protocol.FactsRequest(belongs=sorted(belonging.in_task), reserved=reserved)
    host = HostPass(task.send, items, facts_request)
    host.next_request["certificates"] = _list_certificate_paths(items["private_key"])
    return host


def _list_certificate_paths(items: Sequence[Mapping[str, Any]]) -> dict[str, str]:
    """Return the certificate path of each item of private_key that is to exist and has one."""
    return {item["key"]: item["certificate"] for item in items if item["certificate"] and item["state"] == "present"}


def run_steps(task: _Task, host: HostPass, fatal_at_first: ErrorClasses = HOST_WIDE) -> PassResult:
    """Generate and archive keys, write CSRs and get certificates, until all keys are done or a failure is fatal.

    Args:
        fatal_at_first: The errors that are fatal in the first step.
    """
    outcome = PassResult()
    host.wants_drafts = not task.check_mode and csr_drafts.suit_issuers(host.items["key_certificate"])
    _run_steps_until_fatal(task, host, fatal_at_first, outcome)
    receipt_failure = isolation.capture_failure(host.finish)
    if receipt_failure:
        archived = {**outcome.steps["archived"], **receipt_failure, "changed": True}
        outcome.add("archived", IsolatedResult(archived, is_fatal=True))
    return outcome


def _run_steps_until_fatal(task: _Task, host: HostPass, fatal_at_first: ErrorClasses, outcome: PassResult) -> None:
    generate = partial(private_key.run, unarchivable=find_unarchivable(task, host.items))
    generated = _run_module(task, host, "private_key", generate, fatal=fatal_at_first)  # 1
    outcome.add("generated", generated)
    if outcome.fatal:
        return
    task = _update_expected(task, generated.result)
    task = _reserve_locations(task, host, generated.result)
    # key_archive still reports a lost key, and logs that.
    host.exclude_keys(generated.errors.keys() - generated.result.get("lost_keys", {}).keys())
    host.exclude_keys(generated.errors, ("csr", "key_certificate"))

    new_keys = _list_new_keys(generated.result) if task.check_mode else set()
    absent = {row["key"] for row in generated.result.get("results", ()) if row["state"] == "absent"}
    archived = _run_archive(task, host, new_keys, absent)  # 2
    outcome.add("archived", archived)
    if outcome.fatal:
        return
    task = _update_expected(task, archived.result)
    host.exclude_keys(archived.errors)

    if not _certify_drafts(task, host, outcome):  # 3, 4
        _request_and_certify(task, host, new_keys, outcome)
    rows: list[certificate_protocol.Row] = outcome.steps.get("certified", {}).get("results", [])
    newly_certified = {row["key"] for row in rows if row["changed"]}
    if host.is_write_deferred() or not any(item["key"] in newly_certified for item in host.items["key_archive"]):
        return
    marked_ids = _find_marked_for_destruction(task, archived.result, newly_certified) if task.check_mode else ()
    if marked_ids or not task.check_mode:
        again = _run_archive(task, host, new_keys, absent, marked_ids)  # 5
        outcome.add("archived", replace(again, result=pass_results.merge_archives(archived.result, again.result)))


def _request_and_certify(task: _Task, host: HostPass, new_keys: Collection[str], outcome: PassResult) -> None:
    """Write the CSRs, and then obtain and install the certificates."""
    requested = _run_module(task, host, "csr", csr.run, (host.take_inspection("csr"), host.stored))
    outcome.add("requested", requested)
    if outcome.fatal:
        return
    host.exclude_keys(requested.errors)

    predicted_keys = _predict_keys_of_csrs(host, requested.result, new_keys) if task.check_mode else {}
    outcome.add("certified", _run_certification(task, host, host.take_inspection("key_certificate"), predicted_keys))


def _certify_drafts(task: _Task, host: HostPass, outcome: PassResult) -> bool:
    """Obtain certificates for the host's drafts, and write them with the CSRs in one call.

    Return False if there are no usable drafts, or if they could not be written. ``_request_and_certify`` then meets the
    same problem, and reports it for the key that has it.
    """
    inspections = (host.get_inspection("csr"), host.get_inspection("key_certificate"))
    drafts = csr_drafts.select(*inspections, host.items["key_certificate"], host.stored_usages)
    if drafts is None:
        return False
    csr_task = _build_module_task(task, host, "csr", host.items["csr"])
    requested = isolation.capture_failure(lambda: csr.check_drafts(csr_task, drafts.written))
    if requested.get("failed"):
        return False

    host.take_inspection("key_certificate")
    host.queue_drafts(drafts.csrs)
    try:
        certified = _run_certification(task, host, drafts.inspection, {})
        failure = isolation.capture_failure(host.finish)  # without a certificate, there has been no call
    except DraftsNotWritten:
        return False
    finally:
        host.wants_drafts = False
    host.take_inspection("csr")
    if host.has_unwritten_drafts:  # the call itself has failed
        outcome.add("requested", IsolatedResult(failure or certified.result, is_fatal=True))
    else:
        outcome.add("requested", IsolatedResult(requested))
        outcome.add("certified", certified)
    return True


def _reserve_locations(task: _Task, host: HostPass, generated: TaskResult) -> _Task:
    """Return the task in which no archived key moves to a copy, even if the keys are later archived in parts."""
    found = {row["key"]: row["key_id"] for row in generated.get("results", ())}
    key_ids = {item["key"]: found.get(item["key"]) for item in host.items["key_archive"]}
    return replace(task, reserved_locations=[*task.reserved_locations, *lost_keys.list_reserved(key_ids)])


def find_unarchivable(task: _Task, items: ItemsByModule) -> dict[str, str]:
    """Return, by location, why a new ML-KEM key could not be archived to the task's recovery groups."""
    kem_keys = {item["key"] for item in items["private_key"] if is_kem(item["algorithm"] or "")}
    locations = [item["key"] for item in items["key_archive"] if item["key"] in kem_keys]
    if not locations:
        return {}
    groups, recipients, _warnings = key_archive.read_groups(task.params)
    refusal = layered_archives.find_refusal(groups, recipients.keys())
    return dict.fromkeys(locations, refusal["message"]) if refusal else {}


def _find_marked_for_destruction(
    task: _Task, archived: TaskResult, locations: Collection[str | None]
) -> Collection[str]:
    """Return the IDs of the keys at these locations whose destruction has begun: their new certificate is refused."""
    rows: list[archive_protocol.Row] = archived.get("results", [])
    key_ids = [row["key_id"] for row in rows if row["key"] in locations and row["key_id"]]
    return destroyed_archives.find_marked(task.vault, key_ids)


def _list_new_keys(generated: TaskResult) -> set[str]:
    """Return the locations at which a result of private_key has a new key."""
    return {row["key"] for row in generated.get("results", ()) if row["action"] in ("created", "replaced")}


def _predict_keys_of_csrs(host: HostPass, requested: TaskResult, new_keys: Collection[str]) -> dict[str, PredictedKey]:
    """Return, by the path of each CSR that a real run would write, its key."""
    # A CSR that only gets another mode or owner is returned in its row.
    rewritten = {row["key"]: row for row in requested.get("results", ()) if row["changed"] and not row["request"]}
    algorithms = {item["key"]: item["algorithm"] for item in host.items["private_key"]}
    keys = {}
    for item in host.items["csr"]:
        has_statement = bool(item.get("possession"))
        if item["key"] in new_keys:
            keys[item["path"]] = PredictedKey(algorithm=algorithms.get(item["key"]), has_statement=has_statement)
        elif item["key"] in rewritten:
            row = rewritten[item["key"]]
            keys[item["path"]] = PredictedKey(row["key_id"], row["algorithm"], row["usage"], has_statement)
    return keys


def _run_archive(
    task: _Task, host: HostPass, new_keys: Collection[str], absent: Collection[str], certified_ids: Collection[str] = ()
) -> IsolatedResult:
    """Run the module key_archive with the host's latest report on its keys."""
    entry = partial(key_archive.run, new_keys=new_keys, certified_ids=certified_ids, absent=absent)
    return _run_module(task, host, "key_archive", entry, (host.take_inspection("key_archive"),))


def _run_certification(
    task: _Task, host: HostPass, inspection: AnyHostReply | None, predicted_keys: Mapping[str, PredictedKey]
) -> IsolatedResult:
    """Run the module key_certificate. It isolates the keys itself, and a repetition would order certificates twice."""
    items = host.items["key_certificate"]
    if not items:
        return IsolatedResult({"changed": False, "skipped": True})

    module_task = _build_module_task(task, host, "key_certificate", items)
    result = isolation.capture_failure(
        lambda: key_certificate.run(module_task, inspection, predicted_keys, host.installed)
    )
    errors = {}
    rows: list[certificate_protocol.Row] = result.get("results", [])
    for row in rows:
        if row["error"]:
            errors[row["key"] or row["path"]] = row["error"]
    return IsolatedResult(result, errors, is_fatal=bool(result.get("failed")) and not errors)


def _run_module(
    task: _Task,
    host: HostPass,
    module: str,
    entry: Callable[..., TaskResult],
    known_facts: Sequence[object] = (),
    fatal: ErrorClasses = HOST_WIDE,
) -> IsolatedResult:
    """Run another module's entry file within this task, for all its keys that can proceed.

    Args:
        known_facts: Further arguments of ``entry`` about all these keys, which save it a call to the host.
    """
    all_items = host.items[module]
    if not all_items:
        return IsolatedResult({"changed": False, "skipped": True})

    def run_for(items: Sequence[isolation.Item]) -> TaskResult:
        facts = known_facts if len(items) == len(all_items) else ()
        return entry(_build_module_task(task, host, module, items), *facts)

    return isolation.run_isolated(all_items, run_for, fatal)


def _build_module_task(task: _Task, host: HostPass, module: str, items: Sequence[object]) -> ControllerTask[Any]:
    """Return the task that another module's entry file sees."""
    params: Any = {**task.params, "keys": list(items), "presume_requests": task.check_mode}
    selected = {item["key"] for item in params["keys"]}
    others = [location for location in filter(token_users.can_be_shared, host.locations) if location not in selected]
    return replace(task, params=params, send=host.bind(module, items), other_locations=others)


def _are_services_current(inspection: AnyHostReply | None) -> bool:
    """Return whether the host last reported that its services have loaded the current keys and certificates."""
    if inspection is None:
        return False
    relay: UpdateReply = inspection.relay
    return relay["current"]


def _list_changed_keys(result: TaskResult, check_mode: bool) -> list[str]:
    """Return the keys whose change key_services may not see on the host.

    These are the replaced keys, those whose store has another certificate now and, in check mode, those that would get
    a certificate.
    """
    keys = []
    for row in result["generated"].get("results", ()):
        holds_certificates = KeyLocation.parse(row["key"]).capabilities.holds_certificates
        if row["action"] == "replaced" or (row["action"] == "adjusted" and holds_certificates):
            keys.append(row["key"])
    if check_mode:
        keys += [row["key"] for row in result["certified"].get("results", ()) if row["changed"] and row["key"]]
    return keys


def _warn_of_due_certificates(task: _Task, host: HostPass, outcome: PassResult, ahead: datetime.timedelta) -> list[str]:
    """Return a warning for each certificate that is due, and that this run does not replace."""
    rows: list[certificate_protocol.Row] = outcome.steps["certified"].get("results", [])
    replaced = {row["key"] for row in rows if row["problem"]}
    kept = {key: text for key, text in host.certificates.items() if text and key not in replaced}
    revoked = set() if outcome.fatal else due_warnings.find_revoked(task.vault, kept)
    warnings = []
    for key, certificates in kept.items():
        reasons = due_warnings.describe_if_due(key, certificates, ahead, key in revoked)
        if reasons:
            warnings.append(f"{key} is due for renewal: {reasons}. Run the playbook rotate, and schedule it")
    return warnings


def _record_managed_keys(task: _Task) -> list[str]:
    """Note in the vault which keys have certificates on this host; return a warning if that is forbidden."""
    if task.vault is None or task.check_mode:
        return []
    certificate_paths = {}
    for key, path in _list_certificate_paths(task.params["generate"]).items():
        if not KeyLocation.parse(key).is_successor:  # a successor that the user's own tasks prepare
            certificate_paths[key] = path
    try:
        managed_keys.record(task.vault, task.host, certificate_paths)
    except VaultForbidden:
        return [
            "this credential may not note in the vault which keys are managed, so rotate cannot warn of those that the "
            "inventory lacks: run the playbook keyops.lifecycle.vault again, which gives it the right"
        ]
    return []


def _record_observations(
    task: _Task,
    host: HostPass,
    outcome: PassResult,
    services: AnyHostReply | None,
    owned: Sequence[declared_owners.OwnedItem],
) -> list[str]:
    """Record the keys' certificates for the status, and return warnings."""
    if task.vault is None or task.check_mode:
        return []
    service_rows = {row["key"]: row for row in services.results} if services else {}
    observations = PassObservations(task.params, outcome, host.certificates | host.installed, service_rows)
    return observations.record(task.vault, task.host, task.playbook_dir, owned)


def compare_addresses(task: ControllerTask[object], items: Iterable[Mapping[str, object]]) -> list[str]:
    """Return a warning for each of the host's email addresses for which another host has another decryption key."""
    if task.vault is None:
        return []
    context = split_addresses.Context(task.vault, task.host, task.hosts, task.inventory, task.check_mode)
    return split_addresses.warn(context, items)


def _update_expected(task: _Task, result: TaskResult) -> _Task:
    """Return the task with its cached list of the archived keys that should be on the host brought up to date.

    ``result`` is that of the module that has just run, which may have changed keys or reported some as missing.
    """
    if task.vault is None:
        return task
    expected = task.expected
    if result.get("changed") and not task.check_mode:
        expected = None  # read it from the vault again
    if "lost_keys" not in result:
        return replace(task, expected=expected)

    from_receipts = {location_notes.normalize(key): key_id for key, key_id in result["lost_keys"].items()}
    from_vault = lost_keys.find_expected_keys(task.vault, task.host, [], expected).on_host
    return replace(task, expected={**from_receipts, **from_vault})
