# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the stores whose keys sign CSRs and answer challenges. A store is imported only if a key needs it."""

from __future__ import annotations

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import TOKEN, StoreKind
from ..._lifecycle.certification.store import ProvingStore


def open_store(kind: StoreKind, context: StoreContext) -> ProvingStore:
    """Return the store of this kind."""
    if kind is TOKEN:
        from ..tokens.signing import TokenKeys

        return TokenKeys(context)

    # An age identity has no CSR, so its location is taken as a path.
    from ..files.signing import FileKeys

    return FileKeys()
