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

from collections.abc import Callable

from ..plugin_utils._items.exports import exported_keys


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"exported_keys": exported_keys}
