# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Combine a quorum's shares, and decrypt a sealed key with them. The checks are numbered at each step:

1. The sealed key matches its digest, and every share names that digest.
2. The shares agree on the key, group, threshold, key-encryption key (KEK) identifier and list of share digests.
3. Every share's values match the digest at their share index in that list. The error names a share that does not.
4. There are m shares from different agents, with different share indexes.
5. The sealed key decrypts, and AES-GCM confirms that the content is unchanged.

_custody/release/revisions.py checks beforehand that the shares are those which the *archive record* lists. The caller,
which knows the requested key ID, checks afterwards that the result is the right key (WrongKeyRecovered).
"""

from __future__ import annotations

import hmac

from ..._base.errors import DigestMismatch, QuorumNotReached, ShareMismatch
from ..._base.formats import canonical
from . import cms_open, cms_parts, share_text, shares_combine
from .sealed_keys import Share

#: The attributes on which all shares of a quorum must agree.
_COMMON_FIELDS = (
    "key_id",
    "key_owner",
    "usage",
    "group",
    "threshold",
    "agents",
    "sealed_key",
    "kek_id",
    "share_digests",
    "wrapping",
)


def combine_and_decrypt(message: bytes, sealed_key: str, shares: list[Share]) -> bytes:
    """Combine Shamir shares into a key-encryption key, and decrypt the archived key with it.

    Args:
        message: The encrypted private key, a DER CMS message.
        sealed_key: The SHA-256 of the message in hex, from the archive record.
        shares: Shares of one recovery group. Two from the same agent count once. All are checked, even surplus ones.

    Returns:
        A DER PrivateKeyInfo or, for a key from a token, the private key as the token wrapped it.

    Raises:
        DigestMismatch: The message does not match its digest.
        ShareMismatch: A share belongs to something else, or was altered. The message names the agent.
        QuorumNotReached: Fewer different agents have given shares than the threshold requires.
        OpenError: The combined shares do not decrypt the message.
    """
    # 1.
    if canonical.hash_bytes(message) != sealed_key:
        raise DigestMismatch(f"the sealed key does not match its digest {sealed_key}")
    for share in shares:
        _check_share(share, shares[0], sealed_key)

    # 4. An agent counts once, however many approvals they wrote. So does a share index, whichever agents present it.
    values_by_agent = {share.agent_id: share.values for share in shares}
    threshold = shares[0].threshold if shares else 1
    if len(values_by_agent) < threshold:
        raise QuorumNotReached(
            f"shares of {threshold} different agents are needed, but there are {len(values_by_agent)}"
        )
    kek = shares_combine.combine(threshold, list(values_by_agent.values()))

    # 5.
    content_type = cms_parts.TOKEN_KEY if shares[0].wrapped else cms_parts.DATA
    return cms_open.decrypt_with_kek(message, shares[0].kek_id, kek, content_type)


def _check_share(share: Share, first: Share, sealed_key: str) -> None:
    """Raise ShareMismatch unless a secret share matches its digest and agrees with the ``first`` share.

    It must also belong to the encrypted key with the digest ``sealed_key``.
    """
    if share.sealed_key != sealed_key:
        raise ShareMismatch(f"the share of agent {share.agent_id} belongs to another sealed key: {share.sealed_key}")

    # 2.
    differing = [name for name in _COMMON_FIELDS if getattr(share, name) != getattr(first, name)]
    if differing:
        raise ShareMismatch(
            f"the shares of agents {share.agent_id} and {first.agent_id} do not agree on {', '.join(differing)}"
        )

    # 3. For m = 1 there are no share indexes: all values are the KEK, and all digests are equal.
    share_index = 1
    if share.threshold != 1:
        share_index = int(share.values[0].split("-")[0])
    if not hmac.compare_digest(share_text.hash_values(share.values), share.share_digests[share_index - 1]):
        raise ShareMismatch(f"the share of agent {share.agent_id} is invalid: it does not match its published digest")
