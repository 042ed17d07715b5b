# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge recovered keys into age identity files. Each file is written once, and keeps its other lines."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import age_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import PrivateKey
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_recovery import KeyItem
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.approved_keys import RecoveredKey


def is_present(item: KeyItem) -> bool:
    """Return whether the item's file has its identity; raise an error if it has not, and cannot take it."""
    location = age_locations.locate(item["key"], item["key_id"])
    if age_locations.is_identity(item["key"]) and item["key"] != location:
        raise OptionError(f"keys: {item['key']} is not the location of this identity; give the path of the file")
    file = age_files.read(location)
    if file.find(location):
        return True
    if file.file:
        file.check_writable()
    return False


def write(items: Sequence[KeyItem], recovered: Mapping[str, RecoveredKey], in_use: Collection[str]) -> None:
    """Add the identities whose IDs are ``in_use`` at the top of their files, and the others at the end."""

    def rank(item: KeyItem) -> tuple[bool, str]:
        record = recovered[item["key_id"]].record
        return record.place.endswith(age_locations.FIRST), record.created

    items_by_path: dict[str, list[KeyItem]] = {}
    for item in sorted(items, key=rank, reverse=True):
        items_by_path.setdefault(age_locations.get_file(item["key"]), []).append(item)

    for path, file_items in items_by_path.items():
        file = age_files.read(path)
        first: list[PrivateKey] = []
        last: list[PrivateKey] = []
        for item in file_items:
            key = recovered[item["key_id"]].key
            if key is None:
                raise AssertionError("a key that stays wrapped goes into a token")
            if not file.find(age_locations.locate(path, item["key_id"])):  # another run may have added it
                keys = first if item["key_id"] in in_use else last
                keys.append(key)
        file.add(first, last, _choose_protection(file, file_items[0]))


def _choose_protection(file: age_files.IdentityFile, item: KeyItem) -> safe_files.Protection:
    """Return the item's owner and group. Its mode has a default, so a file with identities keeps its own."""
    mode = None if file.keys else read_mode(item["mode"])
    return choose_next_protection(file.file, mode, item["owner"], item["group"])
