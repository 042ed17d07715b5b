# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The embedded vault: one SQLite file with one owner.

- Write-ahead log with ``synchronous=FULL``: what ``create`` returned is on the disk. The file must lie on a local file
  system (SQLite's write-ahead log does not work over NFS).
- The log is written back into the file by who is alone with it, and by nobody else: SQLite up to 3.51.2 can damage a
  file when one connection writes the log back while another one commits and starts the log anew. A log that nobody
  writes back beside others is never started anew beside others.
- Rows are immutable: triggers let no UPDATE, no REPLACE, and no DELETE but of condemned objects pass. That guards
  against accidents and other tools; the file's owner can always drop a trigger, and the event log's chain and the heads
  kept elsewhere find that out. There is one file owner instead of the separate credentials that a vault server has.
- A file that is another application's database is refused before anything in it is changed.
"""

from __future__ import annotations

import os
import random
import sqlite3
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from typing import Any, TypeVar
from urllib.parse import quote

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    NotAVault,
    VaultError,
    VaultForbidden,
    VaultFull,
    VaultReadOnly,
    VaultUnavailable,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import readme, sqlite_file
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Paths, Vault

_Result = TypeVar("_Result")

APPLICATION_ID = 0x6B6F7631  # "kov1"
SCHEMA_VERSION = 1

#: Seconds to wait for other writers before giving up.
PATIENCE = 120.0
#: Seconds to wait for others to close the file before a destruction is refused.
READER_PATIENCE = 5.0
_NOT_ERASED = "the objects were deleted, but their bytes are not erased yet"

#: Old builds of SQLite accept at most 999 variables in a statement.
_PATHS_PER_QUERY = 500

#: Bytes of the write-ahead log at which a writer that is alone writes it back before it goes on. Names are digests:
#: among a million, each new one changes another page of the index. The longer the log, the more of its pages replace
#: earlier ones, which are not written back. With 64 MiB, one more record took 1.3 times as long.
LOG_LIMIT = 256 << 20

#: ``content`` lies in the order of creation and the index holds names alone, so asking for names reads no content.
#: REPLACE deletes without firing DELETE triggers, therefore the INSERT trigger leaves taken names and numbers alone.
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
    ("lock", VaultUnavailable, f"other processes have kept it busy for {PATIENCE:.0f} seconds; try again later"),
    ("full", VaultFull, "the disk is full; free some space and run again, nothing is lost"),
    ("not a database", NotAVault, "the file is not a SQLite database; name the vault file, or a new one"),
    ("malformed", NotAVault, "the file is damaged; restore a backup and verify its event log"),
    ("readonly", VaultReadOnly, "the file or its directory is read-only; check owner, mode and mount"),
    ("unable to open", VaultForbidden, "the file or its directory cannot be opened; check owner, mode and mount"),
)


class SqliteVault(Vault):
    """A vault in the file ``path``, which exists and was checked (see sqlite_file.py)."""

    def __init__(self, path: str, writable: bool = True) -> None:
        """Open the file; make the tables when it is empty.

        Raises:
            NotAVault: when the file is something else, damaged, or of another release.
            VaultError: when it cannot be opened or is busy for too long.
        """
        self._path = path
        self._process = os.getpid()
        self._writable = writable
        self._has_readme = False
        self._is_destroying = False
        try:
            # mode=rw: never make a file here; sqlite_file.make does it with the right mode.
            self._connection = sqlite3.connect(
                f"file://{quote(path)}?mode=rw", uri=True, isolation_level=None, timeout=0
            )
        except sqlite3.Error as error:
            raise self._translate(error) from error
        try:
            self._run(self._prepare)
        except BaseException:
            self._connection.close()
            raise

    def close(self) -> None:
        self._connection.close()

    def release_memory(self) -> None:
        """As in the contract."""
        self._run(lambda connection: connection.execute("PRAGMA shrink_memory"))

    def warnings(self) -> Paths:
        """As in the contract."""
        return sqlite_file.list_warnings(self._path)

    def require_writable(self) -> None:
        """As in the contract. SQLite opens a file that can only be read, and tells so with the first object."""
        self._refuse_unless_writable()
        if not os.access(self._path, os.W_OK, effective_ids=True):
            raise self._translate(sqlite3.OperationalError("readonly database"))

    def _create(self, objects: Mapping[str, bytes]) -> frozenset[str]:

        def insert_objects(connection: sqlite3.Connection) -> frozenset[str]:
            statement = "INSERT OR IGNORE INTO object (path, content) VALUES (?, ?)"
            inserted = []
            with _writing(connection):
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
        self._shorten_log()
        return created

    def _exists(self, paths: Paths) -> frozenset[str]:
        return frozenset(path for (path,) in self._select("path", paths))

    def _read(self, paths: Paths) -> dict[str, bytes]:
        return {path: bytes(content) for path, content in self._select("path, content", paths)}

    def _list(self, prefix: str, after: str, limit: int | None) -> Paths:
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

        def delete_objects(connection: sqlite3.Connection) -> None:
            with _writing(connection):
                for path in paths:
                    connection.execute("INSERT INTO condemned SELECT path FROM object WHERE path = ?", (path,))
                    connection.execute("DELETE FROM object WHERE path = ?", (path,))

        self._refuse_unless_writable()
        self._run(delete_objects)
        if not self._is_destroying:
            self._erase_log(PATIENCE, _NOT_ERASED)

    @contextmanager
    def destroying(self) -> Iterator[None]:
        """As in the contract. The log is erased once, at the end: a reader who comes later interrupts nothing."""
        self._refuse_unless_writable()
        self._erase_log(READER_PATIENCE, "nothing was destroyed")
        self._is_destroying = True
        try:
            yield
        finally:
            self._is_destroying = False
        self._erase_log(PATIENCE, _NOT_ERASED)

    def _erase_log(self, timeout: float, outcome: str) -> None:
        """Deleted content is overwritten with zeros (secure_delete) once the write-ahead log is written back."""
        try:
            self._run(_write_log_back, timeout)
        except VaultUnavailable as error:
            if "lock" not in str(error.__cause__):
                raise
            raise VaultUnavailable(
                f"vault.path: another process has {self._path} open, so {outcome}; close it (a sqlite3 shell, a backup "
                "or another play) and run again"
            ) from error

    def _shorten_log(self) -> None:
        """Write a long log back if nobody else has the file open; otherwise whoever closes it last does."""
        wal_path = f"{self._path}-wal"
        if not os.path.exists(wal_path) or os.path.getsize(wal_path) <= LOG_LIMIT:
            return

        try:
            _write_log_back(self._connection)
        except sqlite3.OperationalError as error:
            if "lock" not in str(error):
                raise self._translate(error) from error
        self._run(_use_log)

    def _select(self, columns: str, paths: Paths) -> list[tuple[Any, ...]]:

        def fetch_rows(connection: sqlite3.Connection) -> list[tuple[Any, ...]]:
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
        connection.execute("PRAGMA trusted_schema = OFF")
        connection.execute("PRAGMA synchronous = FULL")
        connection.execute("PRAGMA secure_delete = ON")
        connection.execute("PRAGMA cache_size = -65536")  # KiB
        connection.execute("PRAGMA wal_autocheckpoint = 0")  # never checkpoint while other connections are open

        if self._writable and self._is_new(connection):
            with _writing(connection):
                if self._is_new(connection):  # another process may have created the schema before this one got the lock
                    for statement in _SCHEMA:
                        connection.execute(statement)
        self._check_kind(connection)

        if self._writable:
            _use_log(connection)
        else:
            connection.execute("PRAGMA query_only = ON")

    def _is_new(self, connection: sqlite3.Connection) -> bool:
        schema_entries = connection.execute("SELECT count(*) FROM sqlite_master").fetchone()[0]
        return self._read_kind(connection) == (0, 0) and schema_entries == 0

    def _read_kind(self, connection: sqlite3.Connection) -> tuple[int, int]:
        application_id = connection.execute("PRAGMA application_id").fetchone()[0]
        version = connection.execute("PRAGMA user_version").fetchone()[0]
        return application_id, version

    def _check_kind(self, connection: sqlite3.Connection) -> None:
        application_id, version = self._read_kind(connection)
        if application_id != APPLICATION_ID:
            raise NotAVault(
                f"vault.path: {self._path} is another application's database; name the vault file or a new one"
            )
        if version != SCHEMA_VERSION:
            raise NotAVault(
                f"vault.path: {self._path} is a vault of another release (schema {version}); use that release"
            )

    def _refuse_unless_writable(self) -> None:
        if not self._writable:
            raise VaultReadOnly(f"the vault {self._path} was opened for reading only (check mode)")

    def _run(self, operation: Callable[[sqlite3.Connection], _Result], timeout: float | None = None) -> _Result:
        """The result of ``work``, which is done again from its start while other processes hold the lock."""
        if os.getpid() != self._process:
            raise VaultError("an open vault cannot be passed to another process; open it there")

        deadline = time.monotonic() + (timeout or PATIENCE)
        pause = 0.001
        while True:
            try:
                return operation(self._connection)
            except sqlite3.Error as error:
                if "lock" not in str(error) or time.monotonic() > deadline:
                    raise self._translate(error) from error
            # SQLite's own waiting goes up to 100 ms; with many short writers that leaves the disk idle.
            time.sleep(pause * random.uniform(0.5, 1.5))  # noqa: S311
            pause = min(pause * 1.5, 0.02)

    def _translate(self, error: sqlite3.Error) -> VaultError:
        for fragment, error_class, remedy in _REMEDIES:
            if fragment in str(error):
                return error_class(f"vault.path: {self._path}: {remedy} ({error})")
        return VaultError(f"vault.path: {self._path}: {error}; check the disk, and that it is a local file system")


def _write_log_back(connection: sqlite3.Connection) -> None:
    """Write the log back and remove it. SQLite leaves the log only under the exclusive lock of the whole file.

    Raises:
        sqlite3.OperationalError: that the database is locked, while anybody else has it open.
    """
    connection.execute("PRAGMA journal_mode = DELETE")
    _use_log(connection)


def _use_log(connection: sqlite3.Connection) -> None:
    if connection.execute("PRAGMA journal_mode").fetchone()[0] != "wal":
        connection.execute("PRAGMA journal_mode = WAL")


@contextmanager
def _writing(connection: sqlite3.Connection) -> Iterator[None]:
    """One transaction that holds the write lock from its start, so that no check in it can become stale."""
    connection.execute("BEGIN IMMEDIATE")
    try:
        yield
        connection.execute("COMMIT")
    except BaseException:
        if connection.in_transaction:  # some errors (a full disk) have rolled it back already
            connection.execute("ROLLBACK")
        raise
