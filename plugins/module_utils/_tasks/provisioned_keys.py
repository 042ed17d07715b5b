# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of provisioned_keys: run steps of several modules in one process.

Each step works exactly as it does in its own module. The batch stops at the first step that fails.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyopsError
from ansible_collections.keyops.lifecycle.plugins.module_utils._host_task import AnyFlowResult, FlowResult, HostTask
from ansible_collections.keyops.lifecycle.plugins.module_utils._options import KEYS_OPTION_BY_MODULE
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.provisioned_keys import (
    BATCH,
    BatchReply,
    ModuleReply,
    ModuleStep,
    Options,
)


def run(task: HostTask[Options]) -> FlowResult[BatchReply, None]:
    """Run the batch of module calls that the controller has sent, until one fails, and return their replies."""
    replies = []
    changed = False
    for step in task.read_relay(BATCH)["steps"]:
        reply = _run_step(task, step)
        replies.append(reply)
        if reply.get("failed"):
            break
        if reply["changed"] and not step["predict"]:
            changed = True
    return FlowResult(changed, [], relay=BatchReply(replies=replies))


def _run_step(task: HostTask[Options], step: ModuleStep) -> ModuleReply:
    """Run one call of another module in this process, and return its result or failure."""
    module = step["module"]
    params = dict(task.params)
    params["keys"] = params[KEYS_OPTION_BY_MODULE[module]]
    # key_services has these options, too.
    params["changed_keys"] = []
    params["notified"] = []
    module_task = HostTask(params, task.check_mode or step["predict"], step["step"], step["relay"])
    try:
        result = _load_flow(module)(module_task)
    except KeyopsError as error:
        return ModuleReply(failed=True, changed=False, msg=str(error), error_class=type(error).__name__)

    reply = cast(ModuleReply, dict(result.extra))
    if result.diff:
        reply["diff"] = result.diff
    if result.warnings:
        reply["warnings"] = result.warnings
    reply["changed"] = result.changed
    reply["results"] = result.results
    reply["relay"] = result.relay
    return reply


def _load_flow(module: str) -> Callable[[HostTask[Any]], AnyFlowResult]:
    """Import and return the named module's ``run`` function."""
    # Imported here, so that a call loads only the flows of its steps.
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
