# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of rotated_keys: run steps of several modules in one process, unless another run has intervened.

Each call holds the rotation lock, and first compares the files of its keys with what the run's last call has left. If
they differ, another run has overtaken this one, and nothing is done. A run's first call only inspects, and needs no
lock: its fingerprints are taken first, so the next call notices any change during the inspection.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import Any

from .._base import receipt_files
from .._base.fs import presence, safe_files
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.locations.location import KeyLocation
from .._lifecycle.rotation import rotation_lock
from .._protocol import rotated_keys as protocol
from .._protocol.batch import BatchStep
from .._protocol.key_certificate import WriteRow
from .._protocol.passphrases import CHANGE_PASSPHRASES
from .._protocol.presence import CHECK_PRESENCE
from . import provisioned_keys

_Task = HostTask[protocol.Options]


def run(task: _Task) -> AnyFlowResult:
    """Run a batch, check the files of undeclared keys, change passphrases, or run a step of disk_keys."""
    if task.step == protocol.BATCH.name:
        return _run_batch(task)
    if task.step == CHECK_PRESENCE.name:
        paths = task.read_relay(CHECK_PRESENCE)
        return FlowResult(False, [], relay=presence.check(paths))
    if task.step == CHANGE_PASSPHRASES.name:
        return provisioned_keys.change_passphrases(task)
    return provisioned_keys.run_disk_step(task)


def _run_batch(task: _Task) -> FlowResult[protocol.Reply, None]:
    """Run the batch that the controller has sent, and return the replies."""
    request = task.read_relay(protocol.BATCH)
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    watched = request["watched"]
    is_first_call = not any(key["fingerprint"] for key in watched)
    volumes = provisioned_keys.inspect_disks(task.params["disks"])
    reply = protocol.Reply(overtaken=[], fingerprints={}, replies=[], inspections=[], volumes=volumes)

    with rotation_lock.hold(state_dir, task.check_mode or is_first_call):
        reply["fingerprints"] = _compute_fingerprints(watched, state_dir)
        for key in watched:
            if key["fingerprint"] not in (None, reply["fingerprints"][key["key"]]):
                reply["overtaken"].append(key["key"])
        if reply["overtaken"]:
            return FlowResult(False, [], relay=reply)

        changed = provisioned_keys.run_steps(task, request, reply, _load_flow)
        if not is_first_call:
            reply["fingerprints"] = _compute_fingerprints(watched, state_dir)
    return FlowResult(changed, [], relay=reply)


def _compute_fingerprints(watched: Sequence[protocol.WatchedKey], state_dir: str) -> dict[str, str]:
    return {key["key"]: rotation_lock.compute_fingerprint(key, state_dir) for key in watched}


def _load_flow(step: BatchStep) -> provisioned_keys.Flow:
    """Import and return the function that runs a module's step."""
    module = step["module"]
    # Imported here, so that a call loads only the flows of its steps.
    if module == "key_rotation":
        from . import key_rotation

        return key_rotation.run
    if module == "key_export_info":
        from . import key_export_info

        return key_export_info.run
    if module == "rotated_keys":
        flows: dict[str | None, provisioned_keys.Flow] = {
            protocol.INSTALL_SUPPLIED.name: _install_supplied,
            protocol.REMOVE_SUPPLIED.name: _remove_supplied,
        }
        return flows.get(step["step"], _read_certificates)
    return provisioned_keys.load_flow(step)


def _read_certificates(task: HostTask[Any]) -> FlowResult[dict[str, str], None]:
    """Return the certificates of the keys that still exist. A key outside a file counts while it has a certificate."""
    existing = {}
    for key, certificate in task.read_relay(protocol.CERTIFICATES).items():
        if os.path.lexists(KeyLocation.parse(key).file or certificate):
            existing[key] = certificate
    return FlowResult(False, [], relay=provisioned_keys.read_certificates(existing, {}))


def _install_supplied(task: HostTask[Any]) -> FlowResult[None, WriteRow]:
    """Install the certificate that the operator has supplied for one key. Its file stays, in case of a rollback."""
    from .._lifecycle.rotation import rotation_certificates
    from . import key_certificate

    (item,) = task.params["keys"]
    request = task.read_relay(protocol.INSTALL_SUPPLIED)
    supplied = rotation_certificates.read_supplied(item, request["key_id"], request["digest"])
    rotation_certificates.report_dropped_names(item)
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
