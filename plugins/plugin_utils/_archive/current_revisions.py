# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which revisions are in use: those that are neither superseded (_membership/successions.py) nor retired."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import islice

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import successions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    destroyed_archives,
    records,
    retired_revisions,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive.records import Sound
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

#: Keys whose records are read at once.
_KEYS = 256


def read_present(vault: Vault, key_ids: Iterable[str]) -> dict[str, list[Record]]:
    """The sound revisions of these keys that no succession has superseded."""
    return read_revisions(vault, key_ids)[1]


def read_revisions(vault: Vault, key_ids: Iterable[str]) -> tuple[Sound, Sound]:
    """All sound revisions of these keys; and those of them that no succession has superseded."""
    sound = records.read_valid(vault, key_ids)
    superseded = find_superseded(vault, sound)
    present = {
        key_id: [item for item in items if item.number not in superseded[key_id]] for key_id, items in sound.items()
    }
    return sound, present


def walk_present(vault: Vault) -> Iterator[tuple[Sound, Sound]]:
    """The sound revisions of all keys, some keys at a time; and those of them that are in use.

    Not in use is what a succession has superseded, and every revision of a destroyed archive.
    """
    listed = records.list_objects(vault)
    statements: dict[successions.Pair, list[bytes]] = {}
    while chunk := [key_id for key_id, dummy in islice(listed, _KEYS)]:
        sound = records.read_valid(vault, chunk)
        superseded = find_superseded(vault, sound, statements)
        gone = destroyed_archives.find(vault, sound)
        yield (
            sound,
            {
                key_id: [revision for revision in revisions if revision.number not in superseded[key_id]]
                for key_id, revisions in sound.items()
                if key_id not in gone
            },
        )


def find_superseded(
    vault: Vault,
    sound: Mapping[str, Sequence[Record]],
    statements: dict[successions.Pair, list[bytes]] | None = None,
) -> dict[str, frozenset[int]]:
    """By key ID, the numbers of the revisions that a succession has superseded, or that were retired.

    Args:
        statements: those that are known; what is read is added.
    """
    statements = {} if statements is None else statements
    pairs = {pair for revisions in sound.values() for pair in successions.list_pairs(revisions)}
    if unknown := pairs - statements.keys():
        statements.update(read_statements(vault, unknown))
    retired = retired_revisions.find(vault, sound)
    return {
        key_id: successions.find_superseded(revisions, statements) | retired.get(key_id, frozenset())
        for key_id, revisions in sound.items()
    }


def read_statements(vault: Vault, pairs: Iterable[successions.Pair]) -> dict[successions.Pair, list[bytes]]:
    """What agents have said about who follows whom."""
    names = {f"{successor_id}/{agent_id}": (successor_id, agent_id) for successor_id, agent_id in pairs}

    def path_of(name: str, number: int) -> str:
        return paths.succession(*names[name], number)

    try:
        return {names[name]: series for name, series in numbered.read(vault, path_of, names).items()}
    except VaultForbidden:
        return {}  # whoever may not see them counts every revision
