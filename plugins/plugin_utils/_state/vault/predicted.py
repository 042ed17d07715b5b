# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Simulate writes to a vault in check mode."""

from __future__ import annotations

import heapq
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager

from .contract import Paths, Vault


class PredictedVault(Vault):
    """A view of a vault in which objects appear to be added or destroyed. The changes are only held in memory."""

    def __init__(self, vault: Vault, objects: Mapping[str, bytes]) -> None:
        """Create a view of a vault for check mode, in which these additional objects, by path, appear to be stored."""
        self.address = vault.address
        self.is_remote = vault.is_remote
        self.evidence = vault.evidence
        self.tolerated_refusal = vault.tolerated_refusal
        self._vault = vault
        self._objects = dict(objects)
        self._destroyed: set[str] = set()

    @classmethod
    def of(cls, vault: Vault) -> PredictedVault:
        """Return a view of a vault. A caller's view is reused, so that the caller sees the predicted changes too."""
        return vault if isinstance(vault, cls) else cls(vault, {})

    def close(self) -> None:
        """Leave the underlying vault open; the caller that opened it closes it."""

    @contextmanager
    def scanning(self, stores_contents: bool) -> Iterator[None]:
        """Let the underlying vault answer from a scan."""
        with self._vault.scanning(stores_contents):
            yield

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Simulate a write for check mode: keep the objects with unused paths in memory, and return those paths."""
        # The name of a destroyed object stays taken, and only a listing shows it.
        prefixes = {path.rpartition("/")[0] for path in objects}
        taken: set[str] = set()
        for prefix in prefixes:
            try:
                taken.update(self.list(f"{prefix}/"))
            except self.tolerated_refusal:  # a duty may create notes that it may not list; notes are never destroyed
                taken.update(self.exists(path for path in objects if path.startswith(f"{prefix}/")))

        created = objects.keys() - taken
        for path in created:
            self._objects[path] = objects[path]
        return frozenset(created)

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist in the real vault or were simulated for check mode."""
        predicted = self._objects.keys() & paths
        return (self._vault.exists(paths) | predicted) - self._destroyed

    def find_intact(self, paths: Iterable[str]) -> frozenset[str]:
        """Return the given paths whose objects are intact in the real vault or were simulated for check mode."""
        unique_paths = set(paths)
        predicted = self._objects.keys() & unique_paths
        return (self._vault.find_intact(unique_paths) | predicted) - self._destroyed

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return, by path, the contents of the given objects that are stored or were simulated for check mode."""
        predicted = {path: self._objects[path] for path in paths if path in self._objects}
        contents = {**predicted, **self._vault.read(paths)}
        return {path: content for path, content in contents.items() if path not in self._destroyed}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths, stored or simulated, under a prefix that are greater than ``after``."""
        predicted = {path for path in self._objects if path.startswith(prefix) and path > after}
        stored = self._vault.list(prefix, after, limit)
        return sorted(predicted.union(stored))[:limit]

    def _list_level(self, prefix: str) -> Iterator[str]:
        """Yield the stored and the simulated names below a prefix."""
        predicted = [path.removeprefix(prefix) for path in self._objects if path.startswith(prefix)]
        return heapq.merge(self._vault.list_level(prefix), sorted(predicted))

    def _destroy(self, paths: Paths) -> None:
        """Simulate a destruction for check mode: hide the contents of the objects. Their paths are still listed."""
        self._destroyed.update(self._exists(paths))
