# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The approval: one agent's shares of one key, released to one request (docs/formats.md, "Signed statements").

Invariant: an approval is bound by its signature to request ID, key ID and agent ID. In the place of another request,
key or agent it does not count, wherever a vault puts it.

``keyops-approval/2`` releases shares of a key from a token: beside each stands the key's session key for this request,
and whether the agent allows that the key goes into a file.

``keyops-approval/3`` releases them with a post-quantum layer around each message, and the digest of what is inside.
The owner's host gets that beside the approval, and compares it: it need not know ML-KEM.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import (
    Digest,
    Head,
    Statement,
    Time,
    since,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.quorum import Poll
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.request_statement import RecoveryRequest


@dataclass(frozen=True)
class ReleasedShare:
    """One share text, encrypted to the request's one-time key.

    Attributes:
        group: name of the recovery group.
        sealed_key: SHA-256 hex of the sealed key that it helps to open.
        message: DER ContentInfo.
        wrapped_key: of a key from a token its session key: RSA-OAEP to the request's key in a token, or a DER
            ContentInfo to its one-time key for a file; empty for a key from a file.
        message_digest, wrapped_key_digest: SHA-256 hex of what is inside, where both have a post-quantum layer; empty
            where they have none.
    """

    group: str
    sealed_key: Digest
    message: bytes = field(repr=False)
    wrapped_key: bytes = since(2, b"")
    message_digest: str = since(3, "")
    wrapped_key_digest: str = since(3, "")


@dataclass(frozen=True)
class Approval(Statement):
    """Signed by the agent."""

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
        if any(share.message_digest for share in self.shares):
            return 3
        return 2 if any(share.wrapped_key for share in self.shares) else 1

    def validate(self, version: int) -> None:
        if version != 3:
            return
        for share in self.shares:
            check_digest(share.message_digest)
            if bool(share.wrapped_key_digest) != bool(share.wrapped_key):
                raise FormatError("released share: a wrapped key and its digest must both be present or both be absent")


def make_poll(request_id: str, request: RecoveryRequest, key_id: str, approvals: Mapping[str, Sequence[bytes]]) -> Poll:
    """Whether one key of a request may be recovered. The requester has no vote."""
    requester_id = key_id_of_certificate(request.requester_certificate)
    purpose = {"request_id": request_id, "key_id": key_id}
    return Poll(Approval, purpose, excluded={requester_id}, envelopes=approvals)
