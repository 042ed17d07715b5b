# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a vault is: a create-only object store, and nothing more.

Invariants, which one contract test suite checks for every backend:

- An object never changes. ``create`` leaves a name that exists as it is and says so, whatever the content.
- ``create`` returns when what it created is durable, and two writers of one name never both create it.
- The name of a destroyed object stays taken: it cannot be created again, so nobody can put another object there.
- ``list`` names everything that was ever created; ``exists`` and ``read`` tell what still is.
- What another program has put below a folder under a name that no object has is no object: ``list`` leaves it out, so
  nobody can stop a reader with it, and ``strangers`` names it.

All meaning lives above it, once (records, event log, ...). Names are checked here for every backend, so that no caller
can reach anything but an object. An open vault belongs to the process that opened it.
"""

from __future__ import annotations

import re
from abc import ABC, abstractmethod
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager
from types import TracebackType

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import ObjectNameError

#: One folder and one to four segments. No dots, no upper case: the same name means the same object everywhere.
_PATH = re.compile(r"[a-z]{1,32}(?:/[0-9a-z]{1,64}){1,4}")
_PREFIX = re.compile(r"[a-z]{1,32}/(?:[0-9a-z]{1,64}/){0,3}")

#: Bytes. Base64 of this still fits one entry of a Raft log with the usual limit of 1 MiB, so any vault can move to any.
CONTENT_LIMIT = 700_000

#: Names in one page of the search for strangers.
_PAGE = 1000

#: ``list`` means the method inside the classes.
Paths = list[str]


class Vault(ABC):
    """The contract. Backends implement the methods with an underscore; paths reach them checked, unique and sorted.

    Attributes:
        place: where it is, in words without a credential (named.place_of); empty where it is unknown.
    """

    place = ""
    #: The objects that ``read_ahead`` has fetched and ``read`` has not returned yet.
    _kept: dict[str, bytes] | None = None

    def create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Create objects, many at once, durably; returns the paths that were newly created.

        Raises:
            ObjectNameError: for a name or content that no vault takes; nothing was created.
            VaultError: when the vault cannot do it; some objects may have been created (ask again, it is idempotent).
        """
        for path, content in objects.items():
            if not isinstance(content, bytes) or len(content) > CONTENT_LIMIT:
                raise ObjectNameError(f"the object {path[:200]!r} is not bytes, or longer than {CONTENT_LIMIT} bytes")
        sorted_paths = _checked(objects)
        if not sorted_paths:
            return frozenset()
        return self._create({path: objects[path] for path in sorted_paths})

    def exists(self, paths: Iterable[str]) -> frozenset[str]:
        """Those of ``paths`` that exist (destroyed objects do not)."""
        sorted_paths = _checked(paths)
        if not sorted_paths:
            return frozenset()
        return self._exists(sorted_paths)

    def read(self, paths: Iterable[str]) -> dict[str, bytes]:
        """The content of those of ``paths`` that exist."""
        unread = _checked(paths)

        prefetched = {}
        if self._kept:
            for path in unread:
                if path in self._kept:
                    prefetched[path] = self._kept.pop(path)
            unread = [path for path in unread if path not in prefetched]

        if not unread:
            return prefetched
        contents = self._read(unread)
        if prefetched:
            return {**prefetched, **contents}
        return contents

    def read_ahead(self, paths: Iterable[str]) -> dict[str, bytes]:
        """Read objects that are never destroyed, and answer the next ``read`` of each of them from memory."""
        contents = self.read(paths)
        self._kept = dict(contents)
        return contents

    def list(self, prefix: str, after: str = "", limit: int | None = None) -> Paths:
        """Full paths below ``prefix`` (``records/``, ``records/<key ID>/``), sorted as bytes, greater than ``after``.

        Destroyed objects are among them: their names are all that is left of them.

        Args:
            prefix: ends with a slash.
            after: the last path of the page before, or empty.
            limit: at most so many, or None for all.
        """
        if not _PREFIX.fullmatch(prefix):
            raise ObjectNameError(f"{prefix[:200]!r} is not a valid vault object prefix")
        if after:
            _checked([after])

        names: Paths = []
        cursor = after or ""
        while page := self._list(prefix, cursor, limit):
            names += [path for path in page if _PATH.fullmatch(path)]
            if limit is None or len(page) < limit or len(names) >= limit:
                break
            cursor = page[-1]
        return names[:limit]

    def strangers(self, prefix: str, limit: int = 100) -> Paths:
        """What lies below ``prefix`` and is no object, at most ``limit`` names: for reports, not for use."""
        names: Paths = []
        cursor = ""
        while page := self._list(prefix, cursor, _PAGE):
            names += [path for path in page if not _PATH.fullmatch(path)]
            if len(page) < _PAGE or len(names) >= limit:
                break
            cursor = page[-1]
        return names[:limit]

    def destroy(self, paths: Iterable[str]) -> None:
        """Destroy the content of those of ``paths`` that exist, for good. Only for what dual control has condemned."""
        sorted_paths = _checked(paths)
        if sorted_paths:
            self._destroy(sorted_paths)

    @contextmanager
    def destroying(self) -> Iterator[None]:
        """For a block that destroys objects: raises VaultError before it if they could not be erased afterwards."""
        yield

    def require_writable(self) -> None:
        """Raise VaultError when nothing can be written here: for who changes a host first, and then writes.

        What is found out only by writing (a full disk, a policy for this one folder) is not looked for.
        """
        return

    def share_end(self, prefix: str, number: int) -> None:
        """Tell the other workers of this play where a numbered series ends, if searching for that is expensive."""
        return

    def recall_end(self, prefix: str) -> int:
        """The highest number that a worker has shared, or 0. It is only a hint where to start the search."""
        return 0

    def release_memory(self) -> None:
        """Drop what is cached: for a long task that does not come back to the objects it has used."""
        return

    def warnings(self) -> Paths:
        """Warnings about the storage, which every task reports. It sends no request, and works after ``close``."""
        return []

    def remarks(self) -> list[str]:  # type: ignore[valid-type]  # ``list`` is the method here
        """What whoever uses this vault should know of their credential, a sentence each."""
        return []

    @abstractmethod
    def close(self) -> None:
        """Give up all resources; closing twice is no error."""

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
        """Return one sorted page of the names under a prefix, including destroyed objects and invalid names."""

    @abstractmethod
    def _destroy(self, paths: Paths) -> None:
        """Destroy the contents of the given objects, and keep their names taken."""


def _checked(paths: Iterable[str]) -> Paths:
    unique = set(paths)
    for path in unique:
        if not isinstance(path, str) or not _PATH.fullmatch(path):
            raise ObjectNameError(f"{str(path)[:200]!r} is not a valid vault object name")
    return sorted(unique)
