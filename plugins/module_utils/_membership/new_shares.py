# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""New shares of an old secret: a recovery group gets other agents, or another threshold.

The sealed key and its key-encryption key stay as they are. The recipient, an agent of the old group, makes the shares;
the prover, an agent of the new one, sees that they are right, and nobody has to believe the recipient:

1. m of the new shares have the digests that all new agents have seen, and together they give every other share of that
   list. So no agent has a share that does not fit.
2. What they give is the secret of the old shares: with m - 1 of those, it gives one more that has the digest which the
   record has published since the key was archived.

Neither of them needs the sealed key for that, and nothing here opens one.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    QuorumNotReached,
    RecoveryError,
    ShareMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import share_text, shares_combine, shares_split
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import NewGroup


def make(old: Mapping[str, Share], own: Share, new: NewGroup, keys: release.AgentKeys) -> list[Share]:
    """The shares of the new group's agents, in their order.

    Args:
        old: the compared shares of m or more old agents; ``own`` is this agent's.

    Raises:
        AgentUnknown: the key is from a token, and an agent has no wrapping certificate.
        WrappedKeyNotProven: its session key is not usable.
        MissingLibrary: without Cryptodome.
    """
    secret = shares_combine.combine(own.threshold, [share.values for share in old.values()])
    values = shares_split.split(secret, new.threshold, len(new.agents))
    common = replace(own, threshold=new.threshold, agents=len(new.agents))
    digests = tuple(share_text.hash_values(lines) for lines in values)
    shares = [
        replace(common, agent_id=agent.agent_id, values=lines, share_digests=digests)
        for agent, lines in zip(new.agents, values)
    ]
    if not own.wrapped:
        return shares
    # Not at the top: agents of keys from files load nothing of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

    session_key = wrapped_key_open.open_proven(own, keys.wrapping_key)
    return [
        wrapped_key_open.readdress(share, session_key, agent.agent_id, agent.wrapping_certificate)
        for share, agent in zip(shares, new.agents)
    ]


def propose_group(before: RecordedGroup, new: NewGroup, share_digests: tuple[str, ...]) -> RecordedGroup:
    """The new group as a record would name it, but for the sealed shares.

    Raises:
        ShareMismatch: there is not one digest for every agent.
    """
    if len(share_digests) != len(new.agents):
        raise ShareMismatch(
            f"group {new.name!r} has {len(new.agents)} agents, but there are {len(share_digests)} shares"
        )
    agents = tuple(
        RecordedAgent(
            *(agent.name, agent.agent_id, agent.encryption_certificate, agent.signing_certificate, digest),
            wrapping_certificate=agent.wrapping_certificate,
        )
        for agent, digest in zip(new.agents, share_digests)
    )
    return RecordedGroup(before.name, new.threshold, before.kek_id, agents)


def prove(revision: Record, before: RecordedGroup, after: RecordedGroup, shares: Iterable[Share]) -> None:
    """See that new shares are right.

    Args:
        after: as ``propose_group`` made it.
        shares: of m of the new agents, and of m - 1 of the old ones; others do not count.

    Raises:
        QuorumNotReached: there are fewer.
        ShareMismatch: the new shares do not fit each other, or are of another secret than the old ones.
    """
    new: dict[int, tuple[str, ...]] = {}
    old: dict[int, tuple[str, ...]] = {}
    for share in shares:  # each costs an operation with the agent's key
        if len(new) >= after.threshold and len(old) >= before.threshold - 1:
            break
        new.update(_list_values(revision, after, share))
        old.update(_list_values(revision, before, share))
    if len(new) < after.threshold:
        raise QuorumNotReached(
            f"{len(new)} of {after.threshold} new agents have released their new shares of key "
            f"{revision.key_id[:16]}...: the others must take over first"
        )
    if len(old) < before.threshold - 1:
        raise QuorumNotReached(f"the recipient has forwarded too few old shares of key {revision.key_id[:16]}...")
    # 1.
    _require_fit(after, new, "the new shares are inconsistent: the recipient created invalid shares")
    # 2.
    secret = shares_combine.combine(after.threshold, list(new.values()))
    old = dict(list(old.items())[: before.threshold - 1])
    old[0] = (secret.hex(),) if before.threshold == 1 else tuple(f"0-{half.hex()}" for half in _halve(secret))
    _require_fit(
        before, old, "the new shares belong to a different secret than the old ones and could not recover the key", 1
    )


def _halve(secret: bytes) -> tuple[bytes, bytes]:
    return secret[: shares_split.HALF], secret[shares_split.HALF :]


def _list_values(revision: Record, group: RecordedGroup, share: Share) -> dict[int, tuple[str, ...]]:
    """By its place the values of a share that is one of this group; nothing of any other."""
    for place, agent in enumerate(group.agents, start=1):
        if agent.agent_id == share.agent_id and share.share_digests == group.share_digests:
            with contextlib.suppress(RecoveryError):  # a bad share does not count
                check_share(share, revision, group, agent)
                return {place: share.values}
    return {}


def _require_fit(group: RecordedGroup, known: Mapping[int, tuple[str, ...]], problem: str, most: int = 255) -> None:
    """Raise ShareMismatch unless m values of a group give those of its other agents.

    Args:
        most: how many of the others are looked at.
    """
    chosen = dict(list(known.items())[: group.threshold])
    values = list(chosen.values())
    others = [place for place in range(1, len(group.agents) + 1) if place not in chosen]
    for place in others[:most]:
        worked_out = shares_combine.work_out(group.threshold, values, place)
        if share_text.hash_values(worked_out) != group.agents[place - 1].share_digest:
            raise ShareMismatch(problem)
