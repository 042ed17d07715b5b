# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Checks a play's host pattern. Ansible skips a play without hosts, and only warns of a name that matches none."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from typing import Any

from ...module_utils._base.errors import InventoryMistake
from ...module_utils._base.remedies import offer
from .._state.vault.suggestion import list_unknown
from .ansible_internals import list_matches, split_pattern

_PLAIN_NAME = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]*")


def require_match(pattern: str, groups: Mapping[str, Sequence[str]], loader: Any) -> None:
    """Raise InventoryMistake unless the pattern matches a host, and each plain name in it is a host or a group."""
    parts = [part.lstrip("!&") for part in split_pattern(pattern)]
    names = [part for part in parts if _PLAIN_NAME.fullmatch(part)]
    mistyped = list_unknown(names, [*groups["all"], *groups, "localhost", "127.0.0.1"])
    if mistyped or not list_matches(pattern, groups, loader):
        raise InventoryMistake(
            f"No host of the inventory matches {', '.join(mistyped) or pattern}, so nothing was done",
            offer("Correct keyops_hosts or the inventory", "correct") + ".",
        )
