# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""unknown_names: the typed names that do not exist, each with its nearest match."""

from __future__ import annotations

DOCUMENTATION = r"""
name: unknown_names
short_description: List unknown names, each with its closest match
version_added: 1.0.0
description:
  - Returns text for an error message about mistyped hosts, paths or IDs.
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

from collections.abc import Iterable

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest


def unknown_names(typed: Iterable[object], known: Iterable[object]) -> list[str]:
    """A match that differs only in case, white space or the domain is preferred."""
    names = set(map(str, known))
    return [name + _find_nearest(name, names) for name in map(str, typed) if name not in names]


def _find_nearest(typed: str, names: set[str]) -> str:
    alike = sorted(name for name in names if typed.strip().lower() in (name.lower(), name.lower().partition(".")[0]))
    return f" (did you mean {alike[0]}?)" if alike else suggest(typed, names)


class FilterModule:
    """The filters of this file."""

    def filters(self) -> dict:
        """Name to function."""
        return {"unknown_names": unknown_names}
