# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decisions: a quorum's consent to destroy archived keys or old shares, or to release a hold (docs/formats.md).

Invariants: a decision has one purpose, it lists its target keys in pages that it names by digest, and its ID is its own
digest. An agent who approves the ID therefore approves exactly these targets, for this purpose. An approval names the
ID, the purpose and the agent, and counts for no other.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field

from ..._base.errors import FormatError, RequestExpired, RequestMismatch
from ..._base.formats import canonical, dsse, times
from ..._base.remedies import offer
from ..keys.identity import key_id_of_certificate
from .codec import Digest, Document, Label, Nonce, Reason, Statement, Time, check_reason
from .quorum import Poll

#: Destroys all shares of an archive whose group has lost its quorum, after the key was archived again.
RETIRE_REVISION = "retire_revision"
PURPOSES = ("destroy", "lift_hold", "protect", "retire", RETIRE_REVISION)
#: The purposes that destroy only shares that are no longer needed, and no key.
SHARE_PURPOSES = ("protect", "retire")
#: The limits for one page of targets, which keep it small enough for any vault.
_MAX_KEYS_PER_PAGE = 1000
_MAX_DIGESTS_PER_PAGE = 5000


@dataclass(frozen=True)
class Target:
    """A key that a decision is about, in its state when the decision was created.

    Attributes:
        sealed_keys: The sorted digests of the objects that the decision covers, so a key that was archived again is a
            different target. For ``destroy`` and ``lift_hold``, these are the sealed keys. For ``protect``, the shares
            that also existed with the post-quantum layer, and replaced agents' shares without it. For ``retire``, all
            replaced shares and those of their successors. For ``retire_revision``, the old sealed keys, and the shares
            of the revision that replaces them.
        holds: The number of the key's hold objects. The decision does not release a hold that was added later.
    """

    key_id: Digest
    key_owner: Label
    sealed_keys: tuple[Digest, ...]
    holds: int


@dataclass(frozen=True)
class _Page(Document):
    FORMAT = "targets"

    targets: tuple[Target, ...]


@dataclass(frozen=True)
class Decision(Statement):
    """A proposal for the agents to approve, signed by the requester.

    Attributes:
        keys: The number of target keys.
        pages: The digests of the pages that list the targets.
    """

    FORMAT = "decision"
    PAYLOAD_TYPE = "application/vnd.keyops.decision.v1+json"

    purpose: str
    nonce: Nonce
    keys: int
    pages: tuple[Digest, ...]
    reason: Reason
    created: Time
    expires: Time
    requester_certificate: bytes = field(repr=False)

    def validate(self, version: int) -> None:
        """Raise FormatError if a decision of the agents has an unknown purpose, or expires before its creation."""
        if self.purpose not in PURPOSES:
            raise FormatError("decision: its purpose is unknown")
        if times.parse(self.created) >= times.parse(self.expires):
            raise FormatError("decision: it expires before it was created")


@dataclass(frozen=True)
class DecisionApproval(Statement):
    """An agent's signed consent to a decision."""

    FORMAT = "decision-approval"
    PAYLOAD_TYPE = "application/vnd.keyops.decision-approval.v1+json"

    decision_id: str
    purpose: str
    agent_id: str
    created: str


def build_poll(decision_id: str, decision: Decision, approvals: Mapping[str, Sequence[bytes]]) -> Poll:
    """Bundle the recovery agents' signed approvals of a decision with the conditions under which they count.

    A decision is, for example, to destroy archived keys. ``approvals`` has the DSSE envelopes by agent ID. An approval
    must name this decision, and must not be from its requester. Nothing is verified yet.
    """
    purpose = {"decision_id": decision_id, "purpose": decision.purpose}
    requester_id = key_id_of_certificate(decision.requester_certificate)
    return Poll(DecisionApproval, purpose, excluded={requester_id}, envelopes=approvals)


def dump_pages(targets: Sequence[Target]) -> list[bytes]:
    """Serialize the keys that a decision of the agents is about, sorted by key ID, as JSON pages of limited size."""
    sorted_targets = sorted(targets, key=lambda target: target.key_id)
    return [_Page(tuple(page)).dump() for page in _split_into_pages(sorted_targets)]


def _split_into_pages(targets: Iterable[Target]) -> Iterator[list[Target]]:
    """Split the keys that a decision of the agents is about into pages with limited numbers of keys and digests."""
    page: list[Target] = []
    digest_count = 0
    for target in targets:
        digest_count += len(target.sealed_keys)
        if len(page) == _MAX_KEYS_PER_PAGE or (page and digest_count > _MAX_DIGESTS_PER_PAGE):
            yield page
            page = []
            digest_count = len(target.sealed_keys)
        page.append(target)
    if page:
        yield page


def read_page(data: bytes, digest: str) -> list[Target]:
    """Check one JSON page of a decision's list of affected keys against its digest, and return the keys.

    Raises:
        RequestMismatch: The page does not match the digest.
        FormatError: The page is malformed.
    """
    if canonical.hash_bytes(data) != digest:
        raise RequestMismatch(f"the vault's page {digest} of the decision was changed")
    return list(_Page.parse(data).targets)


def build(purpose: str, targets: Sequence[Target], reason: str, expires: str, certificate: bytes) -> Decision:
    """Build an unsigned decision for the recovery agents to vote on, such as to destroy these archived keys.

    ``purpose`` names the proposed action, and ``certificate`` is the requester's DER certificate.
    """
    check_reason(reason)
    page_digests = tuple(canonical.hash_bytes(page) for page in dump_pages(targets))
    created = times.format_time(times.now())
    return Decision(
        purpose=purpose,
        nonce=os.urandom(16).hex(),
        keys=len(targets),
        pages=page_digests,
        reason=reason,
        created=created,
        expires=expires,
        requester_certificate=certificate,
    )


def verify(envelope: bytes, decision_id: str) -> Decision:
    """Verify the ID and the requester's signature of a decision that the recovery agents vote on, and return it.

    ``envelope`` is the decision's DSSE envelope, and ``decision_id`` its expected digest.

    Raises:
        RequestMismatch: The decision has another ID.
        SignatureInvalid: The signature does not verify with the requester's certificate.
        FormatError: The envelope or the decision is malformed.
    """
    payload = dsse.read_unverified_payload(envelope, Decision.PAYLOAD_TYPE)
    if canonical.hash_bytes(payload) != decision_id:
        raise RequestMismatch(
            f"the decision in the vault does not have the ID {decision_id}: ask the requester for the ID"
        )

    certificate = Decision.parse(payload).requester_certificate
    return Decision.verify(envelope, certificate)


def require_unexpired(decision: Decision) -> None:
    """Raise RequestExpired if a decision that the recovery agents vote on has expired."""
    if times.now() >= times.parse(decision.expires):
        remedy = offer("create a new one", "request_decision", purpose=decision.purpose)
        raise RequestExpired(f"the decision expired at {decision.expires}", remedy)
