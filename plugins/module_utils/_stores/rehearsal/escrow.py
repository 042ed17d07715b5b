# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""A recovery group and a vault for test keys, which exist only in memory.

The group has one agent, whose keys are generated here and are never stored. No real key is sealed to it, and it cannot
open anything in a real vault.
"""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import record_missing_library
from ..._base.formats import canonical, record, times
from ..._base.formats.record import Record, RecordedAgent, RecordedGroup
from ..._base.model import KeyFacts
from ..._custody.release import release
from ..._custody.release.pending_requests import PendingRecovery
from ..._custody.sealing.groups import parse_groups
from ..._pki.statements.approval_statement import Approval
from ..._pki.statements.codec import Head
from ..._pki.statements.request_statement import RecoveryRequest
from ..._protocol import approvals, key_archive
from ..._protocol.common import AgentOption, GroupOption

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes
    from cryptography.hazmat.primitives.asymmetric import ec, rsa
    from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat, PublicFormat
except ImportError as error:
    record_missing_library(error)

#: The name of the agent, the group, the key owner and the host.
NAME = "rehearsal"
_LIFETIME = datetime.timedelta(days=1)
#: The ID of the request and the head of the event log, which nothing here looks up.
_PLACEHOLDER_DIGEST = "0" * 64


@dataclass(frozen=True)
class Archive:
    """What a vault would store about a test key: its record, the base64 sealed key, and the agent's sealed share."""

    record: Record
    sealed_key: str = field(repr=False)
    share: bytes = field(repr=False)


class Escrow:
    """The other parties of archiving and recovery: the vault, the requester and the agent."""

    def __init__(self) -> None:
        """Generate the agent's keys."""
        keys = (_generate_ec_key(), _generate_ec_key(), rsa.generate_private_key(65537, 2048))
        self._keys = release.build_agent_keys(NAME, *keys)
        certificates = [_issue_certificate(key) for key in keys]
        encryption, signing, wrapping = (item.public_bytes(Encoding.PEM).decode() for item in certificates)
        agent = AgentOption(
            name=NAME,
            encryption_certificate=encryption,
            signing_certificate=signing,
            wrapping_certificate=wrapping,
            post_quantum_certificate=None,
        )
        group = GroupOption(
            name=NAME, threshold=1, agents=[agent], lost=None, successors=None, recipient=None, prover=None
        )
        self.group_options = [group]
        self.groups = parse_groups(self.group_options, minimum_threshold=1, now=None)
        self._agent = self.groups[0].agents[0]
        self.expires = times.format_time(times.now() + _LIFETIME)

    def build_archive(self, location: str, facts: KeyFacts, sealed: key_archive.RelayedKey) -> Archive:
        """Return the archive of a key that a store has sealed to ``groups``."""
        (group,) = sealed["groups"]
        (share,) = group["shares"]
        message = canonical.decode_base64(share["message"])
        agent = RecordedAgent(
            name=NAME,
            agent_id=self._agent.agent_id,
            encryption_certificate=self._agent.encryption_certificate,
            signing_certificate=self._agent.signing_certificate,
            share_digest=share["share_digest"],
            share=canonical.hash_bytes(message),
            wrapping_certificate=self._agent.wrapping_certificate,
        )
        revision = Record(
            key_id=facts.key_id,
            number=1,
            key_owner=NAME,
            usage=sealed["usage"],
            algorithm=facts.algorithm,
            public_key=facts.public_key,
            host=NAME,
            place=location,
            created=times.format_time(times.now()),
            sealed_key=sealed["digest"],
            groups=(RecordedGroup(NAME, 1, group["kek_id"], (agent,)),),
            wrapping=sealed["wrapping"],
        )
        return Archive(revision, sealed["message"], message)

    def request(self, archive: Archive, nonce: str, token_key: bytes, token_key_hash: str) -> PendingRecovery:
        """Return a request to recover a key to its former location, with the token's ephemeral key."""
        ephemeral_key = _generate_ec_key()
        request = RecoveryRequest(
            nonce=nonce,
            key_ids=(archive.record.key_id,),
            key_owner=NAME,
            host=NAME,
            reason=NAME,
            created=times.format_time(times.now()),
            expires=self.expires,
            one_time_key=ephemeral_key.public_key().public_bytes(Encoding.DER, PublicFormat.SubjectPublicKeyInfo),
            requester_certificate=_issue_certificate(_generate_ec_key()).public_bytes(Encoding.DER),
            places=(archive.record.place,),
            token_key=token_key,
            token_key_hash=token_key_hash,
        )
        encoded_key = ephemeral_key.private_bytes(Encoding.DER, PrivateFormat.PKCS8, NoEncryption())
        return PendingRecovery(_PLACEHOLDER_DIGEST, request, b"", encoded_key)

    def approve(self, archive: Archive, pending: PendingRecovery) -> approvals.KeysRequest:
        """Have the agent approve a request, and return what the controller would then send to the host."""
        revision = archive.record
        messages = {canonical.hash_bytes(archive.share): archive.share}
        approval = Approval(
            request_id=pending.request_id,
            key_id=revision.key_id,
            agent_id=self._agent.agent_id,
            created=times.format_time(times.now()),
            log_head=Head(1, _PLACEHOLDER_DIGEST),
            shares=tuple(release.release_revision(revision, messages, self._keys, pending.request)),
        )
        envelope = approval.sign(self._keys.signing_key)
        relayed = approvals.RelayedKey(
            records=[canonical.encode_base64(record.dump(revision))],
            shares={},
            approvals={self._agent.agent_id: [canonical.encode_base64(envelope)]},
            frozen=None,
            sealed={revision.sealed_key: archive.sealed_key},
        )
        return {"keys": {revision.key_id: relayed}}


def _generate_ec_key() -> ec.EllipticCurvePrivateKey:
    return ec.generate_private_key(ec.SECP256R1())


def _issue_certificate(key: Any) -> x509.Certificate:
    """Return a self-signed certificate."""
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, NAME)])
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
    builder = builder.not_valid_before(times.now() - _LIFETIME).not_valid_after(times.now() + _LIFETIME)
    return builder.sign(key, hashes.SHA256())
