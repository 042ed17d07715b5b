# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Encrypt a private key on its host, so that a quorum of any one of its recovery groups can decrypt it.

1. Only nonsigning keys get here: usage/eligibility.py has evaluated the evidence. The key itself is checked again, and
   is refused if its usage is not a nonsigning one, if it is bound to another usage, or if its type cannot have it.
2. Every group gets its own random key-encryption key (KEK), with a random identifier.
3. The key, with its usage inside, is encrypted to all KEKs. The digest of the result identifies the sealed key.
4. Every KEK is split into shares. Each share text names the sealed key, and is encrypted to its agent.

The plaintext and the KEKs never leave this process's memory.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import replace
from typing import TYPE_CHECKING, TypedDict

from ..._base.algorithms import NONSIGNING, get_usages
from ..._base.errors import FormatError, OptionError, SigningUsageRefused, UsageAlgorithmRefused, UsageConflictRefused
from ..._base.formats import canonical, names
from ..._base.model import PrivateKey
from ..._pki.keys import pkcs8
from ..._protocol import key_archive as protocol
from . import cms_parts, cms_seal, share_text, shares_split
from .sealed_keys import RecoveryAgent, RecoveryGroup, SealedGroup, SealedKey, SealedShare, Share

if TYPE_CHECKING:  # hosts whose keys are in files load no token code
    from .wrapped_key import TokenKey, WrappedKey


class _KeyMembers(TypedDict):
    """The members that all shares of a sealed key have in common."""

    key_id: str
    key_owner: str
    usage: str
    sealed_key: str


class _GroupMembers(_KeyMembers):
    """The members that all shares of one group have in common."""

    group: str
    threshold: int
    agents: int
    kek_id: str
    share_digests: tuple[str, ...]


def seal(private_key: PrivateKey, usage: str, key_owner: str, groups: tuple[RecoveryGroup, ...]) -> SealedKey:
    """Encrypt a private key for archiving, and return it with an encrypted share for every recovery agent.

    Args:
        private_key: A fully validated key that is eligible for archiving.
        usage: ``key_transport`` or ``key_agreement``.

    Raises:
        ArchiveRefusal: The key must never be archived.
        OptionError: The key owner's name is invalid, or there is no group.
        MissingLibrary: A threshold is 2 or more, and Cryptodome is missing.
    """
    # 1. A key from elsewhere gets its usage attribute here, so that the recovered key is bound to its usage.
    _check_options(key_owner, groups)
    info = _parse_nonsigning_key(private_key, usage)
    content = private_key.pkcs8
    if info.usage is None:
        content = pkcs8.encode(pkcs8.bind_usage(info, usage))
    return _seal_content(content, private_key.facts.key_id, usage, key_owner, groups)


def seal_token_key(key: TokenKey, usage: str, key_owner: str, groups: tuple[RecoveryGroup, ...]) -> SealedKey:
    """Encrypt a private key that a token has wrapped, and return it with a secret share for every recovery agent."""
    _check_options(key_owner, groups)
    _check_usage(f"key {key.facts.key_id}", key.facts.algorithm, key.facts.bound_usage, usage)
    sealed = _seal_content(key.blob, key.facts.key_id, usage, key_owner, groups, key.keys)
    return replace(sealed, wrapping=key.wrapping)


def _seal_content(
    content: bytes,
    key_id: str,
    usage: str,
    key_owner: str,
    groups: tuple[RecoveryGroup, ...],
    wrapped: Mapping[tuple[str, str], WrappedKey] | None = None,
) -> SealedKey:
    """Encrypt a key to a new key-encryption key per recovery group, and split each among the group's agents.

    For a key from a token, ``wrapped`` has its session key by group name and agent ID.
    """
    # 2. DER sorts the recipients by identifier, so ascending identifiers keep them in the order of the groups.
    kek_ids = sorted(os.urandom(cms_parts.KEK_ID_SIZE).hex() for _group in groups)
    keks = [(kek_id, os.urandom(cms_parts.KEY_SIZE)) for kek_id in kek_ids]

    # 3.
    content_type = cms_parts.DATA if wrapped is None else cms_parts.TOKEN_KEY
    message = cms_seal.seal_with_keks(content, keks, content_type)
    digest = canonical.hash_bytes(message)

    # 4.
    key_members = _KeyMembers(key_id=key_id, key_owner=key_owner, usage=usage, sealed_key=digest)
    sealed_groups = []
    for group, (kek_id, kek) in zip(groups, keks):
        sealed_groups.append(_seal_group(group, kek_id, kek, key_members, wrapped or {}))
    return SealedKey(key_id, key_owner, usage, digest, tuple(sealed_groups), message)


def _parse_nonsigning_key(private_key: PrivateKey, usage: str) -> pkcs8.PrivateKeyInfo:
    """Parse a PKCS#8 private key, and raise ArchiveRefusal unless it is an encryption key that allows this usage."""
    info = pkcs8.parse(private_key.pkcs8)
    algorithm = pkcs8.get_algorithm_name(info, private_key.facts.public_key)
    _check_usage(f"key {private_key.facts.key_id}", algorithm, info.usage, usage)
    return info


def _check_usage(label: str, algorithm: str, bound_usage: str | None, usage: str) -> None:
    """Raise ArchiveRefusal unless ``usage`` is key transport or key agreement, and suits the key's algorithm.

    It must equal ``bound_usage``, any usage in the key's own attributes. ``label`` prefixes error messages.
    """
    if usage not in NONSIGNING:
        raise SigningUsageRefused(f"{label}: the usage {usage} is never archived")
    if bound_usage not in (None, usage):
        raise UsageConflictRefused(f"{label}: it is bound to {bound_usage}, not to {usage}")
    if usage not in get_usages(algorithm):
        raise UsageAlgorithmRefused(f"{label}: a key of the type {algorithm} cannot have the usage {usage}")


def _check_options(key_owner: str, groups: tuple[RecoveryGroup, ...]) -> None:
    """Raise OptionError unless there is a recovery group and the key owner's name is valid."""
    if not groups:
        raise OptionError("recovery_groups: at least one group is required to recover the key")
    try:
        names.check_name(key_owner, "key_owner")
    except FormatError as error:
        raise OptionError(str(error)) from error


def _seal_group(
    group: RecoveryGroup,
    kek_id: str,
    kek: bytes,
    key_members: _KeyMembers,
    wrapped: Mapping[tuple[str, str], WrappedKey],
) -> SealedGroup:
    """Split a key-encryption key into secret shares, and encrypt each to its recovery agent.

    Each share also gets the archived key's metadata (``key_members``) and, for a key from a token, the AES key that
    wraps it (``wrapped``, by group name and agent ID).
    """
    values_per_agent = shares_split.split(kek, group.threshold, len(group.agents))
    common: _GroupMembers = {
        **key_members,
        "group": group.name,
        "threshold": group.threshold,
        "agents": len(group.agents),
        "kek_id": kek_id,
        "share_digests": tuple(share_text.hash_values(values) for values in values_per_agent),
    }

    shares = []
    for agent, values in zip(group.agents, values_per_agent):
        session_key = wrapped.get((group.name, agent.agent_id))
        shares.append(_seal_share(agent, values, common, session_key))
    return SealedGroup(group.name, group.threshold, kek_id, tuple(shares))


def _seal_share(
    agent: RecoveryAgent, values: tuple[str, ...], common: _GroupMembers, wrapped: WrappedKey | None
) -> SealedShare:
    """Build one secret share from its values and metadata (``common``), and encrypt it to its recovery agent.

    ``wrapped`` is the encrypted AES key that wraps a key from a token, or None.
    """
    share = Share(agent_id=agent.agent_id, values=values, wrapped=wrapped, **common)
    message = cms_seal.seal_to_certificate(share_text.dump(share), agent.encryption_certificate)
    return SealedShare(agent, share_text.hash_values(values), message)


def encode_sealed_key(key: SealedKey, answer: str) -> protocol.RelayedKey:
    """Encode an encrypted key, its secret shares and its proof of possession (``answer``) for the controller."""
    groups: list[protocol.RelayedGroup] = []
    for group in key.groups:
        shares: list[protocol.RelayedShare] = []
        for share in group.shares:
            shares.append({"share_digest": share.share_digest, "message": canonical.encode_base64(share.message)})
        groups.append({"kek_id": group.kek_id, "shares": shares})

    return {
        "key_id": key.key_id,
        "usage": key.usage,
        "digest": key.digest,
        "message": canonical.encode_base64(key.message),
        "groups": groups,
        "possession": answer,
        "wrapping": key.wrapping,
    }
