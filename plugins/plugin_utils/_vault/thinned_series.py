# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Numbered objects of which single ones may be destroyed by a decision; the others are still read.

That takes the right to list their names. A server whose policies are of an earlier release does not give it, and lets
nobody destroy them: there the series has no gaps, and numbered.py reads it.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault import numbered, paging
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def walk(vault: Vault, series: str) -> Iterator[tuple[str, bytes]]:
    """Paths and contents, in the order of their numbers.

    Args:
        series: ends with a slash, and the numbers follow.
    """
    try:
        names = [f"{series}{number}" for number in sorted(_list_numbers(vault, series))]
    except VaultForbidden:
        yield from numbered.walk(vault, lambda number: f"{series}{number}")
        return
    yield from paging.read_each(vault, names, 4)


def add(vault: Vault, series: str, content: bytes) -> None:
    """Add an object under the first number that none ever had."""
    try:
        taken = _list_numbers(vault, series)
    except VaultForbidden:
        numbered.add(vault, lambda name, number: f"{name}{number}", {series: lambda dummy: content})
        return
    number = 1
    while number in taken or not vault.create({f"{series}{number}": content}):
        number += 1


def _list_numbers(vault: Vault, series: str) -> set[int]:
    """Those of destroyed objects among them."""
    last = (path.rsplit("/", 1)[1] for path in vault.list(series))
    return {int(text) for text in last if re.fullmatch("[1-9][0-9]{0,11}", text)}
