# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the further extensions of a CSR that its certificate lacks.

A CSR has those only if its item asks for them. The lack never holds up a renewal: a CA may stop granting an extension,
as Let's Encrypt did with Must-Staple.
"""

from __future__ import annotations

from ...module_utils._base.messages import Message
from ...module_utils._base.remedies import offer
from ...module_utils._pki.keys import certificate_parts
from ...module_utils._pki.usage import ca_limits
from ...module_utils._pki.usage.csr_profiles import Content
from .issued import IssuedCertificate

#: The subject key identifier, which a CA computes itself, and the two that only select a template of AD CS.
_LEFT_TO_CA = ("2.5.29.14", "1.3.6.1.4.1.311.20.2", "1.3.6.1.4.1.311.21.7")


def check(certificate: IssuedCertificate, requested: Content, path: str) -> list[Message]:
    """Return the problem of a certificate without the requested extensions. replacements.py compares a CA's limits."""
    granted = certificate_parts.read(certificate.facts.der, tolerant=True).extensions or {}
    changes = []
    for extension in requested.other_extensions:
        if extension.oid == ca_limits.NAME_CONSTRAINTS or extension.oid in _LEFT_TO_CA:
            continue
        if extension.oid not in granted:
            changes.append(f"left out the extension {extension.oid}")
        elif granted[extension.oid].hex() != extension.value:
            changes.append(f"changed the extension {extension.oid}")
    if not changes:
        return []
    cause = f"{path}: the CA has {' and '.join(changes)}"
    remedy = offer("Remove what the CA does not grant from the item's extensions or tls_feature", "correct")
    return [
        Message("certificate-lacks-requested-content", cause, remedy + ", or correct the CA and renew the certificate")
    ]
