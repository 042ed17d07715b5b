# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Rotate an age identity file: its first identity is the key in use, and the others are its predecessors.

The successor is an ordinary key file until the switch, which adds it at the top and only then removes that file.
"""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyExists
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import age_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    load_validated,
    read_facts,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import KeyItem, PredecessorRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._remedies import offer
from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import (
    predecessors,
    replaced_keys,
    rotation_files,
)


def build_rows(path: str, state_dir: str) -> list[PredecessorRow]:
    """Describe the identities after the first. Those that no rotation has replaced have no retention period."""
    replacement_times = replaced_keys.read(state_dir, path)
    rows = []
    for location, key in list(age_files.read(path).keys.items())[1:]:
        row = PredecessorRow(
            key=location,
            key_id=key.facts.key_id,
            replaced=replacement_times.get(key.facts.key_id),
            signs=False,
            archived=predecessors.read_sealed_key_digest(key.facts, state_dir),
            modified=rotation_files.read_modification_time(path),
        )
        rows.append(row)
    return rows


def switch(item: KeyItem, next_path: str, pending: rotation_files.PendingSwitch, state_dir: str) -> None:
    """Record the switch, and make the successor the file's first identity."""
    file = age_files.read(pending.key)
    successor, _loaded = load_validated(next_path, None)
    if successor.facts.key_id != pending.key_id or successor.facts.algorithm != "x25519":
        remedy = offer("move it away", "move_file", path=next_path)
        raise KeyExists(f"{next_path}: it is not the expected x25519 key; {remedy}")
    replaced_keys.add(state_dir, file.path, pending.old_key_id, {key.facts.key_id for key in file.keys.values()})
    rotation_files.write_pending_switch(state_dir, pending)
    mode = read_mode(item["mode"]) if item["mode"] else None
    file.add([successor], [], choose_next_protection(file.file, mode, item["owner"], item["group"]))


def remove_successor_file(path: str, next_path: str) -> None:
    """Remove the successor's own file if the identity file has its key."""
    successor = read_facts(next_path, None)
    if successor and age_locations.locate(path, successor.key_id) in age_files.read(path).keys:
        safe_files.remove(next_path)
