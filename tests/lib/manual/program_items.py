# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The table "Items for common programs" in docs/how-to/archive-a-key.md."""

from __future__ import annotations

import re
from pathlib import Path

import yaml

_PAGE = Path(__file__).resolve().parents[3] / "docs/how-to/archive-a-key.md"
_ROW_WITH_ITEM = re.compile(r"^\| ([^|]+) \| `(\{.*?\})`", re.MULTILINE)


def read_items() -> dict[str, dict]:
    """Return each program's item, with the option that the page tells the reader to add."""
    items = {}
    for program, text in _ROW_WITH_ITEM.findall(_PAGE.read_text()):
        items[program] = {**yaml.safe_load(text), "accept_declared_usage": True}
    return items


def read_item_below(root: Path, program: str) -> dict:
    """Return a program's item, with its paths moved below ``root``."""
    item = read_items()[program]
    for option in item.keys() & {"key", "certificate"}:
        item[option] = f"{root}{item[option]}"
    return item
