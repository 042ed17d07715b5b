# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hold the state of a host's disks during one task, and keep the vault's notes in step with it."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base import remedies
from ....module_utils._base.errors import DiskError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy
from ....module_utils._pki.disks import headers
from ....module_utils._protocol.common import ErrorRow
from ....module_utils._protocol.disk_keys import Change, DiskItem, NewKey, Slot, Volume
from ..._state.ledger import slot_notes
from ..._state.ledger.slot_notes import FORMER, VALID, SlotNote
from ..._state.vault.contract import Vault
from . import slot_checks


@dataclass
class Disk:
    """One declared device.

    Attributes:
        volume: Its header, as last reported.
        previous: The note of its key when the task began.
        reason: Why it needs a new key, or empty.
        action: What the task has done, or would do.
    """

    item: DiskItem = field(repr=False)
    volume: Volume
    previous: SlotNote | None = None
    reason: str = ""
    action: str = "none"
    error: ErrorRow | None = None
    new_key: NewKey | None = field(default=None, repr=False)

    def fail(self, message: str, error_class: str = DiskError.__name__, remedy: Remedy = remedies.NONE) -> None:
        """Stop the work on this disk, and keep its first error."""
        if self.error:
            return
        if self.reason and self.previous and self.action == "none":
            message = f"{self.reason}, and {message}"
        self.error = {
            "class": escape_controls(error_class),
            "message": escape_controls(f"{self.item['device']}: {remedies.format_line(message, remedy)}"),
        }
        if remedy.steps:
            self.error["remedies"] = remedies.list_steps([remedy])


class HostDisks:
    """The declared disks of one host, and all its notes.

    Attributes:
        disks: Those that are not retired, or cannot be yet.
        retired: For each retired device, whether this task has retired it.
        exposed_ids: The released or compromised keys of other volumes that have a slot on one of these, or share its
            device.
    """

    def __init__(self, items: Sequence[DiskItem], volumes: Sequence[Volume], notes: Sequence[SlotNote]) -> None:
        """Compare the notes with ``volumes``, which has the header of each item."""
        by_device = {volume["device"]: volume for volume in volumes}
        checked = slot_checks.check(notes, [by_device[item["device"]] for item in items if not item["retired"]])
        active = [item for item in items if not item["retired"] or _is_still_here(item["device"], volumes, checked)]
        self.disks = [Disk(item, by_device[item["device"]]) for item in active]
        self._stored = list(notes)
        self.notes = slot_checks.check(notes, [disk.volume for disk in self.disks])
        self.exposed_ids: set[str] = set()
        self.retired = {}
        for item in items:
            if item not in active:
                self.retired[item["device"]] = self._retire(item["device"])
        for disk in self.disks:
            disk.previous = self.find_note(disk)
        self._retire_vacated_devices()

    @property
    def has_unsaved_notes(self) -> bool:
        """Whether the notes differ from those in the vault."""
        return self.notes != self._stored

    def find_note(self, disk: Disk) -> SlotNote | None:
        """Return the note of the newest key of a disk's volume, unless all its keys are former ones."""
        for note in reversed(self.list_notes(disk)):
            if note.state != FORMER:
                return note
        return None

    def list_notes(self, disk: Disk) -> list[SlotNote]:
        """Return the notes of the volume at a device or, if it shows none, of all that were last seen there."""
        at_device = [note for note in self.notes if note.device == disk.item["device"]]
        return [note for note in at_device if not slot_checks.is_displaced(note, disk.volume)]

    def list_absent_notes(self, disk: Disk) -> list[SlotNote]:
        """Return the newest note of each other volume that was last seen at a disk's device."""
        own_uuid = disk.previous.uuid if disk.previous else disk.volume["uuid"]
        current = slot_notes.find_current(self.notes).values()
        return [note for note in current if note.device == disk.item["device"] and note.uuid != own_uuid]

    def build_change(self, disk: Disk, keeps_current: bool) -> Change:
        """Return the request for a disk. Its recorded slots are obsolete, except possibly that of the current key."""
        current = self.find_note(disk) if keeps_current else None
        change = Change(uuid=disk.volume["uuid"], obsolete=[], new_key=disk.new_key, kept=None)
        for note in self.notes:
            slot = slot_checks.find_slot(note, disk.volume)
            if slot and note == current and note.state == VALID:
                change["kept"] = slot
            elif slot:
                change["obsolete"].append({**slot, "key_id": note.key_id})
        return change

    def list_unrecorded_slots(self, disk: Disk) -> list[Slot]:
        """Return the slots that a token marks as a disk key's, but that no note of this volume describes."""
        recorded = [slot_checks.find_slot(note, disk.volume) for note in self.notes]
        return [slot for slot in disk.volume["slots"] if slot["key_id"] and slot not in recorded]

    def list_undeclared_notes(self) -> list[SlotNote]:
        """Return the notes of the devices that the task does not list."""
        declared = {disk.item["device"] for disk in self.disks}
        return [note for note in self.notes if note.device not in declared]

    def add_note(self, disk: Disk, key_id: str, sealed_key: str) -> None:
        """Note the slot in which the host has just tested an archived key."""
        slots = [slot for slot in disk.volume["slots"] if slot["key_id"] == key_id]
        if not slots:
            disk.fail("the host has not reported the new keyslot; run again")
            return
        note = SlotNote(
            key_id=key_id,
            sealed_key=sealed_key,
            uuid=disk.volume["uuid"],
            device=disk.item["device"],
            slot=slots[0]["number"],
            salt=slots[0]["salt"],
            digest=disk.volume["digest"],
            area=slots[0]["area"],
            tested=times.format_time(times.now()),
            generation=self.notes[-1].generation + 1 if self.notes else 1,
        )
        self.notes.append(note)

    def save(self, vault: Vault, host: str) -> None:
        """Compare the notes with the latest headers, and store those that have changed."""
        self.notes = slot_checks.check(self.notes, [disk.volume for disk in self.disks])
        slot_notes.update(vault, host, self._stored, self.notes)
        self._stored = list(self.notes)

    def _retire(self, device: str) -> bool:
        """Mark the keys of a device or a UUID as former ones, and return whether it had others."""
        attached = {disk.volume["uuid"] for disk in self.disks}
        changed = False
        for index, note in enumerate(self.notes):
            if _is_named(device, note.device, note.uuid) and note.state != FORMER and note.uuid not in attached:
                self.notes[index] = replace(note, state=FORMER, problem="")
                changed = True
        return changed

    def _retire_vacated_devices(self) -> None:
        """Treat an absent device as retired if items have retired its volumes by UUID."""
        for disk in list(self.disks):
            if disk.volume["state"] != "absent" or disk.previous or disk.item["retired"]:
                continue
            notes = self.list_notes(disk)
            if any(_is_named(name, note.device, note.uuid) for name in self.retired for note in notes):
                self.disks.remove(disk)
                self.retired[disk.item["device"]] = False


def _is_named(name: str, device: str, uuid: str) -> bool:
    """Return whether an item's ``device`` names a volume, by its device or by its UUID."""
    return headers.resolve(name) in (headers.resolve(device), headers.resolve(f"UUID={uuid}"))


def _is_still_here(name: str, volumes: Sequence[Volume], notes: Sequence[SlotNote]) -> bool:
    """Return whether a device has the slot of a key in use. Retiring it would hide that the key opens the volume."""
    named = [volume for volume in volumes if _is_named(name, volume["device"], volume["uuid"])]
    return any(note.state != FORMER and slot_checks.find_slot(note, volume) for volume in named for note in notes)
