# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a kind of key store to undo a switch. Each store is imported only when a key needs it."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import FILE, StoreKind
from ..._lifecycle.rotation.store import RestoringStore
from .. import registry


def open_store(kind: StoreKind, context: StoreContext) -> RestoringStore:
    """Return the store of these items, whose kind must have the capability ``can_restore_previous_key``."""
    if kind is FILE:
        from ..files.restoring import FileRestore

        return FileRestore()
    return registry.open_store(kind, context, RestoringStore, "restored")
