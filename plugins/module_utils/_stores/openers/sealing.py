# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open a store for key_archive. Nothing that is imported here may decrypt a sealed key."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, TOKEN, StoreKind
from ..._lifecycle.archiving.store import SealingStore


def open_store(kind: StoreKind, context: StoreContext, missing_ok: bool) -> SealingStore:
    """Import and open the store of one kind. With ``missing_ok``, a token need not be initialized yet."""
    if kind is AGE:
        from ..age.sealing import IdentityFiles

        return IdentityFiles(context)
    if kind is TOKEN:
        from ..tokens.sealing import TokenKeys

        return TokenKeys(context, missing_ok)

    from ..files.sealing import KeyFiles

    return KeyFiles()
