# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the list of keys for which a line ``keyops_keys__NAME: {role: ROLE}`` stands.

- The role's variables have Ansible's precedence: its ``defaults/``, the inventory, its ``vars/``, and then ``-e``.
- Only the variables that the list uses are taken, and they stay unevaluated, so a run needs no secret that it does
  not use.
- A role that would seal or record its keys differently from the inventory is refused.
"""

from __future__ import annotations

import os
from collections import ChainMap
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

from ...module_utils._base.errors import OptionError
from . import ansible_internals, role_files, written_values
from .variable_scope import VariableScope

#: The playbooks use the inventory's values of these for all keys of a host.
HOST_SETTINGS = (
    "keyops_vault",
    "keyops_recovery_groups",
    "keyops_state_dir",
    "keyops_policy",
    "keyops_trusted_roots",
    "keyops_crls",
)
#: By the option of an item, the variable that is its default.
ITEM_DEFAULTS = {"issuer": "keyops_issuer", "key_owner": "keyops_key_owner"}


@dataclass(frozen=True, repr=False)
class RoleList:
    """A role's keys on one host.

    Attributes:
        name: The role, as the line names it.
        written: The unevaluated list.
        variables: The host's variables as the role sees them.
        item_defaults: The options that the role's ``vars/`` gives to its items.
    """

    name: str
    path: str
    written: object
    variables: Mapping[str, object]
    item_defaults: Mapping[str, object] = field(default_factory=dict)


def read(templar: Any, line: Mapping[str, object], variables: Mapping[str, Any]) -> RoleList:
    """Return the list of the role in a line, for the host that has these variables.

    Raises:
        OptionError: The line is invalid, or the role is missing, has no list or sets what only the inventory may.
        FileError: A file of the role cannot be read.
    """
    name, role = read_role(templar, line, variables)

    overriding = ansible_internals.list_run_variables(variables)
    own = {variable: value for variable, value in role.variables.items() if variable not in overriding}
    seen: Mapping[str, object] = ChainMap(own, variables, role.defaults)  # type: ignore[arg-type]  # it is only read
    _require_host_settings(name, seen, variables)

    # In defaults/, these have no effect: the defaults of the role provision override them.
    item_defaults = {option: own[variable] for option, variable in ITEM_DEFAULTS.items() if variable in own}
    return RoleList(name, role.path, _choose_list(name, role, seen), seen, item_defaults)


def read_role(templar: Any, line: Mapping[str, object], variables: Mapping[str, Any]) -> tuple[str, role_files.Role]:
    """Return the name and the files of the role in a line.

    Raises:
        OptionError: The line is invalid, or the role is missing.
        FileError: A file of the role cannot be read.
    """
    name = read_name(templar, line, variables)
    return name, role_files.read(find_directory(name, variables), ansible_internals.get_loader(variables))


def find_directory(name: str, variables: Mapping[str, Any]) -> str:
    """Return the directory of a role that is given by name or path, or raise OptionError."""
    directories = (*role_files.list_playbook_directories(), *role_files.list_project_directories(variables))
    return role_files.find(name, directories)


def read_name(templar: Any, line: Mapping[str, object], variables: Mapping[str, Any]) -> str:
    """Return the name or path of the role in a line, or raise OptionError if the line is invalid."""
    name = line.get("role")
    if isinstance(name, str) and "{" in name:
        name = VariableScope(templar, variables).expand(name, "role")
    if line.keys() != {"role"} or not (isinstance(name, str) and name):
        raise OptionError("it must be a list of keys, or {role: NAME} without other options")
    return name


def name_list(role: str) -> str:
    """Return the name of the variable with the keys of a role, which is given by name or path."""
    short_name = os.path.basename(os.path.normpath(role)).rpartition(".")[2]
    return f"{short_name.replace('-', '_')}_keyops_keys"


def _choose_list(name: str, role: role_files.Role, variables: Mapping[str, object]) -> object:
    list_name = name_list(name)
    if list_name in variables:
        return variables[list_name]
    if "keyops_keys" in role.variables:
        return role.variables["keyops_keys"]
    raise OptionError(
        f"the role {name} in {role.path} has no list of keys. Define {list_name} in its defaults/main.yml. Or, if "
        "the role calls keyops.lifecycle.apply, remove this line from the inventory: that role needs none"
    )


def _require_host_settings(name: str, seen: Mapping[str, object], variables: Mapping[str, object]) -> None:
    for setting in HOST_SETTINGS:
        different = written_values.find_difference(setting, seen, variables)
        if different:
            use = "" if different == setting else f", which {setting} uses,"
            raise OptionError(
                f"the role {name} sets {different}{use} differently from the inventory, so the playbooks would treat "
                "its keys differently from its own call. Remove it from the role, and set it in the inventory"
            )
