# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate an existing key file by the rules for archiving, so that provisioning keeps every key that they accept.

The result only decides whether the key matches its item. The step that archives the key evaluates it again.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ..._base.errors import KeyopsError
from ..._base.host_task import HostTask
from ..._protocol.key_archive import KeyItem
from ..generation.store import KeySpec
from . import keys_to_archive
from .examined_keys import examine_keys
from .store import StoreOpener, open_stores


def find_refusal(
    task: HostTask[Any], spec: KeySpec, accept_declared_usage: bool, open_store: StoreOpener
) -> str | None:
    """Return why an existing key may not be archived, or None. ``task`` has the options of applied_keys."""
    item: KeyItem = {
        **keys_to_archive.build_default_item(spec.key),
        "passphrase": spec.passphrase,
        "usage": spec.usage,
        "certificate": spec.certificate,
        "certificates": list(spec.certificates),
        "accept_declared_usage": accept_declared_usage,
    }
    subtask = replace(task, params={**task.params, "keys": [item]})
    try:
        with open_stores(subtask, open_store) as stores:
            (key,), _unexamined = examine_keys(subtask, stores)
    except KeyopsError as error:
        return str(error)
    return str(key.refusal) if key.refusal else None
