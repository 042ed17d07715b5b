# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Transfer shares from a departing agent to their successor. No shares are combined, and no agent learns a key.

The sealed key, the key-encryption key and the share's values do not change; only the agent ID in the share text does.
The successor can therefore compare the values with the digest that the record has published since the key was archived,
and a recovery treats the share like any other.
"""

from __future__ import annotations

from dataclasses import replace

from ..._base.errors import FormatError, KeyopsError, RecordMismatch, RecoveryError, ShareMismatch
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._pki.keys.identity import key_id_of_certificate
from ..._pki.statements.handover_statement import HandedShare
from ..._pki.statements.successors import Successor
from ..release import release
from ..release.revisions import check_share
from ..sealing import cms_open, cms_seal, layer_requirement, share_text
from ..sealing.sealed_keys import Share


def reencrypt_for_successor(
    revision: Record,
    messages: dict[str, bytes],
    keys: release.AgentKeys,
    successor: Successor,
    kem_certificate: bytes = b"",
) -> tuple[list[HandedShare], list[KeyopsError]]:
    """Re-encrypt this recovery agent's secret shares of one archived key to the agent who replaces them.

    Args:
        revision: The revision of the key's archive record that lists the shares.
        messages: The encrypted shares from the vault, by digest.
        kem_certificate: The successor's ML-KEM certificate as DER; empty if there is none.

    Returns:
        The re-encrypted shares, and an error for each share that could not be handed over.
    """
    handed: list[HandedShare] = []
    problems: list[KeyopsError] = []
    for group, agent in release.find_memberships_by_keys(revision, keys):
        layer_requirement.check_transfer(revision, kem_certificate)
        try:
            _require_successor_not_member(revision, group, agent, successor)
            share = release.decrypt_share(revision, group, agent, messages, keys)
            readdressed = _address_to_successor(share, keys, successor)
            handed.append(
                encrypt_share(readdressed, revision.number, successor.encryption_certificate, kem_certificate)
            )
        except (RecoveryError, FormatError) as error:
            problems.append(error)
    return handed, problems


def encrypt_share(
    share: Share, revision_number: int, encryption_certificate: bytes, kem_certificate: bytes = b""
) -> HandedShare:
    """Encrypt a secret share to a recovery agent's certificate, and again to any given ML-KEM certificate."""
    message = cms_seal.seal_to_certificate(share_text.dump(share), encryption_certificate)
    handed = HandedShare(share.key_id, revision_number, share.group, message)
    if not kem_certificate:
        return handed
    # Imported lazily, because many agents have no post-quantum key.
    from ..sealing import post_quantum_layer

    layered = post_quantum_layer.add_layer(message, post_quantum_layer.read_recipient(kem_certificate))
    return replace(handed, message=layered, message_digest=handed.digest)


def _require_successor_not_member(
    revision: Record, group: RecordedGroup, departing: RecordedAgent, successor: Successor
) -> None:
    """Raise RecordMismatch if a departing agent's successor is already in the recovery group.

    The successor would otherwise hold two secret shares of one key.
    """
    successor_signer_id = key_id_of_certificate(successor.signing_certificate)
    for agent in group.agents:
        key_ids = {agent.agent_id, key_id_of_certificate(agent.signing_certificate)}
        if agent is departing:
            continue
        if agent.name == successor.name or successor.agent_id in key_ids or successor_signer_id in key_ids:
            raise RecordMismatch(
                f"record {revision.key_id[:16]}.../{revision.number}: {successor.name!r} is already an agent of the "
                f"group {group.name!r}, and no agent may hold two shares of one key: choose another successor"
            )


def _address_to_successor(share: Share, keys: release.AgentKeys, successor: Successor) -> Share:
    """Return a secret share with the agent ID of the successor who will hold it.

    If the archived key is from a token, the share also carries the session key that wraps it. That is re-encrypted to
    the successor.
    """
    if not share.wrapped:
        return replace(share, agent_id=successor.agent_id)
    # Imported lazily, because only keys from tokens need it.
    from ..sealing import wrapped_key_open

    session_key = wrapped_key_open.decrypt_session_key(share, keys.wrapping_key)
    return wrapped_key_open.rewrap_for_agent(share, session_key, successor.agent_id, successor.wrapping_certificate)


def decrypt_share(handed: HandedShare, keys: release.AgentKeys, encryption_certificate: bytes) -> Share:
    """Decrypt a secret share that another recovery agent sent to this one, without checking it against the archive.

    Raises:
        OpenError, FormatError: The message cannot be decrypted, or is not a valid share.
    """
    message = handed.message
    if handed.message_digest:
        message = release.remove_post_quantum_layer(message, handed.digest, keys)
    plaintext = cms_open.decrypt_with_key(message, keys.encryption_key, encryption_certificate)
    return share_text.parse(plaintext)


def verify_share(
    handed: HandedShare, revision: Record, departing: RecordedAgent, keys: release.AgentKeys, successor: Successor
) -> None:
    """Decrypt a secret share received from a departing recovery agent, and compare it with the key's archive record.

    Raises:
        OpenError, FormatError: The message cannot be decrypted, or is not a valid share.
        ShareMismatch: The share is not the one that the departing agent had.
        WrappedKeyNotProven, AgentUnknown: The key is from a token, and the session key that wraps it is not usable.
    """
    group = _get_group(revision, handed.group, departing)
    share = decrypt_share(handed, keys, successor.encryption_certificate)
    expected_agent = replace(departing, name=successor.name, agent_id=successor.agent_id)
    check_share(share, revision, group, expected_agent)
    if share.wrapped:
        # Imported lazily, because only keys from tokens need it.
        from ..sealing import wrapped_key_open

        wrapped_key_open.decrypt_session_key(share, keys.wrapping_key)


def _get_group(revision: Record, name: str, agent: RecordedAgent) -> RecordedGroup:
    """Return the archive record's recovery group that has this name and this agent, or raise ShareMismatch."""
    for group in revision.groups:
        if group.name == name and agent in group.agents:
            return group
    raise ShareMismatch(f"record {revision.key_id[:16]}.../{revision.number} has no such agent in that group")
