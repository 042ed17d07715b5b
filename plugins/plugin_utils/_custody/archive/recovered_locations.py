# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note in the vault that a recovery has moved a key, so that its loss is noticed even if the receipt is lost too."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence

from ....module_utils._base.errors import VaultForbidden
from ....module_utils._base.locations import spellings
from ....module_utils._lifecycle.recovery import expected_locations
from ..._state.ledger import location_notes
from ..._state.vault.contract import Vault


def record_moves(vault: Vault, host: str, destinations: Mapping[str, str], declared: Sequence[str]) -> None:
    """Expect each recovered key at its destination, if the inventory declares that instead of its noted location.

    ``destinations`` has the locations by key ID. One at which another key is expected is left alone.
    """
    if not declared or not location_notes.has_notes(vault):
        return
    expected = location_notes.find_expected(vault, host)
    taken = spellings.match(destinations.values(), expected)
    moves = {}
    for earlier, key_id in expected.items():
        destination = destinations.get(key_id)
        if destination is None or destination in taken:
            continue
        if expected_locations.is_declared_move(earlier, destination, declared):
            moves[destination] = key_id
    # The duty restorer may not write these notes. The host's receipt then serves until the next archive.
    with contextlib.suppress(VaultForbidden):
        location_notes.record_changes(vault, host, moves, expected)
