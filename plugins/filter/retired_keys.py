# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the old keys that a rotation removes, for private_key."""

from __future__ import annotations

DOCUMENTATION = r"""
name: retired_keys
short_description: "Internal: List the old keys that a rotation removes, for private_key"
version_added: 1.0.0
description:
  - Returns an item with C(state=absent) for each old key that is due for removal.
author: keyops.lifecycle maintainers (@keyops)
positional: keys
options:
  _input:
    description: The results of M(keyops.lifecycle.key_rotation_info).
    type: list
    elements: dict
    required: true
  keys:
    description: >-
      The keys that were rotated. An old key has the passphrase, the usage and the C(destroy_unarchived) of the key that
      replaced it.
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Remove the old keys that are due for removal
  keyops.lifecycle.private_key:
    keys: "{{ rotation.results | keyops.lifecycle.retired_keys(keyops_keys) }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.private_key).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._pki.keys import key_patterns
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._lifecycle.declaration.derived_items import build_removal_item


def retired_keys(rows: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]]) -> list[dict[str, object]]:
    """Return the option ``keys`` with which the module private_key deletes old keys that a rotation has replaced.

    Args:
        rows: The results of the module key_rotation_info.
        keys: The inventory entries of the rotated keys. Entries for one key are merged, and the later options apply.
    """
    items: dict[str, dict[str, Any]] = {}
    for item in map(Declaration, keys):
        items.setdefault(item.key, {}).update(item.to_item())
    removed = []
    for row in rows:
        for old in row["old"]:
            if old["retire"]:
                options = items.get(row["key"]) or key_patterns.find_item(row["key"], keys) or {"key": row["key"]}
                removed.append(build_removal_item(old, options))
    return removed


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"retired_keys": retired_keys}
