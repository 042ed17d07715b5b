# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the successor keys of a rotation in the format of keyops_keys."""

from __future__ import annotations

DOCUMENTATION = r"""
name: successor_keys
short_description: "Internal: Describe the successor keys of a rotation in the format of keyops_keys"
version_added: 1.0.0
description:
  - Returns an item for each key that is due or whose rotation has begun, with the same options as the current key.
  - The successor, its CSR and its certificate have their own paths, next to those of the current key.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: rows, rotated
options:
  _input:
    description: The list of keys.
    type: list
    elements: dict
    required: true
  rows:
    description: The results of M(keyops.lifecycle.key_rotation_info).
    type: list
    elements: dict
    required: true
  rotated:
    description: The same keys, in the format of that module.
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Generate the successors
  keyops.lifecycle.private_key:
    keys: "{{ successors | keyops.lifecycle.key_options('private_key') }}"
  vars:
    rotated: "{{ keyops_keys | keyops.lifecycle.key_options('key_rotation') }}"
    successors: "{{ keyops_keys | keyops.lifecycle.successor_keys(rotation.results, rotated) }}"
"""

RETURN = r"""
_value:
  description: The successors.
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._lifecycle.declaration.derived_items import build_successor_item

#: The states of a key whose successor must be generated, must be certified, or is ready.
_STATES_WITH_SUCCESSOR = ("due", "waiting", "ready")


def successor_keys(
    keys: Sequence[dict[str, Any]], rows: Sequence[Mapping[str, Any]], rotated: Sequence[Mapping[str, Any]]
) -> list[dict[str, Any]]:
    """Return an inventory entry for the new key that will replace each key that is being rotated.

    The new key has the options of the current key, but its own location, CSR and certificate.

    Args:
        keys: The current keys, like the inventory variable ``keyops_keys``.
        rows: The results of the module key_rotation_info.
        rotated: That module's option ``keys``, which names the certificates.
    """
    declared = {item.key: item for item in map(Declaration, keys)}
    certificates = {item["key"]: item.get("certificate") for item in rotated}
    successors = []
    for row in rows:
        if row["state"] in _STATES_WITH_SUCCESSOR and row["key"] in declared:
            successors.append(build_successor_item(declared[row["key"]], row, certificates.get(row["key"])))
    return successors


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"successor_keys": successor_keys}
