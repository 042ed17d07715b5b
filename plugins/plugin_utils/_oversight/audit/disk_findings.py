# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the LUKS volumes of a host that have no archived disk key, have a banned one, or could not be checked."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils._pki.disks import headers
from ....module_utils._protocol.disk_keys import Volume
from ..._custody.disks import slot_checks
from ..._custody.disks.banned_slots import BannedSlots
from ..._custody.disks.volume_reports import VolumeReport
from ..._state.ledger import slot_notes
from ..._state.ledger.slot_notes import FORMER, STALE, VALID, SlotNote
from ..host_survey.host_rows import require_text
from . import finding_kinds as kinds
from .fleet_facts import Finding, ObservedVault

#: For a volume that the operator expects to be protected.
_DECLARED_SEVERITY = "high"
_UNREAD = ("absent", "unreadable")


def build_unchecked_host(host: str, reason: str) -> Finding:
    """Build the finding that none of a host's volumes was checked."""
    return Finding(kinds.VOLUME_NOT_CHECKED, host, detail=f"its volumes were not checked, because {reason}")


def evaluate_notes(host: str, notes: Sequence[SlotNote], vault: ObservedVault) -> Iterator[Finding]:
    """Yield the findings about a host's disk keys. Most problems of their archives have findings of their own."""
    for note in notes:
        if note.state == VALID and note.key_id in vault.banned:
            yield _build(kinds.KEY_BANNED, host, note.device, f"it still opens keyslot {note.slot}", note.key_id)

    for note in slot_notes.find_current(notes).values():
        assessed = vault.survey.keys.get(note.key_id)
        if note.state == STALE:
            yield _build(kinds.DISK_KEY_STALE, host, note.device, f"{note.problem} (volume {note.uuid})", note.key_id)
        elif assessed is None or assessed.key.is_destroyed or assessed.is_written_off:
            detail = "the archive of its disk key is missing, destroyed or written off"
            yield _build(kinds.VOLUME_UNPROTECTED, host, note.device, detail, note.key_id, _DECLARED_SEVERITY)


def evaluate_slots(
    host: str, notes: Sequence[SlotNote], report: VolumeReport, banned_slots: BannedSlots
) -> Iterator[Finding]:
    """Yield a finding for each slot of a banned key that ``evaluate_notes`` does not report, such as another host's."""
    seen = {(note.uuid, note.salt) for note in notes if note.state == VALID}
    for device, header in report.headers.items():
        for key_id, slot in banned_slots.find(header):
            if (header["uuid"], slot["salt"]) not in seen:
                seen.add((header["uuid"], slot["salt"]))
                detail = f"it may open keyslot {slot['number']} of the volume {header['uuid']}"
                yield _build(kinds.KEY_BANNED, host, device, detail, key_id)


def evaluate_headers(host: str, notes: Sequence[SlotNote], report: VolumeReport) -> Iterator[Finding]:
    """Yield the findings about volumes that have no disk key or could not be read. ``notes`` are already checked."""
    current = [note for note in notes if note.state != FORMER]
    seen = set()
    for note in slot_notes.find_current(notes).values():
        header = report.headers.get(note.device)
        if header and slot_checks.is_displaced(note, header):
            detail = f"the volume {note.uuid} is absent. {slot_notes.explain_retirement(note.uuid)}"
            yield _build(kinds.VOLUME_NOT_CHECKED, host, note.device, detail, note.key_id)
            continue
        if header and header["state"] in _UNREAD and headers.resolve(note.device) not in seen:
            yield _build(kinds.VOLUME_NOT_CHECKED, host, note.device, header["problem"], note.key_id)
        seen.add(headers.resolve(note.device))

    for header in report.list_declared_headers():
        if headers.resolve(header["device"]) not in seen and not _has_key(header, current):
            detail = _explain("keyops_disks lists it, but it has no tested disk key", header)
            yield _build(kinds.VOLUME_UNPROTECTED, host, header["device"], detail, severity=_DECLARED_SEVERITY)
            seen.update(_list_names(header))

    for device in report.crypttab:
        header = report.headers[device]
        if header["state"] == "not_luks" or seen.intersection(_list_names(header)) or _has_key(header, current):
            continue
        seen.update(_list_names(header))
        if header["state"] in _UNREAD:
            yield _build(kinds.VOLUME_NOT_CHECKED, host, device, _explain("crypttab lists it", header))
        else:
            detail = _explain("crypttab lists it, but it has no disk key", header)
            yield _build(kinds.VOLUME_UNPROTECTED, host, device, detail)


def _has_key(header: Volume, notes: Sequence[SlotNote]) -> bool:
    """Return whether a header has a recorded slot, or is already reported as stale. A clone shares only the UUID."""
    for note in notes:
        if slot_checks.find_slot(note, header) or (note.state == STALE and note.uuid == header["uuid"]):
            return True
    return False


def _list_names(header: Volume) -> set[str]:
    """Return the path and any UUID, by which a volume is recognized when it is listed twice."""
    return {headers.resolve(header["device"]), header["uuid"]} - {""}


def _explain(text: str, header: Volume) -> str:
    return f"{text}; {header['problem']}" if header["problem"] else text


def _build(kind: kinds.Kind, host: str, device: str, detail: str, key_id: str = "", severity: str = "") -> Finding:
    """Build a finding with escaped text, because hosts and notes supply it."""
    return Finding(kind, host, require_text(device), key_id, require_text(detail), severity=severity)
