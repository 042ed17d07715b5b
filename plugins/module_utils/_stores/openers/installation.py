# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a store for key_recovery, or as the destination of a recovery request."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, TOKEN, StoreKind
from ..._lifecycle.recovery.store import InstallingStore, UnwrappingStore


def open_store(kind: StoreKind, context: StoreContext) -> InstallingStore:
    """Import and open the store of one kind."""
    if kind is AGE:
        from ..age.installation import IdentityTargets

        return IdentityTargets()
    if kind is TOKEN:
        from ..tokens.installation import TokenTargets

        return TokenTargets(context)

    from ..files.installation import FileTargets

    return FileTargets()


def open_destination(kind: StoreKind, context: StoreContext) -> UnwrappingStore | None:
    """Return the store that adds an ephemeral key to a recovery request, after checking it. Only a token does."""
    if kind is TOKEN:
        from ..tokens.request_key import TargetToken

        return TargetToken(context)
    return None
