# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the keyslots of banned disk keys on any volume. A slot goes with its disk when that is moved or cloned."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from ....module_utils._protocol.disk_keys import Slot, Volume
from ..._state.ledger.slot_notes import SlotNote


class BannedSlots:
    """Finds a slot by its recorded salt, which outlasts its token, or by its token, which outlasts a conversion."""

    def __init__(self, notes_by_host: Mapping[str, Sequence[SlotNote]], banned: Collection[str]) -> None:
        """Index the notes of the banned keys."""
        self._banned = banned
        self._key_ids_by_salt: dict[str, str] = {}
        for notes in notes_by_host.values():
            self._key_ids_by_salt.update({note.salt: note.key_id for note in notes if note.key_id in banned})

    def find(self, volume: Volume) -> Iterator[tuple[str, Slot]]:
        """Yield each banned key that may open a volume, with its slot."""
        for slot in volume["slots"]:
            key_id = self._key_ids_by_salt.get(slot["salt"], slot["key_id"])
            if key_id in self._banned:
                yield key_id, slot
