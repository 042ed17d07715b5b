# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The approval: one agent's shares of one key, released to one recovery request (docs/formats.md).

Invariant: the signature binds an approval to a request ID, a key ID and an agent ID. It does not count for another
request, key or agent, wherever the vault stores it.

``keyops-approval/2`` releases shares of a key from a token. It adds the key's session key to each share, and states
whether the agent allows recovery to a file.

``keyops-approval/3`` has a post-quantum layer around each message, and the digest of the inner message. The owner's
host receives the inner message along with the approval and checks that digest, so it need not support ML-KEM.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ..._base.errors import FormatError
from ..._base.formats.canonical import check_digest
from ..keys.identity import key_id_of_certificate
from .codec import Digest, Head, Statement, Time, since
from .quorum import Poll
from .request_statement import RecoveryRequest


@dataclass(frozen=True)
class ReleasedShare:
    """One share text, encrypted to the ephemeral key of a recovery request.

    Attributes:
        group: The name of the recovery group.
        sealed_key: The SHA-256 of the sealed key that the share belongs to, in hex.
        message: The DER CMS message.
        wrapped_key: For a key from a token, its session key: encrypted with RSA-OAEP to the request's key in a token,
            or, for recovery to a file, as a CMS message to the request's ephemeral key. Empty for a key from a file.
        message_digest, wrapped_key_digest: The SHA-256 of each inner message, in hex; empty without a post-quantum
            layer.
    """

    group: str
    sealed_key: Digest
    message: bytes = field(repr=False)
    wrapped_key: bytes = since(2, b"")
    message_digest: str = since(3, "")
    wrapped_key_digest: str = since(3, "")


@dataclass(frozen=True)
class Approval(Statement):
    """An agent's signed release of their shares of one key to one recovery request."""

    FORMAT = "approval"
    LATEST = 3
    PAYLOAD_TYPE = "application/vnd.keyops.approval.v1+json"

    request_id: Digest
    key_id: Digest
    agent_id: Digest
    created: Time
    log_head: Head
    shares: tuple[ReleasedShare, ...]
    allow_file: bool = since(2, False)

    def choose_version(self) -> int:
        """Return the format version: 3 with post-quantum encryption, 2 for a key from a token, and otherwise 1."""
        if any(share.message_digest for share in self.shares):
            return 3
        return 2 if any(share.wrapped_key for share in self.shares) else 1

    def validate(self, version: int) -> None:
        """Raise FormatError if a recovery agent's approval lacks a digest that its format version requires.

        In version 3, each secret share is a CMS message that is encrypted a second time with ML-KEM, and must come with
        the digest of the inner message. So must any wrapped key that accompanies it.
        """
        if version != 3:
            return
        for share in self.shares:
            check_digest(share.message_digest)
            if bool(share.wrapped_key_digest) != bool(share.wrapped_key):
                raise FormatError("released share: a wrapped key and its digest must both be present or both be absent")


def build_poll(
    request_id: str, request: RecoveryRequest, key_id: str, approvals: Mapping[str, Sequence[bytes]]
) -> Poll:
    """Bundle the recovery agents' signed approvals to recover one key with the conditions under which they count.

    ``approvals`` has the DSSE envelopes by agent ID. An approval must name this request and key, and must not be from
    the requester. Nothing is verified yet.
    """
    requester_id = key_id_of_certificate(request.requester_certificate)
    purpose = {"request_id": request_id, "key_id": key_id}
    return Poll(Approval, purpose, excluded={requester_id}, envelopes=approvals)
