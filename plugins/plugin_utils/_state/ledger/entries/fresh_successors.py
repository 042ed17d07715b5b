# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Note which successors on shared HSMs were generated after the ban of their key (docs/formats.md).

A token does not record when a key was generated, so without this note each host would discard the others' successor.
"""

from __future__ import annotations

from collections.abc import Iterable

from .....module_utils._base.formats import paths
from ...vault.contract import Vault
from . import notes

_FORMAT = "keyops-fresh-successor/1"


def record(vault: Vault, banned_key_id: str, successor: str) -> None:
    """Note that this run has generated the successor of a banned key."""
    vault.create({paths.fresh_successor(successor): notes.dump(_FORMAT, key_id=banned_key_id, successor=successor)})


def find(vault: Vault, successors: Iterable[str]) -> set[tuple[str, str]]:
    """Return the IDs of the banned key and of the successor, for each of these successors that has a note."""
    found = notes.read(vault, map(paths.fresh_successor, successors), _FORMAT, ("key_id", "successor"))
    return {(note["key_id"], note["successor"]) for note in found}
