# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A task remembers what cannot change, and sees the writes of others after each synchronization point."""

import contextlib
import re
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.errors import FileError, HostError
from ansible_collections.keyops.lifecycle.plugins.module_utils._base.fs import file_locks
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import run_notes
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._custody.archive.vault_guard import VaultGuard
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import read_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

BAN = "freezes/ban/1"
RECORD = "records/1/1"
SEALED = "sealed/1"


@pytest.fixture
def other(tmp_path):
    """Another run's connection to the vault."""
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}) as opened:
        opened.create({RECORD: b"record", SEALED: b"ciphertext", "signing/1": b"entry"})
        yield opened


@pytest.fixture
def vault(other, tmp_path, monkeypatch):
    monkeypatch.setattr(read_cache, "MAX_AGE", 3600)
    with open_vault({"backend": "sqlite", "path": str(tmp_path / "vault.db")}) as opened:
        opened.cache_reads()
        yield opened


@pytest.fixture
def queries(vault):
    """The SQL statements that reach the database."""
    statements = []
    vault._connection.set_trace_callback(statements.append)
    return statements


def change_elsewhere(other):
    """Ban and destroy a key as another process would, which passes no synchronization point of this one."""
    other._create({BAN: b"ban", "events/1": b"event"})
    other._connection.execute("INSERT INTO condemned VALUES (?)", (SEALED,))
    other._connection.execute("DELETE FROM object WHERE path = ?", (SEALED,))


def write(vault, _directory):
    assert vault.create({"records/2/1": b"record"})


def write_known_note(vault, _directory):
    assert vault.exists(["signing/1"])
    assert not vault.create({"signing/1": b"entry"})


def write_to_another_vault(_vault, directory):
    with open_vault({"backend": "sqlite", "path": str(directory / "copy.db")}) as copy:
        copy.create({RECORD: b"record"})


def call_failing_host(_vault, _directory):
    def fail(*_arguments):
        raise HostError("the connection was lost")

    with pytest.raises(HostError):
        VaultGuard(fail, "host", (), {}).call("step")


def lock_file(_vault, directory):
    return file_locks.hold(str(directory / "state"), ["ca"], 60, lambda _subject, holder: FileError(holder))


def take_turn(vault, _directory):
    return vault.take_turn("events/")


def lock_topic(_vault, _directory):
    return run_notes.lock("topic")


@pytest.mark.parametrize(
    "synchronize",
    [write, write_known_note, write_to_another_vault, call_failing_host, lock_file, lock_topic, take_turn],
)
def test_changes_are_seen_after_a_synchronization_point(vault, other, tmp_path, synchronize):
    assert vault.exists([BAN, SEALED]) == {SEALED}
    change_elsewhere(other)
    assert vault.exists([BAN, SEALED]) == {SEALED}
    with synchronize(vault, tmp_path) or contextlib.nullcontext():
        assert vault.exists([BAN, SEALED]) == {BAN}


def test_a_missing_summary_is_asked_for_again_only_after_losing_its_name(vault, other):
    summary = "places/summary/1/1"
    assert not vault.exists([summary])
    other.create({summary: b"winner"})
    assert not vault.read([summary])
    assert not vault.create({summary: b"loser"})
    assert vault.read([summary]) == {summary: b"winner"}


def test_answers_that_can_change_expire(vault, other, monkeypatch):
    monkeypatch.setattr(read_cache, "MAX_AGE", 0)
    assert not vault.read([BAN])
    change_elsewhere(other)
    assert vault.read([BAN]) == {BAN: b"ban"}


def test_listings_events_and_ciphertext_are_always_current(vault, other):
    assert vault.read([BAN, SEALED, "events/1"]).keys() == {SEALED}
    assert vault.list("freezes/") == []
    change_elsewhere(other)
    assert vault.list("freezes/") == [BAN]
    assert vault.read([BAN, SEALED, "events/1"]).keys() == {BAN, "events/1"}


def test_records_and_own_notes_are_remembered_across_writes(vault, queries):
    vault.read([RECORD])
    vault.create({BAN: b"ban"})
    queries.clear()
    assert vault.read([RECORD, BAN]) == {RECORD: b"record", BAN: b"ban"}
    assert vault.exists([RECORD]) == {RECORD}
    assert queries == []


@pytest.mark.parametrize("path", ["records/2/1", "sealed/2", "shares/1/2"])
def test_a_new_archive_is_read_back(vault, queries, path):
    vault.create({path: b"new"})
    queries.clear()
    assert vault.read([path]) == {path: b"new"}
    assert queries


def test_the_loser_of_a_name_reads_the_note_of_the_winner(vault):
    assert not vault.create({"signing/1": b"late"})
    assert vault.read(["signing/1"]) == {"signing/1": b"entry"}


def test_memory_is_limited(vault, other, queries):
    large = {f"records/2/{number}": bytes(read_cache.MAX_SIZE // 8) for number in range(1, 10)}
    other.create(large)
    assert vault.read(large) == large
    queries.clear()
    assert vault.read(large) == large
    assert queries


def test_no_duty_may_destroy_what_is_remembered():
    policy = (Path(__file__).parents[6] / "roles/vault/templates/destroyer.hcl.j2").read_text()
    prefixes = re.findall("'(.+?)'", re.search("for prefix in (.*)", policy)[1])
    assert "sealed" in prefixes
    assert not any(f"{prefix}/".startswith(read_cache.PERMANENT) for prefix in prefixes)


def test_prefetched_answers_last_only_until_the_next_write(vault, other, queries):
    vault.is_remote = True
    vault.read([RECORD])
    vault.prefetch([BAN], series=["records/1/{}".format])
    queries.clear()
    assert not vault.exists([BAN]) and not vault.read(["records/1/2"])
    assert not queries

    change_elsewhere(other)
    write(vault, None)
    assert vault.exists([BAN])


@pytest.mark.parametrize(("is_remote", "count"), [(False, 1), (True, 100)])
def test_nothing_is_prefetched_where_that_saves_no_time(vault, queries, is_remote, count):
    vault.is_remote = is_remote
    vault.prefetch(f"signing/{number}" for number in range(count))
    assert not queries
