# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a quorum of a key's agents decides about its archive, other than to give it back (docs/formats.md).

Invariants: a decision has one purpose and names its targets by the digests of their pages, and its ID is its own
digest. So whoever approves the ID approves exactly these targets, for this purpose. An approval names the ID, the
purpose and the agent: it counts for no other.
"""

from __future__ import annotations

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    ApprovalMismatch,
    FormatError,
    RecoveryError,
    RequestExpired,
    RequestMismatch,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, dsse, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import check_name
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import (
    Record,
    RecordedAgent,
    RecordedGroup,
    check_digest,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import public_keys
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys.identity import key_id_of_certificate

DECISION = "application/vnd.keyops.decision.v1+json"
APPROVAL = "application/vnd.keyops.decision-approval.v1+json"
PURPOSES = ("destroy", "lift_hold", "protect")
_VERSION, _PAGE_VERSION, _APPROVAL_VERSION = "keyops-decision/1", "keyops-targets/1", "keyops-decision-approval/1"
_FIELDS = {
    **{"purpose": str, "nonce": str, "keys": int, "pages": list, "reason": str, "created": str, "expires": str},
    "requester_certificate": str,
}
_TARGET = {"key_id": str, "key_owner": str, "sealed_keys": list, "holds": int}
_APPROVAL_FIELDS = {"decision_id": str, "purpose": str, "agent_id": str, "created": str}
#: Keys in one page, and digests: it fits any vault.
_KEYS, _DIGESTS = 1000, 5000


@dataclass(frozen=True)
class Target:
    """A key that the decision is about, as it was then.

    Attributes:
        sealed_keys: digests, sorted: what is destroyed. A key that was archived anew is another target. With
            ``protect``, those of its shares that were there with the post-quantum layer; and those of former agents
            without it, whose places others have taken.
        holds: how many there were. One more is not lifted by this decision.
    """

    key_id: str
    key_owner: str
    sealed_keys: tuple[str, ...]
    holds: int


@dataclass(frozen=True)
class Decision:
    """The members are those of the format."""

    purpose: str
    nonce: str
    keys: int
    pages: tuple[str, ...]
    reason: str
    created: str
    expires: str
    requester_certificate: bytes = field(repr=False)


def write_pages(targets: Sequence[Target]) -> list[bytes]:
    """The pages of these targets, sorted by key ID."""
    return [
        canonical.dumps(
            {
                "format": _PAGE_VERSION,
                "targets": [
                    {
                        **{"key_id": target.key_id, "key_owner": target.key_owner, "holds": target.holds},
                        "sealed_keys": list(target.sealed_keys),
                    }
                    for target in page
                ],
            }
        )
        for page in _split(sorted(targets, key=lambda target: target.key_id))
    ]


def _split(targets: Iterable[Target]) -> Iterator[list[Target]]:
    page: list[Target] = []
    digests = 0
    for target in targets:
        digests += len(target.sealed_keys)
        if len(page) == _KEYS or (page and digests > _DIGESTS):
            yield page
            page, digests = [], len(target.sealed_keys)
        page.append(target)
    if page:
        yield page


def read_page(data: bytes, digest: str) -> list[Target]:
    """The targets of a page with this digest.

    Raises:
        RequestMismatch: it has another one.
        FormatError: it is no page.
    """
    if canonical.hash_bytes(data) != digest:
        raise RequestMismatch(f"the vault's page {digest} of the decision was changed")
    targets = []
    for item in canonical.load_object(data, _PAGE_VERSION, {"targets": list})["targets"]:
        canonical.check_fields(item, _TARGET, "target")
        check_name(item["key_owner"], "the key owner")
        sealed = tuple(check_digest(text) for text in item["sealed_keys"])
        targets.append(Target(check_digest(item["key_id"]), item["key_owner"], sealed, item["holds"]))
    return targets


def make(purpose: str, targets: Sequence[Target], reason: str, expires: str, certificate: bytes) -> Decision:
    """A new decision."""
    check_name(reason, "reason", longest=500)
    pages = tuple(canonical.hash_bytes(page) for page in write_pages(targets))
    created = times.write_time(times.now())
    return Decision(purpose, os.urandom(16).hex(), len(targets), pages, reason, created, expires, certificate)


def sign(decision: Decision, signing_key: Any) -> tuple[str, bytes]:
    """The decision ID and the envelope, signed by the requester's cryptography key object."""
    value = {name: getattr(decision, name) for name in _FIELDS}
    value.update(
        format=_VERSION,
        pages=list(decision.pages),
        requester_certificate=canonical.encode(decision.requester_certificate),
    )
    payload = canonical.dumps(value)
    return canonical.hash_bytes(payload), dsse.sign(payload, DECISION, signing_key)


def verify(envelope: bytes, decision_id: str) -> Decision:
    """The decision with this ID, which its requester signed.

    Raises:
        RequestMismatch: it has another ID.
        SignatureInvalid: its requester did not sign it.
        FormatError: it is none.
    """
    payload = dsse.payload_of(envelope, DECISION)
    if canonical.hash_bytes(payload) != decision_id:
        raise RequestMismatch(f"the vault's decision is another one than {decision_id}: ask the requester for the ID")
    value = canonical.load_object(payload, _VERSION, _FIELDS)
    if value["purpose"] not in PURPOSES:
        raise FormatError("decision: its purpose is not known")
    check_digest(value["nonce"], 32)
    check_name(value["reason"], "reason", longest=500)
    if times.parse(value["created"]) >= times.parse(value["expires"]):
        raise FormatError("decision: it expires before it was created")
    certificate = canonical.decode(value["requester_certificate"])
    public_keys.verify(envelope, DECISION, certificate)
    members = {name: item for name, item in value.items() if name != "format"}
    pages = tuple(check_digest(page) for page in value["pages"])
    return Decision(**{**members, "pages": pages, "requester_certificate": certificate})


def require_open(decision: Decision) -> None:
    """Raise RequestExpired when the decision's time is over."""
    if times.now() >= times.parse(decision.expires):
        raise RequestExpired(f"the decision expired at {decision.expires}: make a new one")


def approve(decision_id: str, purpose: str, agent_id: str, signing_key: Any) -> bytes:
    """The envelope of an agent's approval, signed by its cryptography key object."""
    value = {
        **{"format": _APPROVAL_VERSION, "decision_id": decision_id, "purpose": purpose, "agent_id": agent_id},
        "created": times.write_time(times.now()),
    }
    return dsse.sign(canonical.dumps(value), APPROVAL, signing_key)


def verify_approval(envelope: bytes, certificate: bytes, decision_id: str, purpose: str, agent_id: str) -> None:
    """Raise unless the certificate's key approved this decision for this purpose as this agent.

    Raises:
        SignatureInvalid, ApprovalMismatch, FormatError
    """
    value = canonical.load_object(
        public_keys.verify(envelope, APPROVAL, certificate), _APPROVAL_VERSION, _APPROVAL_FIELDS
    )
    if (value["decision_id"], value["purpose"], value["agent_id"]) != (decision_id, purpose, agent_id):
        raise ApprovalMismatch("the approval was given for another decision, purpose or agent")


class Quorum:
    """Whose approvals of one decision count. Each signature is verified once, however many keys it is about.

    Args:
        approvals: per agent ID the envelopes.
    """

    def __init__(self, decision_id: str, decision: Decision, approvals: Mapping[str, Iterable[bytes]]) -> None:
        self._decision_id, self._purpose, self._approvals = decision_id, decision.purpose, approvals
        self._requester = key_id_of_certificate(decision.requester_certificate)
        self._verified: dict[tuple[str, bytes], bool] = {}

    def has_decided(self, revisions: Iterable[Record]) -> bool:
        """Whether m agents of a group have approved, for every one of these revisions, and there is one."""
        decided = [
            any(len(set(self._list_signers(group))) >= group.threshold for group in item.groups) for item in revisions
        ]
        return bool(decided) and all(decided)

    def describe_missing(self, revisions: Iterable[Record]) -> str:
        """Who has yet to approve, for the first of these revisions that is not decided; any of its groups will do."""
        for revision in revisions:
            if not self.has_decided([revision]):
                return " or ".join(self._describe_group(group) for group in revision.groups)
        return ""

    def _describe_group(self, group: RecordedGroup) -> str:
        names = [
            agent.name
            for agent in group.agents
            if not (self.has_approved(agent) or self._is_requester(agent.agent_id, agent.signing_certificate))
        ]
        return f"{group.threshold - len(set(self._list_signers(group)))} more of {group.name} ({', '.join(names)})"

    def find_approvers(self, revision: Record) -> frozenset[str]:
        """Agent IDs of those of its agents that have approved."""
        agents = [agent for group in revision.groups for agent in group.agents]
        return frozenset(agent.agent_id for agent in agents if self.has_approved(agent))

    def has_approved(self, agent: RecordedAgent) -> bool:
        """Whether this agent has, with the certificate that the record names."""
        return self._is_approved(agent.agent_id, agent.signing_certificate)

    def _list_signers(self, group: RecordedGroup) -> Iterator[str]:
        """One person, one voice: by signing key."""
        for agent in group.agents:
            if self.has_approved(agent):
                yield key_id_of_certificate(agent.signing_certificate)

    def _is_approved(self, agent_id: str, certificate: bytes) -> bool:
        if (agent_id, certificate) not in self._verified:
            self._verified[agent_id, certificate] = not self._is_requester(agent_id, certificate) and any(
                self._is_valid(envelope, agent_id, certificate) for envelope in self._approvals.get(agent_id, ())
            )
        return self._verified[agent_id, certificate]

    def _is_requester(self, agent_id: str, certificate: bytes) -> bool:
        """The requester has no vote, whatever their own machine has signed."""
        return self._requester in (agent_id, key_id_of_certificate(certificate))

    def _is_valid(self, envelope: bytes, agent_id: str, certificate: bytes) -> bool:
        try:
            verify_approval(envelope, certificate, self._decision_id, self._purpose, agent_id)
        except (RecoveryError, FormatError):
            return False
        return True
