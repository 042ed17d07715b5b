# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The agents and groups that a vault's records have or had. It resolves the names that users type to agent IDs.

A name is a label: an agent who enrols again has two IDs under one name, and a renamed agent has one ID under two.
"""

from __future__ import annotations

from collections.abc import Collection

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import AgentUnknown
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import current_revisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership import handovers
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.suggestion import suggest


class Members:
    """The result of one pass over the records; ``names`` has a name for each agent ID."""

    def __init__(self, vault: Vault) -> None:
        self.names: dict[str, str] = {}
        self._ids: dict[str, set[str]] = {}
        self._groups: set[str] = set()
        for valid, _in_use in current_revisions.walk_present(vault):
            for _group_ref, group in handovers.list_groups(valid):
                self._groups.add(group.name)
                for agent in group.agents:
                    self.names[agent.agent_id] = agent.name
                    self._ids.setdefault(agent.name, set()).add(agent.agent_id)

    def resolve(self, option: str, label: str) -> set[str]:
        """The IDs for a name or an agent ID; raises AgentUnknown with the nearest match."""
        if label in self.names:
            return {label}
        if label not in self._ids:
            nearest = suggest(label, [*self._ids, *self.names])
            raise AgentUnknown(f"{option}: no record in this vault names an agent {label!r}{nearest}")
        return set(self._ids[label])

    def require_own(self, name: str, own_id: str) -> None:
        """Raise AgentUnknown unless a record has the keys on this machine under this name."""
        if own_id in self.resolve("agent", name):
            return
        if own_id in self.names:
            raise AgentUnknown(f"agent: these keys belong to {self.names[own_id]!r}, not to {name!r}")
        raise AgentUnknown(
            f"agent: the records list {name!r} with different keys (agent ID {own_id}). Use the earlier keys "
            "(keyops_agent_dir); if they are lost, the other agents must run the playbook replace_agent"
        )

    def require_group(self, option: str, name: str) -> None:
        """Raise AgentUnknown, with the nearest match, unless a record has this group."""
        if name not in self._groups:
            raise AgentUnknown(f"{option}: no record in this vault names a group {name!r}{suggest(name, self._groups)}")


def require_agent(name: str, recorded: Collection[str]) -> None:
    """Raise AgentUnknown, with the nearest name, if the records have agents and none of this name."""
    if recorded and name not in recorded:
        raise AgentUnknown(
            f"agent: the records of these keys do not name an agent {name!r}{suggest(name, recorded)}; use your name "
            "in the recovery group"
        )
