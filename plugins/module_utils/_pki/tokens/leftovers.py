# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Recognize the objects that interrupted runs leave on a token, which are not usable keys and may be removed.

OpenSC destroys an object in two steps: first its file on the card, then its entry in the card's directory. A card that
is pulled out in between keeps the entry. OpenSC never destroys such an entry, and reuses the file for the next new key.
The entry then refers to that key, and destroying the entry would destroy the key. So an object with the label REMOVED
is destroyed only after it has been shown to refer to its own key (``token_key_match.require_safe_to_destroy``).

If the entry is a certificate, hsm_certificate may fail with GeneralError.
docs/reference/token-devices.md has the repair.
"""

from __future__ import annotations

import contextlib
from typing import Any

from .objects import TokenObject

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyType, ObjectClass, PKCS11Error


def is_orphaned_public_key(item: TokenObject, private_ids: set[str], known_id: str = "") -> bool:
    """Return whether the object is a public key that this collection created, with an ID not in ``private_ids``.

    Another tool's public key with the same label does not count: only this collection's keys are unmodifiable and have
    a prefix of their SHA-256, or ``known_id`` (the user's choice, in hex), as their ID.
    """
    if item.kind != "public_key" or item.object_id in private_ids or item.attributes.get("modifiable", True):
        return False
    return bool(item.key_id and item.object_id) and item.object_id in (str(item.key_id)[:40], known_id)


def is_partial_key(item: TokenObject) -> bool:
    """Return whether the object is a private key without key material, whose writing was interrupted.

    It must be sensitive and unmodifiable, like every key that this collection writes.
    """
    attributes = item.attributes
    return item.unfinished and not attributes.get("modifiable", True) and bool(attributes.get("sensitive"))


def remove_empty_keys(session: Any) -> None:
    """Remove the empty key objects that SoftHSM leaves if it is killed as it begins to write a key.

    Such an object does not even have TOKEN set, so ``objects.survey`` misses it. Unlike any real key, it has no label,
    no ID and no key material.
    """
    unnamed = {Attribute.TOKEN: False, Attribute.LABEL: "", Attribute.ID: b""}
    for object_class in (ObjectClass.PRIVATE_KEY, ObjectClass.PUBLIC_KEY):
        with contextlib.suppress(PKCS11Error):  # A token that cannot run this search has no such objects.
            for leftover in list(session.get_objects({Attribute.CLASS: object_class, **unnamed})):
                attribute = _get_required_attribute(object_class, leftover[Attribute.KEY_TYPE])
                if not leftover[attribute]:
                    leftover.destroy()


def _get_required_attribute(object_class: Any, key_type: Any) -> Any:
    """Return a readable attribute that is not empty in any complete key of this class and type."""
    if key_type == KeyType.RSA:
        return Attribute.MODULUS
    if object_class == ObjectClass.PRIVATE_KEY:
        return Attribute.EC_PARAMS
    return Attribute.EC_POINT
