# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Assess a few archived keys with an archiver's rights. Unlike survey.py, this does not read the whole vault."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from ..._ansible.managed_host import ReadGroups
from ..._state.ledger import destroyed_archives, records, write_offs
from ..._state.vault.contract import Vault
from ..archive import confirmed_archives
from ..membership.roster import read_roster
from . import assessment, explanations
from .assessment import ArchivedKey


def explain_obstacles(
    vault: Vault,
    recovery_groups: Sequence[Mapping[str, Any]],
    read_inventory_groups: ReadGroups,
    key_ids: Collection[str],
) -> dict[str, str]:
    """Return, by key ID, why today's agents cannot recover a key that is neither destroyed nor written off.

    Today's agents are those of the task and of the whole inventory, as for the status.
    """
    if not key_ids:
        return {}
    stored = records.read_revisions(vault, key_ids)
    revisions = {key_id: records.list_valid(stored[key_id]) for key_id in key_ids}
    archives = confirmed_archives.read(vault, key_ids, stored)
    other_groups = [group for group in read_inventory_groups(False) if group not in recovery_groups]
    roster = read_roster(vault, [*recovery_groups, *other_groups], filter(None, revisions.values()))

    obstacles = {}
    for key_id, of_key in revisions.items():
        confirmed = [record for record in of_key if record in archives.revisions.get((key_id, record.sealed_key), ())]
        assessed = assessment.assess(ArchivedKey(key_id, tuple(confirmed)), roster)
        if assessed.is_recoverable:
            continue
        if confirmed:
            obstacles[key_id] = explanations.explain_obstacle(assessed, roster).text
        elif key_id in archives.frozen:
            obstacles[key_id] = f"frozen: {archives.frozen[key_id].reason}"
        else:
            obstacles[key_id] = "its archive is missing or damaged"
    if not obstacles:
        return {}

    given_up = set(destroyed_archives.find_marked(vault, obstacles))
    given_up.update(write_offs.read(vault, {key_id: revisions[key_id] for key_id in obstacles}))
    return {key_id: text for key_id, text in obstacles.items() if key_id not in given_up}
