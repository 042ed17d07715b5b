# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The variable ``hostvars``, with the private members through which the collection reads the inventory."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from types import SimpleNamespace

import yaml

from simulation.player.templating import mark_templates


class HostVariables(Mapping):
    """The variables of all hosts in one run."""

    def __init__(self, hosts: list[str], inventory: dict[str, dict], facts: dict[str, dict], extra: dict) -> None:
        """Wrap the variables of the inventory and the facts, which are by host, and the extra variables."""
        self._inventory = SimpleNamespace(hosts=hosts, get_host=lambda name: name if name in inventory else None)
        self._variable_manager = _VariableManager(inventory, facts, extra)
        self._loader = None

    def raw_get(self, host: str) -> dict:
        """Return a host's unevaluated variables."""
        return self._variable_manager.get_vars(host)

    def __getitem__(self, host: str) -> dict:
        """Return a host's variables. Those of the inventory have no templates."""
        return self.raw_get(host)

    def __iter__(self) -> Iterator[str]:
        """Iterate over the hosts' names."""
        return iter(self._inventory.hosts)

    def __len__(self) -> int:
        """Return the number of hosts."""
        return len(self._inventory.hosts)


class _VariableManager:
    """The part of Ansible's VariableManager that the collection uses, and copies to leave out the facts."""

    def __init__(self, inventory: dict[str, dict], facts: dict[str, dict], extra: dict) -> None:
        self._inventory_variables = inventory
        self._nonpersistent_fact_cache = facts
        self._vars_cache: dict[str, dict] = {}
        self.extra_vars = extra
        self.safe_basedir = True

    def get_vars(self, host: str, include_hostvars: bool = False) -> dict:
        assert not include_hostvars
        return {**self._inventory_variables[host], **self._nonpersistent_fact_cache.get(host, {}), **self.extra_vars}


def load_yaml(path: Path) -> object:
    """Return the content of a playbook, or of a role's file."""
    return mark_templates(yaml.load(path.read_bytes(), yaml.CSafeLoader))
