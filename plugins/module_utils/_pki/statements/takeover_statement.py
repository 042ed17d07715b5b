# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The takeover: a new agent's confirmation that they have received shares (docs/formats.md).

Invariants: a takeover is signed by an agent who has decrypted every share that it names, and compared it with the
archive record. The shares of a new group have other digests than the record, so the takeover states the digests that
the agent observed. The agent who verifies the new shares signs only for those that passed.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Any

from ..._base.formats import times
from .codec import Digest, Statement, Time, since


@dataclass(frozen=True)
class TakenShare:
    """A share that an agent has accepted.

    Attributes:
        key_id, record, group: The key ID, revision number and group name that the share belongs to.
        share: The digest of the encrypted share.
        share_digest: For a share of a new group, the digest of its values.
        share_digests: For a share of a new group, one digest over the ``share_digest`` of all its agents, in order.
    """

    key_id: Digest
    record: int
    group: str
    share: Digest
    share_digest: Digest = since(2, "")
    share_digests: Digest = since(2, "")

    @property
    def group_ref(self) -> tuple[str, int, str]:
        """The key ID, archive record revision number and recovery group name that the key share belongs to."""
        return self.key_id, self.record, self.group


@dataclass(frozen=True)
class Takeover(Statement):
    """A new agent's signed receipt for shares. Version 2 is for a new group, whose ID is in ``predecessor_id``."""

    FORMAT = "takeover"
    LATEST = 2
    PAYLOAD_TYPE = "application/vnd.keyops.takeover.v1+json"

    agent_id: Digest
    predecessor_id: Digest
    created: Time
    shares: tuple[TakenShare, ...]

    def choose_version(self) -> int:
        """Return the format version: 2 if the received key shares are for a new recovery group, and otherwise 1."""
        return 2 if self.shares[0].share_digests else 1


def sign_takeover(agent_id: str, predecessor_id: str, shares: Sequence[TakenShare], signing_key: Any) -> bytes:
    """Sign a new recovery agent's confirmation that they have received key shares, and return the DSSE envelope.

    ``predecessor_id`` is the ID of the agent whom they replace, or of the new recovery group that they join.
    """
    created = times.format_time(times.now())
    return Takeover(agent_id, predecessor_id, created, tuple(shares)).sign(signing_key)


def iter_verified_shares(
    envelopes: Iterable[bytes], certificate: bytes, agent_id: str, predecessor_id: str
) -> Iterator[TakenShare]:
    """Yield the key shares that a new recovery agent has confirmed receiving, in validly signed DSSE envelopes.

    ``predecessor_id`` is the ID of the agent whom they replace, or of the new recovery group that they join.
    """
    for takeover in Takeover.iter_verified(envelopes, certificate, agent_id=agent_id, predecessor_id=predecessor_id):
        yield from takeover.shares
