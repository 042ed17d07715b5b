# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the delivered keys to remove from a host, for private_key."""

from __future__ import annotations

DOCUMENTATION = r"""
name: delivered_keys
short_description: "Internal: List the delivered keys to remove from a host, for private_key"
version_added: 1.0.0
description:
  - Returns an item with C(state=absent) for each exported key.
  - A signing key that was exported to a token does not need to be archived, so its item has C(destroy_unarchived=true).
author: keyops.lifecycle maintainers (@keyops)
positional: rows, keys
options:
  _input:
    description: A list like C(keyops_exports).
    type: list
    elements: dict
    required: true
  rows:
    description: The results of M(keyops.lifecycle.key_export).
    type: list
    elements: dict
    required: true
  keys:
    description: A list like C(keyops_keys). An exported key gets the usage and the C(destroy_unarchived) of its item.
    type: list
    elements: dict
    default: []
    version_added: 1.1.0
"""

EXAMPLES = r"""
- name: Remove the delivered keys
  keyops.lifecycle.private_key:
    keys: "{{ keyops_exports | keyops.lifecycle.delivered_keys(delivered.results) }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.private_key).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..plugin_utils._items import declarations
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._state.ledger.signing_register import SIGNING_USAGES


def delivered_keys(
    exports: Sequence[Mapping[str, Any]], rows: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]] = ()
) -> list[dict[str, object]]:
    """Return the option ``keys`` with which the module private_key deletes each exported key from the host.

    A signing key that the module key_export has copied to a PKCS#11 token and read back is marked as safe to delete,
    although the key archive has no copy of it.

    Args:
        exports: The key exports, like the inventory variable ``keyops_exports``.
        rows: The results of the module key_export.
        keys: The host's keys, like the inventory variable ``keyops_keys``.
    """
    declared = {item.key: item for item in map(Declaration, keys)}
    items: dict[str, dict[str, object]] = {}
    for export in exports:
        for exported in export["keys"]:
            items[exported["key"]] = _build_removal_item(
                exported, declared.get(exported["key"], declarations.UNDECLARED)
            )
    for row in rows:
        if row["format"] != "token":  # in a result of key_export, only this format can hold a signing key
            continue
        for exported in row["keys"]:
            if exported["usage"] in SIGNING_USAGES and exported["key"] in items:
                items[exported["key"]].update(usage=exported["usage"], destroy_unarchived=True)
    return list(items.values())


def _build_removal_item(exported: Mapping[str, Any], declared: Declaration) -> dict[str, object]:
    """Return the ``state: absent`` entry with which the module private_key deletes an exported key from the host.

    ``exported`` is the key's entry in the export, and ``declared`` its entry in the inventory, which may be empty.
    """
    item = {"key": exported["key"], "state": "absent"}
    if "passphrase" in exported:
        item["passphrase"] = exported["passphrase"]
    if exported.get("certificate") not in (None, exported["key"]):
        item["certificates"] = [exported["certificate"]]
    options = declared.to_item()
    for name in ("usage", "destroy_unarchived"):
        if name in options:
            item[name] = options[name]
    return item


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"delivered_keys": delivered_keys}
