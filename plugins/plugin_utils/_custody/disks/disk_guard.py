# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize a host's vault by its disk keys too, which saves a call if it has no other archived key."""

from __future__ import annotations

from collections.abc import Mapping

from ..._state.ledger import slot_notes
from ..._state.vault.contract import Vault
from ..archive.vault_guard import VaultGuard


class DiskVaultGuard(VaultGuard):
    """The guard of the modules that have the option ``disks``."""

    def _choose_archives(self, vault: Vault, options: Mapping[str, object]) -> dict[str, list[str]]:
        if self._archives or not options.get("disks"):
            return self._archives
        notes = slot_notes.read(vault, [self._host])[self._host]
        return {note.key_id: [note.sealed_key] for note in notes}
