# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List the keys of a list like keyops_exports with their destinations."""

from __future__ import annotations

DOCUMENTATION = r"""
name: exported_keys
short_description: "Internal: List the keys of a list like keyops_exports with their destinations"
version_added: 1.0.0
description:
  - Returns each key once, with all its export destinations.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: A list like C(keyops_exports).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Check which keys have been delivered
  keyops.lifecycle.key_export_info:
    keys: "{{ keyops_exports | keyops.lifecycle.exported_keys }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.key_export_info).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any


def exported_keys(exports: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return each distinct key in ``exports`` with all its export destinations, for the module key_export_info."""
    destinations: dict[str, list[str]] = {}
    for export in exports:
        for item in export["keys"]:
            destinations.setdefault(item["key"], []).append(export["dest"])
    return [{"key": key, "exported_to": targets} for key, targets in destinations.items()]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"exported_keys": exported_keys}
