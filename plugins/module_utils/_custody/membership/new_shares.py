# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Create and verify new shares of an existing secret, when a recovery group gets other agents or another threshold.

The sealed key and its key-encryption key do not change. The recipient, an agent of the old group, creates the shares.
The prover, an agent of the new group, verifies them, so that the recipient need not be trusted:

1. m of the new shares have the digests that all new agents have seen, and every other share in that list can be
   computed from them. So no agent has an inconsistent share.
2. They combine to the secret of the old shares: that secret and m - 1 old shares yield one more old share, which has
   the digest that the record has published since the key was archived.

Neither agent needs the sealed key for this, and nothing here decrypts one.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Mapping
from dataclasses import replace

from ..._base.errors import QuorumNotReached, RecoveryError, ShareMismatch
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._pki.statements.successors import NewGroup
from ..release import release
from ..release.revisions import check_share
from ..sealing import share_text, shares_combine, shares_split
from ..sealing.sealed_keys import Share


def reshare(old_shares: Mapping[str, Share], own: Share, new_group: NewGroup, keys: release.AgentKeys) -> list[Share]:
    """Combine old Shamir shares, and split their secret into a share for each agent of a new recovery group, in order.

    Args:
        old_shares: The verified shares of at least a quorum of the old agents.
        own: This agent's old share.

    Raises:
        AgentUnknown: The key is from a token, and an agent has no wrapping certificate.
        WrappedKeyNotProven: The key is from a token, and the session key that wraps it is not usable.
        MissingLibrary: Cryptodome is not installed.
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

    # Imported lazily, because only keys from tokens need it.
    from ..sealing import wrapped_key_open

    session_key = wrapped_key_open.decrypt_session_key(own, keys.wrapping_key)
    rewrapped = []
    for share, agent in zip(shares, new_group.agents):
        rewrapped.append(
            wrapped_key_open.rewrap_for_agent(share, session_key, agent.agent_id, agent.wrapping_certificate)
        )
    return rewrapped


def build_recorded_group(
    old_group: RecordedGroup, new_group: NewGroup, share_digests: tuple[str, ...]
) -> RecordedGroup:
    """Return a new recovery group as an archive record would list it, but without the digests of the encrypted shares.

    Args:
        share_digests: The digest of each new agent's plaintext secret share, in the agents' order.

    Raises:
        ShareMismatch: The number of share digests differs from the number of agents.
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


def verify_resharing(
    revision: Record, old_group: RecordedGroup, new_group: RecordedGroup, shares: Iterable[Share]
) -> None:
    """Verify that a recovery group's new Shamir shares are consistent, and combine to the same secret as the old ones.

    Args:
        new_group: The result of ``build_recorded_group``.
        shares: The shares of a quorum of new agents, and of one fewer than a quorum of old agents. Others are ignored.

    Raises:
        QuorumNotReached: There are too few shares.
        ShareMismatch: The new shares are inconsistent, or belong to another secret than the old ones.
    """
    old_needed = old_group.threshold - 1
    new_values: dict[int, tuple[str, ...]] = {}
    old_values: dict[int, tuple[str, ...]] = {}
    for share in shares:  # each one costs an operation with the agent's private key
        if len(new_values) >= new_group.threshold and len(old_values) >= old_needed:
            break
        new_values.update(_index_valid_share(revision, new_group, share))
        old_values.update(_index_valid_share(revision, old_group, share))

    if len(new_values) < new_group.threshold:
        raise QuorumNotReached(
            f"{len(new_values)} of {new_group.threshold} new agents have released their new shares of key "
            f"{revision.key_id[:16]}...: the others must take over first"
        )
    if len(old_values) < old_needed:
        raise QuorumNotReached(f"the recipient has forwarded too few old shares of key {revision.key_id[:16]}...")

    # 1.
    _require_consistent_shares(
        new_group, new_values, "the new shares are inconsistent: the recipient created invalid shares"
    )

    # 2. The secret is the value of the polynomial at index 0, so it can serve as one more old share.
    secret = shares_combine.combine(new_group.threshold, list(new_values.values()))
    old_values = _take_first(old_values, old_needed)
    if old_group.threshold == 1:
        old_values[0] = (secret.hex(),)
    else:
        old_values[0] = tuple(f"0-{block.hex()}" for block in _split_into_blocks(secret))
    problem = "the new shares belong to a different secret than the old ones and could not recover the key"
    _require_consistent_shares(old_group, old_values, problem, max_checks=1)


def _split_into_blocks(secret: bytes) -> tuple[bytes, bytes]:
    """Return the two 16-byte blocks of a secret, each of which is shared with its own polynomial."""
    return secret[: shares_split.BLOCK_SIZE], secret[shares_split.BLOCK_SIZE :]


def _take_first(values: Mapping[int, tuple[str, ...]], count: int) -> dict[int, tuple[str, ...]]:
    """Return the first ``count`` entries of a mapping from share index to share values."""
    return dict(list(values.items())[:count])


def _index_valid_share(revision: Record, group: RecordedGroup, share: Share) -> dict[int, tuple[str, ...]]:
    """Return ``{share index: values}`` if a Shamir share matches this recovery group's digests, or else ``{}``."""
    for share_index, agent in enumerate(group.agents, start=1):
        if agent.agent_id == share.agent_id and share.share_digests == group.share_digests:
            with contextlib.suppress(RecoveryError):  # an invalid share does not count
                check_share(share, revision, group, agent)
                return {share_index: share.values}
    return {}


def _require_consistent_shares(
    group: RecordedGroup, values_by_index: Mapping[int, tuple[str, ...]], problem: str, max_checks: int = 255
) -> None:
    """Raise ShareMismatch unless a recovery group's Shamir shares all lie on the same polynomial.

    The other shares are interpolated from the first ``group.threshold`` values, and must have the listed digests.

    Args:
        problem: The error message.
        max_checks: The maximum number of other shares to compute.
    """
    chosen = _take_first(values_by_index, group.threshold)
    values = list(chosen.values())
    other_indexes = [index for index in range(1, len(group.agents) + 1) if index not in chosen]
    for share_index in other_indexes[:max_checks]:
        computed = shares_combine.compute_share(group.threshold, values, share_index)
        if share_text.hash_values(computed) != group.agents[share_index - 1].share_digest:
            raise ShareMismatch(problem)
