# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Return the vault with the login of one duty."""

from __future__ import annotations

DOCUMENTATION = r"""
name: vault
short_description: Select the vault login of a duty
version_added: 1.1.0
author:
  - keyops.lifecycle maintainers (@keyops)
description:
  - Returns the variable C(keyops_vault) with one of its C(logins), for the option C(vault) of a module. The other
    logins are not evaluated.
  - Without C(logins), every duty gets C(keyops_vault) as it is.
  - On C(localhost), the variable C(keyops_vault_of) may name a host whose variables are used instead.
options:
  _terms:
    description:
      - The duty, V(archiver), V(restorer) or V(auditor).
      - If there are C(logins), V(migrator) returns C(keyops_officer_vault), and V(destroyer) returns
        C(keyops_destroyer_vault).
    type: list
    elements: str
    required: true
  default:
    description: The result if C(keyops_vault) is not set. Without it, that is an error.
    type: raw
  hosts:
    description: Hosts whose C(keyops_vault) is used if the current host has none. Those that have one must agree.
    type: list
    elements: str
"""

EXAMPLES = r"""
- name: Read the event log as the auditor
  keyops.lifecycle.lifecycle_log_info:
    vault: "{{ lookup('keyops.lifecycle.vault', 'auditor') }}"
"""

RETURN = r"""
_raw:
  description: The value for the option C(vault). It contains the login's secrets.
  type: list
  elements: dict
"""

from typing import Any

from ansible.errors import AnsibleTemplatePluginError
from ansible.plugins.lookup import LookupBase

from ..module_utils._base.errors import OptionError
from ..plugin_utils._ansible import vault_selection
from ..plugin_utils._ansible.ansible_internals import get_templar


class LookupModule(LookupBase):
    """The lookup plugin ``vault``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[object]:
        """Return a list with the vault for the duty in ``terms``."""
        if len(terms) != 1:
            raise AnsibleTemplatePluginError("vault: name one duty, as in lookup('keyops.lifecycle.vault', 'archiver')")
        try:
            vault = vault_selection.find(get_templar(self), variables or {}, terms[0], kwargs.get("hosts", ()))
        except OptionError as error:
            raise AnsibleTemplatePluginError(str(error)) from None
        if vault is not None:
            return [vault]
        if "default" not in kwargs:
            raise AnsibleTemplatePluginError("keyops_vault is undefined; set it for the group all, or with -e")
        return [kwargs["default"]]
