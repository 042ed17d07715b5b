# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the keys that a policy requires to be archived."""

from __future__ import annotations

DOCUMENTATION = r"""
name: must_archive
short_description: Select the keys that a policy requires to be archived
version_added: 1.0.0
description:
  - Returns the items of a list like C(keyops_keys) whose usage has the rule C(archive=required) in the policy, unless
    that rule is not enforced.
  - The role C(provision) refuses to generate such a key if it would not be archived.
author: keyops.lifecycle maintainers (@keyops)
positional: policy, recovery_groups
options:
  _input:
    description: The list of keys.
    type: list
    elements: dict
    required: true
  policy:
    description: The policy, as in M(keyops.lifecycle.private_key).
    type: raw
    required: true
  recovery_groups:
    description:
      - If given, only the keys that would not be archived with these groups are returned.
      - An invalid item is then left out, because M(keyops.lifecycle.applied_keys) refuses it and generates no key.
    type: list
    elements: dict
"""

EXAMPLES = r"""
- name: List the keys that must be archived
  ansible.builtin.debug:
    msg: "{{ keyops_keys | keyops.lifecycle.must_archive(keyops_policy) | map(attribute='key') }}"
"""

RETURN = r"""
_value:
  description: The selected items, unchanged.
  type: list
  elements: dict
"""

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base.errors import OptionError
from ..plugin_utils._items import declarations
from ..plugin_utils._lifecycle.declaration import required_archives


def must_archive(
    keys: list[dict[str, Any]], policy: object, recovery_groups: list[object] | None = None
) -> list[dict[str, Any]]:
    """Return the inventory's key entries whose usage the key policy requires to be archived.

    Keys with ``state: absent`` are omitted. If ``recovery_groups`` (the people who can recover archived keys) is
    given, keys that will be archived are omitted too, so that only the violations of the policy remain.

    Raises:
        AnsibleTemplatePluginError: The list, the policy or, without ``recovery_groups``, an entry is invalid.
    """
    try:
        required = required_archives.list_required(declarations.read(keys), policy, recovery_groups)
    except OptionError as error:
        raise AnsibleTemplatePluginError(f"must_archive: {error}") from error
    return [item.to_item() for item in required]


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"must_archive": must_archive}
