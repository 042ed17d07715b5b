# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The use of Ansible's private API to read variables, the inventory and handlers.

private_names.py lists each private name, and what happens if a release of ansible-core lacks it.
"""

from __future__ import annotations

import copy
import dataclasses
import inspect
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

from ansible import context
from ansible.errors import AnsibleError

from . import private_names
from .variable_names import KEYS, list_key_lists


@dataclasses.dataclass(frozen=True, repr=False)
class FixedHostVariables:
    """A replacement for ``hostvars``, with which the functions of this file read the given values."""

    by_host: Mapping[str, Mapping[str, object]]

    def raw_get(self, host: str) -> Mapping[str, object]:
        """Return a host's variables."""
        return self.by_host.get(host, {})


def iterate_host_variables(
    hosts: Iterable[str], task_vars: Mapping[str, Any]
) -> Iterator[tuple[str, dict[str, Any], set[str]]]:
    """Yield each host's name, its unevaluated variables, and the names of those that belong to the host itself.

    The variables also include those of the current play, role and task; the set of names does not. Where the inventory
    has several lists of keys, the list that a caller passes is its own host's, and is left out.
    """
    read_unevaluated = private_names.read(task_vars["hostvars"], "raw_get")
    own = read_unevaluated(task_vars["inventory_hostname"])
    shared = {name: value for name, value in task_vars.items() if name not in own}
    without_keys = {name: value for name, value in shared.items() if name != KEYS}
    if list_key_lists(own):
        shared = without_keys
    for host in hosts:
        written = read_unevaluated(host)
        has_lists = KEYS in shared and list_key_lists(written)
        yield host, {**(without_keys if has_lists else shared), **written}, set(written)


def read_host_variables(host: str, task_vars: Mapping[str, Any]) -> dict[str, Any]:
    """Return a host's unevaluated variables, without those of the current play."""
    hostvars = task_vars["hostvars"]
    read_unevaluated = private_names.read(hostvars, "raw_get")
    return {**read_unevaluated(host), "hostvars": hostvars}


def read_extra_variables(task_vars: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the unevaluated variables of ``-e``."""
    extra: Mapping[str, Any] = private_names.read(task_vars["hostvars"], "_variable_manager").extra_vars
    return extra


def read_inventory_variables(variables: Mapping[str, Any], reads_playbook_dir: bool = True) -> dict[str, Any]:
    """Return a host's unevaluated variables without those of the play, of ``set_fact`` and of ``include_vars``.

    Args:
        reads_playbook_dir: Whether the ``group_vars`` and ``host_vars`` next to the playbook count. The
            collection's playbooks do not see those of a team's.
    """
    host = variables["inventory_hostname"]
    original = _get_variable_manager(variables)
    private_names.require(original, "safe_basedir")
    manager = copy.copy(original)
    manager._nonpersistent_fact_cache = {}
    manager._vars_cache = {}
    manager.safe_basedir = original.safe_basedir and reads_playbook_dir
    hostvars = private_names.load("HostVars")(_get_inventory(variables), manager, get_loader(variables))
    return read_host_variables(host, {"hostvars": hostvars})


def _get_variable_manager(variables: Mapping[str, Any]) -> Any:
    """Return the run's variable manager, after checking that it has the caches of ``set_fact`` and ``include_vars``."""
    manager = private_names.read(variables["hostvars"], "_variable_manager")
    private_names.require(manager, "_nonpersistent_fact_cache", "_vars_cache")
    return manager


def _get_inventory(variables: Mapping[str, Any]) -> Any:
    return private_names.read(variables["hostvars"], "_inventory")


@dataclasses.dataclass(frozen=True, repr=False)
class InventoryGroup:
    """A group, with some of the unevaluated variables that it defines itself."""

    name: str
    ancestors: frozenset[str]
    priority: int
    variables: Mapping[str, object]


def read_group(name: str, prefix: str, variables: Mapping[str, Any]) -> InventoryGroup:
    """Return a group of the inventory with its variables that begin with a prefix."""
    inventory = _get_inventory(variables)
    group = inventory.groups[name]
    read_files = private_names.load("get_vars_from_inventory_sources")
    from_files = read_files(get_loader(variables), private_names.read(inventory, "_sources"), [group], "task")
    defined = {**group.get_vars(), **from_files}
    selected = {variable: value for variable, value in defined.items() if str(variable).startswith(prefix)}
    return InventoryGroup(name, frozenset(parent.name for parent in group.get_ancestors()), group.priority, selected)


def get_loader(variables: Mapping[str, Any]) -> Any:
    """Return the loader of the run to which a host's variables belong. It has the passwords of Ansible Vault."""
    return private_names.read(variables["hostvars"], "_loader")


def get_templar(lookup: object) -> Any:
    """Return the templar of a lookup plugin."""
    return private_names.read(lookup, "_templar")


def find_source_file(value: object) -> str | None:
    """Return the path of the YAML file in which an unevaluated value was written, or None if it is unknown."""
    origin = private_names.load("Origin").get_tag(value)
    return str(origin.path) if origin and origin.path else None


def evaluate_lazily(templar: Any, variables: Mapping[str, Any], value: object) -> object:
    """Evaluate a lookup's result with these variables. A member is evaluated only when it is read."""
    own_templar = templar.copy_with_new_env(available_variables=variables)
    return private_names.find(own_templar, "_engine", own_templar).template(value)


def read_registered(host: str, task_vars: Mapping[str, Any], name: str, default: object = None) -> Any:
    """Return a host's variable without copying it or searching it for templates, since results are data."""
    read_unevaluated = private_names.read(task_vars["hostvars"], "raw_get")
    return read_unevaluated(host).get(name, default)


def list_matches(pattern: str, groups: Mapping[str, Sequence[str]], loader: Any) -> list[str]:
    """Return the hosts that a pattern matches, regardless of --limit."""
    lookup_class = private_names.load("LookupModule")
    return lookup_class(loader).run([pattern], {"groups": groups})


def list_command_playbooks() -> list[str]:
    """Return the playbooks on the command line, as paths or as names in a collection."""
    return list(context.CLIARGS.get("args") or ())


def list_vars_files(directory: Path, name: str, loader: Any) -> list[Path]:
    """Return the files of a group or host in a directory such as group_vars, without reading them."""
    find_files = private_names.read(loader, "find_vars_files")
    return [Path(os.fsdecode(path)) for path in find_files(str(directory), name)]


def split_pattern(pattern: str) -> list[str]:
    """Return the parts of a host pattern, each with its operator."""
    return private_names.load("split_host_pattern")(pattern)


def evaluate(templar: Any, variables: Mapping[str, Any], name: str) -> Any:
    """Evaluate a host's variable. Return None on an error, which Ansible reports when a task uses the variable."""
    try:
        return templar.copy_with_new_env(available_variables=variables).template(variables.get(name))
    except AnsibleError:
        return None


def list_listeners(topic: str) -> list[str] | None:
    """Return where the running play's handlers for a topic were written, or None if Ansible does not show them."""
    iterator = _find_play_iterator()
    play = private_names.find(iterator, "_play") if iterator else None
    if play is None:
        return None
    handlers = [handler for block in play.handlers for handler in block.block]
    listeners = [handler for handler in handlers if topic == handler.name or topic in handler.listen]
    return [str(private_names.read(handler, "get_path")()) for handler in listeners]


def _find_play_iterator() -> Any:
    """Return the argument ``iterator`` of the strategy's method ``run``, from which this worker was forked.

    Only its copy of the play has all handlers. A task's own play may lack those of other roles.
    """
    frame = inspect.currentframe()
    while frame:
        if frame.f_code.co_name == "run" and {"iterator", "play_context"} <= set(frame.f_code.co_varnames):
            return frame.f_locals["iterator"]
        frame = frame.f_back
    return None
