# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the vault's facts about some keys once, in bulk, so that decisions need no further requests."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import chain

from ....module_utils._base.formats.record import Record
from ..._state.ledger import destroyed_archives, freeze_standing, prefetching, records, signing_register
from ..._state.vault.contract import Vault


@dataclass(frozen=True)
class KeysInVault:
    """A snapshot of the vault's facts about some keys.

    Attributes:
        registered: The IDs of the keys that an entry in the signing register covers.
        frozen: By key ID, the reason for the freeze of each key that has not been unfrozen for any revision.
        revisions: By key ID, every revision of the key's record, valid or not.
        intact: The key ID and number of each revision whose sealed key and shares all exist.
        destroyed: The IDs of the keys whose archive was destroyed by a decision of their agents.
        originals: By the ID of each converted key, the ID of its registered Ed25519 original.
    """

    registered: frozenset[str]
    frozen: Mapping[str, str]
    revisions: Mapping[str, tuple[records.RevisionOrProblem, ...]] = field(repr=False)
    intact: frozenset[tuple[str, int]]
    destroyed: frozenset[str] = frozenset()
    originals: Mapping[str, str] = field(default_factory=dict)

    def list_valid(self, key_id: str) -> tuple[Record, ...]:
        """Return the valid revisions of a key's archive record, oldest first."""
        return tuple(revision for revision in self.revisions[key_id] if isinstance(revision, Record))

    def list_latest(self) -> list[Record]:
        """Return the latest valid revision of each key's archive record, skipping keys that have none."""
        latest = []
        for key_id in self.revisions:
            valid = self.list_valid(key_id)
            if valid:
                latest.append(valid[-1])
        return latest

    def list_intact(self, key_id: str) -> tuple[Record, ...]:
        """Return a key's valid archive records whose encrypted key and secret shares all exist, oldest first."""
        return tuple(revision for revision in self.list_valid(key_id) if (key_id, revision.number) in self.intact)


def read(vault: Vault, public_keys: Mapping[str, bytes]) -> KeysInVault:
    """Read these keys' archive records, and whether each key signs, is barred from recovery, or was destroyed.

    ``public_keys`` has the DER public keys by key ID.
    """
    unique_ids = set(public_keys)
    prefetching.fetch_archives(vault, unique_ids)
    revisions = records.read_revisions(vault, unique_ids)
    intact = records.list_intact(vault, chain.from_iterable(revisions.values()))
    entry_ids = signing_register.find_covering(vault, public_keys)
    frozen = freeze_standing.find_fully_frozen(vault, unique_ids, revisions)

    with_record = {key_id for key_id in revisions if revisions[key_id]}
    with_intact_archive = {revision.key_id for revision in intact}
    destroyed = destroyed_archives.find(vault, with_record - with_intact_archive)
    return KeysInVault(
        registered=frozenset(entry_ids),
        frozen={key_id: frozen_key.reason for key_id, frozen_key in frozen.items()},
        revisions=revisions,
        intact=frozenset((revision.key_id, revision.number) for revision in intact),
        destroyed=destroyed,
        originals={key_id: entry_id for key_id, entry_id in entry_ids.items() if entry_id != key_id},
    )
