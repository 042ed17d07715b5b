# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Read and extend a series of numbered objects that may have gaps, where a quorum's decision has destroyed objects.

Reading past a gap requires permission to list the names.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import count

from . import paging
from .contract import Vault


def walk(vault: Vault, series: str) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of each existing vault object ``<series><number>``, in numerical order, past any gaps.

    Args:
        series: The prefix that the numbers follow. It ends with a slash.
    """
    numbers = _list_numbers(vault, series)
    paths = [f"{series}{number}" for number in sorted(numbers)]
    yield from paging.read_each(vault, paths, batch_size=4)


def add(vault: Vault, series: str, content: bytes) -> None:
    """Store the content in the vault at the path ``<series><number>``, with the lowest number never used before."""
    taken = _list_numbers(vault, series)

    for number in count(1):
        if number in taken:
            continue
        created = vault.create({f"{series}{number}": content})
        if created:
            return


def _list_numbers(vault: Vault, series: str) -> set[int]:
    """Return the sequence numbers that are taken under the vault prefix ``series``, even by destroyed objects."""
    numbers = set()
    for path in vault.list(series):
        last_segment = path.rsplit("/", 1)[1]
        if re.fullmatch("[1-9][0-9]{0,11}", last_segment):
            numbers.add(int(last_segment))
    return numbers
