# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide a task's keys among their stores."""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, TypeVar

from .location import KINDS, StoreKind

_Item = TypeVar("_Item")
_Result = TypeVar("_Result")


@dataclass(frozen=True)
class StoreContext:
    """What a store is opened with, for one call to a host.

    Attributes:
        items: The task's items whose keys are in this store.
        read_only: Whether the call must change nothing, as in check mode.
        stack: Closes what the store opens, when the call ends.
    """

    items: Sequence[Mapping[str, Any]] = field(repr=False)
    state_dir: str
    read_only: bool
    stack: contextlib.ExitStack


def group_by_kind(items: Sequence[_Item], get_kind: Callable[[_Item], StoreKind]) -> dict[StoreKind, list[_Item]]:
    """Return the items of each kind that occurs, in the order in which stores are processed."""
    groups: dict[StoreKind, list[_Item]] = {kind: [] for kind in KINDS}
    for item in items:
        groups[get_kind(item)].append(item)
    return {kind: group for kind, group in groups.items() if group}


def map_by_kind(
    items: Sequence[_Item],
    get_kind: Callable[[_Item], StoreKind],
    work: Callable[[StoreKind, list[_Item]], Sequence[_Result]],
) -> list[_Result]:
    """Call ``work`` once with all items of each kind, and return its results in the order of the items."""
    results = {}
    for kind, group in group_by_kind(items, get_kind).items():
        results[kind] = iter(work(kind, group))
    return [next(results[get_kind(item)]) for item in items]
