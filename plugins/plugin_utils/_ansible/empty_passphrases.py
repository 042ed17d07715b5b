# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Tell ``passphrase: ''``, which states that a key is unencrypted, from a secret that is empty by mistake.

A lookup of an unset environment variable is empty too. So the value counts only if it is written in an item of the
host's lists, and no template there gives an empty one. Otherwise it reaches the host, which refuses to write that key.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import key_file_formats
from . import key_lists
from .variable_scope import VariableScope


def remove_intended(
    options: dict[str, Any], templar: Any, variables: Mapping[str, Any]
) -> tuple[dict[str, Any], set[str]]:
    """Return a task's options without the intended empty passphrases, and the locations of their keys."""
    lists = {name: items for name, items in options.items() if isinstance(items, list) and any(map(_is_empty, items))}
    if not lists or not _are_intended(templar, variables):
        return options, set()

    remaining = dict(options)
    locations: set[str] = set()
    for name, items in lists.items():
        remaining[name] = [{**item, "passphrase": None} if _is_empty(item) else item for item in items]
        locations.update(str(item["key"]) for item in items if _is_empty(item))
    return remaining, locations


def _is_empty(item: object) -> bool:
    return isinstance(item, Mapping) and "key" in item and key_file_formats.waives_passphrase(item)


def _are_intended(templar: Any, variables: Mapping[str, Any]) -> bool:
    scope = VariableScope(templar, variables)
    written = 0
    evaluated = 0
    for name in key_lists.select(variables).names:
        written += sum(item.get("passphrase") == "" for item in scope.list_written_items(name))
        evaluated += _count_empty(scope, name)
    return written > 0 and written == evaluated


def _count_empty(scope: VariableScope, name: str) -> int:
    """Return how many passphrases of a list are empty once they are evaluated."""
    try:
        return sum(item.get("passphrase") == "" for item in scope.read_items(name, ["passphrase"]))
    except OptionError:  # the task has no item of a list that cannot be evaluated
        return 0
