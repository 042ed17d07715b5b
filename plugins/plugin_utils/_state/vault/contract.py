# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Define the vault contract: a create-only object store.

One contract test suite checks these invariants for every backend:

- An object never changes. ``create`` leaves an existing object as it is, whatever the new content, and does not report
  it as created.
- ``create`` returns only when the new objects are durable. Of two writers of one name, at most one creates it.
- The name of a destroyed object stays taken. It cannot be created again, so no other object can replace it.
- ``list`` returns every name that was ever created; ``exists`` and ``read`` report only objects that still exist.
- An entry that another program has stored under an invalid name is not an object. ``list`` skips it, so that it cannot
  be used to stop a reader, and ``list_invalid_names`` reports it.

A read that the credential may not make raises VaultForbidden, and never means that there is no object. Code that
several duties share may catch ``tolerated_refusal`` for a read that one of them is denied by design. A task that
reports on the vault, or destroys objects, first calls ``require_every_read``, so that no such handler applies to it.

The meaning of objects (records, the event log, ...) is implemented once, above this contract. Names are validated here
for every backend, so that a caller can reach nothing but objects. An open vault belongs to the process that opened it.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from functools import cached_property
from itertools import groupby
from types import TracebackType

from ....module_utils._base import sync_points
from ....module_utils._base.errors import ObjectNameError, VaultForbidden
from ....module_utils._base.messages import Message
from . import backends
from .evidence import RollbackEvidence
from .read_cache import ReadCache

#: A top-level prefix and one to four segments. Without dots or upper case, a name means the same in every backend.
_PATH = re.compile(r"[a-z]{1,32}(?:/[0-9a-z]{1,64}){1,4}")
_PREFIX = re.compile(r"[a-z]{1,32}/(?:[0-9a-z]{1,64}/){0,3}")
_SEGMENT = re.compile(r"[0-9a-z]{1,64}")

#: The maximum size of an object in bytes. In Base64, it still fits one entry of a Raft log with the usual limit of
#: 1 MiB, so any vault can be migrated to any backend.
CONTENT_LIMIT = 700_000

#: The number of names per page of a listing that the caller does not page itself.
_PAGE_SIZE = 1000

#: With more paths, the single questions keep all connections busy, and answers could expire before they are used.
_MAX_PREFETCHED = 64

#: An alias for annotations inside vault classes, where the method ``list`` hides the built-in type.
Paths = list[str]


class Vault(ABC):
    """The base class of all vaults.

    Backends implement the abstract methods, which receive validated, unique and sorted paths.

    Attributes:
        address: The vault's backend and location, without any credential (see backends.py). It is empty if unknown.
        tolerated_refusal: What to catch around a read that some duty is denied by design.
        task_cache: The cache that ``cache_reads`` continues, if the vault shares one with its task's other modules.
    """

    address = ""
    #: Whether each operation waits for the network, so that ``prefetch`` saves time.
    is_remote = False
    tolerated_refusal: tuple[type[VaultForbidden], ...] = (VaultForbidden,)
    task_cache: ReadCache | None = None
    _cache: ReadCache | None = None

    @property
    def is_local_database(self) -> bool:
        """See ``Backend``. It follows from the address, so a wrapper answers like the vault that it wraps."""
        backend = backends.find_by_address(self.address)
        return backend is not None and backend.is_local_database

    @cached_property
    def evidence(self) -> RollbackEvidence:
        """The task's evidence of a rollback. It belongs to the open vault, so that no check can omit it."""
        return RollbackEvidence()

    def require_every_read(self) -> None:
        """Tolerate no refusal until the vault is closed, because the task's duty may read all that the task needs."""
        self.tolerated_refusal = ()

    def cache_reads(self) -> None:
        """Answer repeated questions from memory until the vault is closed, by the rules of read_cache.py."""
        self._cache = self.task_cache or ReadCache()
        self._cache.renew()

    @contextmanager
    def scanning(self, stores_contents: bool) -> Iterator[None]:
        """Provide the context for a ``with`` block that reads the whole vault, and only reports (ADR 0051).

        A backend may then answer from one scan of all names and versions, and from a cache of contents on the
        controller. The answers can be as old as the last synchronization point, so nothing irreversible may rest on
        them. By default, this does nothing.

        Args:
            stores_contents: Whether the controller's cache may be written, which check mode forbids.
        """
        yield

    def create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Store a batch of objects durably, and return the paths that were newly created.

        Raises:
            ObjectNameError: A name or content is invalid. Nothing was created.
            VaultError: The backend failed. Some objects may have been created; the call is safe to repeat.
        """
        for path, content in objects.items():
            if not isinstance(content, bytes) or len(content) > CONTENT_LIMIT:
                raise ObjectNameError(f"the object {path[:200]!r} is not bytes, or longer than {CONTENT_LIMIT} bytes")
        sorted_paths = _validate_paths(objects)
        if not sorted_paths:
            return frozenset()
        sorted_objects = {path: objects[path] for path in sorted_paths}
        with sync_points.afterwards():
            if self._cache:
                return self._cache.create(sorted_objects, self._create)
            return self._create(sorted_objects)

    def exists(self, paths: Iterable[str]) -> frozenset[str]:
        """Return the given paths whose objects exist. A destroyed object does not exist."""
        sorted_paths = _validate_paths(paths)
        if not sorted_paths:
            return frozenset()
        if self._cache:
            return self._cache.exists(sorted_paths, self._exists)
        return self._exists(sorted_paths)

    def find_intact(self, paths: Iterable[str]) -> frozenset[str]:
        """Return the given paths whose objects exist, without those that another program has overwritten.

        This reads no content. An overwritten object still ``exists``: a ban must stay in force, and the first content
        must still be destroyed when that is due.
        """
        return self.exists(paths)

    def read(self, paths: Iterable[str]) -> dict[str, bytes]:
        """Return the contents of the given objects by path, omitting objects that do not exist."""
        sorted_paths = _validate_paths(paths)
        if not sorted_paths:
            return {}
        if self._cache:
            return self._cache.read(sorted_paths, self._read)
        return self._read(sorted_paths)

    def prefetch(self, paths: Iterable[str] = (), series: Iterable[Callable[[int], str]] = ()) -> None:
        """Read in one round what the caller is about to ask in several. Only speed depends on it.

        Args:
            series: For each numbered series, the path of a number. Its first object that is not cached is read.
        """
        if not (self._cache and self.is_remote):
            return
        wanted = [*paths, *map(self._cache.find_next, series)]
        if len(wanted) <= _MAX_PREFETCHED:
            with suppress(VaultForbidden):  # each question handles a refusal in its own way
                self.read(wanted)

    def list(self, prefix: str, after: str = "", limit: int | None = None) -> Paths:
        """Return the full paths under a prefix in byte order, including those of destroyed objects.

        Args:
            prefix: A prefix that ends with a slash, such as ``records/`` or ``records/<key ID>/``.
            after: The last path of the previous page, or an empty string. Only greater paths are returned.
            limit: The maximum number of paths, or None for all.
        """
        _validate_prefix(prefix)
        if after:
            _validate_paths([after])

        names: Paths = []
        cursor = after or ""
        while page := self._list(prefix, cursor, limit):
            names += [path for path in page if _PATH.fullmatch(path)]
            if limit is None or len(page) < limit or len(names) >= limit:
                break
            cursor = page[-1]
        if self._cache:
            self._cache.note_listed(names)
        return names[:limit]

    def list_level(self, prefix: str) -> Iterator[str]:
        """Yield, sorted and once each, the segments that follow a prefix in any name, such as the key IDs of records.

        Unlike ``list``, this costs a server no request for each of them.
        """
        _validate_prefix(prefix)
        if self._cache:
            self._cache.forget_missing(prefix)
        segments = (name.partition("/")[0] for name in self._list_level(prefix))
        return (segment for segment, _repeated in groupby(filter(_SEGMENT.fullmatch, segments)))

    def _list_level(self, prefix: str) -> Iterator[str]:
        """Yield the sorted names below a prefix, without that prefix. A backend may cut each after its first slash."""
        cursor = ""
        while page := self._list(prefix, cursor, _PAGE_SIZE):
            yield from (path.removeprefix(prefix) for path in page)
            cursor = page[-1]

    def list_invalid_names(self, prefix: str, limit: int = 100) -> Paths:
        """Return up to ``limit`` entries under a prefix whose names are not valid object paths, for reporting only."""
        names: Paths = []
        cursor = ""
        while page := self._list(prefix, cursor, _PAGE_SIZE):
            names += [path for path in page if not _PATH.fullmatch(path)]
            if len(page) < _PAGE_SIZE or len(names) >= limit:
                break
            cursor = page[-1]
        return names[:limit]

    def destroy(self, paths: Iterable[str]) -> None:
        """Permanently destroy the contents of the given objects, if they exist.

        Call this only for objects whose destruction was approved under dual control.
        """
        sorted_paths = _validate_paths(paths)
        if not sorted_paths:
            return
        if self._cache:
            self._cache.clear()
        with sync_points.afterwards():
            self._destroy(sorted_paths)

    @contextmanager
    def destroying(self) -> Iterator[None]:
        """Provide the context for a ``with`` block that destroys vault objects. By default, it does nothing.

        A backend raises VaultError before the block if it would be unable to erase the objects' bytes.
        """
        yield

    def require_writable(self) -> None:
        """Raise VaultError if the vault is read-only. Use this before changing a host and then writing to the vault.

        Failures that only a write reveals, such as a full disk or a policy for one prefix, are not detected.
        """
        return

    @contextmanager
    def take_turn(self, name: str) -> Iterator[None]:
        """Run a ``with`` block while other workers that use this name wait their turn, to avoid conflicts.

        It guarantees no exclusion: other controllers do not wait, and a slow worker loses its turn.
        """
        with self._take_turn(name):
            sync_points.mark()
            yield

    def _take_turn(self, name: str) -> AbstractContextManager[None]:
        """Return the context of a turn. A backend overrides this if conflicts between writers are expensive."""
        return nullcontext()

    def share_end(self, prefix: str, number: int) -> None:
        """Tell the play's other Ansible workers that the objects numbered 1, 2, ... under a prefix reach ``number``.

        By default this does nothing. A backend overrides it if searching for the last number is expensive.
        """
        return

    def recall_end(self, prefix: str) -> int:
        """Return how far the objects numbered 1, 2, ... under a prefix reach, as an Ansible worker has reported, or 0.

        It is only a hint where to start searching for the last object.
        """
        return 0

    def release_memory(self) -> None:
        """Drop cached data. This is for long tasks that do not read the same objects again."""
        if self._cache:
            self._cache.clear()

    def list_messages(self) -> Sequence[Message]:
        """Return the messages about the vault's storage, such as an old server version, for every task to report.

        This sends no HTTP request, and works after ``close``.
        """
        return []

    def report_expiring_credential(self) -> None:
        """Report a credential that is about to expire. Only a vault server has one."""
        return

    def require_duty(self, duty: str) -> None:
        """Raise VaultForbidden if the credential lacks a right of this duty. A vault without policies refuses none."""
        return

    @abstractmethod
    def close(self) -> None:
        """Release all resources. Closing a vault twice is not an error."""

    def __enter__(self) -> Vault:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    @abstractmethod
    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Durably store the objects whose names are not taken, and return their paths."""

    @abstractmethod
    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist."""

    @abstractmethod
    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the given objects that exist, by path."""

    @abstractmethod
    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted names under a prefix that are greater than ``after``.

        Destroyed objects and invalid names are included.
        """

    @abstractmethod
    def _destroy(self, paths: Paths) -> None:
        """Destroy the contents of the given objects, and keep their names taken."""


def _validate_prefix(prefix: str) -> None:
    if not _PREFIX.fullmatch(prefix):
        raise ObjectNameError(f"{prefix[:200]!r} is not a valid vault object prefix")


def _validate_paths(paths: Iterable[str]) -> Paths:
    """Return the object paths sorted and without duplicates; raise ObjectNameError if one is invalid."""
    unique = set(paths)
    for path in unique:
        if not isinstance(path, str) or not _PATH.fullmatch(path):
            raise ObjectNameError(f"{str(path)[:200]!r} is not a valid vault object name")
    return sorted(unique)
