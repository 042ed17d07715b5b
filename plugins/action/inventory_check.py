# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The action plugin of inventory_check."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from functools import cache, partial
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import TaskResult
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.inventory_check import Options
from ansible_collections.keyops.lifecycle.plugins.modules.inventory_check import ARGUMENT_SPEC
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import (
    batch_sizes,
    fact_names,
    guards,
    host_patterns,
    host_samples,
    required_hosts,
    variable_names,
    wrapper_variables,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.ansible_internals import (
    evaluate,
    iterate_host_variables,
    list_command_playbooks,
    load_template_plugins,
    read_host_variables,
)
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.controller_task import ControllerTask
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.lifecycle_action import LifecycleAction
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible.variable_scope import VariableScope
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._provisioning import host_preparation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._report import job_artifact
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks import inventory_check
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._tasks.inventory_check import Host

#: The playbook provision sets this variable, because a key that breaks an ignored policy would stay in use.
_NEEDS_POLICY = "__keyops_needs_policy"
#: A playbook that has no task with ``runs_on`` sets this variable on its first check.
_CHECKS_WRAPPER = "__keyops_checks_wrapper"


class ActionModule(LifecycleAction):
    """Find mistakes in the variables of a play's hosts."""

    argument_spec = ARGUMENT_SPEC
    declared_guards = guards.Guards(destroys=(), policy=())
    _requires_connection = False

    @classmethod
    def prepare_worker(cls) -> None:
        """Also load the plugins for later tasks, since the playbooks and roles start with this action."""
        load_template_plugins()
        super().prepare_worker()

    def _run_entry_file(self, task: ControllerTask[Options]) -> TaskResult:
        """Check the inventory, unless a role of this collection has included this one and does it itself."""
        if job_artifact.REQUEST in self._variables:
            read_variable = partial(evaluate, self._templar, self._variables)
            return job_artifact.run(self._variables, read_variable, lockstep=not self._lets_hosts_run_ahead())
        if self._variables.get(_CHECKS_WRAPPER):
            self._check_wrapper(lambda: self._variables["ansible_play_hosts_all"])
        if host_preparation.REQUEST in self._variables:
            request = evaluate(self._templar, self._variables, host_preparation.REQUEST)
            scope = VariableScope(self._templar, fact_names.mark(self._templar, self._variables))
            return host_preparation.run(request, task.host, scope)
        if self._variables.get(inventory_check.VALIDATES):
            written = ((name, read_host_variables(name, self._variables)) for name in task.hosts)
            return inventory_check.validate(written, self._templar, self._variables)
        if self._variables.get(host_samples.REQUEST):
            if task.params["only_if_strict"]:
                self._refuse_mistakes_if_strict(task)
            samples = host_samples.select((name, read_host_variables(name, self._variables)) for name in task.hosts)
            return {"changed": False, "results": [], "samples": samples}
        if any(name.startswith("keyops.lifecycle.") for name in self._variables.get("ansible_parent_role_names", ())):
            return {"changed": False, "results": []}
        in_batches = self._variables.get(batch_sizes.IN_BATCHES)
        if in_batches:  # the playbook checks once for all batches
            return {"changed": False, "results": []}
        if task.params["runs_on"] is not None:
            return self._require_hosts(task, task.params["runs_on"])
        if task.params["pattern"] is None:
            names = task.params["hosts"] or self._variables["ansible_play_hosts_all"]
            hosts = list(self._read_hosts(names))
            if in_batches is False:
                batch_sizes.require_unset({host.name: host.variables for host in hosts})
            return inventory_check.run(task, hosts)
        if task.params["variables"]:
            inventory_check.require_variables(task.params["variables"], self._read_hosts(task.hosts))
        host_patterns.require_match(task.params["pattern"], self._variables["groups"], self._loader)
        return {"changed": False, "results": []}

    def _refuse_mistakes_if_strict(self, task: ControllerTask[Options]) -> None:
        """Raise InventoryMistake if the play's hosts have a mistake, and any of them sets ``keyops_strict``."""
        names = self._variables["ansible_play_hosts_all"]
        if task.params["strict"] or len(names) > 1:  # the option has the first host's value
            inventory_check.run(task, list(self._read_hosts(names)))

    def _require_hosts(self, task: ControllerTask[Options], runs_on: str) -> TaskResult:
        """Raise InventoryMistake unless the later plays have the hosts that they need; return the task's result."""
        play_variables = self._read_play_variables()
        if runs_on == "hosts" and batch_sizes.VARIABLE in play_variables:
            batch_sizes.require_valid(evaluate(self._templar, play_variables, batch_sizes.VARIABLE))
        required = [name for name in task.params["variables"] if name not in play_variables]
        run = required_hosts.Run(
            groups=self._variables["groups"],
            loader=self._loader,
            limit=str(self._variables.get("ansible_limit", "")),
            included=self._variables["ansible_play_hosts_all"],
            keyops_hosts=evaluate(self._templar, play_variables, "keyops_hosts"),
            keyops_host=evaluate(self._templar, play_variables, "keyops_host"),
            inventory_keyops_host=evaluate(self._templar, self._variables, "keyops_host"),
            variables=required,
            list_variables=lambda name: next(self._read_hosts([name])).variables,
        )
        self._check_wrapper(lambda: required_hosts.list_targets(runs_on, run))
        warnings = []
        if required:
            is_partial = runs_on == "hosts" and required_hosts.excludes_targets(run)
            included = set(run.included)
            names = sorted(task.hosts, key=lambda name: name not in included)  # the first with work ends the search
            warnings += inventory_check.require_variables(required, self._read_hosts(names), is_partial)
        warnings += required_hosts.require(runs_on, run)
        if "keyops_exports" in task.params["variables"]:
            for host in self._read_hosts(run.included):
                inventory_check.check_card_algorithms(host)
        if job_artifact.PLAYBOOK in self._variables and runs_on == "hosts" and required_hosts.excludes_all_targets(run):
            return {**job_artifact.finish_without_hosts(self._variables), "warnings": warnings}
        return {"changed": False, "results": [], "warnings": warnings}

    def _check_wrapper(self, list_hosts: Callable[[], list[str]]) -> None:
        """Report ignored variables next to the user's playbook at once, since they may explain a later error."""
        inventories = self._variables.get("ansible_inventory_sources") or ()
        directories = wrapper_variables.list_directories(list_command_playbooks(), inventories)
        if not directories:
            return
        files = list(wrapper_variables.read(directories, self._variables["groups"], list_hosts(), self._loader))
        of_play = self._read_play_variables()

        @cache
        def read_host(name: str) -> Host:
            return self._read_host(name, {**read_host_variables(name, self._variables), **of_play}, set())

        inventory_check.check_wrapper_variables(files, read_host, _NEEDS_POLICY in self._variables, self._warn)

    def _read_hosts(self, names: Iterable[str]) -> Iterator[Host]:
        """Yield each named host with its unevaluated variables."""
        of_play = self._list_play_vars() - variable_names.list_set_by_playbooks()
        for name, variables, own in iterate_host_variables(names, self._variables):
            yield self._read_host(name, variables, own | of_play)

    def _read_host(self, name: str, variables: dict[str, Any], given: set[str]) -> Host:
        # The credentials for keyops_vault exist only after the role vault has run, and that role generates no keys.
        if self._variables.get("ansible_role_name") == "keyops.lifecycle.vault":
            variables = {**variables, "keyops_keys": []}

        def evaluate_variable(variable: str) -> object:
            marked = fact_names.mark(self._templar, variables) if variable == fact_names.VARIABLE else variables
            return evaluate(self._templar, marked, variable)

        return Host(name, variables, evaluate_variable, given)

    def _add_failure_context(self, failure: TaskResult) -> TaskResult:
        """Return the failure unchanged, since its message already names the mistyped variables."""
        return failure
