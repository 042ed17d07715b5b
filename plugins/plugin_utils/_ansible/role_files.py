# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find a user's role, and read its ``defaults/`` and ``vars/`` as data. None of its tasks runs.

Ansible looks for a role next to the playbook that names it. The collection's playbooks are elsewhere, so the places
where a project has its own playbooks are searched too: the inventory's directory, the working directory, and the
directory above the inventory's.
"""

from __future__ import annotations

import os
import stat
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cache
from typing import Any

from ansible import constants as C
from ansible.errors import AnsibleError

from ...module_utils._base.errors import FileError, OptionError
from . import ansible_internals

_MAIN_EXTENSIONS = (".yml", ".yaml", ".json", "")


@dataclass(frozen=True)
class Role:
    """A role's directory, and its unevaluated variables."""

    path: str
    defaults: Mapping[str, object] = field(repr=False)
    variables: Mapping[str, object] = field(repr=False)


def list_project_directories(variables: Mapping[str, Any]) -> tuple[str, ...]:
    """Return the directories in which any playbook of this run would find a project's roles."""
    sources = map(os.path.abspath, map(str, variables.get("ansible_inventory_sources") or ()))
    directories = [source if os.path.isdir(source) else os.path.dirname(source) for source in sources]
    return (*directories, os.getcwd(), *map(os.path.dirname, directories))


def list_playbook_directories() -> tuple[str, ...]:
    """Return the directories of the user's playbooks on the command line."""
    files = filter(os.path.isfile, ansible_internals.list_command_playbooks())
    return tuple(os.path.dirname(os.path.abspath(file)) for file in files)


@cache
def find(name: str, directories: tuple[str, ...]) -> str:
    """Return the directory of a role that is given by name or path, or raise OptionError."""
    in_collection = ansible_internals.find_collection_role(name)
    if in_collection:
        return os.path.realpath(in_collection)

    # A role's variables can run commands, so a directory in which any user could add a role is not searched.
    trusted = [directory for directory in dict.fromkeys(directories) if not _is_world_writable(directory)]
    searched = [*(os.path.join(directory, "roles") for directory in trusted), *C.DEFAULT_ROLES_PATH]
    for directory in [*searched, *trusted] if os.sep in name else searched:
        path = os.path.join(directory, os.path.expanduser(name))
        if os.path.isdir(path):
            return os.path.realpath(path)
    raise OptionError(
        f"the role {name} is in no collection, and not in {', '.join(searched)}. Correct its name, or give its path. "
        "If ansible.cfg has its directory in roles_path, run Ansible in the directory of that file. If you have "
        "deleted the role, remove its line"
    )


@cache
def read(path: str, loader: Any) -> Role:
    """Return the role in a directory.

    Raises:
        FileError: A file cannot be read, decrypted or parsed.
    """
    _require_access(path, os.X_OK)
    defaults = _read_files(_list_files(os.path.join(path, "defaults"), loader), loader)
    variables = _read_files(_list_files(os.path.join(path, "vars"), loader), loader)
    return Role(path, defaults, variables)


def find_owner(file: str) -> str | None:
    """Return the directory of the role in whose ``vars/`` a file is, or None if it is in none."""
    role, separator, _rest = os.path.realpath(file).rpartition(f"{os.sep}vars{os.sep}main")
    return role if separator else None


def list_callers(variables: Mapping[str, Any]) -> list[str]:
    """Return the directories of the roles that have included the task's role, beginning with the nearest."""
    return [os.path.realpath(path) for path in variables.get("ansible_parent_role_paths") or ()]


def _is_world_writable(directory: str) -> bool:
    return os.path.isdir(directory) and bool(os.stat(directory).st_mode & stat.S_IWOTH)


def _list_files(directory: str, loader: Any) -> Sequence[str]:
    if not os.path.isdir(directory):
        return []
    _require_access(directory, os.X_OK)
    return ansible_internals.find_role_files(directory, _MAIN_EXTENSIONS, loader)


def _require_access(path: str, mode: int) -> None:
    """Raise FileError if this user lacks access. Ansible would treat the files in such a directory as absent."""
    if not os.access(path, mode):
        raise FileError(f"{path} cannot be read. Give the user who runs Ansible access to it")


def _read_files(files: Iterable[str], loader: Any) -> dict[str, object]:
    variables: dict[str, object] = {}
    for file in files:
        _require_access(file, os.R_OK)
        try:
            content = ansible_internals.load_variables(file, loader)
        except AnsibleError:  # its message may quote the file
            raise FileError(
                f"{file} cannot be read. If it is encrypted, give this run its password; otherwise correct its YAML"
            ) from None
        if not isinstance(content, Mapping | None):
            raise FileError(f"{file} does not define variables; correct its YAML")
        variables.update(content or {})
    return variables
