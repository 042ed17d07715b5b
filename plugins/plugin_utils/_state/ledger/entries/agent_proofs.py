# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Store the recovery agents' proofs that their keys decrypt their shares. agent_standing.py evaluates them."""

from __future__ import annotations

from collections.abc import Mapping

from .....module_utils._base.formats import paths
from .....module_utils._pki.statements.proof_statement import Proof
from ...vault import numbered
from ...vault.contract import Vault


def read(vault: Vault, signing_certificates: Mapping[str, bytes]) -> dict[str, Proof]:
    """Return, by agent ID, each recovery agent's latest signed report on whether they can decrypt their shares."""
    try:
        stored = numbered.read(vault, paths.proof, signing_certificates)
    except vault.tolerated_refusal:  # an archiver's outdated policy must not stop renewals; no proof counts then
        return {}

    proofs: dict[str, Proof] = {}
    for agent_id, envelopes in stored.items():
        distinct = dict.fromkeys(envelopes)  # a second copy of a proof is not a new proof
        for proof in Proof.iter_verified(distinct, signing_certificates[agent_id], agent_id=agent_id):
            previous = proofs.get(agent_id)
            # Neither a wrong clock nor an old proof that is merged late may hide a failure.
            if proof.failed or previous is None or proof.created >= previous.created:
                proofs[agent_id] = proof
    return proofs


def read_envelope(vault: Vault, proof: Proof, signing_certificate: bytes) -> bytes:
    """Return the stored, signed bytes of a recovery agent's parsed proof that they can decrypt their secret shares."""
    envelopes = numbered.read(vault, paths.proof, [proof.agent_id])[proof.agent_id]
    return next(envelope for envelope in envelopes if proof in Proof.iter_verified([envelope], signing_certificate))


def add(vault: Vault, agent_id: str, envelope: bytes) -> None:
    """Store a recovery agent's signed result of a test of their shares."""
    numbered.add(vault, paths.proof, {agent_id: lambda _number: envelope})
