# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether a key may have encrypted data. If so, it is removed only when it can be recovered.

This is the opposite of eligibility.py. There, anything that could let a key sign keeps it out of the archive. Here,
anything that could have let others encrypt to a key keeps it on its host. A declared usage is believed only where it
keeps the key. Two kinds of key carry no usage and still count as signing keys:

- a key in OpenSSH format, although a rotation keeps it if it is an RSA key (_stores/files/rotation.py);
- another program's key that is declared to authenticate, if a certificate that the task names limits it to TLS.
"""

from __future__ import annotations

from ..._base.algorithms import can_only_sign
from ..._base.model import KeyFacts
from ..keys import certificate_parts
from . import usages
from .key_evidence import CertificateFacts, Evidence

_ENCRYPTION_PURPOSES = (*usages.NONSIGNING_EXTENDED_KEY_USAGES, usages.ANY_EXTENDED_KEY_USAGE)
_UNKNOWN = "neither the key nor a TLS certificate shows that it is a signing key"


def may_have_encrypted(evidence: Evidence) -> str | None:
    """Return why data may have been encrypted to this key, or None if it is known to have only signed."""
    facts = evidence.facts
    if can_only_sign(facts.algorithm):
        return None
    if facts.bound_usage in usages.NONSIGNING:
        return f"its usage is {facts.bound_usage}"
    if evidence.declared_usage in usages.NONSIGNING:
        return f"its declared usage is {evidence.declared_usage}"
    if evidence.receipt_usage:
        return f"this host has an archive receipt for it, with the usage {evidence.receipt_usage}"
    if facts.container == "openssh":
        return None
    if not _carries_signing_usage(facts) and not _is_foreign_tls_key(evidence):
        return _UNKNOWN
    for certificate in (*evidence.named, *evidence.nearby):
        if certificate.key_id == facts.key_id and _allows_encryption(certificate):
            return f"{certificate.source}: this {certificate.kind} allows encryption"
    return None


def depends_on_certificates(facts: KeyFacts, declared_usage: str | None) -> bool:
    """Return whether a key's certificates and CSRs are needed to tell if data may have been encrypted to it.

    ``declared_usage`` is the usage that the task gives, if any.
    """
    if can_only_sign(facts.algorithm) or facts.container == "openssh":
        return False
    return facts.bound_usage not in usages.NONSIGNING and declared_usage not in usages.NONSIGNING


def _carries_signing_usage(facts: KeyFacts) -> bool:
    """Return whether a private key's own attributes limit it to signing."""
    # A token reports the usage "signature" for a key that it also allows to decrypt.
    return facts.bound_usage in usages.SIGNING and not facts.allows_everything


def _is_foreign_tls_key(evidence: Evidence) -> bool:
    """Return whether a key has no usage attributes, but the task says it authenticates and names a TLS certificate."""
    facts = evidence.facts
    carries_no_usage = facts.bound_usage is None or facts.allows_everything
    if not carries_no_usage or evidence.declared_usage != "authentication":
        return False
    for certificate in evidence.named:
        is_own = certificate.kind == certificate_parts.CERTIFICATE and certificate.key_id == facts.key_id
        if is_own and usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
            return True
    return False


def _allows_encryption(certificate: CertificateFacts) -> bool:
    """Return whether others may have encrypted stored data to this certificate.

    Without a key usage, a certificate allows everything (RFC 5280 section 4.2.1.3) that its extended key usage allows.
    """
    if usages.is_for_tls(certificate.key_usage, certificate.extended_key_usage):
        return False
    if certificate.key_usage is not None:
        return any(bit in usages.NONSIGNING_BITS for bit in certificate.key_usage)
    # A CSR without any usage asks for nothing. Only the certificate shows what the CA granted.
    if certificate.extended_key_usage is None:
        return certificate.kind == certificate_parts.CERTIFICATE
    return any(purpose in _ENCRYPTION_PURPOSES for purpose in certificate.extended_key_usage)
