# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Undo the switch of a key file. Both keys have a file name at all times; rotation/key_restore.py has the order."""

from __future__ import annotations

import os

from ..._base.errors import KeyExists, KeyNotFound
from ..._base.fs import safe_files
from ..._base.model import KeyFacts
from ..._lifecycle.certification import certificate_files
from ..._lifecycle.key_access import key_bundles
from ..._lifecycle.key_access.key_files import load_validated, read_facts
from ..._lifecycle.rotation import full_disks, rotation_files
from ..._lifecycle.rotation.key_restore import get_next_path, get_old_path
from ..._lifecycle.rotation.rotation_files import PendingSwitch
from ..._lifecycle.rotation.store import RestoreItem, RestoringStore
from . import key_formats, ssh_keys


class FileRestore(RestoringStore):
    """Key files, including combined files and keystores."""

    def inspect_restore(self, item: RestoreItem, switch: PendingSwitch) -> tuple[KeyFacts, KeyFacts] | None:
        """Read the file in use, and validate the predecessor's."""
        current = read_facts(switch.key, item["passphrase"])
        if current is None or current.key_id != switch.key_id:
            return None

        old_path = get_old_path(item, "key", switch)
        if not os.path.lexists(old_path):
            raise KeyNotFound(f"{old_path}: the previous key no longer exists")
        previous, _loaded = load_validated(old_path, item["passphrase"])
        if previous.facts.key_id != switch.old_key_id:
            raise KeyNotFound(f"{old_path}: it holds another key than the previous one")

        next_path = get_next_path(item, "key")
        if os.path.lexists(next_path) and not rotation_files.is_same_file(next_path, switch.key):
            raise KeyExists(f"{next_path}: the new key already has a successor, so it cannot become one itself")
        return previous.facts, current

    def prepare_restore(self, item: RestoreItem, switch: PendingSwitch) -> None:
        """Link the new key to the successor's name, and write out the certificates of a combined file or keystore."""
        bundle = certificate_files.read(switch.key, item["passphrase"]) if key_bundles.is_requested(item) else None
        if bundle:
            with full_disks.tolerate():  # the successor then needs another order
                safe_files.replace(safe_files.NewFile(get_next_path(item, "certificate"), bundle.text.encode(), 0o644))
        rotation_files.create_hard_link(switch.key, get_next_path(item, "key"))

    def restore_predecessor(self, item: RestoreItem, switch: PendingSwitch) -> None:
        """Rename the old key over the new one. Its ``.pub`` file comes first: after a kill, the switch resets that."""
        previous = read_facts(get_old_path(item, "key", switch), item["passphrase"])
        if previous:
            ssh_keys.update_public_file(switch.key, previous)
        rotation_files.move(get_old_path(item, "key", switch), switch.key)

    def complete_restore(self, item: RestoreItem) -> None:
        """Give the successor's key file the form in which it was generated."""
        file = certificate_files.read(get_next_path(item, "certificate")) if item["certificate"] else None
        leaf = file.certificates[0] if file and file.certificates else None
        key_formats.reset_successor(get_next_path(item, "key"), item["passphrase"], leaf)
