# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The dataclasses of sealing: agents, groups, shares and sealed keys.

Only a ``Share`` holds a secret, which its repr does not show. Digests are SHA-256 in hex.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Any


@dataclass(frozen=True)
class RecoveryAgent:
    """A trusted person who holds shares. The certificates are DER.

    Attributes:
        agent_id: The key ID of the encryption certificate.
        signer_id: The key ID of the signing certificate.
        encryption_certificate: Shares are encrypted to this certificate.
        signing_certificate: Approvals are verified with this certificate.
        wrapping_certificate: Tokens wrap their session keys to this RSA certificate. Empty if the agent has none.
    """

    name: str
    agent_id: str
    signer_id: str
    encryption_certificate: bytes = field(repr=False)
    signing_certificate: bytes = field(repr=False)
    wrapping_certificate: bytes = field(default=b"", repr=False)


@dataclass(frozen=True)
class RecoveryGroup:
    """A group of n recovery agents, any m (``threshold``) of whom can recover a key."""

    name: str
    threshold: int
    agents: tuple[RecoveryAgent, ...]


@dataclass(frozen=True)
class Share:
    """One agent's share of a key-encryption key (KEK), with the fields of the share text (docs/formats.md).

    Attributes:
        group, threshold, agents: The group's name, m and n.
        sealed_key: The digest of the sealed key.
        kek_id: The 16-byte identifier of the group's KEK in the sealed key, in hex.
        share_digests: The digest of every agent's share values, in the order of the group's agents.
        values: The secret: ``"<x>-<32 hex>"`` for the KEK's first and last 16 bytes, or one ``"<64 hex>"`` for m = 1.
        wrapped: For a key from a token, the session key for this agent (``wrapped_key.WrappedKey``); otherwise None.
    """

    key_id: str
    key_owner: str
    usage: str
    group: str
    threshold: int
    agents: int
    agent_id: str
    sealed_key: str
    kek_id: str
    share_digests: tuple[str, ...]
    values: tuple[str, ...] = field(repr=False)
    wrapped: Any = None

    @property
    def wrapping(self) -> str:
        """The AES mechanism with which a token wrapped the archived private key; empty for a key from a file."""
        return self.wrapped.wrapping if self.wrapped else ""


@dataclass(frozen=True)
class SealedShare:
    """A share, encrypted to one agent.

    Attributes:
        share_digest: The digest of the share's values. It is public, and identifies a bad share.
        message: The DER CMS message. The vault stores it under its digest.
    """

    agent: RecoveryAgent
    share_digest: str
    message: bytes = field(repr=False)


@dataclass(frozen=True)
class SealedGroup:
    """The encrypted shares of one recovery group for one sealed key."""

    name: str
    threshold: int
    kek_id: str
    shares: tuple[SealedShare, ...]


@dataclass(frozen=True)
class SealedKey:
    """A private key that only a quorum of one of its groups can decrypt.

    Attributes:
        message: The DER CMS message (AuthEnvelopedData, AES-256-GCM).
        digest: The digest of ``message``, which identifies the sealed key everywhere.
        groups: The recovery groups, in the order of the recipients.
        wrapping: The mechanism with which the token wrapped the key (wrapped_key.py); empty for a key from a file.
    """

    key_id: str
    key_owner: str
    usage: str
    digest: str
    groups: tuple[SealedGroup, ...]
    message: bytes = field(repr=False)
    wrapping: str = ""
