# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Describe a certificate and the CAs above it, as the input for certificate_standing.py."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from dataclasses import dataclass, field

from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import canonical
from ....module_utils._pki.ca import ca_replies
from ....module_utils._pki.discovery import describe
from ....module_utils._pki.keys import certificate_parts, der
from ....module_utils._pki.usage import certificate_reading
from ....module_utils._pki.usage.key_evidence import CertificateFacts

_IDENTIFIER_SIZE = 20
#: These limit what a host can have stored and looked up for one certificate.
MAX_IDENTIFIER_DIGITS = 128
_MAX_CHAIN_LENGTH = 16


@dataclass(frozen=True)
class Link:
    """A CA certificate in a chain. ``ca_id`` is its authority key identifier in hexadecimal, or empty."""

    digest: str
    ca_id: str


Chain = tuple[Link, ...]


@dataclass(frozen=True)
class Leaf:
    """A certificate, and the chain that is installed or was issued with it."""

    der: bytes = field(repr=False)
    chain: Chain = ()

    @classmethod
    def of(cls, parts: Sequence[CertificateFacts]) -> Leaf:
        """Return the first of these certificates, with its issuers among the others."""
        return cls(parts[0].der, parse_chain(ca_replies.describe_chain(parts)))

    @property
    def digest(self) -> str:
        """The SHA-256 fingerprint."""
        return canonical.hash_bytes(self.der)

    @property
    def ca_id(self) -> str:
        """The authority key identifier in hexadecimal, or empty."""
        return read_ca_id(self.der)

    @property
    def is_self_signed(self) -> bool:
        """Whether no CA has issued it. That includes a CSR, and malformed input."""
        return not _has_issuer(self.der)


def parse_chain(rows: object) -> Chain:
    """Return the chain that a host or a note describes, or raise FormatError."""
    if not isinstance(rows, list):
        raise FormatError("a chain is not a list")
    links = []
    for row in rows[:_MAX_CHAIN_LENGTH]:
        canonical.check_fields(row, {"digest": str, "ca_id": str}, "a CA certificate")
        canonical.check_digest(row["digest"])
        links.append(Link(row["digest"], row["ca_id"][:MAX_IDENTIFIER_DIGITS]))
    return tuple(links)


def read_ca_id(certificate: bytes) -> str:
    """Return a DER certificate's authority key identifier in hexadecimal, or "" if it has none or is malformed."""
    try:
        _own, identifier = certificate_parts.read_key_identifiers(certificate)
    except FormatError:
        return ""
    return identifier.hex()


def compute_identifiers(public_key: bytes) -> list[str]:
    """Return the usual key identifiers of a DER public key, in hexadecimal."""
    _algorithm, subject_public_key = der.read_sequence(public_key)
    bits = subject_public_key.bits()
    return [
        hashlib.sha1(bits, usedforsecurity=False).hexdigest(),  # RFC 5280 section 4.2.1.2, method 1
        hashlib.sha256(bits).digest()[:_IDENTIFIER_SIZE].hex(),  # RFC 7093 section 2, method 1
    ]


def _has_issuer(certificate: bytes) -> bool:
    """Return whether this DER is a certificate, and is not self-signed."""
    try:
        facts = certificate_reading.read_tolerantly(certificate, "")
        return facts.kind == certificate_parts.CERTIFICATE and not describe.describe_certificate(facts)["self_signed"]
    except FormatError:
        return False
