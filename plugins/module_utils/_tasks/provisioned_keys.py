# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of provisioned_keys: run steps of several modules in one process.

Each step works exactly as it does in its own module. The batch stops at the first step that fails. It does not
start if a new key must not be generated (new_keys.py).
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from .._base import messages, remedies
from .._base.errors import KeyopsError
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.option_specs import KEYS_OPTION_BY_MODULE
from .._lifecycle.rotation import new_keys
from .._protocol.batch import BatchReply, BatchRequest, BatchStep, StepReply
from .._protocol.csr import KeyItem as CsrItem
from .._protocol.csr import PossessionOption
from .._protocol.disk_keys import DiskItem, Volume
from .._protocol.key_archive import RECEIPT
from .._protocol.passphrases import CHANGE_PASSPHRASES
from .._protocol.private_key import KeyItem
from .._protocol.provisioned_keys import BATCH, Options, Reply

Flow = Callable[[HostTask[Any]], AnyFlowResult]


def run(task: HostTask[Options]) -> AnyFlowResult:
    """Run a batch, change passphrases, or run a step of disk_keys."""
    if task.step == BATCH.name:
        return _run_batch(task)
    if task.step == CHANGE_PASSPHRASES.name:
        return change_passphrases(task)
    return run_disk_step(task)


def change_passphrases(task: HostTask[Any]) -> AnyFlowResult:
    """Re-encrypt the files of the keys that have ``old_passphrase``."""
    # Imported here, because few items have that option.
    from .._stores.files import passphrases

    return passphrases.run(task)


def _predict_passphrases(request: BatchRequest) -> contextlib.AbstractContextManager[None]:
    """Return a context in which check mode reads key files with the passphrases that a real run has given them."""
    if not request.get("predicted_passphrases"):
        return contextlib.nullcontext()
    # Imported here, because few items have old_passphrase.
    from .._stores.files import passphrases

    return passphrases.predict(request["predicted_passphrases"])


def run_disk_step(task: HostTask[Any]) -> AnyFlowResult:
    """Run a step of disk_keys."""
    # Imported here, because few calls change a disk.
    from . import disk_keys

    return disk_keys.run(task)


def inspect_disks(items: Sequence[DiskItem]) -> list[Volume]:
    """Return the header of each disk."""
    if not items:
        return []
    # Imported here, because many hosts have no disks.
    from .._pki.disks import headers

    return [headers.report(item["device"]) for item in items]


def _run_batch(task: HostTask[Options]) -> FlowResult[Reply, None]:
    """Run the batch of steps that the controller has sent, until one fails, and return their replies."""
    request = task.read_relay(BATCH)
    batch_reply = Reply(replies=[], inspections=[], volumes=inspect_disks(task.params["disks"]))
    held = new_keys.find_held(request.get("new_keys", []), task.params, _check_possession)
    if held:
        batch_reply["held"] = held
        return FlowResult(False, [], relay=batch_reply)

    passphrases = {item["key"]: item["passphrase"] for item in task.params["generate"]}
    batch_reply["certificates"] = read_certificates(request.get("certificates", {}), passphrases)
    new_keys.create_directories(request.get("directories", []))
    new_keys.publish(request.get("publish", {}))

    params: Mapping[str, Any] = task.params
    for step in (*request["steps"], *request["inspections"]):
        step["options"]["keys"] = params[KEYS_OPTION_BY_MODULE[step["module"]]]
    changed = run_steps(task, request, batch_reply, load_flow)
    return FlowResult(changed or bool(request.get("publish")), [], relay=batch_reply)


def run_steps(task: HostTask[Any], request: BatchRequest, reply: BatchReply, load: Callable[[BatchStep], Flow]) -> bool:
    """Run a batch's steps until one fails, and then its inspections. Return whether the host was changed.

    Args:
        reply: Receives their replies.
        load: Returns the function that runs a step.
    """
    changed = False
    with _predict_passphrases(request):
        for step in request["steps"]:
            step_reply = run_step(task, step, load(step))
            reply["replies"].append(step_reply)
            if step_reply.get("failed"):
                break
            if step_reply["changed"] and not step["predict"]:
                changed = True
        reply["inspections"] = [run_step(task, step, load(step)) for step in request["inspections"]]
    return changed


def _check_possession(item: CsrItem, options: PossessionOption, key: KeyItem) -> None:
    # Not at the top: most keys sign their own CSRs.
    from .._lifecycle.certification import planned_csrs
    from .._stores.files.signing import FileKeys

    planned_csrs.check_possession(item, options, key, FileKeys())


def read_certificates(paths: Mapping[str, str], passphrases: Mapping[str, str | None]) -> dict[str, str]:
    """Return, by key reference, the certificates in each key's file as PEM; empty for a file that has none."""
    if not paths:
        return {}
    # Not at the top: many keys name no certificate.
    from .._lifecycle.certification import certificate_files

    texts = {}
    for key, path in paths.items():
        try:
            file = certificate_files.read(path, passphrases.get(key))
        except KeyopsError:  # the dates are only for a warning, and the step that needs the file reports the cause
            file = None
        texts[key] = replace(file, parts=tuple(file.certificates)).text if file else ""
    return texts


def run_step(task: HostTask[Any], step: BatchStep, flow: Flow) -> StepReply:
    """Run one step of another module with its options added to the task's, and return its result or failure."""
    # changed_keys is for key_services.
    params = {**task.params, "changed_keys": [], **step["options"]}
    module_task = HostTask(params, task.check_mode or step["predict"], step["step"], step["relay"])
    with messages.hold() as held:  # the controller may discard an inspection
        reply = _run_flow(flow, module_task)
    if held:
        reply["messages"] = [message.dump() for message in held]
    return reply


def _run_flow(flow: Flow, task: HostTask[Any]) -> StepReply:
    try:
        result = flow(task)
    except KeyopsError as error:
        steps = remedies.list_steps([error.remedy])
        return StepReply(failed=True, changed=False, msg=str(error), error_class=type(error).__name__, remedies=steps)

    reply = cast(StepReply, dict(result.extra))
    if result.diff:
        reply["diff"] = result.diff
    reply["changed"] = result.changed
    reply["results"] = result.results
    reply["relay"] = result.relay
    return reply


def load_flow(step: BatchStep) -> Flow:
    """Import and return the function that runs a module's step."""
    module = step["module"]
    # Imported here, so that a call loads only the flows of its steps.
    if module == "private_key":
        from . import private_key

        return private_key.run
    if module == "key_archive" and step["step"] == RECEIPT.name:
        from .._lifecycle.archiving import new_receipts

        return new_receipts.store_receipts
    if module == "key_archive":
        from . import key_archive

        return key_archive.run
    if module == "csr":
        from . import csr

        return csr.run
    if module == "key_certificate":
        from . import key_certificate

        return key_certificate.run
    from .._lifecycle.rotation import service_updates

    return service_updates.run
