# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Walk through plays, roles, blocks and tasks as Ansible's strategy ``linear`` does, one host after the other."""

from __future__ import annotations

import contextlib
import functools
import json
import tempfile
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import SimpleNamespace
from unittest import mock

import jinja2
from ansible import constants, context
from ansible.errors import AnsibleTemplatePluginError
from plays.group_recording import record_when_needed

from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ansible import late_warnings, run_logins, run_problems
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.published_crls import crl_download
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._oversight.report import roll_call
from simulation.player import modules, project
from simulation.player.host_variables import HostVariables, load_yaml
from simulation.player.runs import Outcome, Run, Site
from simulation.player.templating import COLLECTION, Variables, match_hosts

_PLAYBOOKS = COLLECTION / "playbooks"
_PREFIX = "keyops.lifecycle."
_KEYWORDS = {
    *("name", "vars", "when", "loop", "loop_control", "register", "failed_when", "changed_when", "check_mode"),
    *("run_once", "delegate_to", "ignore_errors", "ignore_unreachable", "become", "diff", "tags", "rescue", "always"),
    *("delegate_facts", "any_errors_fatal", "environment"),
    "notify",  # no simulated play has a handler of its own
}
_INCLUDES = {f"ansible.builtin.{name}" for name in ("include_tasks", "import_tasks", "include_role", "import_role")}


def play(site: Site, run: Run) -> Outcome:
    """Run a playbook of the collection, or the team's."""
    site, own_playbook = project.write(site, run)
    player = _Player(site, run)
    # The roll call ends with the run, so its writes are no points at which a history can kill one.
    stored: dict[str, object] = {}
    roll_call_files = SimpleNamespace(read=stored.get, write=stored.__setitem__)
    command = {"args": (str(own_playbook) if own_playbook else f"{_PREFIX}{run.playbook}",)}
    with (
        mock.patch.object(context, "CLIARGS", command),
        mock.patch.object(roll_call, "run_files", roll_call_files),
        mock.patch.object(crl_download, "download", lambda url: _download(site, url)),
        contextlib.chdir(site.inventory.parent),
        contextlib.closing(run_logins.RunMemory()) as memory,
        mock.patch.object(run_logins, "_run", memory),
        tempfile.TemporaryDirectory(prefix="keyops-run-") as run_directory,
        mock.patch.object(constants, "DEFAULT_LOCAL_TMP", run_directory),
        record_when_needed(run.check_mode) if site.records_groups else contextlib.nullcontext(),
    ):
        goes_on = player.run_playbook(own_playbook or _PLAYBOOKS / f"{run.playbook}.yml", {})
        late_warnings.display(player.warn)
        player.fail_for(run_problems.read())
    return replace(player.build_outcome(), allows_later_plays=goes_on)


def _download(site: Site, url: str) -> bytes:
    """Stand in for the product's HTTP request."""
    content = site.fetch(url)
    if content is None:
        raise crl_download.NoAnswer("Connection refused")
    return content


def _load(path: Path) -> object:
    """Return the content of a YAML file. Those of the collection do not change between runs."""
    return _read_once(path) if str(path).startswith(str(COLLECTION)) else _read(path)


@functools.cache
def _read_once(path: Path) -> object:
    return _read(path)


def _read(path: Path) -> object:
    """Parse a YAML file. A role's ``defaults`` and ``vars`` are optional."""
    if not path.exists() and path.parent.name in ("defaults", "vars"):
        return {}
    return load_yaml(path)


def _divide(hosts: list[str], serial: object) -> list[list[str]]:
    """Return the batches for a number of hosts, or for a list of numbers whose last one repeats."""
    sizes = serial if isinstance(serial, list) else [serial]
    batches: list[list[str]] = []
    while hosts:
        position = min(len(batches), len(sizes) - 1)
        size = int(sizes[position]) or len(hosts)
        batches.append(hosts[:size])
        hosts = hosts[size:]
    return batches


@dataclass(frozen=True)
class _Scope:
    """What a task inherits from the play, roles, includes and blocks around it.

    Attributes:
        directory: The directory from which task files are included.
        defaults: The variables that the inventory overrides.
        variables: The variables that override the inventory, and that facts override.
        parameters: The variables of dynamic includes, which override facts.
        conditions: The conditions of blocks and imports, which are evaluated for each task.
    """

    directory: Path
    defaults: dict = field(default_factory=dict)
    variables: dict = field(default_factory=dict)
    parameters: dict = field(default_factory=dict)
    conditions: tuple = ()
    ignore_unreachable: bool = False
    delegate_to: str | None = None
    run_once: bool | str = False

    def enter(self, task: dict) -> _Scope:
        """Return the scope with the keywords of a task or block added."""
        conditions = task.get("when", [])
        if not isinstance(conditions, list):
            conditions = [conditions]
        return replace(
            self,
            variables={**self.variables, **task.get("vars", {})},
            conditions=(*self.conditions, *conditions),
            ignore_unreachable=task.get("ignore_unreachable", self.ignore_unreachable),
            delegate_to=task.get("delegate_to", self.delegate_to),
            run_once=task.get("run_once", self.run_once),
        )

    def enter_role(self, name: str) -> _Scope:
        """Return the scope with the variables of a role added, which is the collection's or is given by its path."""
        role = Path(name) if name.startswith("/") else COLLECTION / "roles" / name.rpartition(".")[2]
        parents = list(self.variables.get("ansible_parent_role_names", []))
        if "ansible_role_name" in self.variables:
            parents.append(self.variables["ansible_role_name"])
        names = {"ansible_role_name": name, "ansible_parent_role_names": parents, "role_path": str(role)}
        if "role_path" in self.variables:
            earlier = self.variables.get("ansible_parent_role_paths", [])
            names["ansible_parent_role_paths"] = [self.variables["role_path"], *earlier]
        return replace(
            self,
            directory=role / "tasks",
            defaults={**self.defaults, **_load(role / "defaults/main.yml")},
            variables={**self.variables, **_load(role / "vars/main.yml"), **names},
        )


class _PlayEnded(Exception):
    """A task has ended the play for all batches."""


class _Player:
    """One run. The methods that run tasks take a list of hosts, and return those that have not failed."""

    def __init__(self, site: Site, run: Run) -> None:
        self.site = site
        self.run = run
        self.inventory = {name: self._read_inventory(name) for name in ("localhost", *site.hosts)}
        self.facts: dict[str, dict] = {name: {} for name in self.inventory}
        self._hostvars = HostVariables(list(site.hosts), self.inventory, self.facts, run.variables)
        self._outcome = Outcome()
        self._output: list[str] = []
        #: By host, the failure that no ``rescue`` has handled so far.
        self._failures: dict[str, dict] = {}
        self._play_hosts: list[str] = []
        self._batch: list[str] = []
        self._play_variables: dict = {}
        self._evaluated_tags: dict[str, list[str]] = {}
        #: The defaults and variables of the roles that the play has included with ``public``.
        self._public_defaults: dict = {}
        self._public_variables: dict = {}

    def _read_inventory(self, host: str) -> dict:
        variables = {
            "ansible_check_mode": self.run.check_mode,
            "ansible_inventory_sources": [str(self.site.inventory)],
            "groups": {"all": list(self.site.hosts), "ungrouped": list(self.site.hosts)},
            "inventory_hostname": host,
            "ansible_facts": {},
            "ansible_forks": 1,
            "ansible_search_path": [],
            **self.site.shared,
        }
        if self.run.limit:
            variables["ansible_limit"] = self.run.limit
        if host in self.site.hosts:
            variables.update(self.site.hosts[host], inventory_dir=str(self.site.inventory.parent))
        return variables

    def warn(self, warning: str) -> None:
        """Show a warning that belongs to no task."""
        self._outcome.screen += json.dumps(warning)
        self._outcome.warnings.append(warning)

    def fail_for(self, problems: list[run_problems.Problem]) -> None:
        """Show the problems that fail the run when Ansible ends."""
        self._outcome.problems = problems
        for problem in problems:
            self._outcome.screen += json.dumps(problem.text)
            self._outcome.remedies += [{**remedy, "from": problem.host} for remedy in problem.remedies]

    def build_outcome(self) -> Outcome:
        failures = [{"host": host, **result} for host, result in self._failures.items()]
        for problem in self._outcome.problems:
            failures.append({"host": problem.host, "failed": True, "msg": problem.text, "remedies": problem.remedies})
        return replace(self._outcome, succeeded=not failures, failures=failures, output="\n".join(self._output))

    def run_playbook(self, path: Path, variables: dict) -> bool:
        """Run the plays of a file. Return False if all hosts of one have failed, which ends the run."""
        for entry in _load(path):
            imported = entry.get("ansible.builtin.import_playbook")
            if imported:
                if imported.startswith(_PREFIX):
                    imported = _PLAYBOOKS / f"{imported.removeprefix(_PREFIX)}.yml"
                goes_on = self.run_playbook(path.parent / imported, {**variables, **entry.get("vars", {})})
            else:
                goes_on = self._run_play(entry, path.parent, variables)
            if not goes_on:
                return False
        return True

    def _run_play(self, entry: dict, directory: Path, inherited: dict) -> bool:
        variables = {**inherited, **entry.get("vars", {})}
        for name in entry.get("vars_files", ()):
            variables.update(_load(directory / name))
        self._play_variables = {**variables, **self.run.variables}

        groups = self.inventory["localhost"]["groups"]
        known = Variables({**self._play_variables, "groups": groups, "hostvars": self._hostvars})
        hosts = match_hosts(known.evaluate(entry["hosts"]), list(self.site.hosts))
        if self.run.limit:
            hosts = [host for host in hosts if host in self.run.limit.split(",")]
        self._play_hosts = hosts
        self._evaluated_tags = {}
        self._public_defaults = {}
        self._public_variables = {}
        scope = _Scope(directory, variables={**variables, "ansible_play_name": entry["name"]})
        for batch in _divide(hosts, known.evaluate(entry.get("serial", 0))):
            self._batch = batch
            active = [host for host in self._batch if host not in self._failures]
            try:
                if active and not self._run_tasks(entry["tasks"], active, scope):
                    return False
            except _PlayEnded:
                break
        return True

    def _read_variables(self, host: str, scope: _Scope) -> Variables:
        active = [name for name in self._play_hosts if name not in self._failures]
        return Variables(
            {
                **self._public_defaults,
                **scope.defaults,
                **self.inventory[host],
                **self._public_variables,
                **scope.variables,
                **self.facts[host],
                **scope.parameters,
                **self.run.variables,
                "ansible_play_batch": [name for name in self._batch if name not in self._failures],
                "ansible_play_hosts": active,
                "ansible_play_hosts_all": self._play_hosts,
                "hostvars": self._hostvars,
            }
        )

    def _run_tasks(self, tasks: list[dict], hosts: list[str], scope: _Scope) -> list[str]:
        for task in tasks:
            if not hosts:
                break
            (action,) = task.keys() - _KEYWORDS
            if action == "block":
                hosts = self._run_block(task, hosts, scope.enter(task))
            elif action in _INCLUDES:
                hosts = self._include(task, action, hosts, scope.enter(task))
            elif action == "ansible.builtin.meta":  # the others change nothing here: no handlers, and no stray errors
                if task[action] == "end_play" and self._read_variables(hosts[0], scope).are_true(task.get("when", [])):
                    raise _PlayEnded
            elif "never" not in self._read_tags(task):
                hosts = self._run_task(task, action, hosts, scope.enter(task))
        return hosts

    def _read_tags(self, task: dict) -> list[str]:
        """Return a task's tags. Ansible evaluates a template once, before any task of the play has run."""
        tags = task.get("tags", [])
        if not isinstance(tags, str):
            return tags
        if tags not in self._evaluated_tags:
            self._evaluated_tags[tags] = Variables(self._play_variables).evaluate(tags)
        return self._evaluated_tags[tags]

    def _run_block(self, block: dict, hosts: list[str], scope: _Scope) -> list[str]:
        succeeded = self._run_tasks(block["block"], hosts, scope)
        if "rescue" in block:
            failed = [host for host in hosts if host not in succeeded and not self._is_unreachable(host)]
            causes = {host: self._failures.pop(host) for host in failed}
            for host, cause in causes.items():
                self.facts[host].update(ansible_failed_result=cause, ansible_failed_task={})
            succeeded += self._run_tasks(block["rescue"], failed, scope)

        reachable = [host for host in hosts if not self._is_unreachable(host)]
        finished = self._run_tasks(block.get("always", []), reachable, scope)
        return [host for host in finished if host in succeeded]

    def _is_unreachable(self, host: str) -> bool:
        return bool(self._failures.get(host, {}).get("unreachable"))

    def _include(self, task: dict, action: str, hosts: list[str], scope: _Scope) -> list[str]:
        """Run a task file or role. The hosts that include the same file for the same item run it together."""
        is_dynamic = "include" in action
        inclusions: dict[str, tuple[object, dict, list[str]]] = {}
        for host in self._list_runners(hosts, scope) if is_dynamic else hosts:
            items = self._list_items(task, host, scope)
            if "register" in task:
                self.facts[host][task["register"]] = {"results": items}
            for item in items:
                variables = self._read_variables(host, replace(scope, parameters={**scope.parameters, **item}))
                if not is_dynamic or variables.are_true(list(scope.conditions)):
                    target = variables.evaluate(task[action])
                    inclusions.setdefault(json.dumps([target, item]), (target, item, []))[2].append(host)

        failed: set[str] = set()
        for target, item, including in inclusions.values():
            inner = scope
            if is_dynamic:
                parameters = {**scope.parameters, **task.get("vars", {}), **item}
                inner = replace(scope, parameters=parameters, conditions=(), run_once=False)
            if action.endswith("role"):
                inner = inner.enter_role(target["name"])
                if target.get("public"):
                    self._public_defaults.update(_load(inner.directory.parent / "defaults/main.yml"))
                    self._public_variables.update(_load(inner.directory.parent / "vars/main.yml"))
                target = target.get("tasks_from", "main.yml")
            path = inner.directory / target
            including = [host for host in including if host not in failed]
            succeeded = self._run_tasks(_load(path), including, replace(inner, directory=path.parent))
            failed.update(host for host in including if host not in succeeded)
        return [host for host in hosts if host not in failed]

    def _list_runners(self, hosts: list[str], scope: _Scope) -> list[str]:
        """Return the hosts for which a task starts: all up to the first for which ``run_once`` is true."""
        for position, host in enumerate(hosts if scope.run_once else ()):
            if self._read_variables(host, scope).evaluate(scope.run_once):
                return hosts[: position + 1]
        return hosts

    def _list_items(self, task: dict, host: str, scope: _Scope) -> list[dict]:
        """Return the loop variable of each iteration; one empty dictionary for a task without a loop."""
        if "loop" not in task:
            return [{}]
        variables = self._read_variables(host, scope)
        name = variables.evaluate(task.get("loop_control", {}).get("loop_var", "item"))
        try:
            return [{name: item} for item in variables.evaluate(task["loop"])]
        except jinja2.UndefinedError:
            if variables.are_true(list(scope.conditions)):
                raise
            return []

    def _run_task(self, task: dict, action: str, hosts: list[str], scope: _Scope) -> list[str]:
        """Run a module on each host. As with enough forks, no host sees another's result of the same task."""
        runners = self._list_runners(hosts, scope)
        results = {host: self._run_loop(task, action, host, scope) for host in runners}
        results.update(dict.fromkeys(hosts[len(runners) :], results[runners[-1]]))

        succeeded = []
        for host, result in results.items():
            owner = task["delegate_to"] if task.get("delegate_facts") else host
            self.facts[owner].update(result.get("ansible_facts", {}))
            if "register" in task:
                self.facts[host][task["register"]] = result
            self._outcome.changed |= result["changed"]
            is_lost = result.get("unreachable") and not scope.ignore_unreachable
            if is_lost or (result.get("failed") and not task.get("ignore_errors")):
                self._failures.setdefault(host, result)
            else:
                self._outcome.artifacts.update(result.get("ansible_stats", {}).get("data", {}))
                succeeded.append(host)
        return succeeded

    def _run_loop(self, task: dict, action: str, host: str, scope: _Scope) -> dict:
        if "loop" not in task:
            return self._run_module(task, action, host, scope)

        results = []
        for item in self._list_items(task, host, scope):
            result = self._run_module(task, action, host, replace(scope, parameters={**scope.parameters, **item}))
            results.append({**result, **item, "ansible_loop_var": next(iter(item))})
        summary = {name: any(result.get(name) for result in results) for name in ("changed", "failed", "unreachable")}
        return {**summary, "results": results, "skipped": all(result.get("skipped") for result in results)}

    def _run_module(self, task: dict, action: str, host: str, scope: _Scope) -> dict:
        variables = self._read_variables(host, scope)
        try:
            if not variables.are_true(list(scope.conditions)):
                return {"changed": False, "skipped": True}
            options = variables.evaluate(task[action]) or {}
        except AnsibleTemplatePluginError as error:
            return {"changed": False, "failed": True, "msg": str(error), "error_class": "OptionError"}

        check_mode = task.get("check_mode", self.run.check_mode)
        delegate_to = variables.evaluate(scope.delegate_to)
        call = modules.Call(self.site, action, options, variables, self._play_variables, check_mode, delegate_to, task)
        call.directory = scope.directory
        result = {"changed": False, **modules.run(call)}
        if action == f"{_PREFIX}_report":  # it has displayed its message, which is no warning
            del result["displayed"]
        self._output += [f"{host} {name} (within {action})" for name in call.nested]
        self._output.append(f"{host} {action} {json.dumps(result)}")
        displayed = result.get("displayed")
        message = result.get("msg")
        if isinstance(message, list) and "\n".join(map(str, message)) in (displayed or ()):
            message = None  # Ansible does not show the result of a task that has displayed its report
        warnings = list(dict.fromkeys([*result.get("warnings", ()), *(displayed or ())]))  # Ansible shows each once
        self._outcome.screen += json.dumps([message, warnings])
        self._outcome.warnings += warnings
        for remedy in result.get("remedies", ()):
            if {**remedy, "from": host} not in self._outcome.remedies:
                self._outcome.remedies.append({**remedy, "from": host})
        if result.get("unreachable"):
            return result

        result.setdefault("failed", False)
        for member in ("changed", "failed"):
            if f"{member}_when" in task:
                registered = Variables({**variables.unevaluated, task.get("register", ""): result})
                result = {**result, member: registered.are_true(task[f"{member}_when"])}
        return result
