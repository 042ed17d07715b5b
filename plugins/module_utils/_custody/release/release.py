# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decrypt a recovery agent's own shares, and encrypt them to the ephemeral key of one recovery request.

An agent is never a decryption oracle. An attacker can encrypt to the agent's certificate and write records. So a
plaintext is released only if it is a complete share that authenticates, names this agent, and agrees with the record
and the recovery request on key ID, key owner and sealed key. Anything else that was encrypted to the agent, such as
their mail or another key's share, is refused. The share of a key from a token also has a wrapped session key, which is
released only if the share's creator knew that key (_custody/sealing/wrapped_key_open.py).
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from dataclasses import dataclass, field, replace
from typing import Any

from ..._base.errors import (
    AgentUnknown,
    FileNotAllowed,
    FormatError,
    KeyopsError,
    OptionError,
    RecordMismatch,
    RecoveryError,
    RequesterApproves,
)
from ..._base.formats import canonical
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._pki.keys.identity import key_id_of_certificate, key_id_of_private_key
from ..._pki.statements.approval_statement import ReleasedShare
from ..._pki.statements.request_statement import RecoveryRequest
from ..sealing import cms_open, cms_seal, share_text
from ..sealing.sealed_keys import Share
from .revisions import check_share


@dataclass(frozen=True)
class AgentKeys:
    """A recovery agent's private keys, on the agent's own machine.

    Attributes:
        name: The agent's name in the recovery group.
        agent_id: The key ID of the encryption key.
        signer_id: The key ID of the signing key.
        encryption_key, signing_key: Private key objects of cryptography.
        wrapping_key: The private key for the session keys of keys from tokens; None if the agent gave none.
        allow_file: Whether the agent allows a key from a token to be recovered into a file.
        load_post_quantum_key: A function that returns the ML-KEM key, which only some shares need; None if the agent
            has no such key.
    """

    name: str
    agent_id: str
    signer_id: str
    encryption_key: object = field(repr=False)
    signing_key: Any = field(repr=False)
    wrapping_key: object = field(default=None, repr=False)
    allow_file: bool = False
    load_post_quantum_key: Callable[[], Any] | None = field(default=None, repr=False)


def build_agent_keys(
    name: str, encryption_key: object, signing_key: object, wrapping_key: object = None, **options: Any
) -> AgentKeys:
    """Bundle a recovery agent's private keys with their key IDs.

    ``wrapping_key`` is needed only to recover keys from tokens. ``options`` may have ``allow_file`` (whether the agent
    lets a key from a token be recovered to a file) and ``load_post_quantum_key`` (a function that returns the agent's
    ML-KEM key).
    """
    agent_id = key_id_of_private_key(encryption_key)
    signer_id = key_id_of_private_key(signing_key)
    return AgentKeys(name, agent_id, signer_id, encryption_key, signing_key, wrapping_key, **options)


def require_other_requester(request: RecoveryRequest, keys: AgentKeys) -> None:
    """Raise RequesterApproves if one of the agent's keys signed the recovery request: requesters cannot approve."""
    if key_id_of_certificate(request.requester_certificate) in (keys.agent_id, keys.signer_id):
        raise RequesterApproves(
            f"agent {keys.name!r} signed this request with their own key and cannot approve it: another agent must"
        )


def require_matching_record(request: RecoveryRequest, record: Record) -> None:
    """Raise RecordMismatch unless the archive record is of a requested key, and has the request's key owner."""
    if record.key_id not in request.key_ids:
        raise RecordMismatch(f"the request does not ask for the key {record.key_id}")
    if record.key_owner != request.key_owner:
        raise RecordMismatch(
            f"key {record.key_id[:16]}... is archived for {record.key_owner!r}, but the request names "
            f"{request.key_owner!r}"
        )


def find_memberships(record: Record, keys: AgentKeys) -> list[tuple[RecordedGroup, RecordedAgent]]:
    """Return the recovery groups in an archive record that list this agent's name and keys, with the agent's entry."""
    return [(group, agent) for group, agent in find_memberships_by_keys(record, keys) if agent.name == keys.name]


def find_memberships_by_keys(record: Record, keys: AgentKeys) -> list[tuple[RecordedGroup, RecordedAgent]]:
    """Return the recovery groups in an archive record that list this agent's keys under any name.

    Each group is paired with the agent's entry in it.
    """
    memberships = []
    for group in record.groups:
        for agent in group.agents:
            if _has_same_keys(agent, keys):
                memberships.append((group, agent))
    return memberships


def _has_same_keys(agent: RecordedAgent, keys: AgentKeys) -> bool:
    """Return whether a recovery agent in an archive record has these encryption and signing keys."""
    return (
        agent.agent_id == keys.agent_id
        and key_id_of_certificate(agent.encryption_certificate) == keys.agent_id
        and key_id_of_certificate(agent.signing_certificate) == keys.signer_id
    )


def release_revision(
    record: Record, messages: dict[str, bytes], keys: AgentKeys, request: RecoveryRequest
) -> list[ReleasedShare]:
    """Decrypt a recovery agent's secret shares of an archived key, and encrypt them for a recovery request.

    Only the shares in ``record``, one revision of the key's archive record, are used. They are encrypted to the
    request's ephemeral public key.

    Args:
        messages: The encrypted shares from the vault, by digest.

    Raises:
        RecordMismatch: The record does not match the recovery request.
        AgentUnknown: The record does not name this agent with these keys, or the vault lacks the agent's share.
        OpenError, FormatError: Something other than a share was encrypted to the agent.
        ShareMismatch: The share does not match the record.
    """
    require_matching_record(request, record)
    memberships = find_memberships(record, keys)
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
    """Decrypt an agent's secret share of an archived key, and encrypt it to the recovery request's ephemeral key.

    ``messages`` has the encrypted shares from the vault, by digest.
    """
    share = decrypt_share(record, group, agent, messages, keys)
    wrapped_key = _reencrypt_session_key(share, keys, request) if share.wrapped else b""
    message = cms_seal.seal_to_public_key(share_text.dump(share), request.one_time_key)
    return ReleasedShare(group.name, record.sealed_key, message, wrapped_key)


def decrypt_share(
    record: Record, group: RecordedGroup, agent: RecordedAgent, messages: dict[str, bytes], keys: AgentKeys
) -> Share:
    """Decrypt a recovery agent's own secret share of an archived key, and verify it against the archive record.

    Args:
        messages: The encrypted shares from the vault, by digest.

    Raises:
        AgentUnknown: The vault lacks the share.
        OpenError, FormatError: Something other than a share was encrypted to the agent.
        ShareMismatch: The share does not match the record.
    """
    message = messages.get(agent.share)
    if message is None:
        raise AgentUnknown(
            f"the share of agent {agent.name!r}, which the record lists, is missing. If it is missing from the "
            "vault, tell the vault's administrator"
        )
    if canonical.hash_bytes(message) != agent.share:
        message = remove_post_quantum_layer(message, agent.share, keys)

    plaintext = cms_open.decrypt_with_key(message, keys.encryption_key, agent.encryption_certificate)
    share = share_text.parse(plaintext)
    check_share(share, record, group, agent)
    return share


def remove_post_quantum_layer(message: bytes, digest: str, keys: AgentKeys) -> bytes:
    """Remove the outer post-quantum (ML-KEM) encryption layer from an encrypted key share, if it has one.

    Args:
        digest: The digest that the share must have inside the layer.
    """
    # Imported here, because many archives have no such layer.
    from ..sealing import post_quantum_layer_open

    if not post_quantum_layer_open.has_layer(message):
        return message  # a foreign object; the caller's attempt to decrypt it reports what is wrong
    if keys.load_post_quantum_key is None:
        raise OptionError(
            f"post_quantum_key: is missing; the shares of agent {keys.name!r} have a post-quantum layer that only "
            "this key can decrypt. Give its path; if the key is lost, have the agent replaced "
            "(docs/reference/agents.md)"
        )
    return post_quantum_layer_open.remove_layer(message, keys.load_post_quantum_key(), digest)


def _reencrypt_session_key(share: Share, keys: AgentKeys, request: RecoveryRequest) -> bytes:
    """Decrypt the AES session key under which a token wrapped an archived key, and encrypt it for a recovery.

    The session key comes from the agent's secret share. It is encrypted to the ephemeral key of the token or host to
    which the key is recovered.

    Raises:
        FileNotAllowed: The target is a file, and the agent does not allow that.
        WrappedKeyNotProven: The share does not prove that its creator knew the session key.
    """
    # Imported here, because it is not needed for keys from files.
    from ..sealing import wrapped_key_open

    if request.is_for_import(share.key_id) and not keys.allow_file:
        raise FileNotAllowed(
            f"key {share.key_id[:16]}... is from a token, where it was unreadable, but the request recovers it through "
            "the host's memory: set allow_file: true only if your policy allows that, or ask for a request that "
            "recovers it to a token that can unwrap keys"
        )
    if not request.is_for_token(share.key_id) and not keys.allow_file:
        raise FileNotAllowed(
            f"key {share.key_id[:16]}... is from a token, where it was unreadable, but the request recovers it to a "
            "file: set allow_file: true only if your policy allows that, or ask for a request that recovers it to a "
            "token"
        )
    session_key = wrapped_key_open.decrypt_session_key(share, keys.wrapping_key)
    if request.is_for_token(share.key_id):
        return wrapped_key_open.encrypt_to_token(session_key, request.token_key, request.token_key_hash)
    return cms_seal.seal_to_public_key(session_key, request.one_time_key)


def add_post_quantum_layers(shares: Iterable[ReleasedShare], request: RecoveryRequest) -> list[ReleasedShare]:
    """Encrypt an agent's key shares a second time, to the recovery request's ML-KEM key if it has one.

    Raises:
        MissingLibrary: This machine's cryptography does not support ML-KEM.
    """
    if not request.post_quantum_key:
        return list(shares)
    # Imported here, because many recovery requests have no such key.
    from ..sealing import post_quantum_layer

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
    """Encrypt a recovery agent's secret shares of one archived key to the recovery request's ephemeral key.

    ``records`` are the revisions of the key's archive record, and every valid one is used. ``messages`` has the
    encrypted shares from the vault, by digest.

    A forged revision must not block a genuine one. The forger gains nothing, because only shares of this key ID and
    this key owner are released.

    Returns:
        The released shares, the revisions that they belong to, and an error for each other revision.
    """
    released: list[ReleasedShare] = []
    valid: list[Record] = []
    problems: list[KeyopsError] = []
    for record in records:
        try:
            if _is_already_released(record, valid):
                require_matching_record(request, record)
            else:
                released.extend(release_revision(record, messages, keys, request))
            valid.append(record)
        except (RecoveryError, FormatError) as error:
            problems.append(error)
    return released, valid, problems


def _is_already_released(record: Record, released_records: list[Record]) -> bool:
    """Return whether an archive record has the same secret shares and key usage as a record that was already handled.

    ``released_records`` are the records whose shares the recovery agent has already re-encrypted for the requester of a
    key recovery. The same shares need not be encrypted again.
    """
    for earlier in released_records:
        if earlier.sealed_key == record.sealed_key and earlier.groups == record.groups:
            return earlier.usage == record.usage
    return False
