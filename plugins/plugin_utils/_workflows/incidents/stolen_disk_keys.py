# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report what has become of stolen disk keys.

A key counts as replaced only if this run has read its volume's header, the key's slot is gone, and a tested key that is
not stolen has a slot. Notes alone cannot show that: a retired or converted slot still opens the volume. A
slot on any other volume that was searched is left to the operator, and the incident stays open until it is gone.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.disks import headers, locations
from ....module_utils._protocol.disk_keys import Volume
from ..._custody.disks import slot_checks, volume_reports
from ..._custody.disks.banned_slots import BannedSlots
from ..._custody.recoverability.survey import Survey
from ..._oversight.host_survey.survey import HostSurvey
from ..._state.ledger import slot_notes, standing
from ..._state.ledger.obligations import Kind, Obligation
from ..._state.ledger.slot_notes import FORMER, VALID, SlotNote
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class _StolenKey:
    """A stolen disk key, with its own note if it has one, and all notes of its volume."""

    key_id: str
    host: str
    uuid: str
    note: SlotNote | None
    volume_notes: Sequence[SlotNote]

    @property
    def device(self) -> str:
        return self.volume_notes[-1].device if self.volume_notes else f"UUID={self.uuid}"

    @property
    def name(self) -> str:
        return escape_controls(f"{self.host}:{self.device} (disk key {self.key_id[:16]})")

    @property
    def is_in_use(self) -> bool:
        return self.note is not None and self.note.state != FORMER

    def require_replacement(self, remedy: Remedy) -> Obligation:
        return Obligation(Kind.REPLACE_STOLEN_KEY, self.host, self.key_id, self.device, remedy=remedy)


@dataclass
class DiskOutcome:
    """The report's lines about stolen disk keys, and their open obligations.

    Attributes:
        in_use: The keys that a rotation is to replace.
        others: The keys that no run replaces, each with the reason.
    """

    replaced: list[str] = field(default_factory=list)
    in_use: list[str] = field(default_factory=list)
    others: list[str] = field(default_factory=list)
    obligations: list[Obligation] = field(default_factory=list)


def list_devices(survey: Survey, key_ids: Collection[str]) -> dict[str, list[str]]:
    """Return, by host, the devices of the disk keys among these keys."""
    devices: dict[str, set[str]] = {}
    for key in _list_stolen(survey, key_ids):
        devices.setdefault(key.host, set()).add(key.device)
    return {host: sorted(names) for host, names in devices.items()}


def list_devices_to_search(survey: Survey, key_ids: Collection[str]) -> dict[str, list[str]]:
    """Return, by host, the recorded devices that may have a stolen key's slot; none unless a disk key is stolen."""
    devices = list_devices(survey, key_ids)
    if not devices:
        return {}
    for host, notes in survey.slot_notes.items():
        devices[host] = sorted({*devices.get(host, ()), *volume_reports.list_devices((), notes)})
    return devices


def evaluate(vault: Vault, survey: Survey, key_ids: Collection[str], searches: Mapping[str, HostSurvey]) -> DiskOutcome:
    """Compare the disk keys among the stolen keys with the headers that the hosts have reported."""
    outcome = DiskOutcome()
    stolen = {key.key_id: key for key in _list_stolen(survey, key_ids)}
    for key in stolen.values():
        host_state = standing.read_host(vault, key.host)
        reported = _list_headers(searches.get(key.host))
        volumes = [volume for volume in reported if volume["uuid"] == key.uuid]
        if host_state.is_out_of_service:
            outcome.others.append(f"{key.name}: the host is {host_state.state}, so its keyslots were left alone")
        elif volumes:
            _evaluate_seen(key, volumes, key_ids, outcome)
        else:
            outcome.others.append(f"{key.name}: the volume was not seen, so the key may still open it")
            if key.is_in_use:
                outcome.obligations.append(key.require_replacement(_explain_unseen(key, has_answered=bool(reported))))

    banned_slots = BannedSlots(survey.slot_notes, stolen)
    for host, search in searches.items():
        _evaluate_other_volumes(host, _list_headers(search), stolen, banned_slots, outcome)
    return outcome


def describe_exposure(survey: Survey, key_id: str) -> str:
    """Return what the thief of a disk key can do, and the remedy."""
    [key] = _list_stolen(survey, [key_id])
    command = headers.build_command("reencrypt --key-slot YOURS", key.device, key.uuid)
    text = (
        "with the disk or a copy of its header, the thief has the volume key, which a new disk key does not revoke. "
        f"Only re-encryption does (see docs/how-to/disks-and-age.md): {command}. "
        "Earlier images and snapshots stay exposed. If the host was compromised, "
        "first change the volume's passphrases and key files (cryptsetup luksChangeKey)."
    )
    clones = set()
    for host, notes in survey.slot_notes.items():
        for note in notes:
            is_other_volume = (host, note.uuid) != (key.host, key.uuid)
            if key.note and note.digest == key.note.digest and note.state != FORMER and is_other_volume:
                clones.add(f"{host}:{note.device}")
    if clones:
        text += f" These volumes have their own disk keys, but the same volume key: {', '.join(sorted(clones))}."
    return text


def _list_stolen(survey: Survey, key_ids: Collection[str]) -> Iterator[_StolenKey]:
    for key_id in sorted(survey.keys.keys() & key_ids):
        record = survey.keys[key_id].key.disk_record
        if record:
            uuid = locations.read_uuid(record.place)
            notes = [note for note in survey.slot_notes[record.host] if note.uuid == uuid]
            yield _StolenKey(key_id, record.host, uuid, survey.find_slot_note(record), notes)


def _evaluate_seen(
    key: _StolenKey, volumes: Sequence[Volume], stolen_ids: Collection[str], outcome: DiskOutcome
) -> None:
    has_recorded_slot = any(key.note and slot_checks.find_slot(key.note, volume) for volume in volumes)
    if key.is_in_use or has_recorded_slot:
        outcome.in_use.append(key.name)
        text = f"List {key.name} in keyops_disks with a working passphrase or key_file and without retired"
        remedy = offer(text, "set_credential", host=key.host, device=key.device) + ", and run this again."
        outcome.obligations.append(key.require_replacement(remedy))
        return

    marks = {key.key_id} if key.note else {key.key_id, headers.UNKNOWN_KEY}
    for volume in volumes:
        for slot in volume["slots"]:
            if slot["key_id"] in marks:
                outcome.others.append(f"{key.name}: it may open keyslot {slot['number']}, which is not as recorded")
                outcome.obligations.append(_require_removal(key.key_id, key.host, volume, slot["number"]))
                return

    checked = slot_checks.check(key.volume_notes, volumes)
    if key.note and any(note.state == VALID and note.key_id not in stolen_ids for note in checked):
        outcome.replaced.append(key.name)
    else:
        outcome.others.append(f"{key.name}: no keyslot is marked or recorded as this key's")


def _evaluate_other_volumes(
    host: str,
    volumes: Sequence[Volume],
    stolen: Mapping[str, _StolenKey],
    banned_slots: BannedSlots,
    outcome: DiskOutcome,
) -> None:
    """Report the slots that stolen keys have on a host's volumes other than their own."""
    seen = set()
    for volume in volumes:
        name = escape_controls(f"{host}:{volume['device']}")
        if volume["state"] == "unreadable":
            outcome.others.append(f"{name} was not searched for their keyslots: {escape_controls(volume['problem'])}")
        for key_id, slot in banned_slots.find(volume):
            key = stolen[key_id]
            identity = (volume["uuid"], slot["salt"])  # a volume can be listed under several names
            if (host, volume["uuid"]) != (key.host, key.uuid) and identity not in seen:
                seen.add(identity)
                outcome.others.append(f"{key.name}: it may also open keyslot {slot['number']} of {name}")
                outcome.obligations.append(_require_removal(key_id, host, volume, slot["number"]))


def _require_removal(key_id: str, host: str, volume: Volume, number: int) -> Obligation:
    device = volume["device"]
    text = escape_controls(f"Remove keyslot {number} of the volume {volume['uuid']} on {host}")
    remove = offer(text, "remove_slot", host=host, device=device, uuid=volume["uuid"], slot=str(number))
    command = escape_controls(headers.build_command("luksKillSlot", device, volume["uuid"], str(number)))
    remedy = remove + f" with {command}, which asks for the passphrase of another slot, and run this again."
    return Obligation(Kind.REMOVE_COPY, host, key_id, device, remedy=remedy)


def _explain_unseen(key: _StolenKey, has_answered: bool) -> Remedy:
    if has_answered:
        attach = offer(
            f"Attach the volume of {key.name}", "attach_disk", host=key.host, device=key.device, uuid=key.uuid
        )
        return attach + ". " + slot_notes.explain_retirement(key.uuid) + ". Run this again."
    reach = offer(f"Include the host of {key.name}", "reach_host", host=key.host)
    text = "if it is gone or renamed, run retire_host with keyops_host_is_gone=true"
    retire = offer(text, "retire_if_gone", host=key.host)
    return reach + " or, " + retire + ". Run this again."


def _list_headers(found: HostSurvey | None) -> list[Volume]:
    """Return the LUKS headers that a host has reported."""
    return list(found.volumes.headers.values()) if found and found.volumes else []
