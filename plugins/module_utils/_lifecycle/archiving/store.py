# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What archiving needs from a key store. The rules for archiving are never a store's: it only reads and seals keys."""

from __future__ import annotations

from abc import abstractmethod
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass, field
from itertools import chain
from typing import TYPE_CHECKING, Protocol

from ..._base import receipt_files
from ..._base.host_task import HostTask
from ..._base.locations.batches import StoreContext, group_by_kind
from ..._base.locations.location import KeyLocation, StoreKind
from ..._base.model import KeyFacts
from ..._pki.usage.directory_certificates import Findings
from ..._protocol.challenge import Challenge
from ..._protocol.key_archive import KeyItem, Options, PresealedFacts, RelayedKey

if TYPE_CHECKING:  # a host whose keys are all archived loads no sealing code
    from ..._custody.sealing.sealed_keys import RecoveryGroup


@dataclass(frozen=True)
class SealingJob:
    """A key that may be archived, and how to seal it."""

    item: KeyItem = field(repr=False)
    key_id: str
    usage: str
    key_owner: str
    groups: tuple[RecoveryGroup, ...]
    challenge: Challenge


@dataclass
class FurtherKeys:
    """The keys that one item covers in addition to its key in use.

    Attributes:
        locations: Their locations, including those of lost ones.
        replaced: The locations of those that a rotation has replaced.
        is_incomplete: Whether any is lost.
        uses_unsupported_key: Whether the key in use cannot be read, so that the item's own key is an old one too.
    """

    locations: list[str] = field(default_factory=list)
    replaced: set[str] = field(default_factory=set)
    is_incomplete: bool = False
    uses_unsupported_key: bool = False


class SealingStore(Protocol):
    """A store whose keys can be archived."""

    @abstractmethod
    def examine_key(self, item: KeyItem, missing_ok: bool) -> KeyFacts | None:
        """Return a key's public facts. If it is missing, return None with ``missing_ok``, or else raise KeyNotFound."""

    @abstractmethod
    def seal(self, job: SealingJob) -> RelayedKey:
        """Encrypt a key to the recovery groups and answer its challenge; raise StateError if it has been replaced."""

    def require_sealable(self, item: KeyItem) -> None:
        """Raise NotWrappable if the store does not release an existing key."""
        return

    def can_release_keys(self, item: KeyItem) -> bool:
        """Return whether any key at the item's location could be sealed."""
        return True

    def find_presealed(self, item: KeyItem) -> PresealedFacts | None:
        """Describe the sealed form that ``seal`` returns for a key that the store does not release, if it has one."""
        return None

    def prove_possession(self, job: SealingJob) -> str:
        """Answer a key's challenge. A store overrides this if it has keys that it does not release."""
        return self.seal(job)["possession"]

    @abstractmethod
    def load_unsealable_key(self, item: KeyItem) -> object:
        """Return a refused signing key as an object that signs, for the signing register; None if it cannot sign."""

    @abstractmethod
    def examine_certificates(self) -> Findings:
        """Return the certificates that the store has with the examined keys. They are usage evidence for all keys."""

    def examine_further_keys(self, item: KeyItem, expected: Collection[str]) -> FurtherKeys:
        """Return the other keys that an item covers. ``expected`` has the locations of archived keys."""
        return FurtherKeys()

    @abstractmethod
    def examine_predecessors(self, item: KeyItem) -> Iterable[tuple[str, str]]:
        """Return the location and ID of each key that a rotation has left; report an unreadable one."""


#: The last argument is whether the store itself may be missing, because an earlier task would have created it.
StoreOpener = Callable[[StoreKind, StoreContext, bool], SealingStore]


@dataclass(frozen=True)
class OpenStores:
    """The stores of a task's keys."""

    by_kind: Mapping[StoreKind, SealingStore]

    def get(self, item: KeyItem) -> SealingStore:
        """Return the store that has an item's key."""
        return self.by_kind[KeyLocation.of_item(item).kind]

    def collect_certificates(self) -> Findings:
        """Return the certificates that all stores have with the keys examined so far."""
        findings = [store.examine_certificates() for store in self.by_kind.values()]
        return Findings(
            certificates=tuple(chain.from_iterable(found.certificates for found in findings)),
            not_looked_at=tuple(chain.from_iterable(found.not_looked_at for found in findings)),
            opened=frozenset(chain.from_iterable(found.opened for found in findings)),
        )


@contextmanager
def open_stores(task: HostTask[Options], open_store: StoreOpener) -> Iterator[OpenStores]:
    """Open the stores of the task's keys for the duration of the block. Blocks must not be nested: stores lock."""
    state_dir = receipt_files.choose_state_dir(task.params["state_dir"])
    groups = group_by_kind(task.params["keys"], lambda item: KeyLocation.of_item(item).kind)
    with ExitStack() as stack:
        by_kind = {}
        for kind, items in groups.items():
            context = StoreContext(items, state_dir, task.check_mode, stack)
            by_kind[kind] = open_store(kind, context, task.presumes_keys)
        yield OpenStores(by_kind)
