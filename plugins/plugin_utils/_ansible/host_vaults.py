# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out which hosts of an inventory use another vault than a task, as with production and staging.

Only the options that locate a vault are evaluated, never a credential. A host counts as using the task's vault unless
its variables show otherwise, so a doubt never disables a check.
"""

from __future__ import annotations

import functools
from collections.abc import Mapping, Sequence
from typing import Any

from ...module_utils._base.errors import OptionError
from .._state.vault import backends
from .._state.vault.backends import Location
from . import duty_logins, host_samples, named_hosts, run_notes
from .ansible_internals import evaluate, read_host_variables
from .variable_scope import VariableScope

#: The variable that names the host whose vault the playbooks on the controller use.
SELECTOR = "keyops_vault_of"
_LOCATING_OPTIONS = ("backend", "path", "url", "mount", "namespace")


def locate(options: Mapping[str, object]) -> Location:
    """Return the location of the vault that these options describe. They need not be valid."""
    return backends.select(options).locate(options)


def read_location(scope: VariableScope, variable: str = duty_logins.VARIABLE) -> Location | None:
    """Return the location of the vault in a host's variable, or None if it is unset or cannot be evaluated."""
    try:
        vault = scope.read(variable)
        if not isinstance(vault, Mapping) or not vault:
            return None
        return locate(scope.evaluate({name: vault[name] for name in _LOCATING_OPTIONS if name in vault}, variable))
    except OptionError:  # the host's own tasks report it
        return None


class HostVaults:
    """Compares one task's vault with those in the inventory. A host's variables are read when it is first needed."""

    def __init__(self, templar: Any, variables: Mapping[str, Any], vault_options: Mapping[str, object] | None) -> None:
        """Prepare to compare the option ``vault`` of the task that has these variables."""
        self._templar = templar
        self._variables = variables
        self._options = vault_options
        self._host = str(variables.get("inventory_hostname"))
        self._locations: dict[str, Location | None] = {}

    def uses_other_vault(self, host: str) -> bool:
        """Return whether a host of the inventory is known to use a different vault than the task."""
        if not self._options:
            return False
        if len(self._sample) == 1 and not named_hosts.is_controller(host):
            host = self._sample[0]  # it stands for all hosts
        if self._read(host) in (None, self.location):
            return False
        return self._is_from_inventory

    def find_selector(self) -> str | None:
        """Return the value of ``keyops_vault_of`` with which a playbook on the controller uses the task's vault.

        None if the playbook needs none, or if the vault is not from the inventory.
        """
        if not self._options or "hostvars" not in self._variables:
            return None
        if named_hosts.is_controller(self._host):
            selected = evaluate(self._templar, self._variables, SELECTOR)
            return str(selected) if selected else None
        if self._read(self._host) != self.location:
            return None

        return None if self.is_default() else self._host

    def is_default(self) -> bool:
        """Return whether the task's vault is that of the group ``all``, or else the inventory's only one."""
        default = self._read("localhost")
        if default is None:
            return self._is_only_vault()
        return default == self.location

    def find_member(self) -> str | None:
        """Return, for a task on the controller, a host of the inventory that uses the task's vault, if there is one."""
        if not named_hosts.is_controller(self._host):
            return None
        selected = self.find_selector()
        hosts = [selected] if selected and selected in self._variables["groups"]["all"] else self._sample
        return next((host for host in hosts if self._read(host) == self.location), None)

    def _is_only_vault(self) -> bool:
        """Return whether no host of the inventory is known to use another vault. One search serves the whole play."""
        play = run_notes.name_play(self._variables)
        topic = f"only vault {play} {self.location}"
        answers = run_notes.read(topic) if play else set()
        if answers:
            return answers == {"yes"}
        is_only = not any(map(self.uses_other_vault, self._sample))
        run_notes.add(topic, "yes" if is_only else "no")
        return is_only

    @functools.cached_property
    def location(self) -> Location:
        """The location of the task's vault."""
        return locate(self._options or {})

    @functools.cached_property
    def _is_from_inventory(self) -> bool:
        """Whether the task's vault is the inventory's. Otherwise the play has set it, perhaps for all hosts."""
        hosts = self._sample if named_hosts.is_controller(self._host) else [self._host]
        return any(self._read(host) == self.location for host in hosts)

    @functools.cached_property
    def _sample(self) -> Sequence[str]:
        """Hosts that together have all vaults of the inventory: the playbook's sample, or else all hosts."""
        samples = evaluate(self._templar, self._variables, host_samples.VARIABLE)
        return samples["vault"] if samples else self._variables["groups"]["all"]

    def _read(self, host: str) -> Location | None:
        if host not in self._locations:
            scope = VariableScope(self._templar, read_host_variables(host, self._variables))
            self._locations[host] = read_location(scope)
        return self._locations[host]
