# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the headers that a host reports with the keyslots that were recorded for it.

The header's token proves nothing: it survives a change of the slot's passphrase. Nor does the device's name: a note
whose device has another UUID describes an absent volume, which may return.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import replace
from typing import cast, get_args

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._protocol.disk_keys import Slot, Volume, VolumeState
from ..._ansible.host_reply import explain_malformed_reply
from ..._state.ledger.slot_notes import FORMER, STALE, VALID, SlotNote

_VOLUME_FIELDS = {
    "device": str,
    "state": str,
    "problem": str,
    "uuid": str,
    "digest": str,
    "slots": list,
    "has_room": bool,
    "needs_repair": bool,
}
_SLOT_FIELDS = {"number": int, "salt": str, "area": str, "is_usable": bool, "key_id": str}
_UUID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}")
_SALT = re.compile(r"[A-Za-z0-9+/=]{1,200}")
_MAX_SLOTS = 32
_NO_HEADER = "the device no longer has a LUKS2 header"


def read_volumes(reported: object, devices: Sequence[str]) -> list[Volume]:
    """Validate a host's report on these devices, or raise FormatError."""
    with explain_malformed_reply("its disks"):
        if not isinstance(reported, list) or len(reported) != len(devices):
            raise FormatError("it does not list each device")
        return [_read_volume(entry, device) for entry, device in zip(reported, devices)]


def _read_volume(entry: object, device: str) -> Volume:
    has_time = isinstance(entry, dict) and "now" in entry
    canonical.check_fields(entry, {**_VOLUME_FIELDS, "now": str} if has_time else _VOLUME_FIELDS, "a volume")
    volume = cast(Volume, entry)
    if has_time:
        times.parse(volume["now"])
    if volume["device"] != device or volume["state"] not in get_args(VolumeState):
        raise FormatError("a volume has another device or an unknown state")
    if volume["state"] != "luks2":
        return {**volume, "uuid": "", "slots": []}

    check_digest(volume["digest"])
    if not _UUID.fullmatch(volume["uuid"]) or len(volume["slots"]) > _MAX_SLOTS:
        raise FormatError("a volume has an invalid UUID or too many slots")
    for slot in volume["slots"]:
        canonical.check_fields(slot, _SLOT_FIELDS, "a keyslot")
        check_digest(slot["area"])
        if not _SALT.fullmatch(slot["salt"]) or slot["number"] not in range(_MAX_SLOTS):
            raise FormatError("a keyslot has an invalid salt or number")
    return volume


def check(notes: Sequence[SlotNote], volumes: Sequence[Volume]) -> list[SlotNote]:
    """Return one host's notes with the results of an inspection. Those of other devices are unchanged.

    A former key whose slot is found is valid again, so the caller omits retired volumes.
    """
    checked = [_check_note(note, volumes) for note in notes]
    protected = {note.uuid for note in checked if note.state == VALID}

    settled = []
    for note in checked:
        if note.state == STALE and note.uuid in protected:
            settled.append(replace(note, state=FORMER, problem=""))
        else:
            settled.append(note)
    return settled


def find_slot(note: SlotNote, volume: Volume) -> Slot | None:
    """Return the slot that has a note's number and salt, if this is the note's volume. It may be damaged."""
    if volume["uuid"] != note.uuid:
        return None
    for slot in volume["slots"]:
        if slot["number"] == note.slot and slot["salt"] == note.salt:
            return slot
    return None


def is_displaced(note: SlotNote, volume: Volume) -> bool:
    """Return whether a device has another volume than the note's."""
    return volume["state"] == "luks2" and volume["uuid"] != note.uuid


def _check_note(note: SlotNote, volumes: Sequence[Volume]) -> SlotNote:
    at_device = [volume for volume in volumes if volume["device"] == note.device]
    with_uuid = [volume for volume in (*at_device, *volumes) if volume["uuid"] == note.uuid]
    for volume in with_uuid:
        if not _describe_difference(note, volume):
            return replace(note, device=volume["device"], state=VALID, problem="", is_checked=True)

    candidates = with_uuid or at_device
    if not candidates or note.state == FORMER:
        return note
    volume = candidates[0]
    if is_displaced(note, volume) and note.problem == _NO_HEADER:
        # The device without a header may have been this other disk, before it was formatted.
        return replace(note, state=VALID, problem="", is_checked=False)
    if is_displaced(note, volume) or volume["state"] in ("absent", "unreadable"):
        return replace(note, is_checked=False)
    if volume["state"] != "luks2":
        return replace(note, state=STALE, problem=note.problem or _NO_HEADER, is_checked=True)
    problem = _describe_difference(note, volume)
    return replace(note, device=volume["device"], state=STALE, problem=problem, is_checked=True)


def _describe_difference(note: SlotNote, volume: Volume) -> str:
    """Return how the note's volume has changed since its key was tested, or an empty string."""
    if volume["digest"] != note.digest:
        return "the volume was re-encrypted"
    slot = find_slot(note, volume)
    if slot is None:
        return f"keyslot {note.slot} was removed or changed"
    if slot["area"] != note.area:
        return f"keyslot {note.slot} is damaged"
    if not slot["is_usable"]:
        return f"keyslot {note.slot} is disabled"
    return ""
