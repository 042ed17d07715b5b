# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Answer whether recovery agents are absent, and whether they have recently proven that they can decrypt their shares.

A proof that follows an absence cancels it. Each function takes the agents' DER signing certificates by agent ID, and
counts only the proofs that verify with them.
"""

from __future__ import annotations

import datetime
from collections.abc import Mapping
from dataclasses import dataclass

from ....module_utils._base.formats import times
from ....module_utils._pki.statements.proof_statement import Proof
from ..vault.contract import Vault
from .entries import absences, agent_proofs

#: How long a passed proof remains valid.
PROOF_VALIDITY = datetime.timedelta(days=183)


@dataclass(frozen=True)
class AgentState:
    """What the vault knows about one agent.

    Attributes:
        proof: The latest one, whether or not it has passed.
        absence: ``lost``, ``left`` or ``failed``; None if the agent is not absent.
    """

    proof: Proof | None
    absence: str | None

    @property
    def is_proven(self) -> bool:
        """Whether the agent is not absent, and has a current proof."""
        return self.absence is None and _is_current(self.proof)


def read(vault: Vault, certificates: Mapping[str, bytes]) -> dict[str, AgentState]:
    """Return the state of each agent, by agent ID."""
    absent = absences.read(vault, certificates)
    proofs = agent_proofs.read(vault, certificates)
    states = {}
    for agent_id in certificates:
        proof = proofs.get(agent_id)
        absence = absent.get(agent_id)
        states[agent_id] = AgentState(proof, absence.state if absence and not absence.is_cancelled_by(proof) else None)
    return states


def find_lost_or_left(vault: Vault, certificates: Mapping[str, bytes]) -> set[str]:
    """Return the IDs of the agents who are noted as lost, or as having left."""
    absent = absences.read(vault, certificates)
    return {agent_id for agent_id, absence in absent.items() if absence.state != absences.FAILED}


def find_with_current_proof(vault: Vault, certificates: Mapping[str, bytes]) -> set[str]:
    """Return the IDs of the agents whose latest proof is current, even if they are noted as absent."""
    proofs = agent_proofs.read(vault, certificates)
    return {agent_id for agent_id, proof in proofs.items() if _is_current(proof)}


def _is_current(proof: Proof | None) -> bool:
    return proof is not None and not proof.failed and proof.created >= times.format_time(times.now() - PROOF_VALIDITY)


def record_absences(vault: Vault, states: Mapping[str, str], certificates: Mapping[str, bytes]) -> bool:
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


def record_proofs(vault: Vault, proofs: Mapping[str, Proof], certificates: Mapping[str, bytes]) -> bool:
    """Note the absences that these agents' latest proofs begin or end, and return whether there was any.

    These notes also reach a credential whose policy does not let it read the proofs.
    """
    existing = absences.read(vault, certificates)
    changed = False
    for agent_id, proof in proofs.items():
        absence = existing.get(agent_id)
        if absence is None and proof.failed:
            absences.add(vault, agent_id, absences.FAILED)
            changed = True
        elif absence is not None and absence.is_cancelled_by(proof):
            envelope = agent_proofs.read_envelope(vault, proof, certificates[agent_id])
            absences.add_proof(vault, agent_id, envelope)
            changed = True
    return changed
