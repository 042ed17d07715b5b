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


def make(old_shares: Mapping[str, Share], own: Share, new_group: NewGroup, keys: release.AgentKeys) -> list[Share]:
    """The shares of the new group's agents, in their order.

    Args:
        old: the compared shares of m or more old agents; ``own`` is this agent's.

    Raises:
        AgentUnknown: the key is from a token, and an agent has no wrapping certificate.
        WrappedKeyNotProven: its session key is not usable.
        MissingLibrary: without Cryptodome.
    """
    secret = shares_combine.combine(own.threshold, [share.values for share in old_shares.values()])
    values_by_agent = shares_split.split(secret, new_group.threshold, len(new_group.agents))
    template = replace(own, threshold=new_group.threshold, agents=len(new_group.agents))
    digests = tuple(share_text.hash_values(values) for values in values_by_agent)

    shares = []
    for agent, values in zip(new_group.agents, values_by_agent):
        shares.append(replace(template, agent_id=agent.agent_id, values=values, share_digests=digests))
    if not own.wrapped:
        return shares

    # Not at the top: agents of keys from files load nothing of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

    session_key = wrapped_key_open.open_proven(own, keys.wrapping_key)
    rewrapped = []
    for share, agent in zip(shares, new_group.agents):
        rewrapped.append(wrapped_key_open.readdress(share, session_key, agent.agent_id, agent.wrapping_certificate))
    return rewrapped


def propose_group(old_group: RecordedGroup, new_group: NewGroup, share_digests: tuple[str, ...]) -> RecordedGroup:
    """The new group as a record would name it, but for the sealed shares.

    Raises:
        ShareMismatch: there is not one digest for every agent.
    """
    if len(share_digests) != len(new_group.agents):
        raise ShareMismatch(
            f"group {new_group.name!r} has {len(new_group.agents)} agents, but there are {len(share_digests)} shares"
        )
    agents = []
    for agent, digest in zip(new_group.agents, share_digests):
        recorded = RecordedAgent(
            name=agent.name,
            agent_id=agent.agent_id,
            encryption_certificate=agent.encryption_certificate,
            signing_certificate=agent.signing_certificate,
            share_digest=digest,
            wrapping_certificate=agent.wrapping_certificate,
        )
        agents.append(recorded)
    return RecordedGroup(old_group.name, new_group.threshold, old_group.kek_id, tuple(agents))


def prove(revision: Record, old_group: RecordedGroup, new_group: RecordedGroup, shares: Iterable[Share]) -> None:
    """See that new shares are right.

    Args:
        after: as ``propose_group`` made it.
        shares: of m of the new agents, and of m - 1 of the old ones; others do not count.

    Raises:
        QuorumNotReached: there are fewer.
        ShareMismatch: the new shares do not fit each other, or are of another secret than the old ones.
    """
    old_needed = old_group.threshold - 1
    new_values: dict[int, tuple[str, ...]] = {}
    old_values: dict[int, tuple[str, ...]] = {}
    for share in shares:  # each one costs an operation with the agent's private key
        if len(new_values) >= new_group.threshold and len(old_values) >= old_needed:
            break
        new_values.update(_list_values(revision, new_group, share))
        old_values.update(_list_values(revision, old_group, share))

    if len(new_values) < new_group.threshold:
        raise QuorumNotReached(
            f"{len(new_values)} of {new_group.threshold} new agents have released their new shares of key "
            f"{revision.key_id[:16]}...: the others must take over first"
        )
    if len(old_values) < old_needed:
        raise QuorumNotReached(f"the recipient has forwarded too few old shares of key {revision.key_id[:16]}...")

    # 1.
    _require_fit(new_group, new_values, "the new shares are inconsistent: the recipient created invalid shares")

    # 2. The secret is the value of the polynomial at index 0, so it can serve as one more old share.
    secret = shares_combine.combine(new_group.threshold, list(new_values.values()))
    old_values = _take_first(old_values, old_needed)
    if old_group.threshold == 1:
        old_values[0] = (secret.hex(),)
    else:
        old_values[0] = tuple(f"0-{block.hex()}" for block in _halve(secret))
    problem = "the new shares belong to a different secret than the old ones and could not recover the key"
    _require_fit(old_group, old_values, problem, max_checks=1)


def _halve(secret: bytes) -> tuple[bytes, bytes]:
    return secret[: shares_split.HALF], secret[shares_split.HALF :]


def _take_first(values: Mapping[int, tuple[str, ...]], count: int) -> dict[int, tuple[str, ...]]:
    """Return the first ``count`` entries of a mapping from share index to share values."""
    return dict(list(values.items())[:count])


def _list_values(revision: Record, group: RecordedGroup, share: Share) -> dict[int, tuple[str, ...]]:
    """By its place the values of a share that is one of this group; nothing of any other."""
    for share_index, agent in enumerate(group.agents, start=1):
        if agent.agent_id == share.agent_id and share.share_digests == group.share_digests:
            with contextlib.suppress(RecoveryError):  # an invalid share does not count
                check_share(share, revision, group, agent)
                return {share_index: share.values}
    return {}


def _require_fit(
    group: RecordedGroup, values_by_index: Mapping[int, tuple[str, ...]], problem: str, max_checks: int = 255
) -> None:
    """Raise ShareMismatch unless m values of a group give those of its other agents.

    Args:
        most: how many of the others are looked at.
    """
    chosen = _take_first(values_by_index, group.threshold)
    values = list(chosen.values())
    other_indexes = [index for index in range(1, len(group.agents) + 1) if index not in chosen]
    for share_index in other_indexes[:max_checks]:
        computed = shares_combine.work_out(group.threshold, values, share_index)
        if share_text.hash_values(computed) != group.agents[share_index - 1].share_digest:
            raise ShareMismatch(problem)
