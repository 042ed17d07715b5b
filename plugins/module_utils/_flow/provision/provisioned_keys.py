# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Provisioning in one pass: several calls of private_key, key_archive and csr in one process, one after the other.

Each works as it does in a process of its own. The first that fails is the last.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OF


def run(task: HostTask) -> FlowResult:
    """Make the calls of the relay.

    Relay in: ``{"calls": [{"module", "step", "relay", "predict"}]}``; ``predict`` calls the module in check mode.
    Relay out: ``{"replies": [...]}``, in the same order: what each module returned, its relay included.
    """
    replies: list[dict] = []
    for call in task.relay["calls"]:
        replies.append(_carry_out(task, call))
        if replies[-1].get("failed"):
            break
    changed = any(reply["changed"] for reply, call in zip(replies, task.relay["calls"]) if not call["predict"])
    return FlowResult(changed, [], relay={"replies": replies})


def _carry_out(task: HostTask, call: dict) -> dict:
    module = call["module"]
    own = {name: value for name, value in task.params.items() if name not in KEYS_OF.values()}
    part = replace(
        task,
        params={**own, "keys": task.params[KEYS_OF[module]]},
        check_mode=task.check_mode or call["predict"],
        step=call["step"],
        relay=call["relay"],
    )
    try:
        result = _flow_of(module)(part)
    except KeyopsError as error:
        return {"failed": True, "changed": False, "msg": str(error), "error_class": type(error).__name__}
    shown = {"diff": result.diff} if result.diff else {}
    noted = {"warnings": result.warnings} if result.warnings else {}
    returned = {"changed": result.changed, "results": result.results, "relay": result.relay}
    return {**result.extra, **shown, **noted, **returned}


def _flow_of(module: str) -> Any:
    # Not at the top: a host that has no keys to archive or to certify loads nothing of it.
    if module == "private_key":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.generate import private_key

        return private_key.run
    if module == "key_archive":
        from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.archive import key_archive

        return key_archive.run
    from ansible_collections.keyops.lifecycle.plugins.module_utils._flow.certify import csr

    return csr.run
