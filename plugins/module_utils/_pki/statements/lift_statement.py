# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lift: one agent's approval to end all current freezes of a key (docs/formats.md).

Invariants: the signature binds a lift to a key ID, a freeze ID and an agent ID, so it does not apply to another key or
to a later freeze. It counts only for a revision whose group lists the agent with the certificate that signed it. An
attacker who adds a revision with their own agents can therefore unfreeze that revision, but no genuine one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from .codec import Digest, Head, Reason, Statement, Time
from .quorum import Poll


@dataclass(frozen=True)
class Lift(Statement):
    """An agent's signed approval to unfreeze a key."""

    FORMAT = "lift"
    PAYLOAD_TYPE = "application/vnd.keyops.lift.v1+json"

    key_id: Digest
    freeze_id: Digest
    agent_id: Digest
    reason: Reason
    created: Time
    log_head: Head


def build_poll(key_id: str, freeze_id: str, lifts: Mapping[str, Sequence[bytes]]) -> Poll:
    """Bundle the recovery agents' signed approvals to unblock a key's recovery with the conditions for them to count.

    Recovery is blocked when an archived key is proven to sign. ``freeze_id`` identifies the block, and ``lifts`` has
    the approvals by agent ID. No agent is excluded from the vote, because it has no requester.
    """
    return Poll(Lift, {"key_id": key_id, "freeze_id": freeze_id}, excluded=(), envelopes=lifts)
