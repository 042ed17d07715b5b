# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of key_compromise."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from ..module_utils._base.errors import OptionError
from ..module_utils._base.remedies import offer
from ..module_utils._protocol.common import TaskResult
from ..module_utils._protocol.key_compromise import Options
from ..modules.key_compromise import ARGUMENT_SPEC
from ..plugin_utils._ansible import guards, key_lists
from ..plugin_utils._ansible.ansible_internals import iterate_host_variables, read_host_variables
from ..plugin_utils._ansible.controller_task import ControllerTask
from ..plugin_utils._ansible.lifecycle_action import LifecycleAction
from ..plugin_utils._custody.owners import declared_owners
from ..plugin_utils._items import declarations
from ..plugin_utils._oversight.report import roll_call
from ..plugin_utils._state.log import good_standing
from ..plugin_utils._tasks.key_compromise import run
from ..plugin_utils._workflows.incidents import failed_replacements, member_variables


class ActionModule(LifecycleAction):
    """Ban compromised keys and report the remaining steps."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(guards.KEY_IN_SERVICE,), policy=(guards.REVOCATION,))
    path_options = ("certificate", "dest")
    vault_required = True
    _requires_connection = False

    def _validate_options(self) -> dict[str, Any]:
        """First erase the memory that outlasts the vault, which may be down now."""
        if not self._is_check_mode:
            good_standing.erase_all()
        return super()._validate_options()

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        members = member_variables.read(self._templar, self._variables)
        if task.params["departed_owner"] is None:
            return run(replace(task, params=self._add_registered_searches(task)), members=members)
        items = self._read_owned_items(task)
        other_hosts = set(filter(task.uses_other_vault, {item.host for item in items}))
        owned = [item for item in items if item.host not in other_hosts]
        return run(task, owned, members, [item for item in items if item.host in other_hosts])

    def _add_registered_searches(self, task: ControllerTask[Options]) -> Options:
        """Return the options with ``found`` and ``fleet`` completed from the hosts' variables, for ``found_as``."""
        name = task.params["found_as"]
        if name is None:
            return task.params
        if task.params["found"] is not None:
            raise OptionError("found, found_as: specify only one of them")

        given = set(task.params["fleet"])
        within_limit = task.params.get("_within_limit")
        outside_limit = set() if within_limit is None else given.difference(within_limit)  # they registered nothing
        hosts_to_read = {*task.hosts, "localhost"} - outside_limit
        fleet = []
        found = {}
        for host in given.union(task.hosts):
            variables = read_host_variables(host, self._variables) if host in hosts_to_read else {}
            # A host with keys counts as not searched when the operator leaves it out.
            if host in given or (host != "localhost" and key_lists.is_defined(variables)):
                fleet.append(host)
            if isinstance(variables.get(name), Mapping):
                found[host] = {**variables[name], **failed_replacements.describe(variables)}
                found[host]["_is_ended"] = "keyops_rotation" in variables and _has_ended_rotation(host)
        params = task.params.copy()
        params["fleet"] = fleet
        params["found"] = found
        return params

    def _read_owned_items(self, task: ControllerTask[Options]) -> list[declared_owners.OwnedItem]:
        """Return the items of ``keyops_keys`` of all hosts, or raise OptionError if any cannot be evaluated."""
        owned = []
        for host, variables, _own in iterate_host_variables(task.hosts, self._variables):
            if not key_lists.has_keys(variables):
                continue
            try:
                scope = key_lists.open_scope(self._templar, variables)
                items = declarations.read(scope.read_items("keyops_keys", declared_owners.OPTIONS))
                owned += declared_owners.read(host, declarations.omit_unmanaged(items), scope.read("keyops_key_owner"))
            except OptionError as error:
                if task.uses_other_vault(host):  # its mistake must not stop this vault's revocations
                    owned.append(declared_owners.OwnedItem(host, location="", owner=host))
                    continue
                cause = f"the owners of the keys of {host} are unknown: {error.cause}"
                raise OptionError(cause, error.remedy or offer("Correct that variable", "correct")) from None
        return owned


def _has_ended_rotation(host: str) -> bool:
    """Return whether a host has not returned from the user's own tasks while this playbook replaced its keys."""
    from ..plugin_utils._roles.routines import progress  # it loads the code of all errands

    call = roll_call.load()
    return call.is_open and progress.is_in_own_tasks_of("rotate", host, call.start)
