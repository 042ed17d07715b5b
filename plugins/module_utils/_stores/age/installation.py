# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Merge recovered keys into age identity files. Each file is written once, and keeps its other lines."""

from __future__ import annotations

from collections.abc import Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import age_locations
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import age_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import (
    choose_next_protection,
    read_mode,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery import (
    recovered_certificates,
    recovered_files,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_recovery.store import InstallingStore, KeyToInstall
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_recovery import KeyItem


class IdentityTargets(InstallingStore):
    """The items of ``keys`` that are recovered into age identity files."""

    def is_installed(self, item: KeyItem, new_directory: str) -> bool:
        """Return whether the item's file has its identity; raise an error if it has not, and cannot take it."""
        path = recovered_files.read_path(item)
        location = age_locations.locate(item["key"], item["key_id"])
        if age_locations.is_identity(item["key"]) and item["key"] != location:
            raise OptionError(f"keys: {item['key']} is not the location of this identity; give the path of the file")
        file = age_files.read(location)
        if file.find(location):
            return True
        if file.file:
            file.check_writable()
        recovered_certificates.check_target(path, item, new_directory)
        return False

    def install(self, keys: Sequence[KeyToInstall]) -> list[str]:
        """Add the identities that were in use at the top of their files, and the others at the end."""
        keys_by_path: dict[str, list[KeyToInstall]] = {}
        for key in sorted(keys, key=_rank, reverse=True):
            keys_by_path.setdefault(age_locations.get_file(key.item["key"]), []).append(key)

        for path, file_keys in keys_by_path.items():
            file = age_files.read(path)
            # Another run may have added some.
            missing = [key for key in file_keys if not file.find(age_locations.locate(path, key.item["key_id"]))]
            first = [key.plaintext for key in missing if key.is_in_use]
            last = [key.plaintext for key in missing if not key.is_in_use]
            file.add(first, last, _choose_protection(file, file_keys[0].item))
        return []


def _rank(key: KeyToInstall) -> tuple[bool, str]:
    record = key.recovered.record
    return record.place.endswith(age_locations.FIRST), record.created


def _choose_protection(file: age_files.IdentityFile, item: KeyItem) -> safe_files.Protection:
    """Return the item's owner and group. Its mode has a default, so a file with identities keeps its own."""
    mode = None if file.keys else read_mode(item["mode"])
    return choose_next_protection(file.file, mode, item["owner"], item["group"])
