# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of provisioned_keys: generate, archive and certify a host's keys in one pass.

1. Generate the missing keys. The same call inspects archives, CSRs, certificates and services (host_pass.py).
2. Archive the nonsigning keys.
3. Write the CSRs. A nonsigning key gets its CSR only after it is archived.
4. Have the certificates issued, validate them, and install them.
5. Add the new certificates to the archive records.

Each step runs its module's own entry file, with all its checks. It plans from the latest inspection, and calls the host
only if there is something to apply: a host that has everything is called once, and a new host four times.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyLost, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OPTION_BY_MODULE
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_archive as archive_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol import key_certificate as certificate_protocol
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_services import UpdateReply
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import ItemsByModule, Options
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import location_notes, lost_keys
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys.host_pass import HostPass
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import (
    csr,
    key_archive,
    key_certificate,
    private_key,
)

_SKIPPED: TaskResult = {"changed": False, "skipped": True}


def run(task: ControllerTask[Options]) -> TaskResult:
    """Generate, archive and certify the task's keys, and return the combined result of the modules.

    Raises:
        HostFailed: A step failed; the result includes the earlier steps. After a lost key or a refused certificate,
            the other keys are finished first.
    """
    keys_to_archive = [item["key"] for item in task.params["archive"]]
    if keys_to_archive:
        _prepare_archiving(task)
    if task.expected is None:
        expected = {} if task.vault is None else location_notes.find_expected(task.vault, task.host)
        task = replace(task, expected=expected)
    belonging = lost_keys.find_expected_keys(task.vault, task.host, keys_to_archive, task.expected)
    host = HostPass(task.send, _list_items_by_module(task.params), sorted(belonging.in_task))

    step_results: dict[str, TaskResult] = {}
    _run_steps(task, host, step_results)
    receipt_failure = _capture_failure(host.finish)
    if receipt_failure:
        step_results["archived"] = {**step_results["archived"], **receipt_failure, "changed": True}

    result = _combine_results(step_results)
    if "certified" in step_results:
        will_change = result["changed"] or "waiting" in step_results["certified"]
        result["services_outdated"] = bool(task.params["serve"]) and (will_change or not _are_services_current(host))
    if result.get("failed"):
        raise HostFailed(result)
    return result


def _prepare_archiving(task: ControllerTask[Options]) -> None:
    """Check the vault and the recovery groups first, so that no key is generated that could not be archived."""
    if task.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    key_archive.record_absent_agents(task)
    key_archive.read_groups(task.params)


def _list_items_by_module(params: Mapping[str, Any]) -> ItemsByModule:
    """Return, by module name, the list of keys that the task's options give to that module."""
    return {module: params[option] for module, option in KEYS_OPTION_BY_MODULE.items()}


def _are_services_current(host: HostPass) -> bool:
    """Return whether the host last reported that its services have loaded the current keys and certificates."""
    inspection = host.take_inspection("key_services")
    if inspection is None:
        return False
    relay: UpdateReply = inspection.relay
    return relay["current"]


def _run_steps(task: ControllerTask[Options], host: HostPass, step_results: dict[str, TaskResult]) -> None:
    """Generate and archive keys, write CSRs and get certificates, until a step fails fatally.

    Each step's result is added to ``step_results``.
    """
    generated = _run_module(task, host, "private_key", private_key.run)  # 1
    step_results["generated"] = generated
    if _is_fatal(generated):
        return
    task = _update_expected(task, generated)
    if "lost_keys" in generated:
        host.exclude_keys(generated["lost_keys"], ("csr", "key_certificate"))

    archived = _run_archive(task, host)  # 2
    step_results["archived"] = archived
    if _is_fatal(archived):
        return
    task = _update_expected(task, archived)
    if "lost_keys" in archived:
        host.exclude_keys(archived["lost_keys"], ("key_archive", "csr", "key_certificate"))

    requested = _run_module(task, host, "csr", csr.run, host.take_inspection("csr"), host.stored)  # 3
    step_results["requested"] = requested
    if _is_fatal(requested):
        return

    inspection = host.take_inspection("key_certificate")
    certified = _run_module(task, host, "key_certificate", key_certificate.run, inspection)  # 4
    step_results["certified"] = certified

    certificate_rows: list[certificate_protocol.Row] = certified.get("results", [])
    newly_certified = {row["key"] for row in certificate_rows if row["changed"]}
    if not task.check_mode and any(item["key"] in newly_certified for item in host.items["key_archive"]):
        step_results["archived"] = _merge_archive_results(archived, _run_archive(task, host))  # 5


def _run_archive(task: ControllerTask[Options], host: HostPass) -> TaskResult:
    """Run the module key_archive with the host's latest report on its keys, and return its result."""
    return _run_module(task, host, "key_archive", key_archive.run, host.take_inspection("key_archive"))


def _run_module(
    task: ControllerTask[Options], host: HostPass, module: str, entry: Callable[..., TaskResult], *known_facts: object
) -> TaskResult:
    """Run another module's controller-side function ``entry`` within this task; return its result, even if it fails.

    Args:
        host: The connection to the host, with the keys that each module must process.
        known_facts: Further arguments of ``entry``, which save it a call to the host.
    """
    if not host.items[module]:
        return _SKIPPED
    params: Any = {**task.params, "keys": host.items[module], "presume_requests": task.check_mode}
    module_task = replace(task, params=params, send=host.bind(module))
    return _capture_failure(lambda: entry(module_task, *known_facts))


def _capture_failure(work: Callable[[], TaskResult | None]) -> TaskResult:
    """Return the function's result, or a failed result for its error."""
    try:
        return work() or {}
    except HostFailed as error:
        return {"changed": False, **error.result}
    except KeyopsError as error:
        return {"changed": False, "failed": True, "msg": str(error), "error_class": type(error).__name__}


def _is_fatal(result: TaskResult) -> bool:
    """Return whether a module's result is a failure that must stop the whole task.

    The exception is an archived key that is missing from the host (KeyLost): the other keys are still processed.
    """
    return bool(result.get("failed")) and result.get("error_class") != KeyLost.__name__


def _update_expected(task: ControllerTask[Options], result: TaskResult) -> ControllerTask[Options]:
    """Return the task with its cached list of the archived keys that should be on the host brought up to date.

    ``result`` is that of the module that has just run, which may have changed keys or reported some as missing.
    """
    if task.vault is None:
        return task
    expected = task.expected
    if result["changed"] and not task.check_mode:
        expected = None  # read it from the vault again
    if "lost_keys" not in result:
        return replace(task, expected=expected)

    from_receipts = {location_notes.normalize(key): key_id for key, key_id in result["lost_keys"].items()}
    from_vault = lost_keys.find_expected_keys(task.vault, task.host, [], expected).on_host
    return replace(task, expected={**from_receipts, **from_vault})


def _merge_archive_results(first: TaskResult, second: TaskResult) -> TaskResult:
    """Combine two results of the module key_archive into one that names each key's latest archive record."""
    first_rows: list[archive_protocol.Row] = first["results"]
    second_rows: list[archive_protocol.Row] = second.get("results", [])
    updated_rows = {row["key"]: row for row in second_rows if row["changed"] or row["refusal"]}
    warnings = [*first.get("warnings", ()), *second.get("warnings", ())]

    merged = dict(first)
    for name in ("failed", "msg", "error_class"):
        if name in second:
            merged[name] = second[name]
    merged["changed"] = first["changed"] or second["changed"]
    merged["results"] = [updated_rows.get(row["key"], row) for row in first_rows]
    merged["diff"] = [*first.get("diff", ()), *second.get("diff", ())]
    merged["warnings"] = list(dict.fromkeys(warnings))
    return merged


def _combine_results(step_results: Mapping[str, TaskResult]) -> TaskResult:
    """Return the task's result: each step's result under its name, with all diffs, warnings and failures."""
    result: TaskResult = {"changed": any(step["changed"] for step in step_results.values())}
    for name, step in step_results.items():
        result[name] = dict(step)
        result[name].pop("diff", None)
        for member in ("diff", "warnings"):
            if step.get(member):
                result.setdefault(member, []).extend(step[member])
    if "certified" in result:
        result["certified"].pop("msg", None)  # the task's own message repeats it

    failures = _select_failures(step_results)
    if failures:
        result["failed"] = True
        result["msg"] = ". ".join(str(failure.get("msg")) for failure in failures)
        if "error_class" in failures[0]:
            result["error_class"] = failures[0]["error_class"]
    return result


def _select_failures(step_results: Mapping[str, TaskResult]) -> list[TaskResult]:
    """Return the failed module results to report: all that stop the task, and then the first that reports missing keys.

    Only the first is needed, because two modules report the same archived keys as missing from the host.
    """
    fatal = []
    lost_key_reports = []
    for step in step_results.values():
        if _is_fatal(step):
            fatal.append(step)
        elif step.get("failed"):
            lost_key_reports.append(step)
    return fatal + lost_key_reports[:1]
