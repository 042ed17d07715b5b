# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return the declared keys from all lists of a host, also in a play that has no facts."""

from __future__ import annotations

DOCUMENTATION = r"""
name: declared_keys
short_description: Read a host's keys from all its lists, also in a play without facts
version_added: 1.2.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Returns a host's keys, which are C(keyops_keys) and every C(keyops_keys__NAME). If a play or a role sets
    C(keyops_keys), it returns only that list.
  - C(names), C(subject) or C(subject_alt_name) of an item may use facts that the play lacks. Such an option has a
    placeholder, for which no CSR can be written.
  - M(keyops.lifecycle.applied_keys) gathers the facts for the placeholders.
options:
  _terms:
    description: The hosts whose variable is returned. The default is the current host.
    type: list
    elements: str
  default:
    description:
      - The result for a host that has only C(keyops_keys) and needs no placeholder, instead of that variable.
      - With this option, lists that cannot be joined do not fail the lookup, but the module or filter that gets them.
    type: raw
  disks:
    description:
      - Return C(keyops_disks) instead, with a placeholder for each credential that is a template or is encrypted.
      - A module with the option C(disks) evaluates such a credential only when it has to change a keyslot.
    type: bool
    default: false
  _skips_unreadable:
    description: Internal. Leave out each list that cannot be read. The caller must report it.
    type: bool
    default: false
    version_added: 1.7.0
"""

EXAMPLES = r"""
- name: Inspect the declared keys, whose names may come from facts
  keyops.lifecycle.private_key_info:
    keys: "{{ lookup('keyops.lifecycle.declared_keys') | keyops.lifecycle.key_options('private_key_info') }}"
"""

RETURN = r"""
_raw:
  description: The keys or disks of each host. They contain the passphrases and PINs of the items.
  type: list
  elements: list
"""

from typing import Any

from ansible.errors import AnsibleTemplatePluginError
from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import key_lists, unreadable_lists
from ..plugin_utils._ansible.ansible_internals import evaluate_lazily, get_templar, read_host_variables
from ..plugin_utils._ansible.disk_variable import DiskVariable
from ..plugin_utils._ansible.variable_names import KEYS
from ..plugin_utils._items import declarations


class LookupModule(LookupBase):
    """The lookup plugin ``declared_keys``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[object]:
        """Return a list with the keys or disks of each host in ``terms``, or of the current host."""
        variables = variables or {}
        results = []
        for written in (read_host_variables(host, variables) for host in terms) if terms else [variables]:
            if kwargs.get("disks"):
                results.append(self._read_disks(written))
            else:
                results.append(self._read_keys(written, kwargs))
        return results

    def _read_keys(self, variables: dict[str, Any], options: dict[str, Any]) -> object:
        read_selected = unreadable_lists.read_selected if options.get("_skips_unreadable") else key_lists.read_selected
        try:
            joined = read_selected(get_templar(self), variables)
        except OptionError as error:
            if "default" not in options:
                raise AnsibleTemplatePluginError(str(error)) from None
            # In a condition, an error would be printed three times, and in the audit it would stop all hosts.
            return [{declarations.MISTAKE: str(error)}]
        if joined is variables and "default" in options:
            return options["default"]
        return evaluate_lazily(get_templar(self), joined, joined.get(KEYS, []))

    def _read_disks(self, variables: dict[str, Any]) -> object:
        try:
            return DiskVariable(get_templar(self), variables).read()
        except OptionError as error:
            raise AnsibleTemplatePluginError(str(error)) from None
