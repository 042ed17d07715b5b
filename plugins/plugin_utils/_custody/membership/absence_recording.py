# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store in the vault what the inventory and the agents' proofs show about absent recovery agents."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils._base.formats.record import Record, RecordedAgent
from ..._state.ledger import agent_standing
from ..._state.ledger.entries import absences
from ..._state.vault.contract import Vault
from .roster import Roster, build_roster


def record_absent(
    vault: Vault,
    recovery_groups: Sequence[Mapping[str, Any]],
    revisions: Iterable[Record] = (),
    has_all_groups: bool = False,
) -> bool:
    """Record in the vault which recovery agents are reported as lost, or have left the inventory.

    Args:
        revisions: The archive records to search for agents whom the inventory no longer lists.
        has_all_groups: Whether ``recovery_groups`` covers the whole inventory. If not, a record's recovery group with
            another name may belong to other hosts, and its agents have not left.

    Returns:
        Whether a new absence was recorded.
    """
    if not recovery_groups:
        return False
    roster = build_roster(recovery_groups)
    states: dict[str, str] = {}
    certificates: dict[str, bytes] = {}
    for agent in roster.agents:
        if agent.is_lost:
            states[agent.agent_id] = absences.LOST
            certificates[agent.agent_id] = agent.signing_certificate

    # An agent whose certificate cannot be read is missing from the roster, but has not left.
    if not roster.problems:
        for group_name, former in _iter_former_agents(revisions, roster, has_all_groups):
            states[former.agent_id] = absences.LOST if roster.is_lost(group_name, former) else absences.LEFT
            certificates[former.agent_id] = former.signing_certificate
    return agent_standing.record_absences(vault, states, certificates)


def _iter_former_agents(
    revisions: Iterable[Record], roster: Roster, has_all_groups: bool
) -> Iterator[tuple[str, RecordedAgent]]:
    """Yield the group name and entry of each recovery agent whom archive records list, but the inventory does not.

    ``roster`` has the inventory's agents. Unless ``has_all_groups`` is true, groups that it lacks are skipped.
    """
    for revision in revisions:
        for group in revision.groups:
            if not has_all_groups and group.name not in roster.group_names:
                continue
            for agent in group.agents:
                if agent.agent_id not in roster.agent_ids:
                    yield group.name, agent


def record_proofs(vault: Vault, roster: Roster) -> bool:
    """Record what the latest proofs show about the agents who are not reported as lost; return whether that is new."""
    proofs = {agent.agent_id: agent.proof for agent in roster.agents if agent.proof and not agent.is_lost}
    certificates = {agent.agent_id: agent.signing_certificate for agent in roster.agents}
    return agent_standing.record_proofs(vault, proofs, certificates)
