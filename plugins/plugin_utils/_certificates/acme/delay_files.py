# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Locate and write the controller's files for an ACME server's ``Retry-After`` and failures (docs/formats.md).

Files are replaced atomically, so workers need no lock.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from pathlib import Path

from ....module_utils._base.formats import canonical, times
from ....module_utils._base.fs import safe_files
from ....module_utils._base.fs.draft_files import NewFile
from ..._state.vault.controller_state import get_state_directory
from .acme_connection import MAX_RETRY_DELAY


def locate(directory_name: str, server_url: str, subject: str | list[str]) -> Path:
    """Return the path of the file about a certificate, or a set of names, at one server."""
    digest = canonical.hash_bytes(json.dumps([server_url, subject]).encode())
    return get_state_directory() / directory_name / f"{digest[:32]}.json"


def write(path: Path, members: Mapping[str, object]) -> None:
    """Write a file, and remove the outdated ones in its directory. Raise OSError, FileError or FormatError."""
    get_state_directory().mkdir(mode=0o700, parents=True, exist_ok=True)
    path.parent.mkdir(mode=0o700, exist_ok=True)
    _remove_old_files(path.parent)
    safe_files.replace(NewFile(str(path), canonical.dumps(members)))


def remove(path: Path) -> None:
    """Remove a file, unless another worker has. Raise OSError."""
    path.unlink(missing_ok=True)


def _remove_old_files(directory: Path) -> None:
    """Remove the files that are older than the longest delay."""
    limit = (times.now() - MAX_RETRY_DELAY).timestamp()
    for path in directory.glob("*.json"):
        try:
            if path.lstat().st_mtime < limit:
                path.unlink()
        except FileNotFoundError:
            continue  # another worker has removed it
