# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select the items and options for one module from a list like keyops_keys."""

from __future__ import annotations

DOCUMENTATION = r"""
name: key_options
short_description: Select the items and options for one module from a list like keyops_keys
version_added: 1.0.0
description:
  - Returns the items of the list that apply to a module, each with only the options that the module accepts.
  - V(key_archive) selects the nonsigning keys whose C(archive) is not false. V(csr) selects the keys that have a
    C(request). V(key_rotation), which also serves M(keyops.lifecycle.key_rotation_info), selects all keys that are
    to exist.
  - V(key_certificate) selects the keys that have a C(request) and an issuer. These items contain the issuer's
    credentials.
author: keyops.lifecycle maintainers (@keyops)
positional: module, issuer, notifies
options:
  _input:
    description: The list of keys.
    type: list
    elements: dict
    required: true
  module:
    description: Name of the module.
    type: str
    choices:
      [private_key, private_key_info, key_archive, csr, key_certificate, key_recovery, recovery_request, key_rotation,
       key_services, lost_key_info]
    required: true
  issuer:
    description: >-
      The default issuer, like C(keyops_issuer) of the role C(certify). A key with an issuer has a certificate, even if
      its item does not specify the path.
    type: dict
  notifies:
    description: For V(key_services), return all keys, and not only those that name services or copies.
    type: bool
    default: false
"""

EXAMPLES = r"""
- name: Generate the keys
  keyops.lifecycle.private_key:
    keys: "{{ keyops_keys | keyops.lifecycle.key_options('private_key') }}"
"""

RETURN = r"""
_value:
  description: The list for the module's option C(keys).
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
from ..plugin_utils._lifecycle.declaration import declared_keys


def key_options(
    keys: list[DeclaredKey], module: str, issuer: object = None, notifies: bool = False
) -> list[dict[str, Any]]:
    """Return the inventory's key entries that apply to an Ansible module, with only the options that it accepts.

    Args:
        keys: A list like the inventory variable ``keyops_keys``.
        issuer: The CA settings for keys that name no issuer of their own.
        notifies: For the module key_services, return all keys, not only those that name services or file copies.

    Raises:
        AnsibleTemplatePluginError: The module is unknown, or an entry is invalid.
    """
    names = declared_keys.MODULES
    if module not in names:
        raise AnsibleTemplatePluginError(f"key_options: module must be one of {', '.join(names)}, not {module!r}")
    try:
        with messages.collect() as collector:
            selected = declared_keys.select(declared_keys.read(keys), module, issuer, notifies)
    except OptionError as error:
        raise AnsibleTemplatePluginError(str(error)) from None
    task_messages.display(collector.reported)
    return selected


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"key_options": key_options}
