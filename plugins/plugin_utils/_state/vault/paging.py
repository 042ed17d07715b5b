# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read everything under a vault prefix in path order, with memory use that does not grow with the vault."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import islice

from .contract import Vault

#: The number of paths that one call lists.
_PAGE_SIZE = 5000


def walk_paths(vault: Vault, prefix: str, after: str = "") -> Iterator[str]:
    """Yield the sorted paths under a prefix that are greater than ``after``, including those of destroyed objects."""
    while page := vault.list(prefix, after=after, limit=_PAGE_SIZE):
        yield from page
        after = page[-1]


def read_each(vault: Vault, paths: Iterable[str], batch_size: int = 8) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of each given vault object that exists, reading in batches.

    The default batch size is small, because one object may have half a megabyte.
    """
    remaining = iter(paths)
    while batch := list(islice(remaining, batch_size)):
        contents = vault.read(batch)
        for path in batch:
            if path in contents:
                yield path, contents[path]


def walk_objects(vault: Vault, prefix: str, batch_size: int = 8) -> Iterator[tuple[str, bytes]]:
    """Yield the path and content of every existing object under a prefix, in path order."""
    return read_each(vault, walk_paths(vault, prefix), batch_size)
