# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The excerpt of a vault that a letter carries to an agent, and the cache with which the officer collects it.

The excerpt holds what the agent's machine would read from the vault: public facts, and shares that only this agent can
decrypt. It may therefore travel by mail, USB stick or chat, and may be lost. Altering it gains an attacker no more than
forging objects in the vault, because the agent's machine verifies everything.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping

from ....module_utils._base.errors import VaultReadOnly
from ....module_utils._base.formats.paths import APPROVALS, EVENTS, UNFREEZE_APPROVALS
from .contract import Paths, Vault

#: The vault prefixes under which agents store their signed statements.
AGENTS_PREFIXES = (APPROVALS, UNFREEZE_APPROVALS)


class CarriedVault(Vault):
    """An in-memory vault with the objects of a letter.

    The callback ``on_create`` receives the agent's new statements, by path.
    """

    def __init__(self, objects: dict[str, bytes], on_create: Callable[[dict[str, bytes]], None]) -> None:
        """Create an in-memory vault with these objects, by path, for a recovery agent who works offline.

        ``on_create`` is called with the signed messages, such as approvals, that the agent later stores in it.
        """
        self._objects = objects
        self._on_create = on_create
        self._last_event = max((path for path in objects if path.startswith(EVENTS)), default="")

    def close(self) -> None:
        """Do nothing, because an in-memory vault holds no resources."""
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Add the objects with unused paths to memory, and return those paths.

        Statements that a recovery agent has signed, such as approvals, are first passed to the callback ``on_create``.
        """
        new = {path: content for path, content in objects.items() if path not in self._objects}
        statements = {path: content for path, content in new.items() if path.startswith(AGENTS_PREFIXES)}
        self._on_create(statements)
        self._objects.update(new)
        return frozenset(new)

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return those of the given paths that are in this in-memory vault, or that name a past event of the log.

        This vault is an excerpt with only the last event of the real vault's log, so all earlier events count as
        existing.
        """
        existing = set()
        for path in paths:
            is_earlier_event = path.startswith(EVENTS) and path <= self._last_event
            if path in self._objects or is_earlier_event:
                existing.add(path)
        return frozenset(existing)

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the given objects that are in memory, by path."""
        return {path: self._objects[path] for path in paths if path in self._objects}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths in memory that are under a prefix and greater than ``after``."""
        matching = [path for path in self._objects if path.startswith(prefix) and path > after]
        return sorted(matching)[:limit]

    def _destroy(self, paths: Paths) -> None:
        """Raise VaultReadOnly, because nothing can be destroyed in a letter."""
        raise VaultReadOnly("nothing can be destroyed in a letter")


class CachingVault(Vault):
    """A read-only cache that fetches each vault object once, however many agents receive it.

    Attributes:
        objects: The objects that were read since the caller last emptied this dictionary, by path.
    """

    def __init__(self, vault: Vault) -> None:
        """Wrap a vault in a read-only cache that fetches each object only once."""
        self.tolerated_refusal = vault.tolerated_refusal
        self._vault = vault
        #: The content by path, or None if the object does not exist.
        self._contents: dict[str, bytes | None] = {}
        self._existing: dict[str, bool] = {}
        self.objects: dict[str, bytes] = {}

    def close(self) -> None:
        """Leave the underlying vault open; the caller that opened it closes it."""
        return

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Raise AssertionError, because this cache of a vault is read-only."""
        raise AssertionError("nothing is written while a request is read")

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist, asking the underlying vault only once for each path."""
        uncached = [path for path in paths if path not in self._existing]
        existing = self._vault.exists(uncached)
        for path in uncached:
            self._existing[path] = path in existing
        return frozenset(path for path in paths if self._existing[path])

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the existing vault objects by path, fetching each only once.

        They are also added to ``self.objects``, from which the caller learns what was read.
        """
        uncached = [path for path in paths if path not in self._contents]
        fetched = self._vault.read(uncached)
        for path in uncached:
            self._contents[path] = fetched.get(path)

        found = {}
        for path in paths:
            content = self._contents[path]
            if content is not None:
                found[path] = content
        self.objects.update(found)
        return found

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths under a prefix that are greater than ``after``, without caching them."""
        return self._vault.list(prefix, after, limit)

    def _destroy(self, paths: Paths) -> None:
        """Raise AssertionError, because this cache of a vault is read-only."""
        raise AssertionError("nothing is destroyed while a request is read")
