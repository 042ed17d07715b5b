# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller's cache of contents returns only what was stored for that version, whatever happens to its file."""

from __future__ import annotations

import random
import sqlite3
from contextlib import closing

import pytest

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import paths
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.controller_state import get_state_directory
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers import content_cache
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.servers.content_cache import ContentCache

ENTRIES = {f"records/{number}/1": ("1 monday", b"content %d" % number * 20) for number in range(40)}
VERSIONS = {path: version for path, (version, _content) in ENTRIES.items()}
CONTENTS = {path: content for path, (_version, content) in ENTRIES.items()}


@pytest.fixture(autouse=True)
def _state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))


def store(entries=ENTRIES, is_writable=True):
    with closing(ContentCache("vault", is_writable)) as cache:
        cache.store(entries)


def read(versions=VERSIONS, vault="vault", is_writable=True):
    with closing(ContentCache(vault, is_writable)) as cache:
        return cache.read(versions)


def find_file():
    (path,) = get_state_directory().glob("contents/*")
    return path


def test_an_entry_counts_only_for_its_version_and_its_vault():
    store()

    assert read() == read(is_writable=False) == CONTENTS
    assert find_file().stat().st_mode & 0o777 == 0o600
    assert read(dict.fromkeys(VERSIONS, "1 tuesday")) == {}
    assert read(vault="another") == {}


def test_no_prefix_that_can_have_ciphertext_is_stored():
    store({f"{prefix}/a": ("1", f"<{prefix}>".encode()) for prefix in paths.PREFIXES})

    stored = {prefix for prefix in paths.PREFIXES if f"<{prefix}>".encode() in find_file().read_bytes()}
    assert stored == {"records", "signing", "freezes", "places", "events", "holds", "destroyed"}


def test_check_mode_creates_nothing():
    store(is_writable=False)

    assert read(is_writable=False) == {}
    assert not get_state_directory().exists()


def test_a_damaged_file_gives_no_wrong_content_and_heals():
    store()
    intact = find_file().read_bytes()
    path = find_file()
    for attempt in range(150):
        damaged = bytearray(intact)
        for _change in range(3):
            in_schema = random.randrange(3900, 4096)
            damaged[random.choice([random.randrange(100), in_schema, random.randrange(len(intact))])] ^= 0x81
        path.write_bytes(damaged if attempt % 10 else intact[: random.randrange(len(intact))])
        path.chmod(0o600)

        assert read().items() <= CONTENTS.items()

    path.write_bytes(b"no database" * 100)
    path.chmod(0o600)
    assert read() == {}
    store()
    assert read() == CONTENTS


def test_a_file_that_others_can_write_or_a_link_is_not_used(tmp_path):
    store()
    path = find_file()
    path.chmod(0o666)
    assert read() == {}

    target = path.rename(tmp_path / "target")
    target.chmod(0o600)
    path.symlink_to(target)
    before = target.read_bytes()
    store({"records/new/1": ("1", b"new")})
    assert read() == {}
    assert target.read_bytes() == before


def test_a_file_that_another_run_has_locked_is_kept(monkeypatch):
    monkeypatch.setattr(content_cache, "_LOCK_TIMEOUT", 0.01)
    store()
    with closing(sqlite3.connect(find_file())) as other_run:
        other_run.execute("BEGIN EXCLUSIVE")
        assert read() == {}

    assert read() == CONTENTS


def test_a_state_directory_that_cannot_be_created_only_costs_time(tmp_path):
    (tmp_path / "state").write_text("a file")
    store()

    assert read() == {}


def test_the_run_that_removes_a_damaged_file_starts_one_new_file():
    store()
    path = find_file()
    with closing(ContentCache("vault", is_writable=True)) as cache:
        for expected in (CONTENTS, {}):
            path.write_bytes(b"no database" * 100)
            assert cache.read(VERSIONS) == {}
            cache.store(ENTRIES)
            cache.close()
            assert read(is_writable=False) == expected


def test_a_relative_state_home_is_below_the_working_directory(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setenv("XDG_STATE_HOME", "relative")

    assert get_state_directory() == tmp_path / "relative/keyops-controller"
