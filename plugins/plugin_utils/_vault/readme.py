# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The pages that every vault carries, so that whoever finds only the vault can open its keys.

- They are generated copies of pages in docs/, since a distribution may package the collection without that directory.
- They stand under the name README, which no object can have: no reader of objects meets them.
- Pages of a newer release stay: they know formats that the vault may hold and an older release does not.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

_PAGES = Path(__file__).with_name("pages")
#: In the order in which they are read.
NAMES = ("break-glass.md", "break-glass-special.md", "formats.md")

#: What a key is opened with. No release drops one of these formats, so the pages that name more of them are newer.
_FORMAT = re.compile(r"keyops-(?:record|share)/[0-9]+")

#: The file keeps this text as it stands, at its beginning: ``strings`` and ``.schema`` show it.
_TABLE = """CREATE TABLE IF NOT EXISTS README (
  -- This file holds private keys, sealed. How to open one without the software that wrote it: SELECT text FROM README
  page TEXT NOT NULL, text TEXT NOT NULL)"""


@lru_cache(maxsize=1)
def write_pages() -> dict[str, str]:
    """The text of each page by its name."""
    return {name: (_PAGES / f"{name}.txt").read_text(encoding="utf-8") for name in NAMES}


def is_due(stored_pages: Mapping[str, object]) -> bool:
    """Whether a vault that carries these pages should get ours in their place."""
    own_pages = write_pages()
    if stored_pages == own_pages:
        return False
    return _list_formats(stored_pages) <= _list_formats(own_pages)


def write(connection: sqlite3.Connection) -> None:
    """Put the pages into a SQLite vault where they are due, in the transaction that is open."""
    connection.execute(_TABLE)
    stored_pages = dict(connection.execute("SELECT page, text FROM README"))
    if is_due(stored_pages):
        connection.execute("DELETE FROM README")
        connection.executemany("INSERT INTO README VALUES (?, ?)", write_pages().items())


def _list_formats(pages: Mapping[str, object]) -> set[str]:
    formats = set()
    for text in pages.values():
        formats.update(_FORMAT.findall(str(text)))
    return formats
