# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate the LUKS volumes that have had a disk key, as runs last saw them.

A volume is a host and a UUID. Only a valid keyslot whose key today's agents can recover protects it.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence

from ....module_utils._base.remedies import Remedy, offer
from ....module_utils._pki.disks import locations
from ....module_utils._protocol.archive_status import VolumeRow, VolumeSummary
from ..._custody.recoverability.survey import Survey
from ..._state.ledger import released_disk_keys, slot_notes, standing
from ..._state.ledger.released_disk_keys import Release
from ..._state.ledger.slot_notes import SlotNote
from ..._state.vault.contract import Vault

PROTECTED = "protected"
RELEASED = "released"
BANNED = "banned"
NOT_CHECKED = "not_checked"
STALE = "stale"
NOT_RECOVERABLE = "not_recoverable"
UNTESTED = "untested"
#: The volume is retired, or its host is out of service or not in the inventory. No run checks it.
WITHDRAWN = "withdrawn"
STATES = (PROTECTED, RELEASED, BANNED, NOT_CHECKED, STALE, NOT_RECOVERABLE, UNTESTED, WITHDRAWN)
#: The volume has lost the protection that it had, so the status fails.
FAILING = (STALE, NOT_RECOVERABLE)
_NEEDS_NEW_KEY = (*FAILING, RELEASED, BANNED)
_MAX_EXAMPLES = 3
_ATTACH = "attach it before the next run"


def read_rows(vault: Vault, survey: Survey, hosts: Collection[str]) -> list[VolumeRow]:
    """Return all volumes, sorted by host and UUID. ``hosts`` are those of the inventory."""
    if not survey.slot_notes:
        return []
    valid_ids: list[str] = []
    for notes in survey.slot_notes.values():
        valid_ids.extend(note.key_id for note in notes if note.state == slot_notes.VALID)
    banned = standing.find_banned(vault, valid_ids)
    releases = released_disk_keys.find_released(vault, valid_ids)

    rows = {(row["host"], row["uuid"]): row for row in _list_archived(survey)}
    for host, notes in survey.slot_notes.items():
        for uuid, note in _find_newest(notes).items():
            opening_ids = [other.key_id for other in notes if other.uuid == uuid and other.state == slot_notes.VALID]
            state, detail = (
                _find_loss(note, survey) or _find_exposure(opening_ids, banned, releases) or _read_check(note)
            )
            if state in _NEEDS_NEW_KEY and not note.is_checked:
                detail += f"; the volume {uuid} was absent or unreadable, so {_ATTACH}"
            rows[host, uuid] = VolumeRow(
                host=host, uuid=uuid, device=note.device, key_id=note.key_id, state=state, detail=detail
            )

    states = standing.read_hosts(vault, survey.slot_notes)
    for (host, _uuid), row in rows.items():
        if states[host].is_out_of_service:
            row.update({"state": WITHDRAWN, "detail": f"its host is {states[host].state}"})
        elif host not in hosts:
            row.update({"state": WITHDRAWN, "detail": "its host is not in the inventory"})
    return [rows[name] for name in sorted(rows)]


def _find_newest(notes: Sequence[slot_notes.SlotNote]) -> dict[str, slot_notes.SlotNote]:
    """Return, by UUID, the note that describes each volume of a host."""
    return {note.uuid: note for note in notes} | slot_notes.find_current(notes)


def list_remedies(rows: Sequence[VolumeRow], survey: Survey) -> Iterator[Remedy]:
    """Yield the remedy in the row of each volume that needs a new key, and was absent."""
    for row in rows:
        if row["state"] in _NEEDS_NEW_KEY:
            note = _find_newest(survey.slot_notes.get(row["host"], ())).get(row["uuid"])
            if note and not note.is_checked:
                yield offer(_ATTACH, "attach_disk", host=row["host"], device=row["device"], uuid=row["uuid"])


def summarize(rows: Sequence[VolumeRow]) -> VolumeSummary:
    """Count the volumes by state, and name the first few in each state that needs attention."""
    counts: Counter[str] = Counter()
    examples = []
    for row in rows:
        counts[row["state"]] += 1
        if row["state"] not in (PROTECTED, WITHDRAWN) and counts[row["state"]] <= _MAX_EXAMPLES:
            examples.append(row)
    return VolumeSummary(counts={state: counts[state] for state in STATES}, examples=examples)


def _list_archived(survey: Survey) -> Iterator[VolumeRow]:
    """Yield the volume of each archived disk key, as it is if it has no note."""
    for assessed in survey.keys.values():
        record = assessed.key.disk_record
        if record and not assessed.key.is_destroyed and not assessed.is_written_off:
            uuid = locations.read_uuid(record.place)
            detail = "a disk key is archived, but no keyslot was tested"
            yield VolumeRow(
                host=record.host, uuid=uuid, device=f"UUID={uuid}", key_id=None, state=UNTESTED, detail=detail
            )


def _find_loss(note: SlotNote, survey: Survey) -> tuple[str, str] | None:
    """Return the state and its cause if a volume's newest key does not protect it."""
    if note.state == slot_notes.FORMER:
        return WITHDRAWN, "it was retired"
    if note.state == slot_notes.STALE:
        return STALE, f"its disk key is stale: {note.problem}"
    assessed = survey.keys.get(note.key_id)
    if assessed is None or not assessed.is_recoverable:
        return NOT_RECOVERABLE, "today's agents cannot recover its disk key"
    return None


def _find_exposure(
    key_ids: Sequence[str], banned: Collection[str], releases: Mapping[str, Release]
) -> tuple[str, str] | None:
    """Return the state and its cause if any of the keys that open a volume must be replaced."""
    if any(key_id in banned for key_id in key_ids):
        return BANNED, "a compromised disk key still opens it"
    if any(key_id in releases and not releases[key_id].is_open for key_id in key_ids):
        return RELEASED, "a disk key that a quorum has released still opens it"
    return None


def _read_check(note: SlotNote) -> tuple[str, str]:
    if note.is_checked:
        return PROTECTED, ""
    return NOT_CHECKED, f"the volume {note.uuid} was absent or unreadable"
