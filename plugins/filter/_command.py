# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build the command that runs a playbook."""

from __future__ import annotations

DOCUMENTATION = r"""
name: _command
short_description: "Private: Build the command that runs a playbook"
version_added: 1.7.0
description:
  - The roles use this filter to print the next command, quoted for the shell and for Ansible.
author: keyops.lifecycle maintainers (@keyops)
positional: inventory, variables
options:
  _input:
    description: The short name of a playbook of this collection.
    type: str
    required: true
  inventory:
    description: The inventory sources.
    type: list
    elements: str
    required: true
  variables:
    description: The extra variables. A variable with an empty value is omitted.
    type: dict
    required: true
"""

EXAMPLES = r"""
- name: Show the result
  ansible.builtin.debug:
    msg: "{{ 'recover' | keyops.lifecycle._command(['inventory'], {'keyops_host': 'mail1'}) }}"
"""

RETURN = r"""
_value:
  description: The command line.
  type: str
"""

from collections.abc import Callable, Iterable, Mapping

from ..plugin_utils._state.ledger import commands


def command(playbook: str, inventory: Iterable[str], variables: Mapping[str, object]) -> str:
    """Return the shell command that runs a playbook with those variables that have a value."""
    formatted = [_format_variable(name, value) for name, value in variables.items() if value]
    return commands.format_command(inventory, playbook, *formatted)


def _format_variable(name: str, value: object) -> str:
    if isinstance(value, Mapping):
        return commands.format_variables({name: dict(value)})
    return commands.format_variable(name, str(value))


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"_command": command}
