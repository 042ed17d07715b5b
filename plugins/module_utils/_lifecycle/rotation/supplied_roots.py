# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Record which roots the inventory has supplied to a host, in ``<state directory>/roots/`` (docs/formats.md).

A ``ca_file`` itself does not show who has put a root there. Any other root is the user's, and is not dropped unasked.
"""

from __future__ import annotations

import os
from collections.abc import Iterable

from ..._base.fs import safe_files


def contains(state_dir: str, key_id: str) -> bool:
    """Return whether a root with this key was ever supplied."""
    return os.path.lexists(_build_path(state_dir, key_id))


def add(state_dir: str, key_ids: Iterable[str]) -> None:
    """Record the roots with these keys, before a file gets them."""
    for key_id in key_ids:
        if not contains(state_dir, key_id):
            path = _build_path(state_dir, key_id)
            safe_files.create_private_directory(os.path.dirname(path))
            safe_files.replace(safe_files.NewFile(path, b""))


def _build_path(state_dir: str, key_id: str) -> str:
    return os.path.join(state_dir, "roots", key_id)
