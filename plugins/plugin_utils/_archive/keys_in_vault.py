# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What the vault has about keys, read once in bulk, for those who decide from it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import (
    destroyed_archives,
    freezes,
    records,
    signing_register,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


@dataclass(frozen=True)
class KeysInVault:
    """What the vault had about some keys at one time.

    Attributes:
        registered: those that were made to sign.
        frozen: why, for those that are frozen and of which nothing was lifted.
        revisions: every object among the records of each key, sound or not.
        whole: key ID and number of the revisions whose sealed key and shares are all there.
        destroyed: those whose agents have decided to destroy the archive.
    """

    registered: frozenset[str]
    frozen: Mapping[str, str]
    revisions: Mapping[str, tuple[records.RevisionOrProblem, ...]] = field(repr=False)
    whole: frozenset[tuple[str, int]]
    destroyed: frozenset[str] = frozenset()

    def records(self, key_id: str) -> tuple[Record, ...]:
        """The sound revisions of a key, oldest first."""
        return tuple(revision for revision in self.revisions[key_id] if isinstance(revision, Record))

    def list_latest(self) -> list[Record]:
        """Return the latest valid revision of each key that has one."""
        return [revision for key_id in self.revisions for revision in self.records(key_id)[-1:]]

    def archives(self, key_id: str) -> tuple[Record, ...]:
        """Those of them that a recovery could take."""
        return tuple(revision for revision in self.records(key_id) if (key_id, revision.number) in self.whole)


def read(vault: Vault, key_ids: Iterable[str]) -> KeysInVault:
    """What the vault has about these keys."""
    wanted = set(key_ids)
    revisions = records.walk(vault, wanted)
    whole = records.list_intact(vault, (revision for series in revisions.values() for revision in series))
    intact = frozenset((revision.key_id, revision.number) for revision in whole)
    broken = {key_id for key_id, series in revisions.items() if series} - {key_id for key_id, dummy in intact}
    return KeysInVault(
        registered=signing_register.find_registered(vault, wanted),
        frozen={key_id: freeze.reason for key_id, freeze in freezes.find_closed(vault, wanted, revisions).items()},
        revisions=revisions,
        whole=intact,
        destroyed=destroyed_archives.find(vault, broken),
    )
