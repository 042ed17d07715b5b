# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the passphrases that a task has for a PKCS#12 file in a key's directory, to read its certificates.

A passphrase only makes evidence readable. A file that it does not decrypt still prevents archiving.
"""

from __future__ import annotations

import os
from collections.abc import Iterable

from ..._base.locations.location import build_rotation_base
from ..._pki.keys import reference
from ..._protocol.key_archive import KeyItem, OtherKeyItem


class KeystorePassphrases:
    """The passphrases of a task's key files and keystores. They are indexed at the first look-up, which is rare."""

    def __init__(self, items: Iterable[KeyItem | OtherKeyItem]) -> None:
        self._items = [item for item in items if item["passphrase"] and os.path.isabs(item["key"])]
        self._by_path: dict[str, list[str]] = {}

    def find(self, path: str) -> list[str]:
        """Return the passphrases of the file at a path with resolved directories, and of its name without suffixes.

        Rotation names a keystore's successor and predecessors by adding a suffix.
        """
        if not self._by_path:
            self._index_items()

        directory, name = os.path.split(path)
        passphrases: list[str] = []
        while name:
            passphrases += self._by_path.get(os.path.join(directory, name), ())
            name = name.rpartition(".")[0]
        return list(dict.fromkeys(passphrases))

    def _index_items(self) -> None:
        for item in self._items:
            for path in _list_base_paths(item):
                self._by_path.setdefault(path, []).append(str(item["passphrase"]))


def _list_base_paths(item: KeyItem | OtherKeyItem) -> set[str]:
    """Return the paths, with resolved directories, of an item's file, its link target and its ``rotation_dir`` name."""
    path = item["key"]
    # Only a keystore has the form PATH#ALIAS.
    if reference.is_pkcs12(path) and not os.path.lexists(path):
        path = path.rpartition("#")[0] or path  # the rest selects a key in the file

    base_paths = {os.path.realpath(path)}
    for base_path in (path, build_rotation_base(path, item.get("rotation_dir"))):
        directory, name = os.path.split(base_path)
        base_paths.add(os.path.join(os.path.realpath(directory), name))
    return base_paths
