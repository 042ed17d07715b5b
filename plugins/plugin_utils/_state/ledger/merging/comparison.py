# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The two vaults of a merge, and the facts about them that several rules need."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property
from itertools import chain, islice

from .....module_utils._base.errors import VaultUnavailable
from .....module_utils._base.formats import paths
from .....module_utils._base.remedies import offer
from ...vault import paging
from ...vault.contract import Vault
from .. import kinds
from ..kinds import Kind, Merge
from . import colliding_revisions, diverged_handovers, withheld_archives
from .outcomes import Reason

#: The number of objects of each vault whose contents are in memory at once. One may have 700 kB.
PAGE_SIZE = 32


@dataclass
class Comparison:
    """A copy, and the vault into which it is merged. Facts are read when a rule first needs them.

    Attributes:
        is_trusted: Whether the operator vouches for the copy (trust.py).
        certificates: The signing certificates of the known agents, by agent ID.
        dismissed: The paths of the bans that an operator has dismissed (lost_bans.py).
        carried: The paths of the decisions that are restored with a mark or the release of a hold.
    """

    copy: Vault
    vault: Vault
    is_trusted: bool
    certificates: Mapping[str, Collection[bytes]] = field(repr=False)
    dismissed: Collection[str] = ()
    carried: set[str] = field(default_factory=set)

    @cached_property
    def withheld(self) -> dict[str, Reason]:
        """The parts of archives that are not restored, by path."""
        return withheld_archives.find(self.copy, self.vault)

    @cached_property
    def destroyed(self) -> set[str]:
        """The paths of the sealed keys and shares that were destroyed in the vault."""
        destroyed: set[str] = set()
        for kind in kinds.KINDS:
            if kind.merge is Merge.CIPHERTEXT:
                for page in split_pages(paging.walk_paths(self.vault, kind.prefix)):
                    destroyed.update(set(page) - self.vault.exists(page))
        return destroyed

    @cached_property
    def diverged(self) -> set[str]:
        """The paths of the handovers and takeovers that depend on revisions that the vault will not have."""
        differences = (self.walk_differences(kind) for kind in kinds.KINDS if kind.merge is Merge.STATEMENT)
        return diverged_handovers.find(self.copy, chain.from_iterable(differences), self._may_name_revisions)

    @cached_property
    def _movable(self) -> set[str]:
        """The paths of the revisions whose numbers the vault has used for others, and can vacate."""
        if not self.is_trusted:
            return set()
        collisions = [path for path, reason in self.withheld.items() if reason is Reason.COLLISION]
        movable = set()
        for key_id in _list_key_ids(path for path in collisions if path.startswith(paths.RECORDS)):
            movable |= colliding_revisions.list_movable(self.copy, self.vault, key_id)
        return movable

    def _may_name_revisions(self, record_paths: set[str]) -> bool:
        return self.will_have_revisions(record_paths - self._movable)

    def vacate_revisions(self, statement: bytes) -> None:
        """Move the vault's own revisions away from the numbers that mean others in a statement of the copy."""
        if not self._movable:
            return
        for key_id in _list_key_ids(diverged_handovers.list_named_revisions(statement) & self._movable):
            colliding_revisions.move(self.copy, self.vault, key_id)

    def will_have_revisions(self, record_paths: Iterable[str]) -> bool:
        """Return whether the vault has these revisions of the copy after the merge, and has not retired them since."""
        for page in split_pages(record_paths):
            in_copy = self.copy.read(page)
            in_vault = self.vault.read(page)
            for path in page:
                if path not in in_copy or self._is_retired_since(path):
                    return False
                if in_copy[path] != in_vault.get(path) and (not self.is_trusted or path in self.withheld):
                    return False
        return True

    def _is_retired_since(self, record_path: str) -> bool:
        key_id, number = record_path.split("/")[1:]
        return paths.retired_revision(key_id, int(number)) in self._retirements_since

    @cached_property
    def _retirements_since(self) -> set[str]:
        marks = set(paging.walk_paths(self.vault, paths.RETIRED_REVISIONS))
        return marks - self.copy.exists(marks)

    def walk_differences(self, kind: Kind) -> Iterator[str]:
        """Yield the sorted paths of a kind at which the copy has something else than the vault."""
        for page in split_pages(filter(kind.matches, paging.walk_paths(self.copy, kind.prefix))):
            if kind.merge is Merge.CIPHERTEXT:  # the name is the content's digest, and the copy may have destroyed it
                yield from sorted(self.copy.exists(page) ^ self.vault.exists(page))
                continue
            in_copy = self.copy.read(page)
            in_vault = self.vault.read(page)
            yield from (path for path in sorted(in_copy) if in_copy[path] != in_vault.get(path))

    def copy_objects(self, object_paths: Iterable[str]) -> None:
        """Copy objects to the same paths in the vault, in any order."""
        for page in split_pages(object_paths):
            self.vault.create(self.copy.read(page))

    def copy_in_order(self, object_paths: Iterable[str]) -> None:
        """Continue a series with the copy's objects."""
        self.create_in_order(paging.read_each(self.copy, object_paths))

    def create_in_order(self, objects: Iterable[tuple[str, bytes]]) -> None:
        """Create objects one by one, because a server stores a batch in any order, and a series must have no gap."""
        for path, content in objects:
            if not self.vault.create({path: content}) and self.vault.read([path]) != {path: content}:
                repeat = offer("Stop other plays, and repeat this command", "repeat")
                raise VaultUnavailable(
                    f"vault: {path} was written by another run during the merge, or the server has deleted it "
                    "(docs/reference/vault.md)",
                    repeat,
                )


def _list_key_ids(record_paths: Iterable[str]) -> list[str]:
    return sorted({path.split("/")[1] for path in record_paths})


def split_pages(object_paths: Iterable[str]) -> Iterator[list[str]]:
    """Yield the paths in lists of at most ``PAGE_SIZE``."""
    remaining = iter(object_paths)
    while page := list(islice(remaining, PAGE_SIZE)):
        yield page
