# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""retired_keys: the old keys that a rotation removes, as private_key takes them."""

from __future__ import annotations

DOCUMENTATION = r"""
name: retired_keys
short_description: List the old keys that a rotation removes, for private_key
version_added: 1.0.0
description:
  - Returns an item with C(state=absent) for each old key that is due for removal.
author: keyops.lifecycle maintainers (@keyops)
positional: keys, key_ids
options:
  _input:
    description: The results of M(keyops.lifecycle.key_rotation_info).
    type: list
    elements: dict
    required: true
  keys:
    description: The keys that were rotated. An old key has the passphrase of the key that replaced it.
    type: list
    elements: dict
    required: true
  key_ids:
    description: Return the old keys with these IDs instead, if their rotation is complete.
    type: list
    elements: str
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

from collections.abc import Mapping, Sequence


def retired_keys(rows: Sequence[Mapping], keys: Sequence[Mapping], key_ids: Sequence[str] | None = None) -> list[dict]:
    """An item for each old key whose time is over; it has the passphrase or PIN of the key that replaced it.

    Args:
        rows: the results of key_rotation_info.
        keys: those that were rotated.
    """
    secrets = {
        item["key"]: {name: item[name] for name in ("passphrase", "pin") if item.get(name) is not None} for item in keys
    }
    bundles = {item["key"] for item in keys if item.get("certificate") == item["key"]}
    return [
        {"key": old["key"], "state": "absent", **secrets.get(row["key"], {})}
        | ({"destroy_unarchived": True} if old.get("expendable") else {})
        | ({"certificate": old["key"]} if row["key"] in bundles else {})
        for row in rows
        for old in row["old"]
        if (old["retire"] if key_ids is None else old["key_id"] in key_ids and row["state"] == "current")
    ]


class FilterModule:
    """The filters of this file."""

    def filters(self) -> dict:
        """Name to function."""
        return {"retired_keys": retired_keys}
