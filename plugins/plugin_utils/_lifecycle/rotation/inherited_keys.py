# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Date the predecessors on a shared HSM from the vault, so that their retention ends at the same time for all hosts.

A host that has joined after a rotation has no record of it. A label alone proves nothing: a key whose replacement no
host has noted and logged gets no time of replacement, and so no rotation removes it.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterable

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats.canonical import check_digest
from ....module_utils._protocol.key_rotation import PredecessorRow
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.log import rotation_events
from ..._state.vault.contract import Vault
from . import key_records

#: How much the clocks of the controllers that write to one log may differ.
_CLOCK_SKEW = datetime.timedelta(hours=1)


def add_replacement_time(vault: Vault, old: PredecessorRow) -> PredecessorRow:
    """Return a predecessor with the time at which another host replaced it, unless this host has its own record."""
    if old["replaced"]:
        return old
    notes = KeyEvidence(vault, [old["key_id"]]).replacements
    if not notes:
        return old
    try:
        generated = key_records.read_first_time(vault, check_digest(notes[0].successor))
    except FormatError:  # the note only shortens the search
        generated = None
    not_before = generated - _CLOCK_SKEW if generated else None
    logged = rotation_events.find_replacement_time(vault, old["key_id"], not_before)
    return {**old, "replaced": logged, "replaced_on_controller": logged}


def read_generation_times(vault: Vault, predecessors: Iterable[PredecessorRow]) -> dict[str, datetime.datetime]:
    """Return, by key ID, when the predecessors were generated that this host has not replaced itself."""
    key_ids = [old["key_id"] for old in predecessors if not old["replaced"]]
    first_times = {key_id: key_records.read_first_time(vault, key_id) for key_id in key_ids}
    return {key_id: time for key_id, time in first_times.items() if time}
