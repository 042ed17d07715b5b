# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""List lost keys for recovery_request."""

from __future__ import annotations

DOCUMENTATION = r"""
name: keys_to_request
short_description: "Internal: List lost keys for recovery_request"
version_added: 1.0.0
description:
  - Returns an item for each lost key, with its key ID and the options of its location.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: keys, key_ids
options:
  _input:
    description: Results of M(keyops.lifecycle.lost_key_info).
    type: list
    elements: dict
    required: true
  keys:
    description: The keys of the host, in the format of M(keyops.lifecycle.recovery_request).
    type: list
    elements: dict
    required: true
  key_ids:
    description: IDs of additional keys, which are requested without a destination.
    type: list
    elements: str
"""

EXAMPLES = r"""
- name: Request the keys that the host has lost
  keyops.lifecycle.recovery_request:
    keys: "{{ known.results | selectattr('state', 'eq', 'lost') | keyops.lifecycle.keys_to_request(listed) }}"
    key_owner: "{{ keyops_key_owner }}"
    reason: the disk of this host was replaced
    signing_key: /etc/keyops/requester.key
    signing_certificate: /etc/keyops/requester.pem
    vault: "{{ keyops_vault }}"
  vars:
    listed: "{{ keyops_keys | keyops.lifecycle.key_options('recovery_request') }}"
"""

RETURN = r"""
_value:
  description: The list for the option C(keys) of M(keyops.lifecycle.recovery_request).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..plugin_utils._lifecycle.declaration.derived_items import build_request_item


def keys_to_request(
    rows: Sequence[Mapping[str, Any]], keys: Sequence[Mapping[str, Any]], key_ids: Sequence[str] = ()
) -> list[dict[str, Any]]:
    """Return the option ``keys`` of the module recovery_request, which asks to restore lost keys from the archive.

    Args:
        rows: The results of the module lost_key_info for the lost keys.
        keys: The host's keys from the inventory. A lost key gets the options of the entry with its location.
        key_ids: Further keys to request, without a destination.
    """
    declared = {item["key"]: item for item in keys}
    items = []
    for row in rows:
        items.append(build_request_item(row, declared))
    for key_id in key_ids:
        items.append({"key_id": key_id})
    return items


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"keys_to_request": keys_to_request}
