# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the shares that the agents of a group have released to one of them, the recipient, who combines them.

Shamir's scheme has no integrity check: m shares always yield *some* value. So each share is first compared with the
archive record.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence
from typing import NamedTuple

from ..._base.errors import FormatError, QuorumNotReached, RecoveryError
from ..._base.formats import canonical
from ..._base.formats.record import Record, RecordedGroup
from ..._pki.statements.handover_statement import HandedShare, Handover
from ..._pki.statements.successors import NewGroup, Successor
from ..release import release
from ..release.revisions import check_share
from ..sealing.sealed_keys import Share
from . import handed_shares, successions


class ReleasedShare(NamedTuple):
    """An encrypted share, with the unverified statement that contains it and the ID of its claimed signer."""

    signer_id: str
    envelope: bytes
    share: HandedShare


#: The released shares, by key ID, revision number and group name.
ReleasedShares = Mapping[successions.GroupRef, Sequence[ReleasedShare]]


def read(
    relayed: Mapping[str, Sequence[str]], replaced_id: str, successor: Successor | NewGroup, own_id: str
) -> ReleasedShares:
    """Return the encrypted secret shares that other recovery agents lent to this one for a change of agents.

    Nothing is verified. The result is indexed by key ID, archive record revision and recovery group name.

    Args:
        relayed: The signed statements in base64, by the lending agent's ID.
        replaced_id: The ID of the agent whom the successor replaces, or the group ID of a new group.
    """
    released: dict[successions.GroupRef, list[ReleasedShare]] = {}
    for signer_id, texts in relayed.items():
        for text in texts:
            envelope = canonical.decode_base64(text)
            with contextlib.suppress(FormatError):  # a malformed statement releases nothing
                handover = Handover.read_unverified(envelope)
                if (handover.agent_id, handover.successor, handover.recipient_id) != (replaced_id, successor, own_id):
                    continue
                for share in handover.shares:
                    released.setdefault(share.group_ref, []).append(ReleasedShare(signer_id, envelope, share))
    return released


def decrypt_quorum(
    revision: Record, group: RecordedGroup, own: Share, released: ReleasedShares, keys: release.AgentKeys
) -> dict[str, Share]:
    """Decrypt and verify the secret shares that other agents of a recovery group lent to this agent for one key.

    Return them together with this agent's ``own`` share, by agent ID.

    Raises:
        QuorumNotReached: There are fewer valid shares than the group's threshold.
    """
    shares = {own.agent_id: own}
    members = {agent.agent_id: agent for agent in group.agents}
    group_ref = (revision.key_id, revision.number, group.name)
    for signer_id, envelope, handed in released.get(group_ref, ()):
        signer = members.get(signer_id)
        if signer is None or successions.verify_handover_header(envelope, signer.signing_certificate) is None:
            continue
        with contextlib.suppress(RecoveryError, FormatError):  # an invalid share does not count
            share = handed_shares.decrypt_share(handed, keys, members[keys.agent_id].encryption_certificate)
            check_share(share, revision, group, signer)
            shares[signer_id] = share

    if len(shares) < group.threshold:
        raise QuorumNotReached(
            f"{len(shares)} of {group.threshold} agents have released their shares of key {revision.key_id[:16]}..."
        )
    return shares
