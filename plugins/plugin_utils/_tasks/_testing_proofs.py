# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The controller side of _testing_proofs.

A real agent proves by decrypting a share. The role testing ends before any key is archived, so its agents have no
share yet. Their proofs state that, and rest on their private keys having been loaded here.
"""

from __future__ import annotations

from ...module_utils._base.formats import times
from ...module_utils._lifecycle.key_access.key_files import read_private_key
from ...module_utils._pki.keys import identity
from ...module_utils._pki.statements.proof_statement import Proof
from ...module_utils._protocol._testing_proofs import Options
from ...module_utils._protocol.common import TaskResult
from .._ansible.controller_task import ControllerTask
from .._state.ledger.entries import agent_proofs


def run(task: ControllerTask[Options]) -> TaskResult:
    """Store a signed proof for each of the agents."""
    created = times.format_time(times.now())
    for agent in task.params["agents"]:
        agent_id = identity.key_id_of_private_key(read_private_key(f"{agent}-encryption.key", None, "agents"))
        signing_key = read_private_key(f"{agent}-signing.key", None, "agents")
        proof = Proof(agent_id, created, shares=0, opened=0, failed=0)
        if not task.check_mode:
            agent_proofs.add(task.vault, agent_id, proof.sign(signing_key))
    return {"changed": True}
