# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out from the vault what kind of key has vanished from a location."""

from __future__ import annotations

from ....module_utils._base.locations import spellings
from ....module_utils._protocol.key_rotation import KeyItem
from ..._ansible.managed_host import ManagedHost
from ..._custody.archive import lost_keys
from ..._state.ledger import standing
from ..._state.ledger.key_evidence import KeyEvidence
from .rotation_rows import CheckedRow


def was_banned(host: ManagedHost, item: KeyItem, row: CheckedRow) -> bool:
    """Return whether a key has vanished, and the last one that the vault knew there is banned, so must not return.

    A restored vault may not know the banned key's replacement. A remaining certificate must therefore be that of a
    banned key too.
    """
    has_vanished = row["key_id"] is None and bool(row["has_public_files"] or row["next_key_id"])
    if host.vault is None or not has_vanished:
        return False
    if row["other_key_id"] and not standing.find_banned(host.vault, [row["other_key_id"]]):
        return False
    key = item["key"]
    key_id = lost_keys.find_expected_keys(host, [key]).in_task.get(key)
    if key_id is None:
        certified = KeyEvidence(host.vault, ()).read_observed([host.name])[host.name]
        key_id = certified.get(spellings.choose(key, certified) or key)
    return bool(standing.find_banned(host.vault, [key_id]))
