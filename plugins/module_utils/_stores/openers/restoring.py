# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a kind of key store to undo a switch. Each store is imported only when a key needs it."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation.store import RestoringStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import registry
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.batches import StoreContext
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import FILE, StoreKind


def open_store(kind: StoreKind, context: StoreContext) -> RestoringStore:
    """Return the store of these items, whose kind must have the capability ``can_restore_previous_key``."""
    if kind is FILE:
        from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.restoring import FileRestore

        return FileRestore()
    return registry.open_store(kind, context, RestoringStore, "restored")
