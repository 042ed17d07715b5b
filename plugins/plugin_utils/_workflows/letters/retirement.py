# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prepare the last step of a change of agents: the decision to destroy the shares that are no longer needed."""

from __future__ import annotations

import datetime
from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass, field

from ....module_utils._base.errors import record_missing_library
from ....module_utils._base.formats import times
from ....module_utils._base.formats.record import RecordedAgent
from ....module_utils._pki.statements import decision_statement
from ....module_utils._pki.statements.decision_statement import Target
from ..._custody.retention.replaced_shares import DecisionShares
from ..._state.ledger import decisions, records
from ..._state.ledger.records import ValidRevisions
from ..._state.vault.contract import Vault

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec
except ImportError as error:
    record_missing_library(error)

#: By purpose, the reason that the decision states. The purposes are handled in this order.
REASONS = {
    "retire": "destroy the shares that a change of agents has replaced",
    "protect": "destroy the copies of shares without the post-quantum layer",
}
_VALIDITY = datetime.timedelta(days=30)


@dataclass(frozen=True)
class ShareRetirement:
    """The shares that one decision is to destroy.

    Attributes:
        successor_ids: The IDs of the agents whose shares replace the ones to be destroyed.
        decision_id: The ID of the open decision that names these shares, if there is one.
    """

    purpose: str
    targets: Sequence[Target] = field(repr=False)
    successor_ids: frozenset[str]
    decision_id: str | None


def find_shares_to_destroy(
    vault: Vault, valid: ValidRevisions, in_use: ValidRevisions, departed: Set[RecordedAgent] = frozenset()
) -> ShareRetirement | None:
    """Return the next set of secret shares that are no longer needed and can be destroyed, or None if there is none.

    Shares that a change of recovery agents has replaced come first. Then come the copies of shares that lack the
    post-quantum (ML-KEM) encryption layer.

    Args:
        valid: The valid revisions of each key's archive record.
        in_use: Those of them that no later revision supersedes.
        departed: The entries in those revisions whose agents have left, and will get no successor.
    """
    for purpose in REASONS:
        shares = DecisionShares(vault, purpose, departed)
        named_digests = {}
        for key_id, digests in shares.find(valid, in_use).items():
            if digests:
                named_digests[key_id] = set(digests)

        if shares.would_destroy_anything():
            return _build_retirement(vault, purpose, named_digests, in_use)
    return None


def _build_retirement(
    vault: Vault, purpose: str, named_digests: Mapping[str, set[str]], in_use: ValidRevisions
) -> ShareRetirement:
    """Describe a proposed destruction of old secret shares, on which the recovery agents must vote.

    The result has the affected keys, the agents who hold the replacement shares, and the ID of the decision if one is
    already stored. ``named_digests`` has the digests of the replacement shares, by key ID.
    """
    successor_ids = set()
    for key_id, digests in named_digests.items():
        for agent in records.list_agents(in_use[key_id]):
            if agent.share in digests:
                successor_ids.add(agent.agent_id)

    hold_counts = decisions.count_holds(vault, named_digests)
    targets = []
    for key_id, digests in named_digests.items():
        key_owner = in_use[key_id][-1].key_owner
        targets.append(Target(key_id, key_owner, tuple(sorted(digests)), hold_counts[key_id]))

    decision_id = _find_decision(vault, purpose, named_digests)
    return ShareRetirement(purpose, targets, frozenset(successor_ids), decision_id)


def _find_decision(vault: Vault, purpose: str, named_digests: Mapping[str, set[str]]) -> str | None:
    """Return the ID of the newest unexpired decision for the recovery agents' vote that covers these shares, or None.

    The decision must have this purpose, and list all secret share digests in ``named_digests`` (by key ID).
    """
    candidates = []
    for decision_id, decision, covered in decisions.iterate_unexpired(vault, purpose):
        if all(digests.issubset(covered.get(key_id, ())) for key_id, digests in named_digests.items()):
            candidates.append((decision.created, decision_id))
    if not candidates:
        return None
    _created, decision_id = max(candidates)
    return decision_id


def sign_decision(
    purpose: str, targets: Sequence[Target], reason: str, validity: datetime.timedelta = _VALIDITY
) -> tuple[str, bytes]:
    """Build and sign a decision for the recovery agents to vote on, and return its ID and signed bytes.

    ``purpose`` is the proposed action, such as destroying old secret shares, and ``targets`` are the affected keys. The
    signing key is generated here and used only once: the agents' approvals alone authorize the action.
    """
    key = ec.generate_private_key(ec.SECP256R1())
    now = times.now()
    name = x509.Name.from_rfc4514_string("CN=playbook agents")
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number())
    certificate = builder.not_valid_before(now).not_valid_after(now + validity).sign(key, hashes.SHA256())
    certificate_der = certificate.public_bytes(serialization.Encoding.DER)

    expires = times.format_time(now + validity)
    decision = decision_statement.build(purpose, targets, reason, expires, certificate_der)
    return decision.compute_id(), decision.sign(key)
