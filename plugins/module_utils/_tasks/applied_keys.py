# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of applied_keys: run steps of several modules in one process.

Each step works exactly as it does in its own module. The batch stops at the first step that fails. It does not start if
a new key must not be generated (new_keys.py), or if another run has intervened.

A call that watches keys holds the rotation lock, and first compares their files with what the run's last call has left.
If they differ, another run has overtaken this one. A run's first call only inspects, and needs no lock: its
fingerprints are taken first, so the next call notices any change during the inspection. Before that, it completes
any certificate that a killed run was writing in place (in_place.py).
"""

from __future__ import annotations

import contextlib
import os
from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from typing import Any, cast

from .._base import messages, receipt_files, remedies
from .._base.errors import KeyopsError
from .._base.fs import presence, safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._lifecycle.certification import in_place
from .._lifecycle.rotation import new_keys, rotation_lock
from .._protocol import applied_keys as protocol
from .._protocol.batch import BatchRequest, BatchStep, StepReply
from .._protocol.csr import KeyItem as CsrItem
from .._protocol.csr import PossessionOption
from .._protocol.disk_keys import DiskItem, Volume
from .._protocol.key_archive import RECEIPT
from .._protocol.key_certificate import WriteRow
from .._protocol.passphrases import CHANGE_PASSPHRASES
from .._protocol.presence import CHECK_PRESENCE
from .._protocol.private_key import KeyItem

_Task = HostTask[protocol.Options]
_Flow = Callable[[HostTask[Any]], AnyFlowResult]


def run(task: _Task) -> AnyFlowResult:
    """Run a batch, check the files of undeclared keys, change passphrases, or run a step of disk_keys."""
    if task.step == protocol.BATCH.name:
        return _run_batch(task)
    if task.step == CHECK_PRESENCE.name:
        paths = task.read_relay(CHECK_PRESENCE)
        return FlowResult(False, [], relay=presence.check(paths))
    if task.step == CHANGE_PASSPHRASES.name:
        return _change_passphrases(task)
    return _run_disk_step(task)


def _change_passphrases(task: HostTask[Any]) -> AnyFlowResult:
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


def _run_disk_step(task: HostTask[Any]) -> AnyFlowResult:
    """Run a step of disk_keys."""
    # Imported here, because few calls change a disk.
    from . import disk_keys

    return disk_keys.run(task)


def _inspect_disks(items: Sequence[DiskItem]) -> list[Volume]:
    """Return the header of each disk."""
    if not items:
        return []
    # Imported here, because many hosts have no disks.
    from .._pki.disks import headers

    return [headers.report(item["device"]) for item in items]


def _run_batch(task: _Task) -> FlowResult[protocol.Reply, None]:
    """Run the batch that the controller has sent, and return the replies."""
    request = task.read_relay(protocol.BATCH)
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    watched = request["watched"]
    is_first_call = not any(key["fingerprint"] for key in watched)
    volumes = _inspect_disks(task.params["disks"])
    reply = protocol.Reply(overtaken=[], fingerprints={}, replies=[], inspections=[], volumes=volumes)

    with rotation_lock.hold(state_dir, task.check_mode or is_first_call):
        if is_first_call and not task.check_mode:
            in_place.repair_all(state_dir)
        reply["fingerprints"] = _compute_fingerprints(watched, state_dir)
        for key in watched:
            if key["fingerprint"] not in (None, reply["fingerprints"][key["key"]]):
                reply["overtaken"].append(key["key"])
        if reply["overtaken"] or not _prepare(request, reply, state_dir):
            return FlowResult(False, [], relay=reply)

        changed = _run_steps(task, request, reply)
        if changed or not is_first_call:  # a key that the run has just generated has no fingerprint yet
            reply["fingerprints"] = _compute_fingerprints(watched, state_dir)
    return FlowResult(changed or bool(request.get("publish")), [], relay=reply)


def _prepare(request: protocol.Request, reply: protocol.Reply, state_dir: str) -> bool:
    """Do what the request asks for before its steps, and return whether they may run."""
    items: dict[str, list[Any]] = defaultdict(list)
    for step in (*request["inspections"], *request["steps"]):
        items[step["module"]] = step["options"]["keys"]
    held = new_keys.find_held(request.get("new_keys", []), items, state_dir, _check_possession)
    if held:
        reply["held"] = held
        return False

    passphrases = {item["key"]: item["passphrase"] for item in items["private_key"]}
    reply["certificates"] = _read_certificates(request.get("certificates", {}), passphrases)
    new_keys.create_directories(request.get("directories", []))
    new_keys.publish(request.get("publish", {}))
    return True


def _run_steps(task: _Task, request: protocol.Request, reply: protocol.Reply) -> bool:
    """Run a batch's steps until one fails, and then its inspections. Return whether the host was changed."""
    changed = False
    with _predict_passphrases(request):
        for step in request["steps"]:
            step_reply = _run_step(task, step)
            reply["replies"].append(step_reply)
            if step_reply.get("failed"):
                break
            if step_reply["changed"] and not step["predict"]:
                changed = True
        reply["inspections"] = [_run_step(task, step) for step in request["inspections"]]
    return changed


def _check_possession(item: CsrItem, options: PossessionOption, key: KeyItem) -> None:
    # Not at the top: most keys sign their own CSRs.
    from .._lifecycle.certification import planned_csrs
    from .._stores.files.signing import FileKeys

    planned_csrs.check_possession(item, options, key, FileKeys())


def _read_certificates(paths: Mapping[str, str], passphrases: Mapping[str, str | None]) -> dict[str, str]:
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


def _run_step(task: _Task, step: BatchStep) -> StepReply:
    """Run one step of another module with its options added to the task's, and return its result or failure."""
    # changed_keys is for key_services.
    params = {**task.params, "changed_keys": [], **step["options"]}
    module_task = HostTask(params, task.check_mode or step["predict"], step["step"], step["relay"])
    flow = _load_flow(step)
    with messages.hold() as held:  # the controller may discard an inspection
        reply = _run_flow(flow, module_task)
    if held:
        reply["messages"] = [message.dump() for message in held]
    return reply


def _run_flow(flow: _Flow, task: HostTask[Any]) -> StepReply:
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


def _compute_fingerprints(watched: Sequence[protocol.WatchedKey], state_dir: str) -> dict[str, str]:
    return {key["key"]: rotation_lock.compute_fingerprint(key, state_dir) for key in watched}


def _load_flow(step: BatchStep) -> _Flow:
    """Import and return the function that runs a module's step."""
    module = step["module"]
    # Imported here, so that a call loads only the flows of its steps.
    if module == "key_rotation":
        from . import key_rotation

        return key_rotation.run
    if module == "key_export_info":
        from . import key_export_info

        return key_export_info.run
    if module == "applied_keys":
        flows: dict[str | None, _Flow] = {
            protocol.INSTALL_SUPPLIED.name: _install_supplied,
            protocol.REMOVE_SUPPLIED.name: _remove_supplied,
            protocol.NOTE_ORDERS.name: _note_orders,
        }
        return flows.get(step["step"], _read_other_certificates)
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


def _read_other_certificates(task: HostTask[Any]) -> FlowResult[dict[str, str], None]:
    """Return the certificates of the keys that still exist. A key outside a file counts while it has a certificate."""
    existing = {}
    for key, certificate in task.read_relay(protocol.CERTIFICATES).items():
        if os.path.lexists(KeyLocation.parse(key).file or certificate):
            existing[key] = certificate
    return FlowResult(False, [], relay=_read_certificates(existing, {}))


def _note_orders(task: HostTask[Any]) -> FlowResult[None, None]:
    """Store the notes of the orders of installed certificates. No key or certificate changes."""
    from .._lifecycle.certification import installed_certificates, order_notes

    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    notes = task.read_relay(protocol.NOTE_ORDERS)
    installed_certificates.store([order_notes.build_file(state_dir, digest, note) for digest, note in notes.items()])
    return FlowResult(False, [])


def _install_supplied(task: HostTask[Any]) -> FlowResult[None, WriteRow]:
    """Install the certificate that the operator has supplied for one key. Its file stays, in case of a rollback."""
    from .._lifecycle.rotation import rotation_certificates
    from . import key_certificate

    (item,) = task.params["keys"]
    request = task.read_relay(protocol.INSTALL_SUPPLIED)
    supplied = rotation_certificates.read_supplied(item, request["key_id"], request["digest"])
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    row = key_certificate.install(item, supplied.text, request["now"], state_dir)
    return FlowResult(not row["error"], [row])


def _remove_supplied(task: HostTask[Any]) -> FlowResult[None, None]:
    """Remove the file of one key's supplied certificate, unless it has changed since it was found installed."""
    from .._lifecycle.rotation import rotation_certificates

    (item,) = task.params["keys"]
    request = task.read_relay(protocol.REMOVE_SUPPLIED)
    rotation_certificates.read_supplied(item, request["key_id"], request["digest"])
    safe_files.remove(rotation_certificates.get_successor_path(item))
    return FlowResult(True, [])
