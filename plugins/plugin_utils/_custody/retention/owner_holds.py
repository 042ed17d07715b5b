# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Extend a legal hold on an owner to the keys that were archived for that owner after it was placed.

An archiver may not write holds, so such a key has none of its own. It is covered while any key has the hold in effect.
A key that has had the hold itself follows its own history, so the agents can still release single keys.

A destroyer can neither list records nor read the names of people, so only the records of the keys in question count.
"""

from __future__ import annotations

from collections.abc import Collection

from ....module_utils._base.formats import paths
from ..._state.ledger import decisions, destroyed_archives, records
from ..._state.vault.contract import Vault


def find_covered(vault: Vault, key_ids: Collection[str]) -> dict[str, list[str]]:
    """Return, by key ID, the reasons of the holds that cover one of these keys only through its owner.

    A key whose destruction has begun is not covered.
    """
    owner_holds: set[tuple[str, str]] = set()
    for holds in decisions.find_active_holds(vault, vault.list_level(paths.HOLDS)).values():
        owner_holds.update((hold["key_owner"], hold["reason"]) for hold in holds if "key_owner" in hold)
    if not owner_holds:
        return {}

    marked = destroyed_archives.find_marked(vault, key_ids)
    begun = destroyed_archives.find(vault, marked).union(decisions.find_approved_for_destruction(vault, marked))
    keys_by_owner: dict[str, set[str]] = {}
    for key_id, revisions in records.read_valid(vault, sorted(set(key_ids) - begun)).items():
        for revision in revisions:
            keys_by_owner.setdefault(revision.key_owner, set()).add(key_id)

    covered: dict[str, list[str]] = {}
    for owner, reason in sorted(owner_holds):
        owned = keys_by_owner.get(owner, set())
        for key_id in owned - decisions.find_ever_held(vault, owned, owner, reason):
            covered.setdefault(key_id, []).append(reason)
    return covered
