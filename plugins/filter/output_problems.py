# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Explain why reports cannot be written to directories."""

from __future__ import annotations

DOCUMENTATION = r"""
name: output_problems
short_description: "Internal: Explain why reports cannot be written to directories"
version_added: 1.1.0
description:
  - A directory must be set, and Ansible must not read its files as an inventory.
author: keyops.lifecycle maintainers (@keyops)
positional: sources
options:
  _input:
    description: The directories on the controller, by the name of the variable that sets each.
    type: dict
    required: true
  sources:
    description: The variable C(ansible_inventory_sources).
    type: list
    elements: str
    required: true
"""

EXAMPLES = r"""
- name: Show what is wrong with the directory
  ansible.builtin.debug:
    msg: "{{ {'reports': '/srv/reports'} | keyops.lifecycle.output_problems(ansible_inventory_sources) }}"
"""

RETURN = r"""
_value:
  description: A message with a remedy for each unsuitable directory.
  type: list
  elements: str
"""

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path

from ..plugin_utils._ansible import controller_paths


def output_problems(directories: Mapping[str, object], sources: Sequence[str]) -> list[str]:
    """Return a message for each directory that is unset or inside an inventory directory."""
    problems = []
    for variable, value in directories.items():
        directory = controller_paths.resolve(str(value or ""))
        remedy = f"Set {variable} to the absolute path of a directory on the controller."
        if not directory:
            problems.append(f"The inventory is not a file, so there is no default directory. {remedy}")
        elif inventory := _find_enclosing_inventory(directory, sources):
            problems.append(
                f"{directory} is inside the inventory directory {inventory}, where Ansible reads every file as an "
                f"inventory. Set {variable} to a directory outside it."
            )
    return problems


def _find_enclosing_inventory(directory: str, sources: Sequence[str]) -> str | None:
    """Return the inventory directory with which Ansible would read this one. It skips names that begin with a dot."""
    path = Path(os.path.realpath(directory))
    for source in map(os.path.realpath, filter(os.path.isdir, sources)):
        if path.is_relative_to(source) and not any(name.startswith(".") for name in path.relative_to(source).parts):
            return source
    return None


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"output_problems": output_problems}
