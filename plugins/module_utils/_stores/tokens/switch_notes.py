# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note on a token which key replaces which, for as long as a rotation may leave both with one label.

The host records that too, but a reinstalled or restored host has lost its record. Nothing else on the token tells the
two keys apart, and other tools cannot relabel a sealed key. The note is a private data object whose label says it all.
"""

from __future__ import annotations

import contextlib
from collections.abc import Collection

from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._lifecycle.rotation.rotation_files import PendingSwitch
from ..._pki.tokens import key_pairs, new_objects, objects
from ..._pki.tokens.objects import TokenObject

with contextlib.suppress(ImportError):  # opening a token reports a missing library first
    from pkcs11 import Attribute, ObjectClass, PKCS11Error

_LABEL_PREFIX = "keyops-switch:"
_DIGIT_COUNT = 16


def write(token: OpenToken, switch: PendingSwitch) -> None:
    """Note a switch that is about to begin. A card gets no note: it has little room, and its own tools can relabel."""
    label = _build_label(switch.old_key_id, switch.key_id)
    takes_notes = token.capabilities.can_copy and token.capabilities.has_data_objects
    if not takes_notes or any(note.label == label for note in _list_notes(token)):
        return

    template = {
        Attribute.CLASS: ObjectClass.DATA,
        Attribute.LABEL: label,
        Attribute.TOKEN: True,
        Attribute.PRIVATE: True,
        Attribute.VALUE: label.encode(),
    }
    # Some HSMs have no data objects, and rotate with the host's record alone. The next write reports any other fault.
    with contextlib.suppress(PKCS11Error):
        token.objects.append(objects.read(new_objects.create(token.session, template)))


def find(token: OpenToken, location: str, key_ids: Collection[str]) -> PendingSwitch | None:
    """Return the noted switch between the keys that share a label, or None unless it accounts for all of them."""
    if len(set(key_ids)) != 2:
        return None
    labels = {note.label for note in _list_notes(token)}
    first, second = set(key_ids)
    for old_key_id, key_id in ((first, second), (second, first)):
        if _build_label(old_key_id, key_id) in labels:
            return PendingSwitch(location, key_id, old_key_id)
    return None


def remove(token: OpenToken, old_key_id: str) -> None:
    """Destroy every note that names a key which has left the label in use, also from an interrupted earlier switch."""
    notes = [note for note in _list_notes(token) if old_key_id[:_DIGIT_COUNT] in note.label.split(":")]
    for note in notes:
        key_pairs.destroy_object(note)
    token.objects = [item for item in token.objects if item not in notes]


def _build_label(old_key_id: str, key_id: str) -> str:
    return f"{_LABEL_PREFIX}{old_key_id[:_DIGIT_COUNT]}:{key_id[:_DIGIT_COUNT]}"


def _list_notes(token: OpenToken) -> list[TokenObject]:
    return [item for item in token.objects if item.kind == "data" and item.label.startswith(_LABEL_PREFIX)]
