# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The host side of disk_keys, in the steps that the controller requests.

- ``disk_inspect``: Report the headers.
- ``disk_generate``: Check everything that could stop the later steps, and generate the keys.
- ``disk_seal``: Seal them to the recovery groups, and answer the possession challenges.
- ``disk_enrol``: Store the receipts. Delete each one-time key, add the slot, and test it.
- ``disk_remove``: Remove the slots of earlier keys (keyslots.py has the conditions).

A volume's error is part of the reply, and does not stop the other volumes.
"""

from __future__ import annotations

from collections.abc import Callable

from .._base import fips, receipt_files
from .._base.errors import KeyopsError, OptionError
from .._base.formats import canonical, times
from .._base.fs import file_locks
from .._base.host_task import AnyFlowResult, FlowResult, HostTask
from .._base.model import Receipt
from .._custody.sealing import shares_split
from .._custody.sealing.groups import parse_groups
from .._lifecycle.archiving import key_sealing
from .._pki.disks import disk_key, headers, keyslots, relayed_keys
from .._pki.keys import file as key_file
from .._pki.keys import identity
from .._protocol import disk_keys as protocol
from .._protocol.disk_keys import Change, DiskItem, Outcome
from .._protocol.key_archive import SealReply

_Task = HostTask[protocol.Options]
_Work = Callable[[_Task, DiskItem, Change], Outcome]
#: In seconds.
_LOCK_TIMEOUT = 900.0


def run(task: _Task) -> AnyFlowResult:
    """Run the step that the controller has requested."""
    if task.step == protocol.INSPECT.name:
        return FlowResult(False, [], relay=[headers.report(item["device"]) for item in task.params["disks"]])
    if task.step == protocol.SEAL.name:
        return FlowResult(False, [], relay=_seal(task))

    steps = {protocol.GENERATE.name: _generate, protocol.ENROL.name: _enrol, protocol.REMOVE.name: _remove}
    if task.step not in steps:
        raise OptionError("step: this module is called by its action plugin only")
    if task.check_mode:
        return _change_volumes(task, steps[task.step])
    with file_locks.hold(_get_state_dir(task), ["disks"], _LOCK_TIMEOUT, _explain_timeout, prefix="disks-"):
        return _change_volumes(task, steps[task.step])


def _get_state_dir(task: _Task) -> str:
    return receipt_files.choose_state_dir(task.params["state_dir"])


def _explain_timeout(_subject: str, _holder: str) -> KeyopsError:
    return keyslots.explain_concurrent_change()


def _change_volumes(task: _Task, work: _Work) -> FlowResult[list[Outcome], None]:
    request = task.read_relay(protocol.ENROL)
    receipt_files.write_receipts(_get_state_dir(task), [Receipt(**receipt) for receipt in request["receipts"]])
    outcomes = []
    for item, change in zip(task.params["disks"], request["changes"]):
        try:
            outcomes.append(work(task, item, change))
        except KeyopsError as error:
            outcomes.append(Outcome(error=error.build_row()))
    return FlowResult(any(outcome.get("volume") for outcome in outcomes), [], relay=outcomes)


def _generate(task: _Task, item: DiskItem, change: Change) -> Outcome:
    volume = keyslots.require_volume(item["device"], change["uuid"])
    keyslots.require_room(volume)
    if any(group["threshold"] > 1 for group in task.params["recovery_groups"] or ()):
        shares_split.require_library(f"The key of {item['device']}")
    keyslots.require_removable(item, volume, change["obsolete"])
    if task.check_mode:
        return Outcome()
    # The controller's mode counts too, because it challenges the key.
    is_fips = fips.is_enabled() or task.read_relay(protocol.GENERATE)["is_controller_fips"]
    algorithm = disk_key.P256 if is_fips else disk_key.X25519
    return Outcome(new_key=relayed_keys.generate(_get_state_dir(task), volume["uuid"], algorithm))


def _seal(task: _Task) -> SealReply:
    params = task.params
    request = task.read_relay(protocol.SEAL)
    groups = parse_groups(params["recovery_groups"], params["minimum_threshold"], times.now())
    sealed = {}
    for key in request["keys"]:
        text = relayed_keys.decrypt(_get_state_dir(task), key)
        algorithm = identity.read_algorithm_name(canonical.decode_base64(key["public_key"]))
        carrier = disk_key.to_private_key(text, algorithm)
        sealed[key["key_id"]] = key_sealing.seal_loaded_key(
            carrier,
            key_file.validate_and_load(carrier),
            "key_agreement",
            params["key_owner"],
            groups,
            request["challenges"][key["key_id"]],
        )
    return SealReply(sealed=sealed)


def _enrol(task: _Task, item: DiskItem, change: Change) -> Outcome:
    key = change["new_key"]
    if key is None or task.check_mode:
        return Outcome()
    text = relayed_keys.decrypt(_get_state_dir(task), key)
    relayed_keys.delete_one_time_key(_get_state_dir(task), key["uuid"])

    keyslots.require_volume(item["device"], key["uuid"])
    keyslots.add(item, text, key["key_id"])
    volume = keyslots.require_volume(item["device"], key["uuid"])
    keyslots.verify(volume, text, key["key_id"])
    return Outcome(volume=volume)


def _remove(task: _Task, item: DiskItem, change: Change) -> Outcome:
    volume = keyslots.require_volume(item["device"], change["uuid"])
    if task.check_mode:
        keyslots.require_removable(item, volume, change["obsolete"])
        return Outcome()
    keyslots.remove(item, volume, change["obsolete"], change["kept"])
    return Outcome(volume=keyslots.require_volume(item["device"], change["uuid"]))
