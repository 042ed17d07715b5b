# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the outcome of disk_keys, and report its findings."""

from __future__ import annotations

from collections.abc import Sequence

from ....module_utils._base import messages
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.disks import headers
from ....module_utils._protocol.common import Diff
from ....module_utils._protocol.disk_keys import Row, Slot, Volume
from ..._ansible.failures import Failure
from ..._ansible.outcomes import Outcome
from ..._state.ledger import slot_notes
from ..._state.ledger.slot_notes import STALE, SlotNote
from .host_disks import Disk, HostDisks


def build(state: HostDisks, disks: Sequence[Disk]) -> Outcome[Row]:
    """Return the outcome for these of a host's disks, and for the retired ones. It is a failure if any has an error."""
    rows = []
    diff = []
    for disk in disks:
        row = _build_row(disk, state.find_note(disk))
        rows.append(row)
        if row["changed"]:
            diff.append(_build_diff(disk, row))
    rows += [_build_retired_row(device, changed) for device, changed in state.retired.items()]

    failures = [Failure.of_row(disk.error) for disk in disks if disk.error]
    return Outcome(any(row["changed"] for row in rows), rows, diff, failure=Failure.join(failures))


def _build_row(disk: Disk, note: SlotNote | None) -> Row:
    state = _describe_state(note)
    if disk.action in ("enrolled", "replaced") and disk.new_key is None:  # check mode
        note = None
        state = "valid"
    return Row(
        key=disk.item["device"],
        uuid=note.uuid if note else disk.volume["uuid"] or None,
        key_id=note.key_id if note else None,
        slot=note.slot if note else None,
        state=state,
        action=disk.action,
        reason=disk.reason,
        changed=disk.action != "none",
        error=disk.error,
    )


def _describe_state(note: SlotNote | None) -> str:
    if note is None:
        return "unprotected"
    if note.state == STALE:
        return "stale"
    return "valid" if note.is_checked else "not_checked"


def _build_retired_row(device: str, changed: bool) -> Row:
    action = "retired" if changed else "none"
    return Row(
        key=device,
        uuid=None,
        key_id=None,
        slot=None,
        state="retired",
        action=action,
        reason="",
        changed=changed,
        error=None,
    )


def _build_diff(disk: Disk, row: Row) -> Diff:
    title = f"{row['key']} (disk key)"
    before = {"state": _describe_state(disk.previous), "key_id": disk.previous.key_id if disk.previous else None}
    after = {"state": row["state"], "key_id": row["key_id"], "action": disk.action, "reason": disk.reason}
    return Diff(before_header=title, after_header=title, before=before, after=after)


def report_findings(state: HostDisks, disk: Disk) -> None:
    """Report a disk's absent volumes, a damaged copy of its header, and the keyslots that are not recorded."""
    device = disk.item["device"]
    if disk.volume["state"] == "absent" and disk.previous and not disk.error:
        pending = f", although {disk.reason}" if disk.reason else ""
        cause = escape_controls(f"{device}: not checked, because the device is absent{pending}")
        remedy = _offer_attaching(device, disk.previous.uuid)
        messages.report(Message("disk-is-absent", cause, remedy, device, disk.previous.key_id))
    for note in state.list_absent_notes(disk):
        messages.report(_explain_absent_volume(device, note, note.key_id in state.exposed_ids))
    if disk.volume["needs_repair"]:
        cause = f"{device}: one of the two copies of its header is damaged"
        command = headers.build_command("repair", device, disk.volume["uuid"])
        remedy = offer(escape_controls(f"run: {command}"), "correct")
        messages.report(Message("disk-header-damaged", cause, remedy, place=device))
    for slot in state.list_unrecorded_slots(disk):
        messages.report(_explain_unrecorded(device, disk.volume, slot, slot["key_id"] in state.exposed_ids))


def _explain_absent_volume(device: str, note: SlotNote, is_exposed: bool) -> Message:
    cause = escape_controls(f"{device}: the volume {note.uuid} is absent, and was not checked")
    if not is_exposed:
        retire = Remedy(escape_controls(slot_notes.explain_retirement(note.uuid)))
        return Message("other-volume-is-absent", cause, retire, device, note.key_id)
    cause += ", although its disk key was RELEASED OR COMPROMISED"
    return Message("exposed-volume-is-absent", cause, _offer_attaching(device, note.uuid), device, note.key_id)


def _offer_attaching(device: str, uuid: str) -> Remedy:
    attach = offer("Attach it, and run this again", "attach_disk", device=device, uuid=uuid)
    return attach + escape_controls(f". {slot_notes.explain_retirement(uuid)}")


def _explain_unrecorded(place: str, volume: Volume, slot: Slot, is_exposed: bool) -> Message:
    device = volume["device"]
    cause = escape_controls(
        f"{place}: keyslot {slot['number']} is marked as the disk key {slot['key_id'][:16]}, but is not recorded for "
        "this host, so it is neither checked nor replaced. It was cloned, moved, changed, or left by an interrupted run"
    )
    remove = offer("remove the keyslot", "remove_slot", device=device, uuid=volume["uuid"], slot=str(slot["number"]))
    command = escape_controls(headers.build_command("luksKillSlot", device, volume["uuid"], str(slot["number"])))
    remedy = "Unless you have put your own passphrase into it, " + remove + f": {command}"
    if not is_exposed:
        return Message("keyslot-not-recorded", cause, remedy, place=place)
    cause += ". That key was RELEASED OR COMPROMISED, and may still open this volume"
    return Message("exposed-keyslot-not-recorded", cause, remedy, place=place)
