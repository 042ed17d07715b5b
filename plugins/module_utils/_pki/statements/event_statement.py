# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The format of a lifecycle event (docs/formats.md, "Event"): canonical JSON, optionally in a DSSE envelope."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, Any

from ..._base.errors import FormatError, SignatureInvalid
from ..._base.formats import canonical, dsse
from ..._base.formats.canonical import check_digest
from .codec import Codec, Digest, Statement, Time

OUTCOMES = ("success", "refused", "failed", "alarm")
ZEROS = "0" * 64


def _load_keys(items: list[Any]) -> tuple[tuple[str, str], ...]:
    """Validate the JSON member ``keys`` of a log event, and return pairs of key ID and descriptive text."""
    for item in items:
        canonical.check_fields(item, {"key_id": str, "detail": str}, "event key")

    pairs = []
    for item in items:
        if item["key_id"]:
            check_digest(item["key_id"])
        pairs.append((item["key_id"], item["detail"]))
    return tuple(pairs)


def _dump_keys(pairs: Iterable[tuple[str, str]]) -> list[dict[str, str]]:
    """Convert pairs of key ID and descriptive text to the JSON member ``keys`` of a log event."""
    return [{"key_id": key_id, "detail": detail} for key_id, detail in pairs]


_KEYS_CODEC = Codec(list, _load_keys, _dump_keys)


@dataclass(frozen=True)
class Event(Statement):
    """One entry in the event log.

    Attributes:
        previous: The digest of the preceding event.
        keys: Pairs of key ID and detail. The key ID is empty if the key was refused before it could be read.
        signed_by: The key ID that the envelope names as its signer; empty for an unsigned event. The signature is
            verified only if the event was parsed with certificates.
    """

    FORMAT = "event"
    PAYLOAD_TYPE = "application/vnd.keyops.event.v1+json"

    number: int
    previous: Digest
    time: Time
    actor: str
    host: str
    action: str
    outcome: str
    keys: Annotated[tuple[tuple[str, str], ...], _KEYS_CODEC]
    detail: str
    signed_by: str = field(default="", metadata={"stored": False})

    def validate(self, version: int) -> None:
        """Raise FormatError unless the log event has a positive number, an action and a known outcome."""
        if self.number < 1 or self.outcome not in OUTCOMES or not self.action:
            raise FormatError("event: number, action or outcome is not allowed")


def parse(content: bytes, signing_certificates: Sequence[bytes] = ()) -> Event:
    """Parse a signed or unsigned entry of the event log.

    Args:
        signing_certificates: DER certificates. If there are any, the event must be signed with one of them.

    Raises:
        SignatureInvalid: There are certificates, and the event is unsigned or verifies with none of them.
        FormatError: The content does not conform to docs/formats.md.
    """
    # Canonical JSON has sorted members, so an envelope begins with this prefix, and a bare event never does.
    if not content.startswith(b'{"payload":'):
        if signing_certificates:
            raise SignatureInvalid("it is not signed")
        return Event.parse(content)

    payload = dsse.read_unverified_payload(content, Event.PAYLOAD_TYPE)
    event = _verify(content, signing_certificates) if signing_certificates else Event.parse(payload)
    signature = canonical.loads(content)["signatures"][0]
    return replace(event, signed_by=check_digest(signature["keyid"]))


def _verify(envelope: bytes, certificates: Sequence[bytes]) -> Event:
    """Return the event in a DSSE envelope, or raise SignatureInvalid if it verifies with none of the certificates."""
    for certificate in certificates:
        with contextlib.suppress(SignatureInvalid):
            return Event.verify(envelope, certificate)
    raise SignatureInvalid("the signature verifies with none of the signing certificates")


def parse_all(contents: Iterable[bytes | None]) -> Iterator[Event]:
    """Parse entries of the event log without verifying their signatures, and yield them.

    Entries that are None, empty or malformed are skipped; the separate verification of the log reports them.
    """
    for content in contents:
        if content:
            with contextlib.suppress(FormatError):
                yield parse(content)
