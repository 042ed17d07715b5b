# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Resolve the agent and group names that users type, using all valid revisions of the vault's archive records.

A name is only a label: an agent who enrols again has two IDs under one name, and a renamed agent has one ID under two.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from ....module_utils._base.errors import AgentUnknown
from ....module_utils._base.formats.record import Record, RecordedGroup
from ....module_utils._custody.membership.successions import get_group_id
from ....module_utils._custody.sealing import layer_requirement
from ..._state.ledger import current_revisions
from ..._state.vault.contract import Vault
from ..._state.vault.suggestion import suggest
from . import handovers


class RecordedMembers:
    """The current and former agents and groups, from one pass over the records.

    Attributes:
        names: The agents' names by ID.
        kem_groups: By group ID, the groups that hold shares of an ML-KEM key in a current revision.
    """

    def __init__(self, vault: Vault) -> None:
        """Collect the names and IDs of all current and former recovery agents and groups from the archive records."""
        self.names: dict[str, str] = {}
        self.kem_groups: dict[str, RecordedGroup] = {}
        self._ids_by_name: dict[str, set[str]] = {}
        self._groups: set[str] = set()
        for valid, in_use in current_revisions.iterate_valid_and_current(vault):
            self.kem_groups.update(find_kem_groups(in_use.values()))
            for _group_ref, group in handovers.list_groups(valid):
                self._groups.add(group.name)
                for agent in group.agents:
                    self.names[agent.agent_id] = agent.name
                    self._ids_by_name.setdefault(agent.name, set()).add(agent.agent_id)

    def resolve(self, option: str, label: str) -> set[str]:
        """Return the IDs of the recovery agents whose name or ID is ``label``, or raise AgentUnknown.

        The error names the module option ``option``, and suggests the nearest match.
        """
        if label in self.names:
            return {label}
        if label not in self._ids_by_name:
            nearest = suggest(label, [*self._ids_by_name, *self.names])
            raise AgentUnknown(f"{option}: no record in this vault names an agent {label!r}{nearest}")
        return set(self._ids_by_name[label])

    def require_own_keys(self, name: str, own_id: str) -> None:
        """Raise AgentUnknown unless an archive record lists this machine's agent ID under this name."""
        if own_id in self.resolve("agent", name):
            return
        if own_id in self.names:
            raise AgentUnknown(f"agent: these keys belong to {self.names[own_id]!r}, not to {name!r}")
        raise AgentUnknown(
            f"agent: the records list {name!r} with different keys (agent ID {own_id}). Restore your earlier "
            "keys; if they are lost, the officer must add you to lost in recovery_groups"
        )

    def require_group(self, option: str, name: str) -> None:
        """Raise AgentUnknown, with the nearest match, unless an archive record has a recovery group with this name."""
        if name not in self._groups:
            raise AgentUnknown(f"{option}: no record in this vault names a group {name!r}{suggest(name, self._groups)}")


def find_kem_groups(revision_series: Iterable[Sequence[Record]]) -> dict[str, RecordedGroup]:
    """Return, by group ID, the groups that hold shares of an ML-KEM key. Each series has the revisions of one key."""
    groups = {}
    for revisions in revision_series:
        if not revisions or not layer_requirement.applies_to(revisions[0]):
            continue
        for revision in revisions:
            for group in revision.groups:
                groups[get_group_id(group)] = group
    return groups


def require_agent(name: str, recorded: Collection[str]) -> None:
    """Raise AgentUnknown, suggesting the nearest match, unless ``name`` is among the archive records' agent names.

    If ``recorded`` is empty, any name is accepted.
    """
    if recorded and name not in recorded:
        raise AgentUnknown(
            f"agent: the records of these keys do not name an agent {name!r}{suggest(name, recorded)}; use your name "
            "in the recovery group"
        )
