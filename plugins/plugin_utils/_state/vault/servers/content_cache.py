# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the contents of a vault server's public objects on the controller (docs/formats.md, "Content cache").

- An entry is returned only for the version that the caller names, which a scan has just reported. The cache never
  shows that an object exists.
- It holds no ciphertext: neither sealed keys and shares, nor the requests and approvals that can contain shares.
- It only saves time. A damaged entry is ignored, a damaged file is replaced, and a file that cannot be used, or that
  another user could change, is left alone.
"""

from __future__ import annotations

import hashlib
import os
import sqlite3
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress

from .....module_utils._base.errors import KeyopsError
from .....module_utils._base.formats import paths
from .. import sqlite_file
from ..controller_state import get_state_directory

_PUBLIC_PREFIXES = (
    paths.RECORDS,
    paths.SIGNING,
    paths.FREEZES,
    paths.LOCATIONS,
    paths.EVENTS,
    paths.HOLDS,
    paths.DESTROYED,
)
#: The seconds to wait for another run that writes to the same file.
_LOCK_TIMEOUT = 2.0
#: SQLite's messages for conditions that say nothing about the file's content.
_PASSING_ERRORS = ("database is locked", "database or disk is full", "disk I/O error", "unable to open")

#: The version of an object, and the content of that version.
Entry = tuple[str, bytes]


class ContentCache:
    """The cached contents of one vault. The file is opened on first use."""

    def __init__(self, vault_identity: str, is_writable: bool) -> None:
        """Prepare the cache of the vault that a text identifies. A cache that is not writable changes no file."""
        digest = hashlib.sha256(vault_identity.encode()).hexdigest()
        self._path = get_state_directory() / "contents" / f"{digest[:16]}.db"
        self._is_writable = is_writable
        self._is_usable = True
        self._may_start_again = True
        self._database: sqlite3.Connection | None = None

    def close(self) -> None:
        """Close the file."""
        if self._database:
            self._database.close()
            self._database = None

    def read(self, versions: Mapping[str, str]) -> dict[str, bytes]:
        """Return, by path, the contents that the cache has for exactly these versions."""
        wanted = {path: version for path, version in versions.items() if path.startswith(_PUBLIC_PREFIXES)}
        contents: dict[str, bytes] = {}
        if not wanted or not self._is_usable:
            return contents

        with self._giving_up_on_errors():
            database = self._open()
            for path, version in wanted.items():
                row = database.execute("SELECT content, digest FROM contents WHERE path = ?", (path,)).fetchone()
                if not row:
                    continue
                content, digest = row
                if isinstance(content, bytes) and digest == _hash_entry(path, version, content):
                    contents[path] = content
        return contents

    def store(self, entries: Mapping[str, Entry]) -> None:
        """Keep those of these objects, by path, that are public."""
        if not self._is_writable or not self._is_usable:
            return
        rows = []
        for path, (version, content) in entries.items():
            if path.startswith(_PUBLIC_PREFIXES):
                rows.append((path, content, _hash_entry(path, version, content)))
        if not rows:
            return

        with self._giving_up_on_errors(), self._open() as transaction:
            transaction.executemany("INSERT OR REPLACE INTO contents VALUES (?, ?, ?)", rows)

    def _open(self) -> sqlite3.Connection:
        if self._database:
            return self._database

        exists = sqlite_file.check(str(self._path))
        if not exists and self._is_writable:
            sqlite_file.create(str(self._path))
        mode = "rw" if self._is_writable else "ro"
        self._database = sqlite3.connect(f"{self._path.as_uri()}?mode={mode}", timeout=_LOCK_TIMEOUT, uri=True)
        self._database.text_factory = bytes  # A damaged entry may be a text that is not valid UTF-8.
        if self._is_writable:
            self._database.execute("PRAGMA synchronous = OFF")  # The digests reveal what a power failure damages.
            self._database.execute("CREATE TABLE IF NOT EXISTS contents (path TEXT PRIMARY KEY, content, digest)")
        return self._database

    @contextmanager
    def _giving_up_on_errors(self) -> Iterator[None]:
        """End the use of the cache if a block fails, but start a new file after the first damaged one.

        The server has the same information.
        """
        try:
            yield
        except (KeyopsError, OSError, sqlite3.Error, UnicodeError) as error:
            self._is_usable = False
            self.close()
            if self._is_writable and _shows_damage(error):
                with suppress(OSError):
                    os.remove(self._path)
                    self._is_usable = self._may_start_again
                    self._may_start_again = False


def _shows_damage(error: Exception) -> bool:
    """Return whether an error comes from the file's content, so that a new file would work."""
    if isinstance(error, sqlite3.OperationalError):
        return not str(error).startswith(_PASSING_ERRORS)
    return isinstance(error, (sqlite3.Error, UnicodeError))


def _hash_entry(path: str, version: str, content: bytes) -> bytes:
    """Return the digest that binds a content to its path and version."""
    return hashlib.sha256(f"{path}\n{version}\n".encode() + content).digest()
