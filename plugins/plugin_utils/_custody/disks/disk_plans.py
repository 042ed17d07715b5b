# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which disks need a new key, and which cannot get one. Nothing here calls a host or a vault."""

from __future__ import annotations

import collections
import datetime
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass

from ....module_utils._base import remedies
from ....module_utils._base.errors import DestroyedRefused, FrozenRefused
from ....module_utils._base.formats import times
from ....module_utils._base.remedies import offer
from ....module_utils._pki.disks import headers
from ....module_utils._protocol import key_archive
from ..._state.ledger import slot_notes
from ..._state.ledger.slot_notes import STALE, SlotNote
from .host_disks import Disk, HostDisks

_OUTDATED = "the archive of its disk key is incomplete, or has other recovery groups or another owner"
#: By the refusal to archive a key again, the reason to replace it.
_UNRECOVERABLE = {
    DestroyedRefused.__name__: "the archive of its disk key was destroyed",
    FrozenRefused.__name__: "its disk key is frozen",
}


@dataclass(frozen=True)
class Rotation:
    """The keys that rotate replaces, in addition to released ones.

    Attributes:
        before: Keys that were enrolled before this time.
        compromised: The stolen keys of an incident. If there are any, other disks are left alone.
        is_partial: Whether the operator has limited the run to some keys or disks.
    """

    key_ids: Collection[str] = ()
    before: datetime.datetime | None = None
    compromised: Collection[str] = ()
    is_partial: bool = False


@dataclass(frozen=True)
class KeyFacts:
    """What the vault has about the disks' current keys.

    Attributes:
        archives: By key ID, what key_archive would do if the key were in a file.
        released: The keys that a quorum has released for a request that is completed or has expired.
    """

    archives: Mapping[str, key_archive.Row]
    banned: Collection[str]
    released: Collection[str]


def plan(disks: Sequence[Disk], facts: KeyFacts, rotation: Rotation) -> None:
    """Set the reason of each disk that needs a new key, and the error of each that has a problem."""
    _refuse_duplicates(disks)
    for disk in disks:
        note = disk.previous
        disk.reason = _find_reason(note, facts, rotation)
        volume = disk.volume
        if disk.item["retired"]:
            remedy = offer("Detach or erase the volume first, or remove retired from its item", "correct")
            disk.fail("it is not retired, because it is attached and has its disk key's slot", remedy=remedy)
        elif volume["state"] == "absent":
            _evaluate_absent(disk, {*facts.banned, *rotation.key_ids})
        elif volume["state"] != "luks2" or volume["problem"]:
            error = headers.explain_problem(volume)
            disk.fail(error.cause, remedy=error.remedy)
        elif disk.reason:
            require_credential(disk, "a new disk key cannot be enrolled")
        elif note and (refusal := facts.archives[note.key_id]["refusal"]):
            disk.fail(refusal["message"], refusal["class"], remedies.read(refusal))


def require_credential(disk: Disk, consequence: str) -> None:
    """Fail a disk that has neither a passphrase nor a key file."""
    if disk.item["passphrase"] or disk.item["key_file"]:
        return
    remedy = offer("Set passphrase or key_file in keyops_disks", "set_credential", device=disk.item["device"])
    remedy += ", and run again"
    if disk.reason == _OUTDATED:
        remedy += ". If only the agents have changed, the playbook agents can hand the archive over instead"
    disk.fail(f"{consequence} without a credential", remedy=remedy)


def refuse_absent_keys(state: HostDisks, named: Collection[str], banned: Collection[str]) -> None:
    """Fail each device at which the volume of a compromised key, or one named for rotation, has given way."""
    for disk in state.disks:
        for note in state.list_absent_notes(disk):
            if note.key_id in named or note.key_id in banned:
                kind = "compromised disk key" if note.key_id in banned else "disk key"
                remedy = offer(f"Attach the volume {note.uuid}", "attach_disk", device=note.device, uuid=note.uuid)
                disk.fail(
                    f"the {kind} {note.key_id[:16]} was not replaced, because its volume is absent",
                    remedy=remedy + f", and run again. {slot_notes.explain_retirement(note.uuid)}",
                )


def _find_reason(note: SlotNote | None, facts: KeyFacts, rotation: Rotation) -> str:
    if note is None:
        return "it has no disk key"
    if note.state == STALE:
        return f"its disk key is stale ({note.problem})"
    if note.key_id in facts.banned:
        return "its disk key is compromised"
    if note.key_id in facts.released:
        return "a quorum has released its disk key"
    if note.key_id in rotation.key_ids:
        return "its disk key was named for rotation"
    if rotation.before and times.parse(note.tested) < rotation.before:
        return f"its disk key is older than {times.format_time(rotation.before)}"

    archive = facts.archives[note.key_id]
    if archive["refusal"]:
        return _UNRECOVERABLE.get(archive["refusal"]["class"], "")
    return _OUTDATED if archive["changed"] else ""


def _evaluate_absent(disk: Disk, urgent_ids: Collection[str]) -> None:
    """Fail an absent device that was never enrolled, since its name may be mistyped, or whose key must go now."""
    if disk.previous is None:
        remedy = offer("Attach it, or correct device in keyops_disks", "attach_disk", device=disk.item["device"])
        disk.fail("the device is absent, and has no disk key", remedy=remedy)
    elif disk.previous.key_id in urgent_ids or disk.previous.state == STALE:
        remedy = offer("Attach it, and run again", "attach_disk", device=disk.item["device"], uuid=disk.previous.uuid)
        disk.fail("the device is absent", remedy=remedy + f". {slot_notes.explain_retirement(disk.previous.uuid)}")


def _refuse_duplicates(disks: Sequence[Disk]) -> None:
    """Fail the devices that have the same UUID, because a recovery could not tell their keys apart."""
    counts = collections.Counter(disk.volume["uuid"] for disk in disks)
    for disk in disks:
        uuid = disk.volume["uuid"]
        if uuid and counts[uuid] > 1 and disk.previous is None:
            action = 'luksUUID --uuid "$(cat /proc/sys/kernel/random/uuid)"'
            disk.fail(
                f"another item of keyops_disks has the same UUID, {uuid}. If both name one device, remove this item. "
                f"If this is a clone, give it its own UUID: {headers.build_command(action, disk.item['device'], uuid)}"
            )
