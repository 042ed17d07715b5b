# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the old keys that a rotation removes, for private_key."""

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
    description: >-
      The keys that were rotated. An old key has the passphrase, the usage and the C(destroy_unarchived) of the key that
      replaced it.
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

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._rotation import rotation_files

#: The options of a key that also apply to its old keys.
_INHERITED = ("passphrase", "pin", "usage", "destroy_unarchived")


def retired_keys(
    rows: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]], key_ids: Sequence[str] | None = None
) -> list[dict[str, object]]:
    """Return the option ``keys`` with which the module private_key deletes old keys that a rotation has replaced.

    Args:
        rows: The results of the module key_rotation_info.
        keys: The inventory entries of the rotated keys. Entries for one key are merged, and the later options apply.
        key_ids: Select these old keys, if their rotation is complete. By default, those whose retention period has
            passed are selected.
    """
    items: dict[str, dict[str, Any]] = {}
    for item in keys:
        items.setdefault(item["key"], {}).update(item)
    removed = []
    for row in rows:
        for old in row["old"]:
            if key_ids is None:
                is_chosen = old["retire"]
            else:
                is_chosen = old["key_id"] in key_ids and row["state"] == "current"
            if is_chosen:
                removed.append(_build_removal_item(old, items.get(row["key"], {"key": row["key"]})))
    return removed


def _build_removal_item(old: Mapping[str, Any], item: Mapping[str, Any]) -> dict[str, object]:
    """Return the ``state: absent`` entry with which the module private_key deletes an old key after a rotation.

    ``old`` describes the old key. ``item`` is the current key's inventory entry, whose passphrase, PIN and usage apply.
    """
    removed = {"key": old["key"], "state": "absent"}
    for name in _INHERITED:
        if item.get(name) is not None:
            removed[name] = item[name]
    if old.get("expendable"):
        removed["destroy_unarchived"] = True
    if item.get("certificate") == item["key"]:
        removed["certificate"] = old["key"]
    if certificates := _list_evidence(old, item):
        removed["certificates"] = certificates
    return removed


def _list_evidence(old: Mapping[str, Any], item: Mapping[str, Any]) -> list[str]:
    """Return the paths at which certificates and CSRs of an old key may be stored after a key rotation.

    These files show how the key was used, which is checked before it is deleted. ``old`` has the old key's location and
    ID. ``item`` is the current key's inventory entry, from whose paths the result is derived.
    """
    request = item.get("request")
    files: rotation_files.RotationPaths = {
        "key": item["key"],
        "certificate": item.get("certificate"),
        "request": request.get("path") if isinstance(request, Mapping) else request,
        "rotation_dir": item.get("rotation_dir"),
    }
    key_id = old.get("key_id") or ""
    if key_id and key_id[:16] in old["key"]:
        return rotation_files.list_old_public_files(files, key_id)
    public = rotation_files.list_public_file_options(files)
    if old["key"].endswith(".next"):
        return [rotation_files.build_successor_name(rotation_files.build_base_path(files, option)) for option in public]
    paths = [rotation_files.get_path(files, option) for option in public]
    return [*paths, *item.get("certificates", ())]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"retired_keys": retired_keys}
