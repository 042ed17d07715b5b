# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read which HSMs the inventory declares as shared (``shared_hsm``), and let one task at a time use each of them.

A host's own locks do not reach other hosts, so the controller holds the lock, for a whole task. The kernel releases it
when the task's process ends. It does not reach other controllers, or other users of this one.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Mapping
from contextlib import contextmanager
from typing import Any

from ansible import constants as C

from ...module_utils._base.errors import OptionError, TokenError
from ...module_utils._base.formats.names import escape_controls
from ...module_utils._base.fs import file_locks
from ...module_utils._base.locations.location import KeyLocation
from ...module_utils._base.remedies import offer
from ...module_utils._pki.keys.key_patterns import KeyPattern
from .._state.ledger.undeclared_keys import Coverage
from .._state.vault.controller_state import get_state_directory
from . import key_lists, unchecked_items, unreadable_lists
from .ansible_internals import iterate_host_variables
from .hsm_keys import SharedKey, read_item
from .variable_scope import VariableScope

#: In seconds. A task may have to wait for those of all other forks.
_TIMEOUT = 3600.0
#: A location is an option, an element of a list, or a member of such an element.
_MAX_DEPTH = 3


class DeclaredSharing:
    """The shared keys in the hosts' ``keyops_keys``. A host's variables are read when they are first needed."""

    def __init__(self, templar: Any, variables: Mapping[str, Any]) -> None:
        """Prepare to read the inventory of the task that has these variables."""
        self._templar = templar
        self._variables = variables
        self._by_host: dict[str, frozenset[SharedKey]] = {}

    def read(self, host: str) -> frozenset[SharedKey]:
        """Return the shared keys that a host declares as present."""
        if host not in self._by_host:
            keys = [read_item(item) for item in self._read_items(host) or () if item.get("state") != "absent"]
            self._by_host[host] = frozenset(key for key in keys if key)
        return self._by_host[host]

    def list_keys(self, host: str, options: Mapping[str, object]) -> set[SharedKey]:
        """Return the shared keys that a task may use on a host: all of the host's, if its options name any token."""
        if not _names_token(options, _MAX_DEPTH):
            return set()
        keys = set(map(read_item, self._read_items(host) or ()))
        for value in options.values():
            if isinstance(value, list):
                keys.update(map(read_item, value))
        return {key for key in keys if key}

    def list_locations(self, host: str) -> list[Coverage] | None:
        """Return the locations of all of a host's items, shared or not; None if they are unknown."""
        items = self._read_keys(host, _read_members, needs_all=True)
        if items is None:
            return None
        return [KeyPattern.of_item(item) or str(item["key"]) for item in items if "key" in item]

    def list_absent(self, host: str) -> list[str]:
        """Return the locations of a host's items with ``state: absent``, as far as they are known."""
        return [str(item.get("key")) for item in self._read_items(host) or () if item.get("state") == "absent"]

    def list_unchecked(self, host: str) -> list[str]:
        """Return the locations of a host's TLS keys that have services and no ``verify``, as far as they are known."""
        return self._read_keys(host, unchecked_items.list_locations) or []

    def _read_items(self, host: str) -> list[dict[str, object]] | None:
        return self._read_keys(host, _read_members)

    def _read_keys[T](
        self, host: str, read: Callable[[VariableScope], list[T]], needs_all: bool = False
    ) -> list[T] | None:
        """Return what ``read`` finds in a host's keys; None if they are unknown.

        Args:
            needs_all: They are also unknown if only a list cannot be read.
        """
        variables = self._variables
        if host != variables.get("inventory_hostname"):
            if host not in variables.get("groups", {}).get("all", ()):
                return None
            _name, variables, _own = next(iterate_host_variables([host], variables))
        if not key_lists.is_defined(variables):
            return []
        open_scope = key_lists.open_scope if needs_all else unreadable_lists.open_scope
        try:
            return read(open_scope(self._templar, variables))
        except OptionError:  # the host's own tasks report it, and without a declaration its keys stay guarded
            return None


def _read_members(scope: VariableScope) -> list[dict[str, object]]:
    items = scope.read_items("keyops_keys", ("key", "shared_hsm", "state", "match"))
    return [item for item in items if str(item.get("state")).lower() != "unmanaged"]


def _names_token(value: object, depth: int) -> bool:
    """Return whether a value has a location in a store that hosts can share, within this many levels."""
    if isinstance(value, str):
        return KeyLocation.parse(value).capabilities.can_be_shared_by_hosts
    if isinstance(value, Mapping):
        value = list(value.values())
    return depth > 0 and isinstance(value, list) and any(_names_token(member, depth - 1) for member in value)


@contextmanager
def hold(names: Collection[str], check_mode: bool) -> Iterator[None]:
    """Hold the lock of each of these HSMs; blocks may be nested. Check mode locks only within its own run.

    Raises:
        TokenError: Another task holds a lock for too long.
        FileError: The controller's state directory cannot be used.
    """
    if not names:
        yield
        return
    directory = C.DEFAULT_LOCAL_TMP if check_mode else get_state_directory()
    with file_locks.hold(str(directory), names, _TIMEOUT, _build_timeout_error, prefix="hsm-"):
        yield


def _build_timeout_error(name: str, holder: str) -> TokenError:
    remedy = offer("Run again when it has finished", "repeat")
    return TokenError(f"another task on the controller uses the HSM {escape_controls(name)}: {holder}", remedy)
