# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a kind of key store can and cannot do. The controller knows this without loading the store."""

from __future__ import annotations

from dataclasses import dataclass


@dataclass(frozen=True)
class Capabilities:
    """The differences between stores that the lifecycle depends on. The defaults describe the simplest store.

    Attributes:
        can_restore_previous_key: Whether a switch can be undone when a service fails with the new key.
        has_permissions: Whether a key has a mode, an owner and a group.
        unlocked_by: The option of an item that unlocks its key, or None.
    """

    can_restore_previous_key: bool = False
    has_permissions: bool = False
    unlocked_by: str | None = None
