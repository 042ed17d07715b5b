# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of host_retirement."""

from __future__ import annotations

from typing import Any

from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.host_retirement import Options
from ..modules.host_retirement import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, host_samples, key_lists
from ..plugin_utils._ansible.ansible_internals import evaluate, iterate_host_variables, read_host_variables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.archive.vault_guard import VaultGuard
from ..plugin_utils._items import declarations
from ..plugin_utils._items.declarations import Declaration
from ..plugin_utils._state.log import good_standing
from ..plugin_utils._tasks.host_retirement import run
from ..plugin_utils._workflows.incidents import member_variables
from ..plugin_utils._workflows.incidents.foreign_keys import Inventory

_LOCAL_CONNECTIONS = ("local", "ansible.builtin.local")
_SSH_PORT = 22


class ActionModule(LifecycleAction):
    """Check that a host can be retired, and record its retirement."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.HOST,), policy=(guards.REVOCATION,))
    vault_guard = VaultGuard
    vault_required = True

    def _validate_options(self) -> dict[str, Any]:
        """First erase the memory that outlasts the vault, which may be down now."""
        if not self._is_check_mode:
            good_standing.erase_all()
        return super()._validate_options()

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        without_keys = self._list_hosts_without_keys(task.host)

        def read_declared(host: str) -> list[Declaration] | None:
            """Return the keys that a host declares for the task's vault."""
            if host in without_keys or task.uses_other_vault(host):
                return []
            return self._read_declared(host)

        def may_be_same_machine(host: str) -> bool:
            """Return whether a host's connection may lead to the machine on which the task runs."""
            if evaluate(self._templar, self._variables, "ansible_connection") in _LOCAL_CONNECTIONS:
                return True
            return host in task.hosts and self._read_address(host) == self._read_address(task.host)

        return run(
            task, Inventory(read_declared, may_be_same_machine), member_variables.read(self._templar, self._variables)
        )

    def _read_address(self, host: str) -> tuple[str, str]:
        """Return the address and SSH port of a host of the inventory."""
        variables = read_host_variables(host, self._variables)
        address = evaluate(self._templar, variables, "ansible_host") or host
        port = evaluate(self._templar, variables, "ansible_port") or _SSH_PORT
        return str(address).lower(), str(port)

    def _list_hosts_without_keys(self, own_host: str) -> set[str]:
        """Return the hosts of which the playbook already knows that they declare no keys."""
        samples = evaluate(self._templar, self._variables, host_samples.VARIABLE)
        if not samples:
            return set()
        hosts = set(samples["without_keys"])
        has_own_keys = own_host in self._variables["groups"]["all"] and own_host not in hosts
        if key_lists.has_keys(self._variables) and not has_own_keys:
            return set()  # the play may declare keys for all hosts
        return hosts

    def _read_declared(self, host: str) -> list[Declaration] | None:
        """Return the items of ``keyops_keys`` for a host of the inventory, or None if it cannot be evaluated."""
        _name, variables, _own = next(iterate_host_variables([host], self._variables))
        if not key_lists.has_keys(variables):
            return []
        keys = key_lists.evaluate_all(self._templar, variables)
        return None if keys is None else declarations.omit_unmanaged(declarations.read_leniently(keys))
