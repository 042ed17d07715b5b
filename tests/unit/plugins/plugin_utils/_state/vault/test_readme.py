# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whoever finds only the vault finds how to open its keys."""

from __future__ import annotations

import re
import sqlite3
import subprocess
from contextlib import closing
from pathlib import Path

import pytest

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault import readme
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._state.vault.open import open_vault

DOCS = Path(__file__).parents[6] / "docs"


@pytest.fixture(name="path")
def _path(tmp_path: Path) -> Path:
    return tmp_path / "vault" / "vault.db"


def _opened(path: Path, check_mode: bool = False) -> Vault:
    return open_vault({"backend": "sqlite", "path": str(path)}, check_mode)


def _sqlite3(path: Path, command: str) -> str:
    return subprocess.run(["sqlite3", path, command], capture_output=True, check=True, text=True).stdout


def _write(path: Path, name: str) -> None:
    with closing(_opened(path)) as vault:
        vault.create({f"sealed/{name}": b"x"})


def test_the_first_object_brings_the_pages(path: Path) -> None:
    _write(path, "a")
    pages = [(DOCS / name).read_text() for name in ("break-glass.md", "break-glass-special.md", "formats.md")]
    assert _sqlite3(path, "SELECT text FROM README") == "".join(f"{page}\n" for page in pages)
    assert _sqlite3(path, ".tables").split() == ["README", "condemned", "object"]
    assert b"SELECT text FROM README" in path.read_bytes()[:4096]


def test_a_vault_without_them_gets_them_with_its_next_object(path: Path) -> None:
    _write(path, "a")
    _sqlite3(path, "DROP TABLE README")
    before = path.read_bytes()
    with closing(_opened(path)) as vault:
        assert vault.create({"sealed/a": b"x"}) == frozenset()
    with closing(_opened(path, check_mode=True)) as vault:
        assert vault.exists(["sealed/a"])
    assert path.read_bytes() == before
    _write(path, "b")
    assert _sqlite3(path, "SELECT count(*) FROM README") == "3\n"


def test_pages_of_an_older_release_are_replaced_and_those_of_a_newer_one_stay(path: Path) -> None:
    _write(path, "a")
    for number, (text, stays) in enumerate([("keyops-record/1", False), ("keyops-record/99", True)]):
        _sqlite3(path, f"UPDATE README SET text = '{text}'")
        _write(path, str(number))
        assert (_sqlite3(path, "SELECT DISTINCT text FROM README") == f"{text}\n") is stays


def test_the_pages_lead_to_no_page_that_is_not_there() -> None:
    for text in readme.load_pages().values():
        assert set(re.findall(r"\]\(([^)#]+)", text)) <= set(readme.load_pages())


def test_damaged_instructions_are_replaced_although_they_name_the_same_formats():
    with closing(sqlite3.connect(":memory:")) as connection:
        readme.write(connection)
        connection.execute("UPDATE README SET text = replace(text, 'openssl', '')")

        readme.write(connection)

        assert dict(connection.execute("SELECT page, text FROM README")) == readme.load_pages()
