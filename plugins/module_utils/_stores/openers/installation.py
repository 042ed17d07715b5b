# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a store for key_recovery, or as the destination of a recovery request."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, FILE, TOKEN, StoreKind
from ..._lifecycle.recovery.store import InstallingStore, UnwrappingStore
from .. import registry


def open_store(kind: StoreKind, context: StoreContext) -> InstallingStore:
    """Import and open the store of one kind."""
    if kind is FILE:
        from ..files.installation import FileTargets

        return FileTargets()
    if kind is AGE:
        from ..age.installation import IdentityTargets

        return IdentityTargets()
    if kind is TOKEN:
        from ..tokens.installation import TokenTargets

        return TokenTargets(context)
    store: InstallingStore = registry.open_store(kind, context, InstallingStore, "recovered")
    return store


def open_destination(kind: StoreKind, context: StoreContext) -> UnwrappingStore | None:
    """Check that keys can be recovered into a store, and return it if it adds an ephemeral key to the request."""
    if kind is TOKEN:
        from ..tokens.request_key import TargetToken

        return TargetToken(context)
    if kind not in (FILE, AGE):
        open_store(kind, context)
    return None
