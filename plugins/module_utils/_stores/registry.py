# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The stores that consist of one class. A new store is registered at the end of this file.

Files, tokens and age identities are not listed here. Each has one class for each operation, which that operation's file
in ``openers/`` imports, so that a module ships to hosts only the code that it can use.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from .._base.locations.batches import StoreContext
from .._base.locations.location import KINDS, StoreKind

_STORES: dict[StoreKind, Callable[[StoreContext], Any]] = {}


def register(kind: StoreKind, store: Callable[[StoreContext], Any]) -> None:
    """Add a kind of key store. ``store`` is its class, which implements protocols of contract.py."""
    _STORES[kind] = store
    KINDS.insert(0, kind)


def unregister(kind: StoreKind) -> None:
    """Remove a kind that ``register`` has added."""
    del _STORES[kind]
    KINDS.remove(kind)


def open_store(kind: StoreKind, context: StoreContext, protocol: type | tuple[type, ...], operation: str) -> Any:
    """Open a registered store for one operation.

    Args:
        protocol: The runtime-checkable protocol that the operation needs, or several of which it needs one.
        operation: What happens to a key, as in "cannot be archived".

    Raises:
        KeyReferenceError: The store does not implement the protocol.
    """
    store = _STORES[kind](context)
    if not isinstance(store, protocol):
        raise kind.explain_unsupported(operation)
    return store
