# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Open the stores whose keys private_key_info inspects. A store is imported only if the task needs it."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from ..._base.locations.batches import StoreContext, group_by_kind
from ..._base.locations.location import AGE, TOKEN, KeyLocation, StoreKind
from ..._lifecycle.inspection.store import InspectingStore
from ..._protocol.private_key_info import KeyItem, TokenItem


def group_items(items: Sequence[KeyItem], tokens: Sequence[TokenItem]) -> dict[StoreKind, list[KeyItem]]:
    """Return the items of each store to inspect. The option ``tokens`` has its store inspected even without any."""
    groups = group_by_kind(items, lambda item: KeyLocation.of_item(item).kind)
    return {TOKEN: [], **groups} if tokens else groups


def open_store(
    kind: StoreKind, context: StoreContext, tokens: Sequence[TokenItem], near_keys: Collection[str] = ()
) -> InspectingStore:
    """Return the store of this kind.

    ``near_keys`` has the locations of the items on whose tokens all keys are reported.
    """
    if kind is TOKEN:
        from ..tokens.inspection import TokenInspection

        return TokenInspection(context, tokens, near_keys)
    if kind is AGE:
        from ..age.inspection import AgeInspection

        return AgeInspection()

    from ..files.inspection import FileInspection

    return FileInspection()
