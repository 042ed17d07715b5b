# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a test key could overwrite another key.

On a card with fixed slots, a new key replaces the one in its slot. PKCS#11 does not report whether a token is such a
card, so every removable token is presumed to be one unless there is evidence against it.
"""

from __future__ import annotations

import contextlib

from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.open_tokens import OpenToken

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import SlotFlag

#: The models of OpenPGP, PIV and identity cards in OpenSC, and in Yubico's ykcs11. They may have keys that a token does
#: not list: in a second token of the same card, or without a certificate.
_FIXED_SLOT_MODELS = ("PKCS#15 emulated", "YubiKey")
#: OpenSC emulates PKCS#15 for the SmartCard-HSM too, which has no fixed slots.
_SMARTCARD_HSM_MANUFACTURER = "www.CardContact.de"
#: Devices that give each new key an unused ID.
_HSM_MODELS = ("YubiHSM", "NetHSM")


def find_risk(token: OpenToken) -> str | None:
    """Return why no test key may be generated on a token, or None."""
    facts = token.facts
    if facts.model.startswith(_FIXED_SLOT_MODELS) and facts.manufacturer != _SMARTCARD_HSM_MANUFACTURER:
        return "this card has fixed slots, so a test key could overwrite another key. Generate keys with its own tool"

    is_removable = SlotFlag.REMOVABLE_DEVICE in token.token.slot.flags
    if not is_removable or facts.model.startswith(_HSM_MODELS):
        return None
    if any(item.kind == "private_key" for item in (*token.objects, *token.leftovers)):
        return "this token may be a card with fixed slots, where a test key could overwrite another. Use an empty one"
    return None
