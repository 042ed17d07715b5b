# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What ended runs leave on a token: which objects are no keys, and may go.

OpenSC destroys an object in two steps: first its file on the card, then its entry in the card's directory. A card that
is pulled out in between keeps the entry. OpenSC never destroys such an entry, and gives the free place to the next new
key. From then on the entry leads to that key, and destroying the entry would destroy the key. So what has the label
REMOVED goes only when it has shown that it is still its own key (``token_halves.require_whole``).
"""

from __future__ import annotations

import contextlib
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject

with contextlib.suppress(ImportError):  # library.load reports that python-pkcs11 is missing.
    from pkcs11 import Attribute, KeyType, ObjectClass, PKCS11Error


def is_orphan(item: TokenObject, private_ids: set[str], known_id: str = "") -> bool:
    """Whether the object is a public half that a killed run left: made here, and without its private half.

    Somebody's public key that was put on the token under the same label is none: only a key that is made here carries
    its own key ID (or the one that was given, in hex) and cannot be modified.
    """
    if item.kind != "public_key" or item.object_id in private_ids or item.attributes.get("modifiable", True):
        return False
    return bool(item.key_id) and item.object_id in (str(item.key_id)[:40], known_id)


def is_part(item: TokenObject) -> bool:
    """Whether the object is what an ended run left of a private key: written here, and without the key.

    It is sensitive and cannot be modified, as every key from here, and the token says that it has no numbers.
    """
    attributes = item.attributes
    return item.unfinished and not attributes.get("modifiable", True) and bool(attributes.get("sensitive"))


def remove_unwritten(session: Any) -> None:
    """Remove what SoftHSM keeps of a half when it is killed as it begins to write it: its type, and little else.

    Such an object does not even say that it is the token's, so ``objects.survey`` does not see it. No key is like it:
    it has no label, no ID and no numbers.
    """
    unnamed = {Attribute.TOKEN: False, Attribute.LABEL: "", Attribute.ID: b""}
    for object_class in (ObjectClass.PRIVATE_KEY, ObjectClass.PUBLIC_KEY):
        with contextlib.suppress(PKCS11Error):  # A token that cannot run this search has no such objects.
            for leftover in list(session.get_objects({Attribute.CLASS: object_class, **unnamed})):
                attribute = _number_of(object_class, leftover[Attribute.KEY_TYPE])
                if not leftover[attribute]:
                    leftover.destroy()


def _number_of(object_class: Any, key_type: Any) -> Any:
    if key_type == KeyType.RSA:
        return Attribute.MODULUS
    if object_class == ObjectClass.PRIVATE_KEY:
        return Attribute.EC_PARAMS
    return Attribute.EC_POINT
