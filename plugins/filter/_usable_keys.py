# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the items for one module, and set apart those with a mistake."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _usable_keys
short_description: "Private: Select the items for one module, and set apart those with a mistake"
version_added: 3.0.0
description:
  - The roles use this filter in place of P(keyops.lifecycle.key_options#filter), so that a mistake stops only its item.
author: keyops.lifecycle maintainers (@keyops)
positional: module, issuer, notifies
options:
  _input:
    description: A list like C(keyops_keys).
    type: list
    elements: dict
    required: true
  module:
    description: Name of the module.
    type: str
    required: true
  issuer:
    description: The default issuer.
    type: dict
  notifies:
    description: For V(key_services), return all keys, and not only those that name services or copies.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Show the mistakes
  ansible.builtin.debug:
    msg: "{{ keyops_keys | keyops.lifecycle._usable_keys('key_archive') | selectattr('_failure', 'defined') }}"
"""

RETURN = r"""
_value:
  description: The list for the module's option C(keys), and for each mistake an item with C(key) and C(_failure).
  type: list
  elements: dict
"""

from collections.abc import Callable
from typing import Any

from ansible.errors import AnsibleTemplatePluginError

from ..module_utils._base import messages
from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import task_messages
from ..plugin_utils._items.key_schema import DeclaredKey
from ..plugin_utils._lifecycle.declaration import declared_keys, mistaken_items


def usable_keys(
    keys: list[DeclaredKey], module: str, issuer: object = None, notifies: bool = False
) -> list[dict[str, Any]]:
    """Return the items of a module and the failures. Only a mistake in the list as a whole is an error."""
    try:
        with messages.collect() as collector:
            selected = mistaken_items.select_for_role(declared_keys.read(keys), module, issuer, notifies)
    except OptionError as error:
        raise AnsibleTemplatePluginError(str(error)) from None
    task_messages.display(collector.reported)
    return selected


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"_usable_keys": usable_keys}
