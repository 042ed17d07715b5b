# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find and examine the old keys (predecessors) that rotations have left, so that they follow a change of agents.

A predecessor never fails the task: one that cannot be examined is a problem of the run.
"""

from __future__ import annotations

import os
from collections.abc import Collection, Sequence
from dataclasses import replace

from ..._base import messages, remedies
from ..._base.errors import KeyopsError
from ..._base.host_task import HostTask
from ..._base.messages import Message
from ..._base.remedies import offer
from ..._protocol.key_archive import KeyItem, Options
from ..rotation import rotation_files
from .examined_keys import ExaminedKey, examine_keys
from .store import OpenStores, StoreOpener, open_stores

_CORRECT_CAUSE = offer("Correct that, and run this again", "correct")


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


#: The items of old keys, each with the index of the current key in ``keys``.
Predecessors = list[tuple[int, KeyItem]]


def find_predecessors(items: Sequence[KeyItem], stores: OpenStores, listed_key_ids: Collection[str]) -> Predecessors:
    """Find the old keys that rotations of these keys have left, each once, except ``listed_key_ids``."""
    found: Predecessors = []
    known_key_ids = set(listed_key_ids)
    for index, item in enumerate(items):
        try:
            old_keys = list(stores.get(item).examine_predecessors(item))
        except (KeyopsError, OSError) as error:
            reason = error.cause if isinstance(error, KeyopsError) else error
            cause = f"{item['key']}: its old keys are not archived to the current groups: {reason}"
            remedy = error.remedy if isinstance(error, KeyopsError) else remedies.NONE
            messages.report(Message("unreadable-old-key", cause, remedy or _CORRECT_CAUSE, place=item["key"]))
            continue

        for key, key_id in old_keys:
            if key_id not in known_key_ids:
                known_key_ids.add(key_id)
                found.append((index, build_predecessor_item(item, key, _find_old_certificate(item, key_id))))
    return found


def examine_predecessors(
    task: HostTask[Options], found: Predecessors, open_store: StoreOpener
) -> list[tuple[int, ExaminedKey]]:
    """Evaluate whether the old keys may be archived. Return those that exist, with their indexes."""
    old_items = [item for _index, item in found]
    if not old_items:
        return []

    subtask = replace(task, params={**task.params, "keys": old_items})
    # A store may know a predecessor only from a rotation note, so it may no longer exist.
    expected = [item["key"] for item in old_items]
    try:
        with open_stores(subtask, open_store) as stores:
            examined, _unexamined = examine_keys(subtask, stores, expected=expected)
    except KeyopsError as error:
        cause = f"{len(old_items)} old key(s) are not archived to the current groups: {error.cause}"
        messages.report(Message("unreadable-old-key", cause, error.remedy or _CORRECT_CAUSE, place=old_items[0]["key"]))
        return []
    return [(index, key) for (index, _item), key in zip(found, examined) if key.evidence]


def _find_old_certificate(item: KeyItem, key_id: str) -> str | None:
    """Return the path of the certificate of a key replaced by rotation, or None."""
    for path in rotation_files.list_old_public_files(item, key_id):
        if os.path.lexists(path):
            return path
    return None
