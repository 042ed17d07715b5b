# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The base class of the actions that read the variables of many hosts. They run on the controller only."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import cache, partial
from typing import Any

from ....module_utils._protocol.common import TaskResult
from ..._ansible import (
    batch_sizes,
    misspelt_variables,
    required_hosts,
    scheduled_run,
    task_messages,
    unreadable_lists,
    variable_names,
    wrapper_variables,
)
from ..._ansible.ansible_internals import (
    evaluate,
    iterate_host_variables,
    list_command_playbooks,
    read_extra_variables,
    read_host_variables,
)
from ..._ansible.lifecycle_action import LifecycleAction
from ..._ansible.module_runner import load_template_plugins
from ..._ansible.variable_names import KEYS
from . import hidden_lists, inventory_mistakes, station_lists
from .inventory_mistakes import Host


class InventoryAction(LifecycleAction):
    """An action that checks the inventory."""

    _requires_connection = False

    @classmethod
    def prepare_worker(cls) -> None:
        """Also load the plugins for later tasks, since the playbooks and roles start with such an action."""
        load_template_plugins()
        super().prepare_worker()

    def _describe_run(self, variables: Sequence[str]) -> required_hosts.Run:
        """Return what decides the hosts of the later plays. One of those hosts needs the ``variables``."""
        play_variables = self._read_play_variables()
        return required_hosts.Run(
            groups=self._variables["groups"],
            loader=self._loader,
            limit=str(self._variables.get("ansible_limit", "")),
            included=self._variables["ansible_play_hosts_all"],
            active=self._variables["ansible_play_hosts"],
            keyops_hosts=evaluate(self._templar, play_variables, "keyops_hosts"),
            keyops_host=evaluate(self._templar, play_variables, "keyops_host"),
            inventory_keyops_host=evaluate(self._templar, self._variables, "keyops_host"),
            variables=[name for name in variables if name not in play_variables],
            list_variables=lambda name: next(self._read_hosts([name])).variables,
        )

    def _require_hosts(
        self, runs_on: str, variables: Sequence[str], inventory_hosts: Sequence[str], needs_policy: bool = False
    ) -> None:
        """Raise InventoryMistake unless the later plays have the hosts that they need."""
        play_variables = self._read_play_variables()
        if runs_on == "hosts" and batch_sizes.VARIABLE in play_variables:
            batch_sizes.require_valid(evaluate(self._templar, play_variables, batch_sizes.VARIABLE))
        run = self._describe_run(variables)
        self._check_wrapper(lambda: required_hosts.list_targets(runs_on, run), needs_policy)
        is_partial = runs_on == "hosts" and required_hosts.excludes_targets(run)
        if run.variables:
            included = set(run.included)
            # The first host with work ends the search.
            names = sorted(inventory_hosts, key=lambda name: name not in included)
            inventory_mistakes.require_variables(run.variables, self._read_hosts(names), is_partial)
        required_hosts.require(runs_on, run)
        if station_lists.VARIABLE in variables:
            target_names = required_hosts.list_targets(runs_on, run)
            targets = (written for _name, written, _own in iterate_host_variables(target_names, self._variables))
            # Without a target, only the command line can have an order.
            sources = targets if target_names else [read_extra_variables(self._variables)]
            station_lists.require_any(self._templar, sources, is_partial)
        if "keyops_exports" in variables:
            for host in self._read_hosts(run.included):
                inventory_mistakes.check_card_algorithms(host)

    def _check_wrapper(self, list_hosts: Callable[[], list[str]], needs_policy: bool = False) -> None:
        """Report ignored variables next to the user's playbook, which may explain a later error."""
        inventories = self._variables.get("ansible_inventory_sources") or ()
        directories = wrapper_variables.list_directories(list_command_playbooks(), inventories)
        if not directories:
            return
        hosts = list_hosts()
        files = list(wrapper_variables.read(directories, self._variables["groups"], hosts, self._loader))
        of_play = self._read_play_variables()

        @cache
        def read_host(name: str) -> Host:
            return self._read_host(name, {**read_host_variables(name, self._variables), **of_play}, set())

        inventory_mistakes.check_wrapper_variables(files, read_host, needs_policy, len(hosts))

    def _is_in_own_role(self) -> bool:
        """Return whether a role of this collection has included this one, and checks the inventory itself."""
        parents = self._variables.get("ansible_parent_role_names", ())
        return any(name.startswith("keyops.lifecycle.") for name in parents)

    def _report_hiding_roles(self, hosts: Sequence[Host]) -> None:
        """Report the inventory's lists that a role of the user hides."""
        hidden = hidden_lists.describe_hiding_role(self._variables, [host.name for host in hosts])
        for host in hosts:
            if host.name in hidden:
                host.report(hidden[host.name])

    def _check_before_work(self, hosts: Sequence[Host], strict: bool, only_if_strict: bool = True) -> TaskResult:
        """Stop a run by hand for an unknown extra variable, and each strict host for its own mistakes.

        ``strict`` is the value of ``keyops_strict`` for the host that runs this task.
        """
        if scheduled_run.read(self._variables) is None:
            inventory_mistakes.require_known_extra_variables(read_extra_variables(self._variables), hosts)
        own = [host for host in hosts if host.name == self._variables["inventory_hostname"]]
        if strict and not any(map(inventory_mistakes.is_strict, own)):  # the play overrides the inventory
            hosts = [self._make_strict(host) for host in hosts]
        return inventory_mistakes.check(hosts, only_if_strict=only_if_strict, spared=self._list_spared())

    def _make_strict(self, host: Host) -> Host:
        return self._read_host(host.name, {**host.variables, misspelt_variables.STRICT: True}, set(host.given))

    def _list_spared(self) -> Collection[str]:
        """Return the names for which not even a strict host is refused: the extra variables of a scheduled job."""
        return read_extra_variables(self._variables) if scheduled_run.read(self._variables) else ()

    def _read_play_hosts(self) -> list[Host]:
        """Return all hosts of the play, of all its batches."""
        return list(self._read_hosts(self._variables["ansible_play_hosts_all"]))

    def _read_hosts(self, names: Iterable[str]) -> Iterator[Host]:
        """Yield each named host with its unevaluated variables."""
        of_play = self._list_play_vars() - variable_names.list_set_by_playbooks()
        for name, variables, own in iterate_host_variables(names, self._variables):
            yield self._read_host(name, variables, own | of_play)

    def _read_host(self, name: str, variables: dict[str, Any], given: set[str]) -> Host:
        # The credentials for keyops_vault exist only after the role vault has run, and that role generates no keys.
        if self._variables.get("ansible_role_name") == "keyops.lifecycle.vault":
            variables = {**variables, **{name: [] for name in (KEYS, *variable_names.list_key_lists(variables))}}

        def evaluate_variable(variable: str) -> object:
            if variable == KEYS:
                return unreadable_lists.evaluate_all(self._templar, variables)
            return evaluate(self._templar, variables, variable)

        omit_accepted = partial(task_messages.omit_accepted, self._templar, variables, name)
        return Host(name, variables, evaluate_variable, given, omit_accepted)

    def _add_failure_context(self, failure: TaskResult) -> TaskResult:
        """Return the failure unchanged, since its message already names the mistyped variables."""
        return failure
