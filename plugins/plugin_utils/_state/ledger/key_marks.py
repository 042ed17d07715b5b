# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the few archived keys that may be frozen, held, destroyed or written off, for a pass over all keys.

One listing of each kind saves a look-up for each key. If the credential may not list a kind, every key may have it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from dataclasses import dataclass
from functools import cache

from ....module_utils._base.formats import paths
from ..vault.contract import Vault

#: Returns those of the key IDs that must be looked up.
KeyFilter = Callable[[Collection[str]], Collection[str]]


@dataclass(frozen=True)
class KeyMarks:
    """Filters that select the keys with each kind of note, even if that note is no longer in effect."""

    select_frozen: KeyFilter
    select_held: KeyFilter
    select_destroyed: KeyFilter
    select_written_off: KeyFilter


def read(vault: Vault) -> KeyMarks:
    """Return the filters. Each lists its notes when it is first used."""
    return KeyMarks(
        select_frozen=_build_filter(vault, paths.FREEZES),
        select_held=_build_filter(vault, paths.HOLDS),
        select_destroyed=_build_filter(vault, paths.DESTROYED),
        select_written_off=_build_filter(vault, paths.WRITE_OFFS),
    )


def _build_filter(vault: Vault, prefix: str) -> KeyFilter:
    @cache
    def list_marked() -> frozenset[str] | None:
        try:
            return frozenset(vault.list_level(prefix))
        except vault.tolerated_refusal:  # the archiver may not list holds
            return None

    def select(key_ids: Collection[str]) -> Collection[str]:
        marked = list_marked()
        return frozenset(key_ids) if marked is None else marked.intersection(key_ids)

    return select
