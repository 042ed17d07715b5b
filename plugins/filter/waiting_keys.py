# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe the keys that wait for an issuer's tasks in the format of keyops_keys."""

from __future__ import annotations

DOCUMENTATION = r"""
name: waiting_keys
short_description: "Internal: Describe the keys that wait for an issuer's tasks in the format of keyops_keys"
version_added: 1.1.0
description:
  - A successor and a staged key have other paths than their item. This filter returns an item with those paths for each
    CSR that waits. Results cannot contain the items themselves, which may have secrets.
  - No role uses this filter. It remains for the plays that do.
author: keyops.lifecycle maintainers (@keyops)
positional: rows, issuer
options:
  _input:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
  rows:
    description: The CSRs that wait, as M(keyops.lifecycle.provisioned_keys) returns them.
    type: list
    elements: dict
    required: true
  issuer:
    description: The issuer of the keys that name none.
    type: dict
  progress:
    description:
      - The return value C(progress) of M(keyops.lifecycle.rotated_keys).
      - The keys that wait for their CA's pass are added.
    type: dict
    version_added: 1.3.0
  orders:
    description: The results of an ACME server for O(rows). With them, the filter returns the usable replies.
    type: list
    elements: dict
    version_added: 1.3.0
  failed_keys:
    description: The keys for which custom issuer tasks have failed. With them, it returns the replies for the others.
    type: list
    elements: str
    version_added: 1.3.0
"""

EXAMPLES = r"""
- name: List the keys that wait for a certificate
  ansible.builtin.debug:
    msg: "{{ keyops_keys | keyops.lifecycle.waiting_keys(provisioned.certified.waiting) | map(attribute='key') }}"
"""

RETURN = r"""
_value:
  description: One item for each row, and one with only C(key) for each key that waits according to O(progress).
  type: list
  elements: dict
"""

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ..module_utils._protocol.issuer_types import IssuedRow
from ..module_utils._protocol.key_certificate import WaitingRow, get_declared_key
from ..plugin_utils._certificates import ca_dependants, issuer_replies
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._lifecycle.declaration.derived_items import build_waiting_item


def waiting_keys(
    keys: Sequence[Mapping[str, Any]],
    rows: Sequence[WaitingRow],
    issuer: object = None,
    progress: Mapping[str, Any] | None = None,
    *,
    orders: Sequence[IssuedRow] | None = None,
    failed_keys: Sequence[str] | None = None,
) -> Sequence[Mapping[str, Any]]:
    """Return the item of each key whose CSR waits, with its row's paths, and the keys that wait for their CA.

    With ``orders`` or ``failed_keys``, the issuer has been asked, and the result has its replies instead.
    """
    if orders is not None:
        return issuer_replies.match_orders(rows, orders)
    if failed_keys is not None:
        return issuer_replies.match_files(rows, set(failed_keys))

    declared = {item.key: item for item in map(Declaration, keys)}
    items = [build_waiting_item(declared[get_declared_key(row)], row, issuer) for row in rows]
    if progress:
        items += [{"key": key} for key in ca_dependants.list_waiting(progress["dependants"], progress["ca_level"])]
    return items


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"waiting_keys": waiting_keys}
