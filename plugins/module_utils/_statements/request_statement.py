# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The recovery request: what the requester signs and the agents agree to (docs/formats.md, "Signed statements").

Invariant: the request's ID is the digest of its canonical form, which holds the one-time key. Whoever compared the ID
with the one that the owner's host shows has therefore compared the key to which shares will be encrypted: a vault that
swaps the key changes the ID.

Reason, host and places are what an agent reads before it agrees: they are one line each, without control characters, so
that they cannot draw another question on its screen.

``keyops-request/2`` also says where each key goes, and has the one-time key of the token that keys go to.
``keyops-request/3`` has a one-time ML-KEM key as well, for the post-quantum layer around what the agents release.
"""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field, replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    RequestExpired,
    RequestMismatch,
    SignatureInvalid,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, dsse, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import check_name, show
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import (
    Digest,
    Nonce,
    Statement,
    Time,
    check_reason,
    since,
)

_HASHES = ("sha256", "sha1")


@dataclass(frozen=True)
class RecoveryRequest(Statement):
    """A request to recover keys. Its ID is the SHA-256 of its canonical form (docs/formats.md).

    Attributes:
        nonce: 32 hex digits.
        key_ids: what is asked for, sorted, unique.
        key_owner, host, reason: whose, where to, why.
        created, expires: UTC, ``YYYY-MM-DDTHH:MM:SSZ``.
        one_time_key: DER SubjectPublicKeyInfo of the key that was made for this request on the owner's host.
        requester_certificate: DER.
        places: per key ID, in the same order, the key reference that the key goes to; empty where the requester did
            not say. No places at all: every key goes into a file.
        token_key: DER SubjectPublicKeyInfo (RSA) of the key that was made for this request in the token that keys go
            to; empty when none does.
        token_key_hash: the OAEP hash (``sha256`` or ``sha1``) that this token can do.
        post_quantum_key: DER SubjectPublicKeyInfo (ML-KEM) of the key that the controller made for this request; empty
            where it made none.
    """

    FORMAT = "request"
    LATEST = 3
    PAYLOAD_TYPE = "application/vnd.keyops.request.v1+json"

    nonce: Nonce
    key_ids: tuple[Digest, ...]
    key_owner: str
    host: str
    reason: str
    created: Time
    expires: Time
    one_time_key: bytes = field(repr=False)
    requester_certificate: bytes = field(repr=False)
    places: tuple[str, ...] = since(2, ())
    token_key: bytes = since(2, b"")
    token_key_hash: str = since(2, "")
    post_quantum_key: bytes = since(3, b"")

    def place_of(self, key_id: str) -> str:
        """The key reference that this key goes to, or an empty text."""
        locations = dict(zip(self.key_ids, self.places))
        return locations.get(key_id, "")

    def into_token(self, key_id: str) -> bool:
        """Whether this key goes into a token; everything else is a file."""
        return self.place_of(key_id).startswith("pkcs11:")

    def choose_version(self) -> int:
        if self.post_quantum_key:
            return 3
        return 2 if self.places else 1

    def dump(self) -> bytes:
        request = self
        if self.post_quantum_key and not self.places:
            request = replace(self, places=("",) * len(self.key_ids))
        return Statement.dump(request)

    @classmethod
    def parse(cls, data: bytes) -> RecoveryRequest:
        request = super().parse(data)
        if request.post_quantum_key and not any(request.places):
            return replace(request, places=())
        return request

    def validate(self, version: int) -> None:
        if not self.key_ids or list(self.key_ids) != sorted(set(self.key_ids)):
            raise FormatError("request: the key IDs are not sorted and unique, or there are none")
        check_shown(self.reason, self.host)
        if times.parse(self.created) >= times.parse(self.expires):
            raise FormatError("request: it expires before it was created")

        if version > 1 and len(self.places) != len(self.key_ids):
            raise FormatError("request: there must be a key location, or an empty string, for every key ID")
        for location in self.places:
            if location:
                check_name(location, "a key location", longest=1000)

        uses_token = any(location.startswith("pkcs11:") for location in self.places)
        if uses_token != bool(self.token_key):
            raise FormatError(
                "request: a token's ephemeral key is required for recovery to a token, and forbidden otherwise"
            )
        allowed_hashes = _HASHES if self.token_key else ("",)
        if self.token_key_hash not in allowed_hashes:
            raise FormatError("request: the token's OAEP hash is unknown")

        if version == 3 and not self.post_quantum_key:
            raise FormatError("request: its version requires an ML-KEM key, but the key is empty")


def check_shown(reason: str, host: str) -> None:
    """Raise FormatError, naming the option, unless an agent can be shown both as they are."""
    check_reason(reason)
    check_name(host, "host")


def describe_requester(certificate: bytes) -> dict[str, str]:
    """``{"subject", "key_id"}`` of the requester's certificate, to be shown.

    Raises:
        FormatError: when the certificate cannot be read.
    """
    subject = public_keys.subject_of(certificate)
    return {"subject": show(subject), "key_id": key_id_of_certificate(certificate)}


def verify(envelope: bytes, request_id: str) -> RecoveryRequest:
    """The request in an envelope, when it is the one with this ID and its requester signed it.

    Raises:
        RequestMismatch: when the content has another ID, so when anything in it was changed.
        SignatureInvalid: when the requester's certificate did not sign it.
        FormatError: when it is no request.
    """
    payload = dsse.payload_of(envelope, RecoveryRequest.PAYLOAD_TYPE)
    actual_id = canonical.hash_bytes(payload)
    if actual_id != request_id:
        raise RequestMismatch(
            f"the request in the vault has the ID {actual_id}, not {request_id}: it was altered or is a different "
            "request. Ask the requester for the ID that the owner's host shows"
        )

    certificate = RecoveryRequest.parse(payload).requester_certificate
    try:
        return RecoveryRequest.verify(envelope, certificate)
    except SignatureInvalid as error:
        raise SignatureInvalid(f"the request {request_id} is not signed by its requester ({error})") from error


def require_open(request: RecoveryRequest, now: datetime.datetime) -> None:
    """Raise RequestExpired unless ``now`` lies in the request's time (five minutes of clock difference are allowed)."""
    if now >= times.parse(request.expires):
        raise RequestExpired(f"the request expired at {request.expires}: create a new one")
    if now + datetime.timedelta(minutes=5) < times.parse(request.created):
        raise RequestExpired(
            f"the request was created at {request.created}, which is in the future: compare the clocks"
        )
