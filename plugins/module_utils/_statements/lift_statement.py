# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The lift: one agent's word that all freezes of a key, as they stand, shall not hold any more (docs/formats.md).

Invariants: a lift is bound by its signature to key ID, freeze ID and agent ID, so that it says nothing of another key
or of a freeze that came later. It counts for a revision of the record whose group names the agent and the certificate
that signed it, and for no other: whoever can add a revision with agents of its own lifts that revision and no genuine
one.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass

from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import (
    Digest,
    Head,
    Reason,
    Statement,
    Time,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll


@dataclass(frozen=True)
class Lift(Statement):
    """Signed by the agent."""

    FORMAT = "lift"
    PAYLOAD_TYPE = "application/vnd.keyops.lift.v1+json"

    key_id: Digest
    freeze_id: Digest
    agent_id: Digest
    reason: Reason
    created: Time
    log_head: Head


def make_poll(key_id: str, freeze_id: str, lifts: Mapping[str, Sequence[bytes]]) -> Poll:
    """Whether a key is unfrozen. There is no requester, so nobody is excluded."""
    return Poll(Lift, {"key_id": key_id, "freeze_id": freeze_id}, excluded=(), envelopes=lifts)
