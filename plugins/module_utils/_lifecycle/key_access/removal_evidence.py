# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The facts that can justify the destruction of a private key. Each value is about exactly one key ID.

Only the code that has checked a fact builds its value; tests/unit/test_removal_paths.py lists that code.
removal_reasons.py decides which of them suffice for which key.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import asdict, dataclass

from ..._protocol.removal import EvidenceMessage


@dataclass(frozen=True)
class RemovalEvidence:
    """A checked fact about the key with this ID."""

    key_id: str


@dataclass(frozen=True)
class Ban(RemovalEvidence):
    """The vault bans the key. That note is unsigned, and any scheduled job could have written it."""


@dataclass(frozen=True)
class ReportedTheft(RemovalEvidence):
    """The operator of this run has named the key, or its host, as compromised."""


@dataclass(frozen=True)
class OperatorRequest(RemovalEvidence):
    """The operator's item for the location ``item`` asks for the destruction of this very key."""

    item: str


@dataclass(frozen=True)
class AcceptedLoss(RemovalEvidence):
    """An item accepts the loss of some keys, such as its old ones, and the key at ``location`` is among them."""

    location: str


@dataclass(frozen=True)
class RecoverableArchive(RemovalEvidence):
    """Today's agents can recover an archive of the key.

    Attributes:
        sealed_key: The archive's digest. It counts only if the host's receipt names the same one.
        agents: The IDs of the available agents against whom it was assessed.
    """

    sealed_key: str
    agents: tuple[str, ...]


@dataclass(frozen=True)
class VerifiedExport(RemovalEvidence):
    """The export at ``dest`` has the key, and can be opened without any key that is lost with the delivery."""

    dest: str


@dataclass(frozen=True)
class VerifiedDuplicate(RemovalEvidence):
    """Another object on the token, with this label, has proven to be the same private key."""

    label: str


@dataclass(frozen=True)
class ProvenSuccessor(RemovalEvidence):
    """A rotation has replaced the key with another one, which is valid."""

    successor_id: str


@dataclass(frozen=True)
class RetiredHolder(RemovalEvidence):
    """The vault records this host as retired, and its retirement has found no other holder that needs this copy.

    Attributes:
        other_holders: The hosts in service that hold the key too, each of which has a separate copy.
    """

    host: str
    other_holders: tuple[str, ...]


@dataclass(frozen=True)
class UnusedSuccessor(RemovalEvidence):
    """The key is a successor that the vault has never seen in use. The host must also verify its origin."""

    location: str


@dataclass(frozen=True)
class UndeliveredKey(RemovalEvidence):
    """The key is in the working directory of a person's delivery that has given it up, and in no released file."""

    token: str


@dataclass(frozen=True)
class RehearsalKey(RemovalEvidence):
    """The key's label has the random tag that this host has noted for a rehearsal."""

    tag: str


@dataclass(frozen=True)
class EarlierNote(RemovalEvidence):
    """An interrupted run has recorded a reason to destroy the key with this random label (leftover_notes.py)."""

    label: str
    reason: str


#: What the controller checks. A host establishes everything else itself.
_RELAYED = (
    Ban,
    ReportedTheft,
    OperatorRequest,
    AcceptedLoss,
    RecoverableArchive,
    VerifiedExport,
    ProvenSuccessor,
    RetiredHolder,
    UnusedSuccessor,
    UndeliveredKey,
)


def encode(evidence: Iterable[RemovalEvidence]) -> list[EvidenceMessage]:
    """Return the form in which the controller sends evidence to a host."""
    return [EvidenceMessage(kind=type(item).__name__, fields=asdict(item)) for item in evidence]


def decode(messages: Iterable[EvidenceMessage]) -> list[RemovalEvidence]:
    """Return the evidence that the controller has sent."""
    classes = {kind.__name__: kind for kind in _RELAYED}
    evidence: list[RemovalEvidence] = []
    for message in messages:
        fields = message["fields"].copy()
        for name, value in fields.items():
            if isinstance(value, list):  # JSON has no tuples
                fields[name] = tuple(value)
        evidence.append(classes[message["kind"]](**fields))
    return evidence
