# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List unknown names, each with its closest match."""

from __future__ import annotations

DOCUMENTATION = r"""
name: unknown_names
short_description: "Internal: List unknown names, each with its closest match"
version_added: 1.0.0
description:
  - Returns text for an error message about mistyped hosts, paths or IDs.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: known
options:
  _input:
    description: The names that the user gave.
    type: list
    elements: str
    required: true
  known:
    description: The names that exist.
    type: list
    elements: str
    required: true
"""

EXAMPLES = r"""
- name: Show mistyped hosts
  ansible.builtin.debug:
    msg: "{{ ['mial1'] | keyops.lifecycle.unknown_names(groups['all']) }}"
"""

RETURN = r"""
_value:
  description: One item for each unknown name.
  type: list
  elements: str
"""

from collections.abc import Callable

from ..plugin_utils._state.vault.suggestion import list_unknown


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"unknown_names": list_unknown}
