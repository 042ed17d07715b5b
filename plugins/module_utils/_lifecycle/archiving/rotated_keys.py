# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and examine the old keys (predecessors) that rotations have left, so that they follow a change of agents.

A predecessor never fails the task: one that cannot be examined is named in a warning.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import KeyopsError
from ..._base.host_task import HostTask
from ..._protocol.key_archive import KeyItem, Options
from ..rotation import rotation_files
from .examined_keys import ExaminedKey, examine_keys
from .store import OpenStores, StoreOpener, open_stores


def build_predecessor_item(item: KeyItem, key: str, certificate: str | None) -> KeyItem:
    """Copy a key's options for its pre-rotation key at ``key``, except the usage, which may have changed."""
    return {
        **item,
        "key": key,
        "certificate": certificate,
        "certificates": [],
        "place": None,
        "usage": None,
        "accept_declared_usage": False,
    }


@dataclass
class Predecessors:
    """The items of old keys, each with the index of the current key in ``keys``."""

    items: list[tuple[int, KeyItem]] = field(default_factory=list, repr=False)
    warnings: list[str] = field(default_factory=list)


def find_predecessors(items: Sequence[KeyItem], stores: OpenStores, listed_key_ids: Collection[str]) -> Predecessors:
    """Find the old keys that rotations of these keys have left, each once, except ``listed_key_ids``."""
    found = Predecessors()
    known_key_ids = set(listed_key_ids)
    for index, item in enumerate(items):
        try:
            old_keys = list(stores.get(item).examine_predecessors(item))
        except (KeyopsError, OSError) as error:
            found.warnings.append(f"{item['key']}: its old keys are not archived to the current groups: {error}")
            continue

        for key, key_id in old_keys:
            if key_id not in known_key_ids:
                known_key_ids.add(key_id)
                found.items.append((index, build_predecessor_item(item, key, _find_old_certificate(item, key_id))))
    return found


def examine_predecessors(
    task: HostTask[Options], found: Predecessors, open_store: StoreOpener
) -> tuple[list[tuple[int, ExaminedKey]], list[str]]:
    """Evaluate whether the old keys may be archived. Return those that exist, with their indexes, and warnings."""
    old_items = [item for _index, item in found.items]
    if not old_items:
        return [], found.warnings

    subtask = replace(task, params={**task.params, "keys": old_items})
    # A store may know a predecessor only from a rotation note, so it may no longer exist.
    expected = [item["key"] for item in old_items]
    try:
        with open_stores(subtask, open_store) as stores:
            examined, _warnings = examine_keys(subtask, stores, expected=expected)
    except KeyopsError as error:
        warning = f"{len(old_items)} old key(s) are not archived to the current groups: {error}"
        return [], [*found.warnings, warning]

    existing = [(index, key) for (index, _item), key in zip(found.items, examined) if key.evidence]
    return existing, found.warnings


def _find_old_certificate(item: KeyItem, key_id: str) -> str | None:
    """Return the path of the certificate of a key replaced by rotation, or None."""
    for path in rotation_files.list_old_public_files(item, key_id):
        if os.path.lexists(path):
            return path
    return None
