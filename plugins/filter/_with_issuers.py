# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give the keys of people the issuers of their entries."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _with_issuers
short_description: "Private: Give the keys of people the issuers of their entries"
version_added: 1.4.0
description:
  - A module's result cannot contain an issuer, which may have secrets.
  - Only the role P(keyops.lifecycle.people#role) uses this filter. It may change in any release.
author: keyops.lifecycle maintainers (@keyops)
positional: entries
options:
  _input:
    description: The return value C(to_certify) of the role's module.
    type: dict
    required: true
  entries:
    description: The variable C(keyops_people_keys).
    type: list
    elements: dict
    required: true
"""

EXAMPLES = r"""
- name: List the keys that wait for a certificate
  ansible.builtin.debug:
    msg: "{{ people.to_certify | keyops.lifecycle._with_issuers(keyops_people_keys) | map(attribute='key') }}"
"""

RETURN = r"""
_value:
  description: A list like C(keyops_keys).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any


def with_issuers(to_certify: Mapping[str, Any], entries: Sequence[Mapping[str, Any]]) -> list[dict[str, Any]]:
    """Return each item, with the option ``issuer`` if its entry has one."""
    items = []
    for item, position in zip(to_certify["keys"], to_certify["entries"]):
        entry = entries[position]
        items.append({**item, "issuer": entry["issuer"]} if "issuer" in entry else dict(item))
    return items


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"_with_issuers": with_issuers}
