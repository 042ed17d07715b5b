# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Send one step for several disks to their host, and apply its validated outcomes."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from ....module_utils._base import fips, remedies
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._pki.keys import identity
from ....module_utils._protocol import disk_keys as protocol
from ....module_utils._protocol.key_archive import RelayedReceipt
from ....module_utils._protocol.step import Step
from ..._ansible.host_reply import CallStep, explain_malformed_reply
from . import slot_checks
from .host_disks import Disk, HostDisks

_NEW_KEY_FIELDS = dict.fromkeys(("uuid", "key_id", "public_key", "encrypted"), str)
_ERROR_FIELDS = {"class": str, "message": str}


def send(
    call: CallStep,
    step: Step[protocol.ChangeRequest, list[protocol.Outcome], None],
    state: HostDisks,
    disks: Sequence[Disk],
    receipts: Sequence[RelayedReceipt] = (),
) -> list[Disk]:
    """Run a step for those of the disks that have no error, and return those that still have none."""
    pending = [disk for disk in disks if not disk.error]
    if not pending:
        return []
    changes = [state.build_change(disk, keeps_current=step is protocol.REMOVE) for disk in pending]
    request = protocol.ChangeRequest(changes=changes, receipts=list(receipts), is_controller_fips=fips.is_enabled())
    outcomes = call(step, request, disks=[disk.item for disk in pending]).relay

    with explain_malformed_reply("its disks"):
        if not isinstance(outcomes, list) or len(outcomes) != len(pending):
            raise FormatError("it does not list each device")
        for disk, outcome in zip(pending, outcomes):
            _apply(disk, outcome)
    return [disk for disk in pending if not disk.error]


def _apply(disk: Disk, outcome: object) -> None:
    if not isinstance(outcome, dict):
        raise FormatError("an outcome is not an object")
    if "error" in outcome:
        error = outcome["error"]
        has_steps = isinstance(error, dict) and "remedies" in error
        canonical.check_fields(error, {**_ERROR_FIELDS, "remedies": list} if has_steps else _ERROR_FIELDS, "an error")
        disk.fail(error["message"], error["class"], remedies.read(error))
    if "new_key" in outcome:
        disk.new_key = _read_new_key(outcome["new_key"], disk.volume["uuid"])
    if "volume" in outcome:
        [volume] = slot_checks.read_volumes([outcome["volume"]], [disk.item["device"]])
        if volume["uuid"] != disk.volume["uuid"]:
            raise FormatError("an outcome is about another volume")
        disk.volume = volume


def _read_new_key(reported: object, uuid: str) -> protocol.NewKey:
    canonical.check_fields(reported, _NEW_KEY_FIELDS, "a new key")
    key = cast(protocol.NewKey, reported)
    public_key = canonical.decode_base64(key["public_key"])
    if key["uuid"] != uuid or canonical.hash_bytes(public_key) != key["key_id"]:
        raise FormatError("a new key does not match its volume or its key ID")
    if identity.read_algorithm_name(public_key) not in ("x25519", "ec-p256"):
        raise FormatError("a new key does not have the algorithm of a disk key")
    return key
