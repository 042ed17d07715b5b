# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect a store through the methods that a rotation uses, so that a new store needs no code for the audit."""

from __future__ import annotations

from collections.abc import Sequence
from typing import cast

from ..._base import messages, option_specs
from ..._base.errors import KeyopsError
from ..._base.locations.location import normalize
from ..._protocol import key_rotation
from ..._protocol.private_key_info import KeyItem
from ..rotation import rotation_files
from ..rotation.store import RotatingStore, Rotation, StoredKey
from . import kept_keys
from .store import InspectedKey, InspectingStore, Inspection, KeptKey, build_found_item


class RotatingStoreInspection(InspectingStore):
    """The ``InspectingStore`` for a store that does not implement that protocol itself."""

    def __init__(self, store: RotatingStore, state_dir: str) -> None:
        """Prepare to inspect a store that is open."""
        self._store = store
        self._state_dir = state_dir

    def inspect_keys(self, items: Sequence[KeyItem], with_kept_keys: bool) -> Inspection:
        """Read each item's key in use and, if requested, its successor and its predecessors."""
        inspection = Inspection()
        for item in items:
            try:
                rotation = self._read_rotation(item)
                if with_kept_keys:
                    self._add_kept_keys(item, rotation, inspection)
            except KeyopsError as error:
                inspection.named.append(InspectedKey(item, error=error))
                continue
            key = InspectedKey(item)
            inspection.named.append(key.with_facts(rotation.current.facts) if rotation.current else key)
        return inspection

    def _read_rotation(self, item: KeyItem) -> Rotation:
        options = option_specs.ROTATED_KEYS["keys"]["options"]
        completed = {name: item.get(name, option.get("default")) for name, option in options.items()}
        rotated = cast(key_rotation.KeyItem, completed)
        pending = rotation_files.read_pending_switch(self._state_dir, normalize(item["key"]))
        current, successor = self._store.inspect_rotation(rotated, pending)
        return Rotation(rotated, current, successor, pending)

    def _add_kept_keys(self, item: KeyItem, rotation: Rotation, inspection: Inspection) -> None:
        if rotation.successor:
            _add_other_key(item, rotation.successor, kept_keys.classify_successor(rotation.successor.facts), inspection)
        with messages.hold() as unusable:  # an inspection lists them among its problems
            old_keys = self._store.list_predecessors(rotation)
        inspection.problems += [message.format() for message in unusable]
        for old in old_keys:
            kind = kept_keys.classify_predecessor(old.facts, rotation.location, self._state_dir, inspection.problems)
            _add_other_key(item, old, kind, inspection)


def _add_other_key(item: KeyItem, key: StoredKey, kind: str | None, inspection: Inspection) -> None:
    """Add a key, which is also listed as kept if it is the successor or a predecessor (``kind``) of the item's key."""
    inspection.others.append(InspectedKey(build_found_item(key.location)).with_facts(key.facts))
    if kind:
        inspection.kept.append(KeptKey(key.location, kind, key.facts, item))
