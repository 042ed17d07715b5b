# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record that the services of a recovered key must load it again.

The recovered files are the same as before the loss, so they do not show that a service may have started without them.
The note is written before the files. Wherever a run is killed, the next inspection of the services then finds it.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence
from dataclasses import replace

from ..._base.errors import StateError
from ..._base.formats import age_locations
from ..._base.locations import spellings
from ..._base.locations.location import normalize
from ..._protocol.key_recovery import KeyItem
from ..rotation import served_notes
from ..rotation.served_notes import ServedNote


def record(items: Sequence[KeyItem], declared: Iterable[str], state_dir: str) -> None:
    """Mark the declared keys among these as pending. An old key, or a copy in another location, has no services.

    Args:
        declared: The option ``key`` of each of the host's items, after which the notes are named.
    """
    key_ids = {normalize(age_locations.get_file(item["key"])): item["key_id"] for item in items}
    for key, location in spellings.match(declared, key_ids).items():
        # A damaged note must not stop a recovery. The inspection of the services fails for it, and asks for a reload.
        with contextlib.suppress(StateError):
            old_note = served_notes.read(state_dir, key)
            note = replace((old_note or ServedNote(key_ids[location], "")).remove_stamps(), pending=True)
            if note != old_note:
                served_notes.write(state_dir, key, note)
