# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer a report's questions from a scan and the content cache, and leave the others to the server.

A scan is taken at the first question, and again after each synchronization point (_base/sync_points.py). So a task
sees its own writes, and no scan outlives its task.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager

from .....module_utils._base import sync_points
from ..contract import Paths
from .content_cache import ContentCache, Entry
from .scan import Scan, read_scan
from .server import Server


class ScannedReads:
    """The scan of one open vault. Outside ``activate``, it answers no question."""

    def __init__(self, server: Server, vault_identity: str) -> None:
        self._server = server
        self._vault_identity = vault_identity
        self._scan = Scan()
        #: The count of synchronization points at which the scan was taken.
        self._sync_count = -1
        #: It is set only within ``activate``.
        self._cache: ContentCache | None = None

    @contextmanager
    def activate(self, stores_contents: bool) -> Iterator[None]:
        """Answer questions within a ``with`` block."""
        outer_cache = self._cache
        cache = ContentCache(self._vault_identity, stores_contents)
        self._cache = cache
        try:
            yield
        finally:
            self._cache = outer_cache
            cache.close()

    def refresh(self) -> None:
        """Take a scan if one is needed. Call this before each question, and not from several threads."""
        if self._cache and self._sync_count != sync_points.get_count():
            self._scan = Scan()  # frees the memory of the old one
            self._scan = read_scan(self._server)
            self._sync_count = sync_points.get_count()

    def list_names(self, prefix: str) -> Paths | None:
        """Return the names directly below a prefix, or None if the server must be asked."""
        return self._scan.list_names(prefix) if self._cache else None

    def exists(self, paths: Paths) -> tuple[frozenset[str], Paths]:
        """Return the paths whose objects exist, and those about which the server must be asked."""
        if not self._cache:
            return frozenset(), paths

        existing = set()
        unanswered = []
        for path in paths:
            state = self._scan.find(path)
            if state is None:
                unanswered.append(path)
            elif state.exists:
                existing.add(path)
        return frozenset(existing), unanswered

    def select_overwritten(self, paths: Iterable[str]) -> Iterator[str]:
        """Yield the paths for which the scan has more than one version."""
        for path in paths:
            state = self._scan.find(path)
            if state and state.is_overwritten:
                yield path

    def read(self, paths: Paths) -> tuple[dict[str, bytes], Paths]:
        """Return the cached contents that are current, and the paths that must be read from the server."""
        if not self._cache:
            return {}, paths

        versions = {}
        unanswered = []
        for path in paths:
            state = self._scan.find(path)
            if state is None:
                unanswered.append(path)
            elif state.version:
                versions[path] = state.version

        contents = self._cache.read(versions)
        unanswered += [path for path in versions if path not in contents]
        return contents, unanswered

    def remember(self, entries: Mapping[str, Entry]) -> None:
        """Cache what was read from the server, if the scan has the same version. No other entry would be used."""
        if not self._cache:
            return

        confirmed = {}
        for path, (version, content) in entries.items():
            state = self._scan.find(path)
            if state and state.version == version:
                confirmed[path] = (version, content)
        self._cache.store(confirmed)
