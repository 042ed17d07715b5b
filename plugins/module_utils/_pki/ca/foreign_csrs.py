# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Supply the usages and names for a CSR from another program, such as a management board's firmware.

A key usage that the CSR states is never changed, so the CSR of an archived key cannot obtain a signing certificate.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any

from ..._base import algorithms
from ..._base.errors import IssuerRefused, record_missing_library
from ..usage import alternative_names, csr_profiles, usages
from ..usage.purpose_profiles import PROFILES

try:
    from cryptography import x509
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class Supplement:
    """The options ``purpose`` and ``names`` of signed_certificates, as the controller has normalized them."""

    purposes: Sequence[str]
    alt_names: Sequence[str]


def complete(content: csr_profiles.Content, algorithm: str, supplement: Supplement) -> csr_profiles.Content:
    """Return a CSR's content with these usages and names. Raise IssuerRefused if it does not suit the purpose."""
    purpose = supplement.purposes[0]
    possible = [usage for usage in PROFILES[purpose].usages if usage in algorithms.get_usages(algorithm)]
    if not possible:
        raise IssuerRefused(f"purpose: a key of the type {algorithm} cannot serve {purpose}; generate another key")
    bits = usages.list_key_usage_bits(possible[0], algorithm)
    key_usage = content.key_usage or bits
    if content.certificate_authority or set(key_usage).isdisjoint(bits):
        requested = "a CA certificate" if content.certificate_authority else ", ".join(key_usage)
        raise IssuerRefused(f"purpose: {purpose} contradicts the CSR, which requests {requested}; obtain another CSR")

    oids = tuple(PROFILES[name].extended_key_usage[1] for name in supplement.purposes)
    alt_names = tuple(supplement.alt_names) or content.alt_names or csr_profiles.derive_alt_names(content.subject, oids)
    if not alt_names and purpose not in ("tls_client", "code_signing"):
        raise IssuerRefused(f"names: the CSR has no name that clients accept for {purpose}; set this option")
    return replace(content, key_usage=key_usage, purposes=oids, alt_names=alt_names)


def list_extensions(csr: x509.CertificateSigningRequest, completed: csr_profiles.Content) -> list[x509.Extension[Any]]:
    """Return a CSR's extensions, with the usages and names of its completed content."""
    oids = [x509.ObjectIdentifier(oid) for oid in completed.purposes]
    supplied: list[tuple[x509.ExtensionType, bool]] = [
        (csr_profiles.build_key_usage(completed.key_usage), True),
        (x509.ExtendedKeyUsage(oids), False),
    ]
    if completed.alt_names != csr_profiles.list_alt_names(csr):
        names = [alternative_names.parse(text) for text in completed.alt_names]
        supplied.append((x509.SubjectAlternativeName(names), not list(csr.subject)))

    extensions = {extension.oid: extension for extension in csr.extensions}
    for value, critical in supplied:
        extensions[value.oid] = x509.Extension(value.oid, critical, value)
    return list(extensions.values())
