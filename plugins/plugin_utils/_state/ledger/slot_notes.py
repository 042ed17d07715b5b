# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record the tested keyslot of each disk key, in one journal for each host (docs/formats.md, "Disk keys").

A note is created only after the key is archived and has opened its slot. A key without a note does not count.
"""

from __future__ import annotations

import collections
from collections.abc import Iterable, Sequence
from dataclasses import asdict, dataclass
from typing import get_type_hints

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical, paths, times
from ....module_utils._base.formats.canonical import check_digest
from ..vault import journal
from ..vault.contract import Vault
from .entries.notes import hash_host

VALID = "valid"
STALE = "stale"
FORMER = "former"

#: The number of former keys that are remembered for each volume, in case a backup of its header is restored.
_MAX_FORMER = 8


@dataclass(frozen=True)
class SlotNote:
    """A disk key's slot as it was tested, and the result of its last check.

    Attributes:
        device: The name under which the volume was last seen.
        digest: The SHA-256 of the volume key's digest.
        area: The SHA-256 of the slot's area.
        tested: The time of the test.
        generation: It is greater than that of the host's earlier notes.
        state: VALID if the slot matched; STALE if not, and the volume has no other key; otherwise FORMER.
        problem: What differs, for a stale key.
        is_checked: Whether the volume could be read in the last run.
    """

    key_id: str
    sealed_key: str
    uuid: str
    device: str
    slot: int
    salt: str
    digest: str
    area: str
    tested: str
    generation: int
    state: str = VALID
    problem: str = ""
    is_checked: bool = True


_FIELDS = get_type_hints(SlotNote)


def read(vault: Vault, hosts: Iterable[str]) -> dict[str, list[SlotNote]]:
    """Return the notes of each host, oldest first."""
    hosts_by_name = {hash_host(host): host for host in hosts}
    tables = journal.read(vault, paths.disk_slots, hosts_by_name)
    return {host: _parse(tables[name].entries) for name, host in hosts_by_name.items()}


def update(vault: Vault, host: str, before: Sequence[SlotNote], after: Sequence[SlotNote]) -> None:
    """Store the notes that differ from ``before``. A note that another run has changed meanwhile is kept."""
    originals = {note.key_id: note for note in before}
    changes = [note for note in after if originals.get(note.key_id) != note]
    if not changes:
        return

    def revise(table: journal.Table) -> journal.Entries:
        stored = {note.key_id: note for note in _parse(table.entries)}
        for note in changes:
            if stored.get(note.key_id) == originals.get(note.key_id):
                stored[note.key_id] = note
        return {note.key_id: asdict(note) for note in _drop_oldest(list(stored.values()))}

    journal.update(vault, paths.disk_slots, hash_host(host), revise)


def find_current(notes: Iterable[SlotNote]) -> dict[str, SlotNote]:
    """Return the newest valid or stale note of each of a host's volumes, by UUID."""
    return {note.uuid: note for note in notes if note.state != FORMER}


def explain_retirement(uuid: str) -> str:
    """Return the advice for an absent volume. It names the UUID, because other volumes may use the same device."""
    return f"If it is gone, add {{device: UUID={uuid}, retired: true}} to keyops_disks"


def _parse(entries: journal.Entries) -> list[SlotNote]:
    """Return a journal's notes, oldest first. An invalid one is omitted, so its key counts as untested."""
    notes = []
    for entry in entries.values():
        try:
            canonical.check_fields(entry, _FIELDS, "a keyslot's note")
            note = SlotNote(**entry)
            check_digest(note.key_id)
            times.parse(note.tested)
        except FormatError:
            continue
        if note.state in (VALID, STALE, FORMER):
            notes.append(note)
    return sorted(notes, key=lambda note: (note.generation, note.key_id))


def _drop_oldest(notes: Sequence[SlotNote]) -> list[SlotNote]:
    former_counts: collections.Counter[str] = collections.Counter()
    kept = []
    for note in reversed(notes):
        if note.state == FORMER:
            former_counts[note.uuid] += 1
        if note.state != FORMER or former_counts[note.uuid] <= _MAX_FORMER:
            kept.append(note)
    return kept
