# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read what the vault's records say about a host's keys: their age, and which are archived or banned."""

from __future__ import annotations

import datetime
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import Record
from ..._state.ledger import prefetching, records, signing_register, standing
from ..._state.ledger.archive_defects import ArchiveDefect
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class KeyRecords:
    """The vault's facts about a host's keys; empty without a vault.

    Attributes:
        generation_times: By key ID, the time of the key's first record.
        archived: The IDs of the keys with any archive record, valid or not. None of them is destroyed as a signing key.
        ban_times: By key ID, when the key was banned as compromised.
        fresh_successors: The IDs of banned keys on shared HSMs, each with that of a successor from after the ban.
        departed_successors: The IDs of the successors that were generated for a person who has left.
        registered: The IDs of the keys in the signing register, except those that an archive record dates.
        archive_defects: By the ID of a key in use, why no quorum will release its archive.
    """

    generation_times: Mapping[str, datetime.datetime] = field(default_factory=dict)
    archived: frozenset[str] = frozenset()
    ban_times: Mapping[str, datetime.datetime] = field(default_factory=dict)
    fresh_successors: Collection[tuple[str, str]] = ()
    departed_successors: frozenset[str] = frozenset()
    registered: frozenset[str] = frozenset()
    archive_defects: Mapping[str, ArchiveDefect] = field(default_factory=dict)


def read(
    vault: Vault | None, host: str, sealed_keys: Mapping[str, str | None], old_ids: Collection[str] = ()
) -> KeyRecords:
    """Return the vault's facts about keys of a host.

    A key's age comes from the archive record that this host's receipt names, or from the signing register. Other
    records are ignored, because many hosts can write to the vault.

    Args:
        sealed_keys: By key ID, the digest of the sealed key in the host's receipt, or None without a receipt.
        old_ids: The IDs of the predecessors. Unless they are in ``sealed_keys``, only their bans are read.
    """
    if vault is None or not sealed_keys:
        return KeyRecords()

    prefetching.fetch_plans(vault, sealed_keys, old_ids)
    first_revisions = records.read_first_revisions(vault, sealed_keys)
    generation_times = _find_archived_times(
        {key_id: [first] for key_id, first in first_revisions.items()}, host, sealed_keys
    )
    later_revisions = records.read_revisions(vault, first_revisions.keys() - generation_times.keys())
    generation_times.update(_find_archived_times(later_revisions, host, sealed_keys))

    undated = [key_id for key_id in sealed_keys if key_id not in generation_times]
    claimed_times = signing_register.read_claimed_times(vault, undated)
    for key_id, timestamp in claimed_times.items():
        registered_time = _parse_time(timestamp)
        if registered_time:
            generation_times[key_id] = registered_time

    ban_times = standing.read_ban_times(vault, {*sealed_keys, *old_ids})
    return KeyRecords(generation_times, frozenset(first_revisions), ban_times, registered=frozenset(claimed_times))


def read_first_time(vault: Vault, key_id: str) -> datetime.datetime | None:
    """Return when any host first archived or registered a key, or None. No later record changes that time."""
    for revision in records.read_revisions(vault, [key_id])[key_id]:
        if isinstance(revision, Record):
            return times.parse(revision.created)
    return _parse_time(signing_register.read_claimed_times(vault, [key_id]).get(key_id, ""))


def _find_archived_times(
    revisions_by_key: Mapping[str, Iterable[records.RevisionOrProblem]],
    host: str,
    sealed_keys: Mapping[str, str | None],
) -> dict[str, datetime.datetime]:
    """Return, by key ID, the time of this host's first revision with its sealed key. Anybody can add a later one."""
    archived_times: dict[str, datetime.datetime] = {}
    for key_id, revisions in revisions_by_key.items():
        for revision in records.list_valid(revisions):
            if revision.host == host and revision.sealed_key == sealed_keys[key_id]:
                archived_times.setdefault(key_id, times.parse(revision.created))
    return archived_times


def _parse_time(timestamp: str) -> datetime.datetime | None:
    try:
        return times.parse(timestamp)
    except FormatError:
        return None
