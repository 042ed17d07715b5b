# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the signing usage that the evidence about a key states explicitly."""

from __future__ import annotations

from ..._base import algorithms
from ..keys.usage_attribute import USAGE_BITS
from .key_evidence import Evidence


def find_explicit_usage(evidence: Evidence) -> str | None:
    """Return the signing usage that a key's attributes, a certificate, a CSR or the task states; otherwise None.

    A missing key usage, or a key marked for all uses, does not show that the key signs, although it prevents archiving.
    The task is ignored if the key, an earlier archiving or a certificate contradicts it.
    """
    facts = evidence.facts
    if facts.bound_usage in algorithms.SIGNING and not facts.allows_everything:
        return facts.bound_usage

    bits: set[str] = set()
    for certificate in evidence.own_certificates:
        bits.update(certificate.key_usage or ())
    for usage in ("certificate_signing", "signature"):
        if bits.intersection(USAGE_BITS[usage]):
            return usage

    is_contradicted = facts.bound_usage in algorithms.NONSIGNING or evidence.receipt_usage is not None or bool(bits)
    if evidence.declared_usage in algorithms.SIGNING and not is_contradicted:
        return evidence.declared_usage
    return None
