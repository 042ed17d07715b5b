# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a kind of key store for a rotation. Each store is imported only when a key needs it."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, TOKEN, StoreKind
from ..._lifecycle.rotation.store import RotatingStore


def open_store(kind: StoreKind, context: StoreContext) -> RotatingStore:
    """Return the store of these items."""
    if kind is TOKEN:
        from ..tokens.rotation import TokenRotation

        return TokenRotation(context)
    if kind is AGE:
        from ..age.rotation import AgeRotation

        return AgeRotation(context)

    from ..files.rotation import FileRotation

    return FileRotation(context)
