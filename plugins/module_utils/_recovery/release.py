# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An agent opens its own share and encrypts it to one request.

An agent is never a decryption oracle. Anybody can encrypt to its certificate and write records, so what it decrypts
goes out only as a whole share text that authenticates, names this agent, and agrees with the record and the request
on key ID, key owner and sealed key. Anything else that was encrypted to the agent (its mail, another key's share) is
refused. What a share of a key from a token has beside, a wrapped key, goes out only when its maker knew it
(_sealing/wrapped_key_open.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    AgentUnknown,
    FileNotAllowed,
    FormatError,
    KeyopsError,
    OptionError,
    RecordMismatch,
    RecoveryError,
    RequesterApproves,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import (
    key_id_of_certificate,
    key_id_of_private_key,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._recovery.revisions import check_share
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import cms_open, cms_seal, share_text
from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing.sealed_keys import Share
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.approval_statement import ReleasedShare
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest


@dataclass(frozen=True)
class AgentKeys:
    """The agent's own keys on its own machine.

    Attributes:
        name: as the record's group calls the agent.
        agent_id, signer_id: key IDs of the two keys.
        encryption_key, signing_key: cryptography private key objects.
        wrapping_key: the same, for keys from tokens; None where the agent gives none.
        allow_file: the agent allows that a key from a token goes into a file.
        load_post_quantum_key: gives the ML-KEM key object, which only some shares need; None where the agent has none.
    """

    name: str
    agent_id: str
    signer_id: str
    encryption_key: object = field(repr=False)
    signing_key: Any = field(repr=False)
    wrapping_key: object = field(default=None, repr=False)
    allow_file: bool = False
    load_post_quantum_key: Callable[[], Any] | None = field(default=None, repr=False)


def read_agent_keys(
    name: str, encryption_key: object, signing_key: object, wrapping_key: object = None, **options: Any
) -> AgentKeys:
    """The agent's keys with their key IDs; ``options`` are the other attributes."""
    agent_id = key_id_of_private_key(encryption_key)
    signer_id = key_id_of_private_key(signing_key)
    return AgentKeys(name, agent_id, signer_id, encryption_key, signing_key, wrapping_key, **options)


def require_other_requester(request: RecoveryRequest, keys: AgentKeys) -> None:
    """Raise RequesterApproves when the requester's key is one of the agent's: nobody approves their own request."""
    if key_id_of_certificate(request.requester_certificate) in (keys.agent_id, keys.signer_id):
        raise RequesterApproves(
            f"agent {keys.name!r} signed this request with their own key and cannot approve it: another agent must"
        )


def require_same_facts(request: RecoveryRequest, record: Record) -> None:
    """Raise RecordMismatch unless the record is of a key that is asked for, and of the same owner."""
    if record.key_id not in request.key_ids:
        raise RecordMismatch(f"the request does not ask for the key {record.key_id}")
    if record.key_owner != request.key_owner:
        raise RecordMismatch(
            f"key {record.key_id[:16]}... is archived for {record.key_owner!r}, but the request names "
            f"{request.key_owner!r}"
        )


def places_of(record: Record, keys: AgentKeys) -> list[tuple[RecordedGroup, RecordedAgent]]:
    """Where the record has this agent's keys under this agent's name."""
    return [(group, agent) for group, agent in places_of_keys(record, keys) if agent.name == keys.name]


def places_of_keys(record: Record, keys: AgentKeys) -> list[tuple[RecordedGroup, RecordedAgent]]:
    """Where the record has this encryption key and this signing key, under any name and in any group."""
    memberships = []
    for group in record.groups:
        for agent in group.agents:
            if _has_same_keys(agent, keys):
                memberships.append((group, agent))
    return memberships


def _has_same_keys(agent: RecordedAgent, keys: AgentKeys) -> bool:
    """Return whether a recorded agent's ID and certificates belong to these encryption and signing keys."""
    return (
        agent.agent_id == keys.agent_id
        and key_id_of_certificate(agent.encryption_certificate) == keys.agent_id
        and key_id_of_certificate(agent.signing_certificate) == keys.signer_id
    )


def release(
    record: Record, messages: dict[str, bytes], keys: AgentKeys, request: RecoveryRequest
) -> list[ReleasedShare]:
    """The agent's shares of one revision, encrypted to the request's one-time key.

    Args:
        record: the revision.
        messages: sealed shares by their digest, as the vault has them.

    Raises:
        RecordMismatch: when record and request differ.
        AgentUnknown: when the record does not name this agent with these keys, or the vault lacks its share.
        OpenError, FormatError: when something else than a share was encrypted to the agent.
        ShareMismatch: when the share was made for something else.
    """
    require_same_facts(request, record)
    memberships = places_of(record, keys)
    if not memberships:
        raise AgentUnknown(
            f"record {record.key_id[:16]}.../{record.number} does not name an agent {keys.name!r} with these keys"
        )
    return [_release_share(record, group, agent, messages, keys, request) for group, agent in memberships]


def _release_share(
    record: Record,
    group: RecordedGroup,
    agent: RecordedAgent,
    messages: dict[str, bytes],
    keys: AgentKeys,
    request: RecoveryRequest,
) -> ReleasedShare:
    share = open_share(record, group, agent, messages, keys)
    wrapped_key = _wrap_session_key(share, keys, request) if share.wrapped else b""
    message = cms_seal.seal_to_public_key(share_text.dump(share), request.one_time_key)
    return ReleasedShare(group.name, record.sealed_key, message, wrapped_key)


def open_share(
    record: Record, group: RecordedGroup, agent: RecordedAgent, messages: dict[str, bytes], keys: AgentKeys
) -> Share:
    """The agent's own share, which agrees with the record in everything.

    Raises:
        AgentUnknown: when the vault lacks it.
        OpenError, FormatError: when something else than a share was encrypted to the agent.
        ShareMismatch: when the share was made for something else.
    """
    message = messages.get(agent.share)
    if message is None:
        raise AgentUnknown(
            f"the share of agent {agent.name!r}, which the record lists, is missing. A request file contains the "
            "shares of one agent: use the file with your name. If the share is missing from the vault, tell the "
            "vault's administrator"
        )
    if canonical.hash_bytes(message) != agent.share:
        message = remove_layer(message, agent.share, keys)

    plaintext = cms_open.open_with_key(message, keys.encryption_key, agent.encryption_certificate)
    share = share_text.parse(plaintext)
    check_share(share, record, group, agent)
    return share


def remove_layer(message: bytes, digest: str, keys: AgentKeys) -> bytes:
    """The share of this digest, without the post-quantum layer that it may have."""
    # Not at the top: many archives have no such layer.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer_open

    if not post_quantum_layer_open.is_layer(message):
        return message  # a foreign object; the caller's attempt to decrypt it reports what is wrong
    if keys.load_post_quantum_key is None:
        raise OptionError(
            f"post_quantum_key: is missing; the shares of agent {keys.name!r} have a post-quantum layer that only "
            "this key can decrypt. Give its path; if the key is lost, have the agent replaced "
            "(docs/reference/agents.md)"
        )
    return post_quantum_layer_open.remove_layer(message, keys.load_post_quantum_key(), digest)


def _wrap_session_key(share: Share, keys: AgentKeys, request: RecoveryRequest) -> bytes:
    """The session key of a key from a token, for where the request says that the key goes.

    Raises:
        FileNotAllowed: into a file, and the agent does not allow it.
        WrappedKeyNotProven: the share's maker did not know it.
    """
    # Not at the top: agents of keys from files load nothing of it.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import wrapped_key_open

    if not request.into_token(share.key_id) and not keys.allow_file:
        raise FileNotAllowed(
            f"key {share.key_id[:16]}... is from a token, where it was unreadable, but the request recovers it to a "
            "file: set allow_file: true only if your policy allows that, or ask for a request that recovers it to a "
            "token"
        )
    session_key = wrapped_key_open.open_proven(share, keys.wrapping_key)
    if request.into_token(share.key_id):
        return wrapped_key_open.encrypt_to_token(session_key, request.token_key, request.token_key_hash)
    return cms_seal.seal_to_public_key(session_key, request.one_time_key)


def add_layers(shares: Iterable[ReleasedShare], request: RecoveryRequest) -> list[ReleasedShare]:
    """The shares with a post-quantum layer around what is encrypted, if the request has an ML-KEM key.

    Raises:
        MissingLibrary: this machine's cryptography does not know ML-KEM.
    """
    if not request.post_quantum_key:
        return list(shares)
    # Not at the top: many requests have no such key.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._sealing import post_quantum_layer

    recipient = post_quantum_layer.read_recipient(request.post_quantum_key)
    layered_shares = []
    for share in shares:
        message = post_quantum_layer.add_layer(share.message, recipient)
        wrapped_key = b""
        wrapped_key_digest = ""
        if share.wrapped_key:
            wrapped_key = post_quantum_layer.add_layer(share.wrapped_key, recipient)
            wrapped_key_digest = canonical.hash_bytes(share.wrapped_key)
        layered = replace(
            share,
            message=message,
            message_digest=canonical.hash_bytes(share.message),
            wrapped_key=wrapped_key,
            wrapped_key_digest=wrapped_key_digest,
        )
        layered_shares.append(layered)
    return layered_shares


def release_all(
    records: list[Record], messages: dict[str, bytes], keys: AgentKeys, request: RecoveryRequest
) -> tuple[list[ReleasedShare], list[Record], list[KeyopsError]]:
    """The agent's shares of every revision that is sound, these revisions, and why the others are not.

    A forged revision must not stand in the way of a genuine one; it gives the forger nothing, because what is released
    are shares of this key ID and this owner only.
    """
    released: list[ReleasedShare] = []
    valid: list[Record] = []
    problems: list[KeyopsError] = []
    for record in records:
        try:
            if _is_already_released(record, valid):
                require_same_facts(request, record)
            else:
                released.extend(release(record, messages, keys, request))
            valid.append(record)
        except (RecoveryError, FormatError) as error:
            problems.append(error)
    return released, valid, problems


def _is_already_released(record: Record, released_records: list[Record]) -> bool:
    """Return whether an earlier revision has the same shares and usage, so that they need not be released again."""
    for earlier in released_records:
        if earlier.sealed_key == record.sealed_key and earlier.groups == record.groups:
            return earlier.usage == record.usage
    return False
