# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Let a merge add statements that name a revision number which the vault has used for another revision.

A statement covers many keys, and its signature does not allow removing one. So the vault stores its own revisions of
that key again, under numbers that the copy has never used. No change of agents uses a revision that a later one
repeats. The statement then applies only to its other keys.

Invariant: the revisions are moved before the statement is stored. An interrupted move is continued, and keeps their
order, because the latest revision has the key's owner and host.
"""

from __future__ import annotations

from dataclasses import replace

from .....module_utils._base.formats import paths
from .....module_utils._base.formats.record import Record
from .....module_utils._custody.membership import successions
from ...vault import numbered
from ...vault.contract import Vault
from .. import current_revisions, records, retired_revisions


def list_movable(copy: Vault, vault: Vault, key_id: str) -> set[str]:
    """Return the paths of the copy's revisions of a key that a merged statement may name although the vault lacks them.

    The copy must have completed its change for them, because no agent could finish it in the vault. And the vault must
    have made no change of its own since, because its statements would not follow their revisions.
    """
    shared, _last = _compare_series(copy, vault, key_id)
    valid, current = current_revisions.read_valid_and_current(vault, [key_id])
    own = [revision for revision in successions.exclude_repeated(valid[key_id]) if revision.number > shared]
    if not own or any(revision not in current[key_id] for revision in own):
        return set()

    valid, current = current_revisions.read_valid_and_current(copy, [key_id])
    superseded = [revision for revision in valid[key_id] if revision not in current[key_id]]
    retired = retired_revisions.find(copy, valid).get(key_id, frozenset())
    numbers = {revision.number for revision in superseded if revision.number > shared} - retired
    return {paths.record(key_id, number) for number in numbers}


def move(copy: Vault, vault: Vault, key_id: str) -> None:
    """Repeat the vault's revisions that the copy lacks, until their numbers follow all of the copy's."""
    shared, last = _compare_series(copy, vault, key_id)
    while True:
        own = _list_own_revisions(vault, key_id, shared)
        numbers = [revision.number for revision in own]
        if numbers == sorted(numbers) and all(number > last for number in numbers):
            return
        for revision in own:
            records.add_many(vault, [revision])


def _compare_series(copy: Vault, vault: Vault, key_id: str) -> tuple[int, int]:
    """Return the number of the last revision that both have, and that of the copy's last."""
    copy_series = numbered.read(copy, paths.record, [key_id])[key_id]
    vault_series = numbered.read(vault, paths.record, [key_id])[key_id]
    return numbered.count_shared(copy_series, vault_series), len(copy_series)


def _list_own_revisions(vault: Vault, key_id: str, shared: int) -> list[Record]:
    """Return the unrepeated revisions after the number ``shared``, in the order in which they were first stored."""
    valid = records.read_valid(vault, [key_id])[key_id]
    contents = [replace(revision, number=0) for revision in valid]
    own = [revision for revision in successions.exclude_repeated(valid) if revision.number > shared]
    return sorted(own, key=lambda revision: contents.index(replace(revision, number=0)))
