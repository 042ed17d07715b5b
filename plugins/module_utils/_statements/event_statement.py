# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The form of one lifecycle event (docs/formats.md, "Event"): canonical JSON, or a DSSE envelope around it."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, SignatureInvalid
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, dsse
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Codec, Digest, Statement, Time

OUTCOMES = ("success", "refused", "failed", "alarm")
ZEROS = "0" * 64


def _load_keys(items: list[Any]) -> tuple[tuple[str, str], ...]:
    for item in items:
        canonical.check_fields(item, {"key_id": str, "detail": str}, "event key")

    pairs = []
    for item in items:
        if item["key_id"]:
            check_digest(item["key_id"])
        pairs.append((item["key_id"], item["detail"]))
    return tuple(pairs)


def _dump_keys(pairs: Iterable[tuple[str, str]]) -> list[dict[str, str]]:
    """Convert pairs of key ID and detail to the JSON member ``keys`` of an event."""
    return [{"key_id": key_id, "detail": detail} for key_id, detail in pairs]


_KEYS = Codec(list, _load_keys, _dump_keys)


@dataclass(frozen=True)
class Event(Statement):
    """One event; the members are those of the format.

    Attributes:
        keys: pairs of key ID (empty where a key was refused before it could be read) and detail.
        signed_by: key ID that the envelope names as its signer, or empty for an unsigned event. It is proven only when
            the event was parsed with certificates.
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
    keys: Annotated[tuple[tuple[str, str], ...], _KEYS]
    detail: str
    signed_by: str = field(default="", metadata={"stored": False})

    def validate(self, version: int) -> None:
        if self.number < 1 or self.outcome not in OUTCOMES or not self.action:
            raise FormatError("event: number, action or outcome is not allowed")


def parse(content: bytes, signing_certificates: Sequence[bytes] = ()) -> Event:
    """The event of an object's bytes.

    Args:
        signing_certificates: DER; when there are any, every event must be an envelope that verifies with one of them.

    Raises:
        SignatureInvalid: when it is not signed, or verifies with none of the certificates.
        FormatError: for anything that docs/formats.md does not allow.
    """
    # Members are sorted in the canonical form, so an envelope begins with this and an event never does.
    if not content.startswith(b'{"payload":'):
        if signing_certificates:
            raise SignatureInvalid("it is not signed")
        return Event.parse(content)

    payload = dsse.payload_of(content, Event.PAYLOAD_TYPE)
    event = _verify(content, signing_certificates) if signing_certificates else Event.parse(payload)
    signature = canonical.loads(content)["signatures"][0]
    return replace(event, signed_by=check_digest(signature["keyid"]))


def _verify(envelope: bytes, certificates: Sequence[bytes]) -> Event:
    for certificate in certificates:
        with contextlib.suppress(SignatureInvalid):
            return Event.verify(envelope, certificate)
    raise SignatureInvalid("the signature verifies with none of the signing certificates")


def parse_all(contents: Iterable[bytes | None]) -> Iterator[Event]:
    """The events among these objects, unverified. The verification of the log reports the others."""
    for content in contents:
        if content:
            with contextlib.suppress(FormatError):
                yield parse(content)
