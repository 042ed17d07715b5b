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
      - If there are C(logins), V(migrator) returns C(keyops_officer_vault), V(destroyer) returns
        C(keyops_destroyer_vault), and V(agent) is an error.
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

from collections.abc import Iterable
from typing import Any

from ansible.errors import AnsibleLookupError
from ansible.plugins.lookup import LookupBase

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import duty_logins, host_vaults, named_hosts
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ansible_internals import read_host_variables
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest


class LookupModule(LookupBase):
    """The lookup plugin ``vault``."""

    def run(self, terms: list[str], variables: dict[str, Any] | None = None, **kwargs: Any) -> list[object]:
        """Return a list with the vault for the duty in ``terms``."""
        if len(terms) != 1:
            raise AnsibleLookupError("vault: name one duty, as in lookup('keyops.lifecycle.vault', 'archiver')")
        try:
            vault = self._find_vault(terms[0], variables or {}, kwargs.get("hosts", ()))
        except OptionError as error:
            raise AnsibleLookupError(str(error)) from None
        if vault is not None:
            return [vault]
        if "default" not in kwargs:
            raise AnsibleLookupError("keyops_vault is undefined; set it for the group all, or with -e")
        return [kwargs["default"]]

    def _find_vault(self, duty: str, variables: dict[str, Any], hosts: Iterable[str]) -> object:
        """Return the selected or the current host's vault, or else the one that ``hosts`` share, or None."""
        if host_vaults.SELECTOR in variables and named_hosts.is_controller(variables.get("inventory_hostname")):
            return self._find_selected_vault(duty, variables)
        try:
            vault = duty_logins.select(VariableScope(self._templar, variables), duty)
        except OptionError:
            # The implicit localhost gets the group all's value, but not the hosts' variables that it may use.
            written = variables.get(duty_logins.VARIABLE)
            hosts = [
                host for host in hosts if read_host_variables(host, variables).get(duty_logins.VARIABLE) == written
            ]
            if not hosts:
                raise
            vault = None
        if vault is not None:
            return vault
        return self._find_shared_vault(duty, variables, hosts)

    def _find_selected_vault(self, duty: str, variables: dict[str, Any]) -> object:
        """Return the vault of the host in ``keyops_vault_of``, with its separate login for the duty if it has one."""
        host = str(VariableScope(self._templar, variables).read(host_vaults.SELECTOR))
        hosts = variables["groups"]["all"]
        if host not in hosts:
            raise OptionError(f"{host_vaults.SELECTOR}: the inventory has no host {host!r}{suggest(host, hosts)}")
        scope = VariableScope(self._templar, read_host_variables(host, variables))
        if scope.read(duty_logins.VARIABLE) is None:
            raise OptionError(f"{host_vaults.SELECTOR}: {host} has no keyops_vault; name a host that has one")

        separate = duty_logins.SEPARATE_VARIABLES.get(duty)
        if separate is None or scope.read(separate) is None:
            return duty_logins.select(scope, duty)
        if host_vaults.read_location(scope, separate) != host_vaults.read_location(scope):
            raise OptionError(
                f"{host_vaults.SELECTOR}: {separate} is not the vault of {host}; set it for that host, or with -e"
            )
        return duty_logins.read_separate_vault(scope, duty)

    def _find_shared_vault(self, duty: str, variables: dict[str, Any], hosts: Iterable[str]) -> object:
        """Return the vault of those hosts that have one, or None. Raise OptionError if they differ."""
        shared_vault = None
        for host in hosts:
            vault = duty_logins.select(VariableScope(self._templar, read_host_variables(host, variables)), duty)
            if shared_vault is None:
                shared_vault = vault
            elif vault not in (None, shared_vault):
                raise OptionError(
                    "the hosts have different values of keyops_vault. Add localhost to the inventory with the one to "
                    "use, or set it with -e, or select a host's with -e keyops_vault_of=HOST"
                )
        return shared_vault
