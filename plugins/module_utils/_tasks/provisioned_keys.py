# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Several steps of the single modules in one process. Each works as it does alone; the first that fails is the last."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OF


def run(task: HostTask) -> FlowResult:
    """Run the steps of the relay.

    Relay in: ``{"steps": [{"module", "step", "relay", "predict"}]}``; ``predict`` runs a step in check mode.
    Relay out: ``{"replies": [...]}``, in the same order: what each module returned, its relay included.
    """
    replies: list[dict] = []
    for step in task.relay["steps"]:
        replies.append(_run_step(task, step))
        if replies[-1].get("failed"):
            break
    changed = any(reply["changed"] for reply, step in zip(replies, task.relay["steps"]) if not step["predict"])
    return FlowResult(changed, [], relay={"replies": replies})


def _run_step(task: HostTask, step: dict) -> dict:
    module = step["module"]
    params = {**task.params, "keys": task.params[KEYS_OF[module]], "changed_keys": [], "notified": []}
    part = replace(
        task, params=params, check_mode=task.check_mode or step["predict"], step=step["step"], relay=step["relay"]
    )
    try:
        result = _load_flow(module)(part)
    except KeyopsError as error:
        return {"failed": True, "changed": False, "msg": str(error), "error_class": type(error).__name__}
    shown = {"diff": result.diff} if result.diff else {}
    noted = {"warnings": result.warnings} if result.warnings else {}
    returned = {"changed": result.changed, "results": result.results, "relay": result.relay}
    return {**result.extra, **shown, **noted, **returned}


def _load_flow(module: str) -> Callable[[HostTask], FlowResult]:
    # Not at the top: a call loads only the flows of its steps.
    if module == "private_key":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import private_key

        return private_key.run
    if module == "key_archive":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_archive

        return key_archive.run
    if module == "csr":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import csr

        return csr.run
    if module == "key_certificate":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_certificate

        return key_certificate.run
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tasks import key_services

    return key_services.run
