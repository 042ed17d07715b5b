# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a signing key has only its declared usage, where a policy allows exporting keys with that usage.

This prevents exporting a CA key by declaring it an authentication key. All evidence must allow this usage and no other:
the key itself, the task, this host's receipt, SSH, and the key usage and extended key usage of every certificate and
CSR for the key (allow-lists in usages.py). If only the task states the usage, the user must vouch for it.
"""

from __future__ import annotations

from collections.abc import Iterator

from ..._base.errors import DeclaredUsageOnlyRefused, EvidenceNotReadable, UsageConflictRefused
from ..keys.usage_attribute import USAGE_BITS
from . import usages
from .key_evidence import CertificateFacts, Evidence


def check(evidence: Evidence, usage: str, name: str) -> None:
    """Check before a signing key is exported that its attributes, certificates and other uses allow only ``usage``.

    ``name`` identifies the key in messages.

    Raises:
        UsageConflictRefused: The evidence states or allows another usage.
        EvidenceNotReadable: An unreadable file in the key's directory may be a certificate.
        DeclaredUsageOnlyRefused: Only the task states the usage.
    """
    conflict = next(_find_conflicts(evidence, usage), None)
    if conflict:
        raise UsageConflictRefused(f"{name}: it cannot be exported as a key with the usage {usage}: {conflict}")
    if evidence.not_readable:
        raise EvidenceNotReadable(
            f"{name}: the key's directory contains an unreadable file that may be a certificate that allows other "
            f"uses: {evidence.unreadable_message}"
        )
    if not (evidence.facts.bound_usage or evidence.own_certificates or evidence.accept_declared_usage):
        raise DeclaredUsageOnlyRefused(
            f"{name}: only the task states that its usage is {usage}. Give a certificate for it that allows nothing "
            "else, or vouch for it with accept_declared_usage: true"
        )


def _find_conflicts(evidence: Evidence, usage: str) -> Iterator[str]:
    """Yield a message for each source, such as the task or a certificate, that gives a key a use besides ``usage``."""
    stated = {
        "the key itself": evidence.facts.bound_usage,
        "the task": evidence.declared_usage,
        "this host's receipt": evidence.receipt_usage,
    }
    for source, stated_usage in stated.items():
        if stated_usage not in (None, usage):
            yield f"{source} says {stated_usage}"
    if evidence.ssh_uses and usage != "authentication":
        yield f"it appears in {evidence.ssh_uses[0]}, so it authenticates"
    for certificate in evidence.own_certificates:
        source = f"{certificate.source}: this {certificate.kind} for it"
        for text in _find_excess_usages(certificate, usage):
            yield f"{source} {text}"


def _find_excess_usages(certificate: CertificateFacts, usage: str) -> Iterator[str]:
    """Yield a message for each way in which a certificate or CSR allows more than the usage."""
    if not certificate.key_usage:
        yield "has no readable key usage, which allows everything"
        return
    bits = [bit for bit in certificate.key_usage if bit not in USAGE_BITS[usage]]
    if bits:
        yield f"allows {', '.join(bits[:3])}"
    if certificate.extended_key_usage is None:
        return
    allowed = {usages.EXTENDED_KEY_USAGES[name] for name in usages.ALLOWED_EXTENDED_KEY_USAGES[usage]}
    purposes = [usages.format_extended_key_usage(oid) for oid in certificate.extended_key_usage if oid not in allowed]
    if purposes or not certificate.extended_key_usage:
        yield f"has the extended key usage {', '.join(purposes[:3]) or 'none'}"
