# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the stores in which private_key generates and removes keys. A store is imported only if a key needs it."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, TOKEN, StoreKind
from ..._lifecycle.generation.store import GeneratingStore


def open_store(kind: StoreKind, context: StoreContext) -> GeneratingStore:
    """Return the store of this kind."""
    if kind is TOKEN:
        from ..tokens.generation import TokenStorage

        return TokenStorage(context)
    if kind is AGE:
        from ..age.generation import AgeStorage

        return AgeStorage(context)

    from ..files.generation import FileStorage

    return FileStorage(context)
