# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Give the hosts that share a decryption key the same certificate (ADR 0032).

A message names its recipient's certificate, so a host with the same key and another certificate may not decrypt it.

- The vault has a series of chosen certificates for each key and content. A host takes the last one, or creates the next
  number with its own. Of two hosts that try at once, one succeeds, and the other takes that one's.
- A stored certificate is an unverified claim. It is taken only in place of one that the host's issuer has just
  returned, and only if the same CA key has signed it, with the same content. The chain is never taken from the vault.
"""

from __future__ import annotations

import datetime
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from ....module_utils._base.errors import Refusal, record_missing_library
from ....module_utils._base.formats import canonical, times
from ....module_utils._base.messages import Message
from ....module_utils._pki.keys import certificate_parts, certificate_signature, pem
from ....module_utils._pki.keys.certificate_signature import Verification
from ....module_utils._pki.usage import usages
from ..._certificates import due_dates, issued, known_revocations
from ..._certificates.certificate_plans import CertificatePlan
from ..._certificates.issued import IssuedCertificate
from ..._certificates.issuer_kinds import registry
from ..._state.ledger import holders, standing
from ..._state.ledger.certificate_chains import Leaf
from ..._state.ledger.entries import chosen_certificates
from ..._state.ledger.entries.chosen_certificates import Claim
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.contract import Vault

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)

#: A CA may vary these between equal orders: the CRL's partition, and the signed certificate timestamps.
_VARYING_EXTENSIONS = ("2.5.29.31", "1.3.6.1.4.1.11129.2.4.2")


@dataclass(frozen=True)
class Context:
    """The parts of the task that the choice depends on. ``hosts`` are those of the inventory."""

    vault: Vault
    host: str
    hosts: Collection[str]
    policy: object
    playbook_dir: str


def choose(context: Context, plans: Sequence[CertificatePlan]) -> list[CertificatePlan]:
    """Return the plans, with another host's certificate in place of each new one that it is equivalent to."""
    chosen = list(plans)
    pending: dict[str, tuple[int, IssuedCertificate]] = {}
    for index, plan in enumerate(plans):
        if plan.new_certificate and plan.csr and plan.csr.usage in usages.NONSIGNING:
            pending[_hash_content(plan.new_certificate)] = (index, plan.new_certificate)

    ends = chosen_certificates.find_ends(context.vault, pending)
    while pending:
        key_ids = {name: own.facts.key_id for name, (_index, own) in pending.items()}
        claims = chosen_certificates.read_claims(context.vault, key_ids, ends)
        proposals = {}
        for name, (index, own) in pending.items():
            chosen[index] = _prefer_claimed(context, plans[index], own, claims.get(name, ()))
            if chosen[index].new_certificate is own:
                proposals[name] = own.facts.der
        ends = chosen_certificates.propose(context.vault, context.host, proposals, ends)
        pending = {name: pending[name] for name in ends}
    return chosen


def _hash_content(certificate: IssuedCertificate) -> str:
    """Return a digest that is the same for all certificates that one CA issues for one order."""
    leaf = certificate.chain[0]
    values = certificate_parts.read(certificate.facts.der, tolerant=True).extensions or {}
    content = {oid: value.hex() for oid, value in values.items() if oid not in _VARYING_EXTENSIONS}
    content["key_id"] = certificate.facts.key_id
    content["issuer"] = leaf.issuer.public_bytes().hex()
    content["subject"] = leaf.subject.public_bytes().hex()
    return canonical.hash_bytes(canonical.dumps(content))


def _prefer_claimed(
    context: Context, plan: CertificatePlan, own: IssuedCertificate, claims: Sequence[Claim]
) -> CertificatePlan:
    """Return the plan with the first claimed certificate that can replace ``own``, if there is one."""
    for claim in claims:
        other = _read_equivalent(claim, plan, own, context.policy)
        if other is None or not _is_fresh(other, plan):
            continue
        if not _is_shared(context, claim, own.facts.key_id) or _is_revoked(context, plan, other):
            continue

        ca_certificate = _find_ca_certificate(plan, own)
        if ca_certificate is None:
            path = plan.item["certificate"]
            cause = (
                f"{path}: another host has this key with another certificate, which cannot be verified, because the "
                "issuer's reply lacks the CA's certificate"
            )
            return plan.add_advice(Message("unverified-shared-certificate", cause, place=path, key_id=own.facts.key_id))
        if certificate_signature.verify_issuer(other.chain[0], ca_certificate) is Verification.VALID:
            return replace(plan, new_certificate=other)
    return plan


def _read_equivalent(
    claim: Claim, plan: CertificatePlan, own: IssuedCertificate, policy: object
) -> IssuedCertificate | None:
    """Return a claimed certificate with the chain of ``own``, if it has the same content and passes the validation."""
    if plan.csr is None or claim.der == own.facts.der:
        return None
    try:
        leaf = issued.read(pem.write("CERTIFICATE", claim.der).decode())
        other = replace(leaf, parts=(leaf.facts, *own.parts[1:]))
        issued.validate(other, issued.Requirements(plan.csr.content, plan.csr.usage, policy), plan.item["certificate"])
    except Refusal:  # the host keeps its own
        return None
    return other if _hash_content(other) == _hash_content(own) else None


def _is_fresh(other: IssuedCertificate, plan: CertificatePlan) -> bool:
    """Return whether installing a certificate would end the need for a new one."""
    current = plan.current_certificate
    if current and current.facts.der == other.facts.der:
        return False
    if not plan.item["renew"]:
        return not other.is_due(datetime.timedelta(days=plan.item["renew_days"]) or due_dates.DEFAULT_AHEAD)

    has_same_issuer = current and current.description["issuer"] == other.description["issuer"]
    if current and has_same_issuer and other.validity < current.validity:
        return False
    return not other.is_due(datetime.timedelta.max)  # whatever the lead time of the caller is


def _is_shared(context: Context, claim: Claim, key_id: str) -> bool:
    """Return whether another host may have the key. A key's only host gets a new certificate whenever it asks."""
    if claim.host != context.host and not standing.read_host(context.vault, claim.host).is_out_of_service:
        return True
    sharers = holders.find_sharers(KeyEvidence(context.vault, [key_id]), context.host, context.hosts)
    return key_id in sharers and bool(sharers[key_id].using or sharers[key_id].unknown)


def _is_revoked(context: Context, plan: CertificatePlan, other: IssuedCertificate) -> bool:
    path = plan.item["certificate"]
    ca_records = {}
    if plan.issuer:
        status = registry.load(plan.issuer).inspect(context.playbook_dir, times.now())
        if status.records:
            ca_records[path] = status.records
    return bool(known_revocations.find({path: Leaf.of(other.parts)}, ca_records, context.vault))


def _find_ca_certificate(plan: CertificatePlan, own: IssuedCertificate) -> x509.Certificate | None:
    """Return the certificate of the CA that has signed ``own``, if the issuer's reply has it."""
    issued_by = plan.reply.issued_by if plan.reply else plan.item["issued_by"]
    if issued_by:
        return issued.read(issued_by).chain[0]
    return own.chain[1] if len(own.chain) > 1 else None
