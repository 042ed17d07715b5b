# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Name the directories that are created for a new key, so that the checks of its other files can count on them."""

from __future__ import annotations

from ..._base.fs import safe_directories
from ..._base.locations.location import KeyLocation


def get_first_file(key: str, csr_path: str) -> str:
    """Return the path of the first file that a new key gets: its own, or that of its CSR if no file holds it."""
    return KeyLocation.parse(key).file or csr_path


def list_missing(key: str, csr_path: str) -> list[str]:
    """Return the missing directories of a key's first file. They are created when that file is written."""
    return safe_directories.list_missing_parents(get_first_file(key, csr_path))
