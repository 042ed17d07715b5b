# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Collect what the hosts have reported about stolen keys."""

from __future__ import annotations

DOCUMENTATION = r"""
name: found_copies
short_description: "Internal: Collect what the hosts have reported about stolen keys"
version_added: 1.1.0
description:
  - Reads the results of the playbook C(compromise).
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: hostvars, key_ids
options:
  _input:
    description: The hosts that had to be searched.
    type: list
    elements: str
    required: true
  hostvars:
    description: The variable C(hostvars), which has the results that the playbook registered.
    type: dict
    required: true
  key_ids:
    description: The IDs of the stolen keys.
    type: list
    elements: str
    required: true
"""

EXAMPLES = r"""
- name: Show the copies
  ansible.builtin.debug:
    msg: "{{ incident.fleet | keyops.lifecycle.found_copies(hostvars, incident.key_ids) }}"
"""

RETURN = r"""
_value:
  description: The option C(found) of M(keyops.lifecycle.key_compromise).
  type: dict
"""

from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

from ..plugin_utils._workflows.incidents import failed_replacements


def found_copies(hosts: Iterable[str], hostvars: Mapping[str, Any], key_ids: Collection[str]) -> dict[str, object]:
    """Return each searched host's result, without the keys and certificates that are known to be other ones."""
    found: dict[str, object] = {}
    for host in hosts:
        variables = hostvars[host]
        search = variables.get("__keyops_searched")
        if not search:
            continue
        found[host] = {
            "msg": search.get("msg", ""),
            **failed_replacements.describe(variables),
            "searched": search.get("searched", False),
            "not_looked_at": search.get("not_looked_at", []),
            "results": _select(search.get("results", []), [*key_ids, None]),
            "certificates": _select(search.get("certificates", []), list(key_ids)),
            "volumes": search.get("volumes"),
        }
    return found


def _select(rows: object, key_ids: Collection[str | None]) -> object:
    """Return the rows of these keys. A malformed reply is kept, so that key_compromise reports it for its host."""
    if not isinstance(rows, list):
        return rows
    return [row for row in rows if not isinstance(row, Mapping) or row.get("key_id") in key_ids]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"found_copies": found_copies}
