# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Taking shares over: the word of the agent who has got them (docs/formats.md).

Invariants: a takeover is signed by an agent who has opened every share that it names, and compared it with the record.
A share of a new group has other digests than the record; the takeover then says which the agent has seen. Whoever
proves the new shares signs only for those that it has proven.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Digest, Statement, Time, since


@dataclass(frozen=True)
class TakenShare:
    """A share that an agent has taken over.

    Attributes:
        key_id, record, group: whose share it is.
        share: the digest of the sealed share.
        share_digest: of a share of a new group, the digest of its values.
        share_digests: the same of all its agents' shares in their order, as one digest.
    """

    key_id: Digest
    record: int
    group: str
    share: Digest
    share_digest: Digest = since(2, "")
    share_digests: Digest = since(2, "")

    @property
    def place(self) -> tuple[str, int, str]:
        """What it is a share of."""
        return self.key_id, self.record, self.group


@dataclass(frozen=True)
class Takeover(Statement):
    """Signed by the new agent. Version 2 is of a new group, whose ID stands for the predecessor's."""

    FORMAT = "takeover"
    LATEST = 2
    PAYLOAD_TYPE = "application/vnd.keyops.takeover.v1+json"

    agent_id: Digest
    predecessor_id: Digest
    created: Time
    shares: tuple[TakenShare, ...]

    def choose_version(self) -> int:
        return 2 if self.shares[0].share_digests else 1


def sign_takeover(agent_id: str, predecessor_id: str, shares: Sequence[TakenShare], signing_key: Any) -> bytes:
    """The envelope of a takeover that happens now."""
    created = times.write_time(times.now())
    return Takeover(agent_id, predecessor_id, created, tuple(shares)).sign(signing_key)


def list_verified_shares(
    envelopes: Iterable[bytes], certificate: bytes, agent_id: str, predecessor_id: str
) -> Iterator[TakenShare]:
    """The shares that this agent has signed for."""
    for takeover in Takeover.list_verified(envelopes, certificate, agent_id=agent_id, predecessor_id=predecessor_id):
        yield from takeover.shares
