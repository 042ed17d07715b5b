# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the disk keys that a volume still depends on. Their archive is their only copy."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from ....module_utils._base.formats.record import Record
from ....module_utils._pki.disks import locations
from ..._state.ledger import slot_notes, standing
from ..._state.ledger.slot_notes import FORMER, SlotNote
from ..._state.vault.contract import Vault


def read_notes(vault: Vault, revisions: Iterable[Record]) -> dict[str, list[SlotNote]]:
    """Return, by host, the notes of the hosts that have a disk key among these records."""
    hosts = {revision.host for revision in revisions if locations.is_disk(revision.place)}
    return slot_notes.read(vault, hosts) if hosts else {}


def find(vault: Vault, notes_by_host: Mapping[str, Sequence[SlotNote]]) -> dict[str, str]:
    """Return ``host:device`` by key ID for each key that is not replaced, unless its volume or host is retired.

    A stale key counts: its volume has no other, and it opens a backup of the header.
    """
    if not notes_by_host:
        return {}
    in_use = {}
    for host, known in standing.read_hosts(vault, notes_by_host).items():
        for note in notes_by_host[host]:
            if note.state != FORMER and not known.is_retired:
                in_use[note.key_id] = f"{host}:{note.device}"
    return in_use


def find_among(vault: Vault, revisions_by_key: Mapping[str, Sequence[Record]]) -> dict[str, str]:
    """Return the result of ``find`` for these keys only."""
    notes = read_notes(vault, (revisions[0] for revisions in revisions_by_key.values() if revisions))
    return {key_id: volume for key_id, volume in find(vault, notes).items() if key_id in revisions_by_key}
