# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store the recovery instructions in every vault, so that its keys can be recovered without this software.

- The pages are generated copies of pages in docs/, since a distribution may omit that directory from the collection.
- They are stored under the name README, which is not a valid object name, so readers of objects never see them.
- Pages from a newer release are kept, because the vault may hold formats that only they describe.
"""

from __future__ import annotations

import re
import sqlite3
from collections.abc import Mapping
from functools import lru_cache
from pathlib import Path

_PAGES_DIRECTORY = Path(__file__).with_name("pages")
#: The pages' names, in reading order.
PAGE_NAMES = ("break-glass.md", "break-glass-special.md", "formats.md")

#: The formats that are needed to recover a key. No release drops one, so pages that mention more of them are newer.
_FORMAT = re.compile(r"keyops-(?:record|share)/[0-9]+")

#: SQLite stores this text verbatim near the start of the file, where ``strings`` and ``.schema`` show it.
_TABLE = """CREATE TABLE IF NOT EXISTS README (
  -- This file holds private keys, sealed. How to open one without the software that wrote it: SELECT text FROM README
  page TEXT NOT NULL, text TEXT NOT NULL)"""


@lru_cache(maxsize=1)
def load_pages() -> dict[str, str]:
    """Return this release's instructions for recovering keys without this software, as text by page name."""
    return {name: (_PAGES_DIRECTORY / f"{name}.txt").read_text(encoding="utf-8") for name in PAGE_NAMES}


def needs_update(stored_pages: Mapping[str, object]) -> bool:
    """Return whether the manual key recovery instructions stored in a vault should be replaced by this release's.

    They should if they differ, unless they come from a newer release. ``stored_pages`` has their text by page name.
    """
    own_pages = load_pages()
    if stored_pages == own_pages:
        return False
    return _list_formats(stored_pages) <= _list_formats(own_pages)


def write(connection: sqlite3.Connection) -> None:
    """Store the recovery instructions in a SQLite vault if they are missing or outdated, in the open transaction."""
    connection.execute(_TABLE)
    stored_pages = dict(connection.execute("SELECT page, text FROM README"))
    if needs_update(stored_pages):
        connection.execute("DELETE FROM README")
        connection.executemany("INSERT INTO README VALUES (?, ?)", load_pages().items())


def _list_formats(pages: Mapping[str, object]) -> set[str]:
    """Return the file format identifiers, such as ``keyops-record/1``, that the recovery instructions mention."""
    formats = set()
    for text in pages.values():
        formats.update(_FORMAT.findall(str(text)))
    return formats
