# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Implement the embedded vault: one SQLite file with one owner.

- The database uses a write-ahead log (WAL) with ``synchronous=FULL``, so objects are on disk when ``create`` returns.
  The file must be on a local file system, because SQLite's WAL does not work over NFS.
- The WAL is checkpointed (written back into the file) only by a connection that has the file to itself. SQLite up to
  3.51.2 can corrupt a file if one connection checkpoints while another commits and resets the WAL. A WAL that is never
  checkpointed while other connections are open is never reset while they are open.
- Rows are immutable: triggers block UPDATE, REPLACE, and DELETE except of objects in the table ``condemned``, which
  holds the names of destroyed objects. This guards against accidents and other tools. The file's owner can always drop
  a trigger; the event log's hash chain and the heads kept elsewhere detect that. One file owner takes the role of the
  separate credentials of a vault server.
- Another application's database is refused before anything in it is changed.
"""

from __future__ import annotations

import os
import random
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any
from urllib.parse import quote

from ....module_utils._base.errors import (
    NotAVault,
    VaultError,
    VaultForbidden,
    VaultFull,
    VaultReadOnly,
    VaultUnavailable,
)
from ....module_utils._base.remedies import offer
from . import readme
from .contract import Paths, Vault

APPLICATION_ID = 0x6B6F7631  # "kov1"
SCHEMA_VERSION = 1

#: Seconds to wait for other writers before giving up.
LOCK_TIMEOUT = 120.0
#: Seconds to wait for others to close the file before a destruction is refused.
READER_TIMEOUT = 5.0
_NOT_ERASED = "the objects were deleted, but their bytes are not erased yet"

#: Old builds of SQLite accept at most 999 variables in a statement.
_PATHS_PER_QUERY = 500

#: The WAL size in bytes above which a writer checkpoints, if it has the file to itself. Names are digests, so among a
#: million objects each new one changes a different index page. The longer the WAL, the more of its pages supersede
#: earlier ones, which then need not be written back. With 64 MiB, adding a record took 1.3 times as long.
WAL_SIZE_LIMIT = 256 << 20

#: ``content`` is stored in creation order and the index holds only names, so a query for names reads no content.
#: REPLACE deletes without firing DELETE triggers, so the INSERT trigger ignores rows whose name or number is taken.
_SCHEMA = (
    "CREATE TABLE object (number INTEGER PRIMARY KEY, path TEXT NOT NULL UNIQUE, content BLOB NOT NULL)",
    "CREATE TABLE condemned (path TEXT NOT NULL PRIMARY KEY) WITHOUT ROWID",
    """CREATE TRIGGER object_create BEFORE INSERT ON object
       WHEN EXISTS (SELECT 1 FROM object WHERE path = NEW.path)
         OR EXISTS (SELECT 1 FROM object WHERE number = NEW.number)
         OR EXISTS (SELECT 1 FROM condemned WHERE path = NEW.path)
       BEGIN SELECT RAISE(IGNORE); END""",
    """CREATE TRIGGER object_keep BEFORE UPDATE ON object
       BEGIN SELECT RAISE(ABORT, 'objects of the vault never change'); END""",
    """CREATE TRIGGER object_destroy BEFORE DELETE ON object
       WHEN NOT EXISTS (SELECT 1 FROM condemned WHERE path = OLD.path)
       BEGIN SELECT RAISE(ABORT, 'only condemned objects may be destroyed'); END""",
    """CREATE TRIGGER condemned_create BEFORE INSERT ON condemned
       WHEN EXISTS (SELECT 1 FROM condemned WHERE path = NEW.path)
       BEGIN SELECT RAISE(IGNORE); END""",
    """CREATE TRIGGER condemned_keep BEFORE UPDATE ON condemned
       BEGIN SELECT RAISE(ABORT, 'what is condemned stays so'); END""",
    """CREATE TRIGGER condemned_stay BEFORE DELETE ON condemned
       BEGIN SELECT RAISE(ABORT, 'what is condemned stays so'); END""",
    f"PRAGMA application_id = {APPLICATION_ID}",
    f"PRAGMA user_version = {SCHEMA_VERSION}",
)

#: Each row has a part of a SQLite error message, the error class to raise for it, and the remedy.
_REMEDIES = (
    ("lock", VaultUnavailable, f"other processes have kept it busy for {LOCK_TIMEOUT:.0f} seconds; try again later"),
    ("not a database", NotAVault, "the file is not a SQLite database; name the vault file, or a new one"),
    ("malformed", NotAVault, "the file is damaged; restore a backup and verify its event log"),
    ("readonly", VaultReadOnly, "the file or its directory is read-only; check owner, mode and mount"),
    ("unable to open", VaultForbidden, "the file or its directory cannot be opened; check owner, mode and mount"),
)


class SqliteVault(Vault):
    """A vault in a SQLite file that already exists and has passed the checks of sqlite_file.py."""

    def __init__(self, path: str, writable: bool = True) -> None:
        """Open the database, and create the tables if it is empty and ``writable`` is true.

        Raises:
            NotAVault: The file is not a vault, is damaged, or has another release's schema.
            VaultError: The file cannot be opened, or stays locked for too long.
        """
        self._path = path
        self._process = os.getpid()
        self._writable = writable
        self._has_readme = False
        self._is_destroying = False
        try:
            # mode=rw never creates the file; sqlite_file.py does that, with the right permissions.
            self._connection = sqlite3.connect(
                f"file://{quote(path)}?mode=rw", uri=True, isolation_level=None, timeout=0
            )
        except sqlite3.Error as error:
            raise self._translate_error(error) from error
        try:
            self._run(self._prepare)
        except BaseException:
            self._connection.close()
            raise

    def close(self) -> None:
        """Close the database connection."""
        self._connection.close()

    def release_memory(self) -> None:
        """Drop cached data, including SQLite's page cache."""
        super().release_memory()
        self._run(lambda connection: connection.execute("PRAGMA shrink_memory"))

    def require_writable(self) -> None:
        """Raise VaultReadOnly unless the file is writable. SQLite itself reports that only at the first write."""
        self._refuse_unless_writable()
        if not os.access(self._path, os.W_OK, effective_ids=True):
            raise self._translate_error(sqlite3.OperationalError("readonly database"))

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:
        """Insert the objects whose names are not taken, in one transaction, and return their paths."""

        def insert_objects(connection: sqlite3.Connection) -> frozenset[str]:
            """Insert the objects whose paths are unused, and return these paths.

            The same transaction updates the database's README table, which explains how to recover keys by hand.
            """
            statement = "INSERT OR IGNORE INTO object (path, content) VALUES (?, ?)"
            inserted = []
            with _write_transaction(connection):
                for path, content in objects.items():
                    cursor = connection.execute(statement, (path, content))
                    if cursor.rowcount > 0:
                        inserted.append(path)
                if inserted and not self._has_readme:
                    readme.write(connection)
            return frozenset(inserted)

        self._refuse_unless_writable()
        # This check takes no write lock, so a writer with nothing new to add does not block others.
        existing = self._exists(list(objects))
        if len(existing) == len(objects):
            return frozenset()

        created = self._run(insert_objects)
        if created:
            self._has_readme = True
        self._checkpoint_large_wal()
        return created

    def _exists(self, paths: Paths) -> frozenset[str]:
        """Return the given paths whose objects exist in the database."""
        return frozenset(path for (path,) in self._select("path", paths))

    def _read(self, paths: Paths) -> dict[str, bytes]:
        """Return the contents of the given objects that exist in the database, by path."""
        return {path: bytes(content) for path, content in self._select("path, content", paths)}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
        """Return up to ``limit`` sorted paths under a prefix that follow ``after``, including destroyed objects."""
        query = (
            "SELECT path FROM object WHERE path > :after AND path < :end UNION ALL "
            "SELECT path FROM condemned WHERE path > :after AND path < :end ORDER BY path LIMIT :limit"
        )
        end = prefix[:-1] + chr(ord("/") + 1)  # the first string that sorts after every path with this prefix
        row_limit = -1 if limit is None else limit  # SQLite treats a negative limit as none
        bounds = {"after": max(after, prefix), "end": end, "limit": row_limit}
        rows = self._run(lambda connection: connection.execute(query, bounds).fetchall())
        return [path for (path,) in rows]

    def _destroy(self, paths: Paths) -> None:
        """Delete the objects, and record their names as destroyed so that they are never reused.

        Their bytes are erased from the file at once, or at the end of an enclosing ``with vault.destroying()`` block.
        """

        def delete_objects(connection: sqlite3.Connection) -> None:
            """Delete the objects and record their names as destroyed, in one transaction."""
            with _write_transaction(connection):
                for path in paths:
                    connection.execute("INSERT INTO condemned SELECT path FROM object WHERE path = ?", (path,))
                    connection.execute("DELETE FROM object WHERE path = ?", (path,))

        self._refuse_unless_writable()
        self._run(delete_objects)
        if not self._is_destroying:
            self._erase_deleted_content(LOCK_TIMEOUT, _NOT_ERASED)

    @contextmanager
    def destroying(self) -> Iterator[None]:
        """Wrap a block that destroys objects; raise VaultError before it if another process has the file open.

        Deleted bytes are erased once, at the end, so a reader that opens the file later does not interrupt the block.
        """
        self._refuse_unless_writable()
        self._erase_deleted_content(READER_TIMEOUT, "nothing was destroyed")
        self._is_destroying = True
        try:
            yield
        finally:
            self._is_destroying = False
        self._erase_deleted_content(LOCK_TIMEOUT, _NOT_ERASED)

    def _erase_deleted_content(self, timeout: float, outcome: str) -> None:
        """Checkpoint the write-ahead log, which overwrites deleted content with zeros (``secure_delete``).

        Args:
            timeout: Seconds to wait for other processes to close the file.
            outcome: The consequence of a timeout, for the error message.
        """
        try:
            self._run(_checkpoint_wal, timeout)
        except VaultUnavailable as error:
            if "lock" not in str(error.__cause__):
                raise
            raise VaultUnavailable(
                f"vault.path: another process has {self._path} open, so {outcome}; close it (a sqlite3 shell, a backup "
                "or another play) and run again"
            ) from error

    def _checkpoint_large_wal(self) -> None:
        """Checkpoint an oversized write-ahead log, unless another connection is open; the last one to close does it."""
        wal_path = f"{self._path}-wal"
        if not os.path.exists(wal_path) or os.path.getsize(wal_path) <= WAL_SIZE_LIMIT:
            return

        try:
            _checkpoint_wal(self._connection)
        except sqlite3.OperationalError as error:
            if "lock" not in str(error):
                raise self._translate_error(error) from error
        self._run(_enable_wal)

    def _select(self, columns: str, paths: Paths) -> list[tuple[Any, ...]]:
        """Return the given columns of the objects with these paths."""

        def fetch_rows(connection: sqlite3.Connection) -> list[tuple[Any, ...]]:
            """Query the requested columns for all paths, in batches that stay within SQLite's limit on variables."""
            rows: list[tuple[Any, ...]] = []
            for start in range(0, len(paths), _PATHS_PER_QUERY):
                chunk = paths[start : start + _PATHS_PER_QUERY]
                placeholders = ",".join("?" * len(chunk))
                # Callers pass constant column names, and every value is bound.
                query = f"SELECT {columns} FROM object WHERE path IN ({placeholders})"  # noqa: S608
                rows += connection.execute(query, chunk).fetchall()
            return rows

        return self._run(fetch_rows)

    def _prepare(self, connection: sqlite3.Connection) -> None:
        """Configure a new connection, create the schema in an empty database, and check that the file is a vault."""
        connection.execute("PRAGMA trusted_schema = OFF")
        connection.execute("PRAGMA synchronous = FULL")
        connection.execute("PRAGMA secure_delete = ON")
        connection.execute("PRAGMA cache_size = -65536")  # KiB
        connection.execute("PRAGMA wal_autocheckpoint = 0")  # never checkpoint while other connections are open

        if self._writable and self._is_new(connection):
            with _write_transaction(connection):
                if self._is_new(connection):  # another process may have created the schema before this one got the lock
                    for statement in _SCHEMA:
                        connection.execute(statement)
        self._check_format(connection)

        if self._writable:
            _enable_wal(connection)
        else:
            connection.execute("PRAGMA query_only = ON")

    def _is_new(self, connection: sqlite3.Connection) -> bool:
        """Return whether the database has no schema, application ID or schema version yet."""
        schema_entries = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]
        return self._read_format(connection) == (0, 0) and schema_entries == 0

    def _read_format(self, connection: sqlite3.Connection) -> tuple[int, int]:
        """Return the database's application ID and schema version."""
        application_id = connection.execute("PRAGMA application_id").fetchone()[0]
        version = connection.execute("PRAGMA user_version").fetchone()[0]
        return application_id, version

    def _check_format(self, connection: sqlite3.Connection) -> None:
        """Raise NotAVault unless the database is a vault with this release's schema version."""
        application_id, version = self._read_format(connection)
        if application_id != APPLICATION_ID:
            raise NotAVault(
                f"vault.path: {self._path} is another application's database; name the vault file or a new one"
            )
        if version != SCHEMA_VERSION:
            raise NotAVault(
                f"vault.path: {self._path} is a vault of another release (schema {version}); use that release"
            )

    def _refuse_unless_writable(self) -> None:
        """Raise VaultReadOnly if the vault was opened read-only."""
        if not self._writable:
            raise VaultReadOnly(f"the vault {self._path} was opened for reading only")

    def _run[Result](self, operation: Callable[[sqlite3.Connection], Result], timeout: float | None = None) -> Result:
        """Run a database operation and return its result, retrying from its start while the database is locked."""
        if os.getpid() != self._process:
            raise VaultError("an open vault cannot be passed to another process; open it there")

        deadline = time.monotonic() + (timeout or LOCK_TIMEOUT)
        pause = 0.001
        while True:
            try:
                return operation(self._connection)
            except sqlite3.Error as error:
                if "lock" not in str(error) or time.monotonic() > deadline:
                    raise self._translate_error(error) from error
            # SQLite's own busy handler sleeps for up to 100 ms, which leaves the disk idle with many short writers.
            time.sleep(pause * random.uniform(0.5, 1.5))  # noqa: S311
            pause = min(pause * 1.5, 0.02)

    def _translate_error(self, error: sqlite3.Error) -> VaultError:
        """Convert a SQLite error to the matching VaultError, with a remedy in its message."""
        for fragment, error_class, remedy in _REMEDIES:
            if fragment in str(error):
                return error_class(f"vault.path: {self._path}: {remedy} ({error})")
        if "full" in str(error):
            cause = f"vault.path: {self._path}: the disk is full, but nothing is lost ({error})"
            return VaultFull(cause, offer("free some space and run again", "free_space"))
        return VaultError(f"vault.path: {self._path}: {error}; check the disk, and that it is a local file system")


def _checkpoint_wal(connection: sqlite3.Connection) -> None:
    """Checkpoint and remove the write-ahead log by leaving WAL mode, which needs an exclusive lock on the whole file.

    Raises:
        sqlite3.OperationalError: The database is locked, because another connection is open.
    """
    connection.execute("PRAGMA journal_mode = DELETE")
    _enable_wal(connection)


def _enable_wal(connection: sqlite3.Connection) -> None:
    """Switch the database to write-ahead logging, unless it is already in that mode."""
    if connection.execute("PRAGMA journal_mode").fetchone()[0] != "wal":
        connection.execute("PRAGMA journal_mode = WAL")


@contextmanager
def _write_transaction(connection: sqlite3.Connection) -> Iterator[None]:
    """Run the block in a transaction that holds the write lock from its start, so that no check in it becomes stale."""
    connection.execute("BEGIN IMMEDIATE")
    try:
        yield
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:  # some errors (a full disk) have rolled it back already
            connection.execute("ROLLBACK")
        raise
