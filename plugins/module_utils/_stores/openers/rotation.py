# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a kind of key store for a rotation. Each store is imported only when a key needs it."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, FILE, TOKEN, StoreKind
from ..._lifecycle.rotation.store import RotatingStore
from .. import registry


def open_store(kind: StoreKind, context: StoreContext) -> RotatingStore:
    """Return the store of these items; raise KeyReferenceError if its keys cannot be rotated."""
    if kind is FILE:
        from ..files.rotation import FileRotation

        return FileRotation(context)
    if kind is TOKEN:
        from ..tokens.rotation import TokenRotation

        return TokenRotation(context)
    if kind is AGE:
        from ..age.rotation import AgeRotation

        return AgeRotation(context)
    return registry.open_store(kind, context, RotatingStore, "rotated")
