# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Count the points after which this process must see what others have written to a vault.

These are its own writes, its calls to hosts and issuers, and its locks. The count belongs to the process, so it covers
every open vault, and the code that passes such a point need not know any (plugin_utils/_state/vault/read_cache.py).
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

_state = {"count": 0}


def get_count() -> int:
    """Return a number that changes at each synchronization point."""
    return _state["count"]


def mark() -> None:
    """Note that this process has passed a synchronization point."""
    _state["count"] += 1


@contextmanager
def afterwards() -> Iterator[None]:
    """Make the end of a block a synchronization point, even if the block fails."""
    try:
        yield
    finally:
        mark()
