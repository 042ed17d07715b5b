# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a test key could overwrite another key.

On a card with fixed slots, a new key replaces the one in its slot. PKCS#11 does not report whether a token is such a
card, so every removable token is presumed to be one unless there is evidence against it.
"""

from __future__ import annotations

import contextlib

from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._pki.tokens import deviations

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import SlotFlag


def find_risk(token: OpenToken) -> str | None:
    """Return why no test key may be generated on a token, or None."""
    has_fixed_slots = deviations.has_fixed_slots(token.token)
    if has_fixed_slots:
        return "this card has fixed slots, so a test key could overwrite another key. Generate keys with its own tool"

    is_removable = SlotFlag.REMOVABLE_DEVICE in token.token.slot.flags
    if has_fixed_slots is False or not is_removable:
        return None
    if any(item.kind == "private_key" for item in (*token.objects, *token.leftovers)):
        return "this token may be a card with fixed slots, where a test key could overwrite another. Use an empty one"
    return None
