# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the vault of a task in the inventory, with the login of one duty."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from ...module_utils._base.errors import OptionError
from .._state.vault.suggestion import suggest
from . import duty_logins, host_vaults, named_hosts
from .ansible_internals import read_host_variables
from .variable_scope import VariableScope


def find(templar: Any, variables: dict[str, Any], duty: str, hosts: Iterable[str] = ()) -> object:
    """Return the selected or the current host's vault, or else the one that ``hosts`` share, or None."""
    if host_vaults.SELECTOR in variables and named_hosts.is_controller(variables.get("inventory_hostname")):
        return _find_selected_vault(templar, variables, duty)
    try:
        vault = duty_logins.select(VariableScope(templar, variables), duty)
    except OptionError:
        # The implicit localhost gets the group all's value, but not the hosts' variables that it may use.
        written = variables.get(duty_logins.VARIABLE)
        hosts = [host for host in hosts if read_host_variables(host, variables).get(duty_logins.VARIABLE) == written]
        if not hosts:
            raise
        vault = None
    if vault is not None:
        return vault
    return _find_shared_vault(templar, variables, duty, hosts)


def _find_selected_vault(templar: Any, variables: dict[str, Any], duty: str) -> object:
    """Return the vault of the host in ``keyops_vault_of``, with its separate login for the duty if it has one."""
    host = str(VariableScope(templar, variables).read(host_vaults.SELECTOR))
    hosts = variables["groups"]["all"]
    if host not in hosts:
        raise OptionError(f"{host_vaults.SELECTOR}: the inventory has no host {host!r}{suggest(host, hosts)}")
    scope = VariableScope(templar, read_host_variables(host, variables))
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


def _find_shared_vault(templar: Any, variables: dict[str, Any], duty: str, hosts: Iterable[str]) -> object:
    """Return the vault of those hosts that have one, or None. Raise OptionError if they differ."""
    shared_vault = None
    for host in hosts:
        vault = duty_logins.select(VariableScope(templar, read_host_variables(host, variables)), duty)
        if shared_vault is None:
            shared_vault = vault
        elif vault not in (None, shared_vault):
            raise OptionError(
                "the hosts have different values of keyops_vault. Add localhost to the inventory with the one to "
                "use, or set it with -e, or select a host's with -e keyops_vault_of=HOST"
            )
    return shared_vault
