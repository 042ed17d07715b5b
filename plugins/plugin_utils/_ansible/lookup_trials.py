# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Evaluate a template on trial, and record the files that its lookups use.

Lookups ask Ansible's loader for their paths, so a file is noticed however a template has computed its path. A trial has
a loader of its own, with two guarantees:

- The lookup ``password`` creates no file. It gets the null device instead, and so returns a new value each time.
- No file is read from the installed collection.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.errors import AnsibleFileNotFound
from ansible.parsing.dataloader import DataLoader

from ...module_utils._base.errors import OptionError
from . import ansible_internals, role_files
from .variable_scope import VariableScope

COLLECTION = Path(__file__).resolve().parents[3]
#: The lookups that only use files.
FILE_LOOKUPS = frozenset(("password", "file", "unvault", "ini", "csvfile", "first_found", "fileglob"))
#: The lookups that change nothing in a trial.
HARMLESS_LOOKUPS = FILE_LOOKUPS | {"env", "vars"}


class Trial(DataLoader):  # type: ignore[misc]  # Ansible has no types
    """A copy of the run's loader, for one host.

    Attributes:
        found: The files that lookups have searched for, and found.
        missing: The names of those that they have not found.
        refused: Those that they have found in the collection.
        diverted: The files in the collection that the lookup ``password`` would have read or created.
        password_files: The other files that it would have read or created.
        has_failed: Whether an evaluation has failed.
    """

    def __init__(
        self, templar: Any, variables: Mapping[str, Any], directory: str | None = None, reads_passwords: bool = True
    ) -> None:
        """Prepare a trial.

        Args:
            directory: The playbook's directory, if it is not that of this run.
            reads_passwords: Whether the lookup ``password`` gets a file that exists. It locks that file, for which
                the tasks of other hosts then wait.
        """
        self.__dict__.update(vars(ansible_internals.get_loader(variables)))
        if directory is not None:
            self.set_basedir(directory)
        self._templar_class = type(templar)
        self._host_variables = variables
        self._reads_passwords = reads_passwords
        self.found: list[str] = []
        self.missing: list[str] = []
        self.refused: list[str] = []
        self.diverted: list[str] = []
        self.password_files: list[str] = []
        self.has_failed = False

    def create_templar(self) -> Any:
        """Return a templar whose lookups use this loader."""
        return self._templar_class(loader=self)

    def evaluate(self, value: object) -> object:
        """Return an evaluated value. On failure, set ``has_failed`` and return None."""
        try:
            return VariableScope(self.create_templar(), self._host_variables).evaluate_fully(value, "trial")
        except OptionError:
            self.has_failed = True
            return None

    def path_dwim_relative_stack(self, paths: list[str], dirname: str, source: str, is_role: bool = False) -> str:
        """Search for a file as Ansible does, but raise AnsibleFileNotFound for one in the collection."""
        try:
            path = str(super().path_dwim_relative_stack(paths, dirname, source, is_role))
        except AnsibleFileNotFound:
            self.missing.append(str(source))
            raise
        if self._is_in_collection(path):
            self.refused.append(path)
            raise AnsibleFileNotFound(file_name=source)
        self.found.append(os.path.normpath(path))
        return path

    def path_dwim(self, given: str) -> str:
        """Resolve a path as Ansible does, but return the null device for a file that must not be used."""
        path = str(super().path_dwim(given))
        if path in self.found:
            return path
        if self._is_in_collection(path):
            self.diverted.append(path)
            return os.devnull
        self.password_files.append(os.path.normpath(path))
        return path if self._reads_passwords and os.path.exists(path) else os.devnull

    def _is_in_collection(self, path: str) -> bool:
        """Return whether a path leads into the collection, and not into a project there, such as an example."""
        resolved = Path(path).resolve()
        projects = (Path(name).resolve() for name in role_files.list_project_directories(self._host_variables))
        is_in_project = any(COLLECTION in project.parents and project in resolved.parents for project in projects)
        return COLLECTION in resolved.parents and not is_in_project
