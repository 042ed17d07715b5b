# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The recovery request, which the requester signs and the agents approve (docs/formats.md, "Signed statements").

Invariant: the request's ID is the digest of its canonical form, which includes the ephemeral key. An agent who compares
the ID with the one that the owner's host shows has therefore verified the key to which shares will be encrypted: a
vault that swaps the key changes the ID.

An agent reads the reason, the host and the key locations before approving. Each is one line without control characters,
so that it cannot draw a fake prompt on the agent's screen.

``keyops-request/2`` adds the destination of each key, and the ephemeral key of the destination token.
``keyops-request/3`` adds an ephemeral ML-KEM key, for the post-quantum layer around the released shares.
"""

from __future__ import annotations

import datetime
from dataclasses import dataclass, field, replace

from ..._base.errors import FormatError, RequestExpired, RequestMismatch, SignatureInvalid
from ..._base.formats import canonical, dsse, times
from ..._base.formats.names import MAX_LOCATION_LENGTH, check_name, escape_controls
from ..._base.locations.location import TOKEN, KeyLocation
from ..keys import public_keys
from ..keys.identity import key_id_of_certificate
from .codec import Digest, Nonce, Statement, Time, check_reason, since

_HASHES = ("sha256", "sha1")
#: The ``token_key_hash`` of a request whose token imports the keys, and therefore has no ephemeral key.
NO_UNWRAPPING = "none"


@dataclass(frozen=True)
class RecoveryRequest(Statement):
    """A request to recover keys. Its ID is the SHA-256 of its canonical form (docs/formats.md).

    Attributes:
        nonce: 32 hex digits.
        key_ids: The IDs of the requested keys, sorted and unique.
        host: The host on which the keys are recovered.
        created, expires: UTC times, ``YYYY-MM-DDTHH:MM:SSZ``.
        one_time_key: The DER SubjectPublicKeyInfo of the ephemeral key that the owner's host generated.
        requester_certificate: The requester's DER certificate.
        places: For each key ID, in the same order, the destination path or PKCS#11 URI; an empty string if the
            requester gave none. If the tuple is empty, every key is recovered to a file.
        token_key: The DER SubjectPublicKeyInfo of the ephemeral RSA key in the destination token; empty if no key is
            unwrapped in a token.
        token_key_hash: The OAEP hash (``sha256`` or ``sha1``) that this token supports, or NO_UNWRAPPING.
        post_quantum_key: The DER SubjectPublicKeyInfo of the ephemeral ML-KEM key that the controller generated, or
            empty.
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

    def get_destination(self, key_id: str) -> str:
        """Return the path or PKCS#11 URI to which a key is to be recovered, or an empty string if none was given."""
        locations = dict(zip(self.key_ids, self.places))
        return locations.get(key_id, "")

    def is_for_token(self, key_id: str) -> bool:
        """Return whether a key is unwrapped inside a PKCS#11 token, rather than decrypted in the host's memory."""
        return _denotes_token(self.get_destination(key_id)) and not self.is_for_import(key_id)

    def is_for_import(self, key_id: str) -> bool:
        """Return whether a key is decrypted in the host's memory, and then imported into a token."""
        return _denotes_token(self.get_destination(key_id)) and self.token_key_hash == NO_UNWRAPPING

    def choose_version(self) -> int:
        """Return the format version: 3 with an ML-KEM key, 2 with destinations for the keys, and otherwise 1."""
        if self.post_quantum_key:
            return 3
        return 2 if self.places else 1

    def dump(self) -> bytes:
        """Serialize the recovery request as canonical JSON.

        Format version 3 needs a destination for every key, so empty ones are added if there are none.
        """
        request = self
        if self.post_quantum_key and not self.places:
            request = replace(self, places=("",) * len(self.key_ids))
        return Statement.dump(request)

    @classmethod
    def parse(cls, data: bytes) -> RecoveryRequest:
        """Parse a recovery request from canonical JSON, dropping the empty key destinations that version 3 adds."""
        request = super().parse(data)
        if request.post_quantum_key and not any(request.places):
            return replace(request, places=())
        return request

    def validate(self, version: int) -> None:
        """Raise FormatError if a recovery request's fields are invalid, or contradict each other or its version."""
        if not self.key_ids or list(self.key_ids) != sorted(set(self.key_ids)):
            raise FormatError("request: the key IDs are not sorted and unique, or there are none")
        check_displayable(self.reason, self.host)
        if times.parse(self.created) >= times.parse(self.expires):
            raise FormatError("request: it expires before it was created")

        if version > 1 and len(self.places) != len(self.key_ids):
            raise FormatError("request: there must be a key location, or an empty string, for every key ID")
        for location in self.places:
            if location:
                check_name(location, "a key location", max_length=MAX_LOCATION_LENGTH)

        uses_token = any(_denotes_token(location) for location in self.places)
        is_import = uses_token and self.token_key_hash == NO_UNWRAPPING
        is_unwrapped = uses_token and not is_import
        if is_unwrapped != bool(self.token_key):
            raise FormatError(
                "request: a token's ephemeral key is required for recovery to a token, and forbidden otherwise"
            )
        allowed_hashes = _HASHES if self.token_key else ("",)
        if self.token_key_hash not in allowed_hashes and not is_import:
            raise FormatError("request: the token's OAEP hash is unknown")

        if version == 3 and not self.post_quantum_key:
            raise FormatError("request: its version requires an ML-KEM key, but the key is empty")


def spell_destination(location: str) -> str:
    """Return a key location as a new recovery request states it."""
    return KeyLocation.parse(location).with_lower_case_scheme


def _denotes_token(destination: str) -> bool:
    """Return whether agents release a key's session key to the request's token.

    In this signed format only the lower-case scheme does. Agents who approve ``PKCS11:`` approve it as a file.
    """
    return KeyLocation.parse(destination).kind is TOKEN and destination == spell_destination(destination)


def check_displayable(reason: str, host: str) -> None:
    """Raise FormatError, naming the option, unless the reason and the host name are safe to display to an agent."""
    check_reason(reason)
    check_name(host, "host")


def describe_requester(certificate: bytes) -> dict[str, str]:
    """Return the ``subject``, escaped for display, and the ``key_id`` of the requester's DER certificate.

    Raises:
        FormatError: The certificate cannot be read.
    """
    subject = public_keys.read_subject(certificate)
    return {"subject": escape_controls(subject), "key_id": key_id_of_certificate(certificate)}


def verify(envelope: bytes, request_id: str) -> RecoveryRequest:
    """Check that a DSSE envelope holds the recovery request with this ID, signed by its requester, and return it.

    Raises:
        RequestMismatch: The request has another ID, as it does after any change.
        SignatureInvalid: The signature does not verify with the requester's certificate.
        FormatError: The envelope or the request is malformed.
    """
    payload = dsse.read_unverified_payload(envelope, RecoveryRequest.PAYLOAD_TYPE)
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


def require_current(request: RecoveryRequest, now: datetime.datetime) -> None:
    """Raise RequestExpired if the recovery request has expired, or was created more than five minutes after ``now``."""
    if now >= times.parse(request.expires):
        raise RequestExpired(f"the request expired at {request.expires}: create a new one")
    if now + datetime.timedelta(minutes=5) < times.parse(request.created):
        raise RequestExpired(
            f"the request was created at {request.created}, which is in the future: compare the clocks"
        )
