# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the tables of the waiting deliveries. They have personal data, so only the files' readers can read them."""

from __future__ import annotations

import os

from ..._base.errors import FileError, StateError
from ..._base.formats import canonical
from ..._base.fs import safe_directories, safe_files
from ..._protocol._people_keys import CSV_TABLE, FILES, JSON_TABLE
from .layout import Layout, choose_mode

_NAMES = (CSV_TABLE, JSON_TABLE)
_MAX_BYTES = 128 * 1024 * 1024
_PRIVATE = 0o600


def read_digests(layout: Layout) -> dict[str, str]:
    """Return, by name, the digest of each existing table; empty if it must be written whatever its content is."""
    paths = {name: os.path.join(layout.directory, name) for name in _NAMES}
    return {name: _read_digest(layout, path) for name, path in paths.items() if os.path.lexists(path)}


def write(layout: Layout, name: str, text: str) -> bool:
    """Write a table, and return whether it has changed."""
    if name not in _NAMES:
        raise StateError(f"{name!r} is not the name of a table, so it is left alone")
    path = os.path.join(layout.directory, name)
    content = text.encode()
    if _read_digest(layout, path) == canonical.hash_bytes(content):
        return False
    mode, gid = _choose_access(layout)
    safe_files.replace(safe_files.NewFile(path, content, mode, group=None if gid is None else str(gid)))
    return True


def _read_digest(layout: Layout, path: str) -> str:
    try:
        existing = safe_files.read_existing(path, _MAX_BYTES)
        mode, gid = _choose_access(layout)
    except FileError:
        return ""  # the attempt to write it reports the cause
    if existing is None or existing.mode != mode or gid not in (None, existing.gid):
        return ""
    return canonical.hash_bytes(existing.content)


def _choose_access(layout: Layout) -> tuple[int, int | None]:
    """Return the mode of a delivered file, and the ID of its group if that may read it."""
    directory = os.path.join(layout.directory, FILES)
    mode = choose_mode(directory)
    try:
        return mode, None if mode == _PRIVATE else os.stat(directory).st_gid
    except OSError as error:
        raise safe_directories.explain_error(error, directory) from error
