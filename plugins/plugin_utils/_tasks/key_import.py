# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's half of key_import (the host's half is module_utils/_tasks/key_import.py).

1. The host divides the listed files into groups that need no evidence from each other.
2. For one batch of groups at a time, the host reports the keys with their owners, and key_archive.py archives them.
3. The report is written. The task fails if a file or key could not be read, or an alarm was raised.

A killed run is repeated: what it has archived has receipts, and is not sealed again.
"""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ImportIncomplete, RecoveryGroupError
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import RecoveryGroup
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.host_reply import HostReply
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import import_report
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import key_archive

#: Files in one batch.
BATCH = key_archive.CHUNK


def run(task: ControllerTask) -> dict:
    """The whole process; returns the task's result."""
    recovery_groups, dummy, warnings = key_archive.read_groups(task.params)
    with import_report.opened(task.params["report"], task.check_mode) as report:
        task.show(f"{task.host}: reading the files in {task.params['path']}")
        with task.log.refusals_recorded("archive", []):
            plan = task.call("plan", None)  # 1
        warnings += plan.raw.get("warnings") or []
        total = sum(len(group["lines"]) for group in plan.relay["groups"])
        done = 0
        for groups in _make_batches(plan.relay["groups"]):  # 2
            rows, more = _import_batch(task, plan.relay["state"], groups, recovery_groups)
            report.add(rows)
            task.vault.release_memory()
            warnings = list(dict.fromkeys([*warnings, *more]))
            done += sum(len(group["lines"]) for group in groups)
            task.show(f"{task.host}: {done} of {total} files")
        report.add({"file": name, "line": None, "error": None} for name in plan.relay["unlisted"])
        result = report.finish(total)  # 3
    result["warnings"] = [*warnings, *report.list_warnings()]
    failure = report.explain_failure()
    return {**result, "failed": True, "msg": failure, "error_class": ImportIncomplete.__name__} if failure else result


def _make_batches(groups: list[dict]) -> Iterator[list[dict]]:
    batch: list[dict] = []
    size = 0
    for group in groups:
        if batch and size + len(group["lines"]) > BATCH:
            yield batch
            batch = []
            size = 0
        batch.append(group)
        size += len(group["lines"])
    yield batch


def _import_batch(
    task: ControllerTask, state: str, groups: list[dict], recovery_groups: tuple[RecoveryGroup, ...]
) -> tuple[list[dict], list[str]]:
    """The host's rows, those of keys with their items of key_archive's results; and warnings."""
    facts = task.call("facts", {"state": state, "groups": groups})
    rows = [_exclude_agents_key(row, recovery_groups) for row in facts.results]
    keys = [{**row, "place": None} for row in rows if "key_id" in row and not row["error"]]
    if not keys:
        return rows, list(facts.raw.get("warnings") or [])

    def call(step: str, relay: dict, predicting: bool = False, keys: list[dict] = keys) -> HostReply:
        if step == "facts":
            return replace(facts, results=keys)
        if step in ("seal", "prove"):
            lines = {key["line"] for key in keys}
            needed = [group for group in groups if lines.intersection(group["lines"])]
            relay = {**relay, "state": state, "groups": needed, "lines": sorted(lines)}
        return task.send(step, relay)

    params = {**task.params, "keys": keys, "key_owner": "", "on_refusal": "skip"}
    owners = {key["key_id"]: key["owner"] for key in keys}
    result = key_archive.run(replace(task, params=params, send=call), owners=owners)
    items = iter(result["results"])
    return [{**row, **next(items)} if "key_id" in row and not row["error"] else row for row in rows], result["warnings"]


def _exclude_agents_key(row: dict, recovery_groups: tuple[RecoveryGroup, ...]) -> dict:
    """An agent's own key would fail the whole batch."""
    try:
        key_archive.check_not_an_agents([row] if "key_id" in row else [], recovery_groups)
    except RecoveryGroupError as error:
        message = "it is a recovery agent's own key, which is never archived to their group; remove file and row"
        return {**row, "error": {"class": type(error).__name__, "message": message}}
    return row
