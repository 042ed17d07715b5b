# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extend a legal hold on an owner to the keys that were archived for that owner after it was placed.

An archiver may not write holds, so such a key has none of its own. It is covered while any key has the hold in effect.
A key that has had the hold itself follows its own history, so the agents can still release single keys.
"""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._base.formats import paths
from ..._state.ledger import decisions, destroyed_archives
from ..._state.vault.contract import Vault
from ..archive import key_history


def find_covered(vault: Vault) -> dict[str, list[str]]:
    """Return, by key ID, the reasons of the holds that cover a key only through its owner."""
    owner_holds: set[tuple[str, str]] = set()
    for holds in decisions.find_active_holds(vault, vault.list_level(paths.HOLDS)).values():
        owner_holds.update((hold["key_owner"], hold["reason"]) for hold in holds if "key_owner" in hold)

    keys_by_owner = {owner: _list_keys(vault, owner) for owner in dict(owner_holds)}
    covered: dict[str, list[str]] = {}
    for owner, reason in sorted(owner_holds):
        key_ids = keys_by_owner[owner]
        for key_id in set(key_ids) - decisions.find_ever_held(vault, key_ids, owner, reason):
            covered.setdefault(key_id, []).append(reason)
    return covered


def _list_keys(vault: Vault, owner: str) -> Collection[str]:
    """Return the IDs of the keys in an owner's history, except those whose destruction has begun."""
    history = key_history.read(vault, owner)
    key_ids = set(history.revisions).union(*history.former.values())
    marked = destroyed_archives.find_marked(vault, key_ids)
    return (
        key_ids - destroyed_archives.find(vault, marked) - decisions.find_approved_for_destruction(vault, marked).keys()
    )
