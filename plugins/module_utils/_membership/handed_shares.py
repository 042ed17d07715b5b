# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Shares that go from a leaving agent to its successor. Nothing is combined, and nobody learns a key.

The sealed key, the key-encryption key and the share's values stay as they are: only the agent in the share text is
another one. So the successor can compare the values with the digest that the record has published since the key was
archived, and recovery, by this release or an earlier one, finds a share like any other.
"""

from __future__ import annotations

from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    KeyopsError,
    RecordMismatch,
    RecoveryError,
    ShareMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery import release
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import cms_open, cms_seal, share_text
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.handover_statement import HandedShare
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.successors import Successor


def seal_all(
    revision: Record,
    messages: dict[str, bytes],
    keys: release.AgentKeys,
    successor: Successor,
    kem_certificate: bytes = b"",
) -> tuple[list[HandedShare], list[KeyopsError]]:
    """The agent's shares of one revision, for its successor; and why others could not be handed over.

    Args:
        messages: sealed shares by their digest, as the vault has them.
        layer_for: DER of the successor's ML-KEM certificate; empty where there is none.
    """
    handed: list[HandedShare] = []
    problems: list[KeyopsError] = []
    for group, agent in release.places_of_keys(revision, keys):
        try:
            _check_free(revision, group, agent, successor)
            share = release.open_share(revision, group, agent, messages, keys)
            readdressed = _readdress(share, keys, successor)
            handed.append(seal(readdressed, revision.number, successor.encryption_certificate, kem_certificate))
        except (RecoveryError, FormatError) as error:
            problems.append(error)
    return handed, problems


def seal(
    share: Share, revision_number: int, encryption_certificate: bytes, kem_certificate: bytes = b""
) -> HandedShare:
    """A share of this revision for whoever has the certificate, with a post-quantum layer if there is one for that."""
    message = cms_seal.seal_to_certificate(share_text.dump(share), encryption_certificate)
    handed = HandedShare(share.key_id, revision_number, share.group, message)
    if not kem_certificate:
        return handed
    # Not at the top: many agents have no such key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    layered = post_quantum_layer.add_layer(message, post_quantum_layer.read_recipient(kem_certificate))
    return replace(handed, message=layered, message_digest=handed.digest)


def _check_free(revision: Record, group: RecordedGroup, departing: RecordedAgent, successor: Successor) -> None:
    """Raise RecordMismatch for a successor who is an agent of the group already: one person would have two shares."""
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


def _readdress(share: Share, keys: release.AgentKeys, successor: Successor) -> Share:
    if not share.wrapped:
        return replace(share, agent_id=successor.agent_id)
    # Not at the top: agents of keys from files load nothing of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

    session_key = wrapped_key_open.open_proven(share, keys.wrapping_key)
    return wrapped_key_open.readdress(share, session_key, successor.agent_id, successor.wrapping_certificate)


def open_handed(handed: HandedShare, keys: release.AgentKeys, encryption_certificate: bytes) -> Share:
    """The share in a message to this agent, compared with nothing.

    Raises:
        OpenError, FormatError: it does not open, or is no share.
    """
    message = handed.message
    if handed.message_digest:
        message = release.remove_layer(message, handed.digest, keys)
    plaintext = cms_open.open_with_key(message, keys.encryption_key, encryption_certificate)
    return share_text.parse(plaintext)


def check_handed(
    handed: HandedShare, revision: Record, departing: RecordedAgent, keys: release.AgentKeys, successor: Successor
) -> None:
    """Open a share as the successor, and compare it with the record.

    Raises:
        OpenError, FormatError: it does not open, or is no share.
        ShareMismatch: it is not the share that the leaving agent had.
        WrappedKeyNotProven, AgentUnknown: of a key from a token, its session key is not usable.
    """
    group = _get_group(revision, handed.group, departing)
    share = open_handed(handed, keys, successor.encryption_certificate)
    expected_agent = replace(departing, name=successor.name, agent_id=successor.agent_id)
    check_share(share, revision, group, expected_agent)
    if share.wrapped:
        # Imported lazily, because only keys from tokens need it.
        from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

        wrapped_key_open.open_proven(share, keys.wrapping_key)


def _get_group(revision: Record, name: str, agent: RecordedAgent) -> RecordedGroup:
    """Return the revision's recovery group that has this name and this agent, or raise ShareMismatch."""
    for group in revision.groups:
        if group.name == name and agent in group.agents:
            return group
    raise ShareMismatch(f"record {revision.key_id[:16]}.../{revision.number} has no such agent in that group")
