# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shares that agents have released to one of them, the recipient, who puts them together.

Shamir's scheme has no check of its own: m shares always give *a* value. So each is compared with the record first.
"""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    QuorumNotReached,
    RecoveryError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import Record, RecordedGroup
from ansible_collections.keyops.lifecycle.plugins.module_utils._membership import handed_shares, successions
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import (
    HandedShare,
    Handover,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup, Successor

#: By place the shares there: ID of who released it, the signed statement, the sealed share.
Released = Mapping[tuple[str, int, str], Sequence[tuple[str, bytes, HandedShare]]]


def read(relayed: Mapping[str, Sequence[str]], left_id: str, successor: Successor | NewGroup, own_id: str) -> Released:
    """What was released to this agent for this purpose.

    Args:
        relayed: by the ID of who released them, the statements in base64.
        left_id: of the agent, or of the group, whose place the successor takes.
    """
    released: dict[tuple[str, int, str], list[tuple[str, bytes, HandedShare]]] = {}
    for agent_id, texts in relayed.items():
        for text in texts:
            envelope = canonical.decode(text)
            with contextlib.suppress(FormatError):  # whatever that is, it releases nothing
                handover = Handover.read_unverified(envelope)
                if (handover.agent_id, handover.successor, handover.recipient_id) == (left_id, successor, own_id):
                    for share in handover.shares:
                        released.setdefault(share.place, []).append((agent_id, envelope, share))
    return released


def gather(
    revision: Record, group: RecordedGroup, own: Share, released: Released, keys: release.AgentKeys
) -> dict[str, Share]:
    """By agent ID the shares of m or more agents, this one among them.

    Raises:
        QuorumNotReached: fewer than m agents have released theirs.
    """
    shares = {own.agent_id: own}
    members = {agent.agent_id: agent for agent in group.agents}
    for agent_id, envelope, handed in released.get((revision.key_id, revision.number, group.name), ()):
        signer = members.get(agent_id)
        if signer is None or successions.read_word(envelope, signer.signing_certificate) is None:
            continue
        with contextlib.suppress(RecoveryError, FormatError):  # a bad share does not count
            share = handed_shares.open_handed(handed, keys, members[keys.agent_id].encryption_certificate)
            check_share(share, revision, group, signer)
            shares[agent_id] = share
    if len(shares) < group.threshold:
        raise QuorumNotReached(
            f"{len(shares)} of {group.threshold} agents have released their shares of key {revision.key_id[:16]}..."
        )
    return shares
