# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The proof: an agent's statement that they can still decrypt their shares (docs/formats.md).

Invariant: a proof is signed with the agent's signing key, on a machine that has just decrypted the sample that it
reports. It is the agent's own claim, and gives access to nothing. Reports rely on it, and so does the destruction of
the old shares of this agent's predecessor.
"""

from __future__ import annotations

from dataclasses import dataclass

from .codec import Digest, Statement, Time


@dataclass(frozen=True)
class Proof(Statement):
    """An agent's signed result of decrypting a sample of their shares.

    Attributes:
        shares: The number of shares that the archive records list for the agent.
        opened, failed: The numbers of sampled shares that could and could not be decrypted.
    """

    FORMAT = "proof"
    PAYLOAD_TYPE = "application/vnd.keyops.proof.v1+json"

    agent_id: Digest
    created: Time
    shares: int
    opened: int
    failed: int
