# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check the files and pages that the vault lists as waiting on a station. Their content is not read."""

from __future__ import annotations

import os
from collections.abc import Iterable

from ..._pki.discovery.search import Inventory
from ..._pki.usage import untrusted_files
from ..._protocol.private_key_info import EXPORT, KeptFileRow


def list_taken(waiting: Iterable[str]) -> list[str]:
    """Return the paths that are known to be gone, which excludes those in a missing or unreadable directory."""
    taken = []
    for path in waiting:
        directory = os.path.dirname(path)
        if os.path.isdir(directory) and os.access(directory, os.X_OK) and not os.path.lexists(path):
            taken.append(path)
    return taken


def build_rows(inventory: Inventory, waiting: Iterable[str]) -> list[KeptFileRow]:
    """Return a row of ``kept_files`` for each encrypted key file that the search has found at one of the paths."""
    expected = {os.path.realpath(path) for path in waiting}
    encrypted = [found.file_info.path for found in inventory.keys if found.key.facts is None]
    rows = []
    for path in dict.fromkeys(encrypted):
        if os.path.realpath(path) in expected:
            rows.append(KeptFileRow(path=untrusted_files.format_path(path), kind=EXPORT, key_id=None, key=None))
    return rows
