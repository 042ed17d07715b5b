# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the stores whose keys sign CSRs and answer challenges. A store is imported only if a key needs it."""

from __future__ import annotations

from typing import cast

from ..._base.locations.batches import StoreContext
from ..._base.locations.location import AGE, FILE, TOKEN, StoreKind
from ..._lifecycle.certification.store import ProvingStore
from .. import registry


def open_store(kind: StoreKind, context: StoreContext) -> ProvingStore:
    """Return the store of this kind; raise KeyReferenceError if its keys cannot be certified."""
    if kind in (FILE, AGE):  # an identity has no CSR, so its location is taken as a path
        from ..files.signing import FileKeys

        return FileKeys()
    if kind is TOKEN:
        from ..tokens.signing import TokenKeys

        return TokenKeys(context)
    return cast(ProvingStore, registry.open_store(kind, context, ProvingStore, "certified"))
