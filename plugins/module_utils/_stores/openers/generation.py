# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the stores in which private_key generates and removes keys. A store is imported only if a key needs it."""

from __future__ import annotations

from typing import cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._generation.store import GeneratingStore
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores import registry
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.batches import StoreContext
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import AGE, FILE, TOKEN, StoreKind


def open_store(kind: StoreKind, context: StoreContext) -> GeneratingStore:
    """Return the store of this kind; raise KeyReferenceError if its keys cannot be generated."""
    if kind is FILE:
        from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.files.generation import FileStorage

        return FileStorage(context)
    if kind is TOKEN:
        from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.tokens.generation import TokenStorage

        return TokenStorage(context)
    if kind is AGE:
        from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.age.generation import AgeStorage

        return AgeStorage(context)
    return cast(GeneratingStore, registry.open_store(kind, context, GeneratingStore, "generated"))
