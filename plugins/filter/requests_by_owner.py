# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide the keys to request by their owners, for recovery_request."""

from __future__ import annotations

DOCUMENTATION = r"""
name: requests_by_owner
short_description: "Internal: Divide the keys to request by their owners"
version_added: 1.1.0
description:
  - A recovery request names one owner. Returns an item for each request that is needed, and always at least one.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: keys, key_owner, other_keys, key_ids
options:
  _input:
    description: The return value C(lost) of M(keyops.lifecycle.lost_key_info).
    type: list
    elements: dict
    required: true
  keys:
    description: The keys of the host, in the format of M(keyops.lifecycle.recovery_request).
    type: list
    elements: dict
    required: true
  key_owner:
    description: The owner of O(other_keys), O(key_ids) and each lost key that has no other.
    type: str
    required: true
  other_keys:
    description: Further items for M(keyops.lifecycle.recovery_request).
    type: list
    elements: dict
  key_ids:
    description: IDs of further keys, which are requested without a destination.
    type: list
    elements: str
"""

EXAMPLES = r"""
- name: Request the keys that the host has lost
  keyops.lifecycle.recovery_request:
    keys: "{{ item.items_to_request }}"
    key_owner: "{{ item.key_owner }}"
    reason: the disk of this host was replaced
    signing_key: /etc/keyops/requester.key
    signing_certificate: /etc/keyops/requester.pem
    vault: "{{ keyops_vault }}"
  loop: "{{ known.lost | keyops.lifecycle.requests_by_owner([], inventory_hostname) }}"
"""

RETURN = r"""
_value:
  description: For each request, C(key_owner) and C(items_to_request), which is the value of its option C(keys).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..plugin_utils._lifecycle.declaration import requested_keys


def requests_by_owner(
    rows: Sequence[Mapping[str, Any]],
    keys: Sequence[Mapping[str, Any]],
    key_owner: str,
    other_keys: Sequence[Mapping[str, Any]] = (),
    key_ids: Sequence[str] = (),
) -> list[dict[str, Any]]:
    """Return the owner and the keys of each recovery request that is needed. The arguments are documented above."""
    declared = {item["key"]: item for item in keys}
    items_by_owner = requested_keys.group_by_owner(rows, declared, key_owner, other_keys, key_ids)
    return [{"key_owner": owner, "items_to_request": items} for owner, items in items_by_owner.items()]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"requests_by_owner": requests_by_owner}
