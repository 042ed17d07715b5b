# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of provisioned_keys: one pass that looks, plans and applies.

1. Generate the missing keys. The same call looks at archives, CSRs, certificates and services (host_pass.py).
2. Archive the nonsigning keys.
3. Write the CSRs; that of a nonsigning key only after its archive.
4. Have the certificates issued, validate them, and install them.
5. Add the new certificates to the archive records.

Each step is its module's own entry file, with all its checks. It plans from the latest look, and calls the host only if
there is something to apply: a host that has everything is called once, and a new host four times.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyLost, KeyopsError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OF
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostFailed
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import lost_keys, places
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._keys.host_pass import HostPass
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import (
    csr,
    key_archive,
    key_certificate,
    private_key,
)

_SKIPPED = {"changed": False, "skipped": True}


def run(task: ControllerTask) -> dict:
    """The whole process; returns the task's result.

    Raises:
        HostFailed: with what was done before. After a lost key or a refused certificate, the other keys are done first.
    """
    archived = [item["key"] for item in task.params["archive"]]
    if archived and task.vault is None:
        raise OptionError(
            "vault: is required, because there are keys to archive; for the embedded vault, set vault: {backend: "
            "sqlite, path: /path/to/vault.db} (keyops_vault in the roles)"
        )
    if archived:
        key_archive.record_absent_agents(task)
        key_archive.read_groups(task.params)  # no key is made that nobody could archive
    if task.expected is None:
        task = replace(task, expected={} if task.vault is None else places.find_expected(task.vault, task.host))
    belongs = sorted(lost_keys.find_belonging(task.vault, task.host, archived, task.expected).named)
    host = HostPass(task.send, {module: task.params[option] for module, option in KEYS_OF.items()}, belongs)
    done: dict[str, dict] = {}
    _run_steps(task, host, done)
    if undelivered := _catch(host.finish):
        done["archived"] = {**done["archived"], **undelivered, "changed": True}
    result = _combine(done)
    if "certified" in done:
        look = host.take_look("key_services")
        is_current = look is not None and look.relay["current"]
        will_change = result["changed"] or "waiting" in done["certified"]
        result["services_outdated"] = bool(task.params["serve"]) and (will_change or not is_current)
    if result.get("failed"):
        raise HostFailed(result)
    return result


def _run_steps(task: ControllerTask, host: HostPass, done: dict[str, dict]) -> None:
    """Add each module's result to ``done``."""
    done["generated"] = generated = _run_module(task, host, "private_key", private_key.run)  # 1
    if _is_fatal(generated):
        return
    task = _update_expected(task, generated)
    if "lost_keys" in generated:
        host.leave_out(generated["lost_keys"], ("csr", "key_certificate"))

    done["archived"] = archived = _archive(task, host)  # 2
    if _is_fatal(archived):
        return
    task = _update_expected(task, archived)
    if "lost_keys" in archived:
        host.leave_out(archived["lost_keys"], ("key_archive", "csr", "key_certificate"))

    done["requested"] = _run_module(task, host, "csr", csr.run, host.take_look("csr"), host.stored)  # 3
    if _is_fatal(done["requested"]):
        return

    seen = host.take_look("key_certificate")
    done["certified"] = certified = _run_module(task, host, "key_certificate", key_certificate.run, seen)  # 4
    installed = {row["key"] for row in certified.get("results", ()) if row["changed"]}
    if not task.check_mode and any(item["key"] in installed for item in host.items["key_archive"]):
        done["archived"] = _merge_archived(archived, _archive(task, host))  # 5


def _archive(task: ControllerTask, host: HostPass) -> dict:
    return _run_module(task, host, "key_archive", key_archive.run, host.take_look("key_archive"))


def _run_module(task: ControllerTask, host: HostPass, module: str, entry: Callable[..., dict], *known: object) -> dict:
    """The module's result, also if it fails; ``known`` is what its entry file need not ask the host."""
    if not host.items[module]:
        return _SKIPPED
    params = {**task.params, "keys": host.items[module], "presume_requests": task.check_mode}
    return _catch(lambda: entry(replace(task, params=params, send=host.bind(module)), *known))


def _catch(work: Callable[[], dict | None]) -> dict:
    try:
        return work() or {}
    except HostFailed as error:
        return {"changed": False, **error.result}
    except KeyopsError as error:
        return {"changed": False, "failed": True, "msg": str(error), "error_class": type(error).__name__}


def _is_fatal(result: Mapping) -> bool:
    return bool(result.get("failed")) and result.get("error_class") != KeyLost.__name__


def _update_expected(task: ControllerTask, result: Mapping) -> ControllerTask:
    """The task with the keys that belong on the host after this result, which may have changed the vault's note."""
    if task.vault is None:
        return task
    known = None if result["changed"] and not task.check_mode else task.expected
    if "lost_keys" not in result:
        return replace(task, expected=known)
    receipted = {places.normalize(key): key_id for key, key_id in result["lost_keys"].items()}
    return replace(task, expected={**receipted, **lost_keys.find_belonging(task.vault, task.host, [], known).expected})


def _merge_archived(first: dict, second: dict) -> dict:
    """One result of key_archive, whose rows name the latest revisions."""
    later = {row["key"]: row for row in second.get("results", ()) if row["changed"] or row["refusal"]}
    failure = {name: second[name] for name in ("failed", "msg", "error_class") if name in second}
    return {
        **first,
        **failure,
        "changed": first["changed"] or second["changed"],
        "results": [later.get(row["key"], row) for row in first["results"]],
        "diff": [*first.get("diff", ()), *second.get("diff", ())],
        "warnings": list(dict.fromkeys([*first.get("warnings", ()), *second.get("warnings", ())])),
    }


def _combine(done: Mapping[str, dict]) -> dict:
    """The task's result. Two modules report a lost key, and it is named once."""
    lists = {name: [item for part in done.values() for item in part.get(name) or ()] for name in ("diff", "warnings")}
    result: dict = {
        "changed": any(part["changed"] for part in done.values()),
        **{name: {member: value for member, value in part.items() if member != "diff"} for name, part in done.items()},
        **{name: items for name, items in lists.items() if items},
    }
    result.get("certified", {}).pop("msg", None)  # the task's own message repeats it
    failed = [part for part in done.values() if part.get("failed")]
    failures = [*filter(_is_fatal, failed), *[part for part in failed if not _is_fatal(part)][:1]]
    if not failures:
        return result
    error_class = {"error_class": failures[0]["error_class"]} if "error_class" in failures[0] else {}
    return {**result, "failed": True, "msg": ". ".join(str(part.get("msg")) for part in failures), **error_class}
