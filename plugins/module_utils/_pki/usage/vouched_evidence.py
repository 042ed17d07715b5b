# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which certificates of a key are ignored as evidence because the operator vouches for them (ADR 0026).

vouched_certificates.py has the rules for one certificate. Two more rules concern its key, and no entry overrides them:

- The key has not issued a certificate that was found with it. Otherwise it is a CA's key.
- A certificate without a key usage is not in a PEM file with a private key. Programs that sign and decrypt with one
  key, such as Bacula's client, read such a file. The exception is a key that has both its usage mark and a receipt:
  recovery writes such a file for a key that is already archived.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

from ..keys import certificate_parts, certificate_signature
from ..keys.certificate_signature import Verification
from . import vouched_certificates
from .key_evidence import CertificateFacts, Evidence
from .vouched_certificates import ENCIPHER_ONLY, VARIABLE

#: A message repeats the list's entries only up to this number.
_MAX_REPEATED_ENTRIES = 8


def add_obstacles(all_evidence: Sequence[Evidence], found: Sequence[CertificateFacts]) -> list[Evidence]:
    """Return the evidence of each key, with what the rules above need from all certificates that were ``found``."""
    in_key_files = {certificate.der: certificate for certificate in found if certificate.is_in_key_file}
    candidates = list_issued_by_others(found)
    results = []
    for evidence in all_evidence:
        if evidence.may_need_vouching:
            own = [certificate.der for certificate in evidence.own_certificates]
            bundled = tuple(in_key_files[der] for der in own if der in in_key_files)
            issued = select_issued(evidence.own_certificates, candidates)
            results.append(replace(evidence, in_key_files=bundled, issued=issued))
        else:
            results.append(evidence)
    return results


def list_issued_by_others(found: Sequence[CertificateFacts]) -> list[CertificateFacts]:
    """Return, each once, the certificates that are not shown to be signed with their own keys."""
    certificates = {facts.der: facts for facts in found if facts.kind == certificate_parts.CERTIFICATE}
    return [facts for facts in certificates.values() if _verify(facts, issuer=facts) is not Verification.VALID]


def _verify(certificate: CertificateFacts, issuer: CertificateFacts) -> Verification:
    """Check the signature of a certificate with the key that ``issuer`` certifies."""
    public_key, _der = certificate_parts.read_public_key(issuer.der)
    return certificate_signature.verify_origin(certificate.der, public_key)


def select_issued(
    own: Sequence[CertificateFacts], candidates: Sequence[CertificateFacts]
) -> tuple[CertificateFacts, ...]:
    """Return the candidates that are for other keys, and were issued with the key of the certificates ``own``."""
    issuers = [facts for facts in own if facts.kind == certificate_parts.CERTIFICATE]
    if not issuers:
        return ()
    return tuple(candidate for candidate in candidates if any(_has_issued(issuer, candidate) for issuer in issuers))


def _has_issued(issuer: CertificateFacts, certificate: CertificateFacts) -> bool:
    """Return whether a key has signed another key's certificate. If that cannot be verified, the names decide."""
    if certificate.secret_id == issuer.secret_id:
        return False
    outcome = _verify(certificate, issuer)
    if outcome in (Verification.VALID, Verification.INVALID):
        return outcome is Verification.VALID
    named_issuer = certificate_parts.read(certificate.der, tolerant=True).fields[2]
    subject = certificate_parts.read(issuer.der, tolerant=True).fields[4]
    return named_issuer.whole == subject.whole


def find_obstacle(evidence: Evidence, certificate: CertificateFacts) -> str | None:
    """Return why no entry can cover a certificate of this key, although its content would allow that; or None."""
    if not vouched_certificates.read_covering_entries(certificate):
        return None
    if evidence.issued:
        return f"the key has issued {evidence.issued[0].source}, so it signs certificates"
    is_recovered = evidence.facts.bound_usage is not None and evidence.receipt_usage is not None
    if certificate.key_usage is not None or is_recovered:
        return None
    for copy in evidence.in_key_files:
        if copy.der == certificate.der:
            return f"{copy.source} has it together with a private key, as programs that also sign with the key need it"
    return None


def is_ignored(evidence: Evidence, certificate: CertificateFacts) -> bool:
    """Return whether a certificate of this key is no evidence of its usage."""
    if not evidence.vouched or find_obstacle(evidence, certificate):
        return False
    return not evidence.vouched.isdisjoint(vouched_certificates.read_covering_entries(certificate))


def choose_entry(certificate: CertificateFacts) -> str | None:
    """Return the entry to propose for a certificate, or None if its content allows none."""
    entries = vouched_certificates.read_covering_entries(certificate)
    if ENCIPHER_ONLY in entries:  # the word also covers the application's next certificate
        return ENCIPHER_ONLY
    return entries[0] if entries else None


def explain_vouching(evidence: Evidence, certificates: Sequence[CertificateFacts]) -> str:
    """Return the sentences of a refusal that state what the operator would vouch for, and how.

    ``certificates`` are those of the key that need an entry. The sentences before must name the first of them.
    """
    missing = sorted({entry for entry in map(choose_entry, certificates) if entry})
    listed = sorted(evidence.vouched or ())
    # Single quotes, because Ansible prints a message as JSON, which escapes double quotes.
    if len(listed) > _MAX_REPEATED_ENTRIES:
        change = f"add to {VARIABLE} for all hosts: {_quote(missing)}"
    else:
        change = f"set for all hosts: {VARIABLE}: [{_quote([*listed, *missing])}]"
    subject = "this key"
    if ENCIPHER_ONLY in missing:
        subject = f"each RSA key with a self-signed certificate for only {ENCIPHER_ONLY}"
    fingerprint = vouched_certificates.read_traits(certificates[0]).fingerprint
    unmatched = ""
    if set(listed) - {ENCIPHER_ONLY} and fingerprint not in listed:
        unmatched = "None of the listed entries matches it; if you meant one for it, remove that entry. "
    return (
        f"Its SHA-256 fingerprint is {fingerprint}. {unmatched}Keep the "
        f"certificate as it is. If you can vouch that {subject} only decrypts and never signs or authenticates, "
        f"declare the key with accept_declared_usage: true, and {change}"
    )


def _quote(entries: Sequence[str]) -> str:
    return ", ".join(f"'{entry}'" for entry in entries)
