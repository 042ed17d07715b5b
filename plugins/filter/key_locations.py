# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List where the declared keys are, for key_archive."""

from __future__ import annotations

DOCUMENTATION = r"""
name: key_locations
short_description: "Internal: List where the declared keys are, for key_archive"
version_added: 1.1.0
description:
  - Returns the paths of the keys that may sign, so that a copy of one of them is not archived.
  - Returns the path and passphrase of each key that has a passphrase, so that a keystore among them does not prevent
    archiving the keys next to it.
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: Archive the nonsigning keys
  keyops.lifecycle.key_archive:
    keys: "{{ keyops_keys | keyops.lifecycle.key_options('key_archive') }}"
    other_keys: "{{ keyops_keys | keyops.lifecycle.key_locations }}"
    key_owner: mail.example.com
    recovery_groups: "{{ keyops_recovery_groups }}"
    vault: "{{ keyops_vault }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(other_keys) of M(keyops.lifecycle.key_archive).
  type: list
  elements: dict
"""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from ..plugin_utils._custody.archive.key_locations import list_locations
from ..plugin_utils._items.declarations import Declaration


def key_locations(keys: Iterable[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return the option ``other_keys`` of key_archive for a list like ``keyops_keys``."""
    return list_locations(map(Declaration, keys))


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"key_locations": key_locations}
