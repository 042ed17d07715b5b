# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remember a vault's answers within one task, so that every check can ask for what it needs.

- Records and notes never change and are never destroyed. One that exists is remembered for the whole task.
- That an object is missing, or that any other object exists, is remembered only until the next synchronization point
  (_base/sync_points.py). So code that writes and then checks for a conflict (ADR 0005) gets the vault's own answer.
- A summary of location notes only saves reading them, so that one is missing is remembered for the whole task.
- Listings, events and the contents of destructible objects are never remembered.
- Of the task's own writes, only notes are remembered. An archive is confirmed from what the vault returns.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterable, Mapping

from ....module_utils._base import sync_points
from ....module_utils._base.formats.paths import EVENTS, FREEZES, LOCATION_SUMMARIES, LOCATIONS, RECORDS, SIGNING

_NOTES = (SIGNING, FREEZES, LOCATIONS)
#: The prefixes of the permanent objects.
PERMANENT = (RECORDS, *_NOTES)
#: The seconds after which an answer that can change expires even without a synchronization point.
MAX_AGE = 5.0
#: The bytes of permanent objects, and the number of other answers, above which the cache starts again.
MAX_SIZE = 4 << 20
_MAX_RECENT = 10_000
#: The bytes that an entry takes besides its content.
_ENTRY_SIZE = 250


class ReadCache:
    """The answers of one vault. ``fetch`` asks that vault about the paths that the cache cannot answer."""

    def __init__(self) -> None:
        #: The content of each permanent object that exists, or None if it was not read.
        self._permanent: dict[str, bytes | None] = {}
        self._size = 0
        #: For other paths, whether the object has existed since the last synchronization point.
        self._recent: dict[str, bool] = {}
        self._missing_summaries: set[str] = set()
        self._sync_count = -1
        self._expires = 0.0

    def exists(self, paths: list[str], fetch: Callable[[list[str]], frozenset[str]]) -> frozenset[str]:
        """Return the paths whose objects exist."""
        self._expire()
        known = frozenset(path for path in paths if path in self._permanent or self._recent.get(path))
        unknown = [path for path in paths if path not in known and not self._is_missing(path)]
        if not unknown:
            return known
        found = fetch(unknown)
        self._remember(unknown, dict.fromkeys(found))
        return known | found

    def read(self, paths: list[str], fetch: Callable[[list[str]], dict[str, bytes]]) -> dict[str, bytes]:
        """Return the contents of the objects that exist, in the order of their paths."""
        self._expire()
        contents = {}
        unknown = []
        for path in paths:
            content = self._permanent.get(path)
            if content is not None:
                contents[path] = content
            elif not self._is_missing(path):
                unknown.append(path)
        if unknown:
            found = fetch(unknown)
            self._remember(unknown, found)
            contents.update(found)
        return {path: contents[path] for path in paths if path in contents}

    def create(
        self, objects: Mapping[str, bytes], store: Callable[[Mapping[str, bytes]], frozenset[str]]
    ) -> frozenset[str]:
        """Store the objects, except notes that are known to exist, and return the paths that were newly created."""
        notes = {path for path in objects if path.startswith(_NOTES)}
        taken = {path for path in notes if path in self._permanent}
        new = {path: content for path, content in objects.items() if path not in taken}
        self._missing_summaries.difference_update(new)
        created = store(new) if new else frozenset()
        self._remember(created & notes, new)
        return created

    def find_next(self, path_of: Callable[[int], str]) -> str:
        """Return the path of the first object of a numbered series whose content is not remembered."""
        number = 1
        while self._permanent.get(path_of(number)) is not None:
            number += 1
        return path_of(number)

    def note_listed(self, paths: Iterable[str]) -> None:
        """Forget that these objects were missing, so that no later answer is older than their listing."""
        for path in paths:
            self._recent.pop(path, None)
            self._missing_summaries.discard(path)

    def forget_missing(self, prefix: str) -> None:
        """Do the same for everything below a prefix that is about to be listed."""
        self.note_listed([path for path in (*self._recent, *self._missing_summaries) if path.startswith(prefix)])

    def renew(self) -> None:
        """Forget the answers that a synchronization point would expire."""
        self._recent.clear()

    def clear(self) -> None:
        """Forget everything."""
        self._permanent.clear()
        self._recent.clear()
        self._missing_summaries.clear()
        self._size = 0

    def _is_missing(self, path: str) -> bool:
        return self._recent.get(path) is False or path in self._missing_summaries

    def _expire(self) -> None:
        now = time.monotonic()
        if self._sync_count != sync_points.get_count() or now >= self._expires:
            self._recent.clear()
            self._sync_count = sync_points.get_count()
            self._expires = now + MAX_AGE

    def _remember(self, asked: Iterable[str], found: Mapping[str, bytes | None]) -> None:
        for path in asked:
            if path in found and path.startswith(PERMANENT):
                self._permanent[path] = found[path]
                self._size += _ENTRY_SIZE + len(found[path] or b"")
            elif path.startswith(LOCATION_SUMMARIES):
                self._missing_summaries.add(path)
            elif not path.startswith(EVENTS):  # the log is read to detect rollbacks and stale servers
                self._recent[path] = path in found
            if self._size > MAX_SIZE or len(self._recent) + len(self._missing_summaries) > _MAX_RECENT:
                self.clear()
