# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Store in the vault what the inventory and the agents' proofs show about absent recovery agents (absences.py)."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedAgent
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._ledger.entries import absences, agent_proofs
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._membership.roster import Roster, build_roster
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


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
    return _add_missing_absences(vault, states, certificates)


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


def _add_missing_absences(vault: Vault, states: Mapping[str, str], certificates: Mapping[str, bytes]) -> bool:
    """Record these recovery agents as absent in the vault, unless they already are; return whether any was added.

    Args:
        states: ``lost`` or ``left``, by agent ID.
        certificates: The agents' DER signing certificates, by agent ID.
    """
    if not states:
        return False
    existing = absences.read(vault, certificates)
    proofs = agent_proofs.read(vault, {agent_id: certificates[agent_id] for agent_id in existing})

    changed = False
    for agent_id, state in states.items():
        if agent_id not in existing or existing[agent_id].is_cancelled_by(proofs.get(agent_id)):
            absences.add(vault, agent_id, state)
            changed = True
    return changed


def record_proofs(vault: Vault, roster: Roster) -> bool:
    """Mark recovery agents as unavailable or available in the vault, according to their latest self-test.

    In that test, an agent checks that they can still decrypt their secret shares. The marks are needed because the
    vault credential for archiving can read them, but not the signed test results. ``roster`` has the agents.

    Returns:
        Whether anything was recorded.
    """
    existing = absences.read(vault, {agent.agent_id: agent.signing_certificate for agent in roster.agents})
    changed = False
    for agent in roster.agents:
        if agent.proof is None or agent.is_lost:
            continue
        absence = existing.get(agent.agent_id)
        if absence is None and agent.proof.failed:
            absences.add(vault, agent.agent_id, absences.FAILED)
            changed = True
        elif absence is not None and absence.is_cancelled_by(agent.proof):
            envelope = agent_proofs.read_envelope(vault, agent.proof, agent.signing_certificate)
            absences.add_proof(vault, agent.agent_id, envelope)
            changed = True
    return changed
