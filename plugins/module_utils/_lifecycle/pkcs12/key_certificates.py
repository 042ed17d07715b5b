# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Select, from certificates of any origin, those that a key's owner receives with it.

Old mail names the certificate to which it was encrypted, so the owner needs every certificate of the key.
"""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence

from ..._base.errors import FormatError
from ..._pki.ca import ca_replies
from ..._pki.discovery import describe
from ..._pki.keys import certificate_parts
from ..._pki.usage import certificate_reading, usages
from ..._pki.usage.key_evidence import CertificateFacts


def parse_all(certificates: Iterable[bytes]) -> list[CertificateFacts]:
    """Parse DER certificates, and skip duplicates and malformed ones."""
    parsed = []
    for certificate in dict.fromkeys(certificates):
        with contextlib.suppress(FormatError):
            facts = certificate_reading.read_der(certificate, "the vault")
            if facts.kind == certificate_parts.CERTIFICATE:
                ca_replies.build_path([facts], facts.key_id)  # this parses its names
                parsed.append(facts)
    return parsed


def only_encrypts(certificate: CertificateFacts) -> bool:
    """Return whether a certificate gives its owner no means to sign with the key."""
    if certificate.is_for_efs:
        return True
    bits = set(certificate.key_usage or ())
    return bool(bits) and bits <= usages.NONSIGNING_BITS and not certificate.is_authority


def find_chain(certificate: CertificateFacts, candidates: Sequence[CertificateFacts]) -> list[bytes]:
    """Return the DER certificates of the CAs above a certificate, as far as they are among the candidates."""
    others = [candidate for candidate in candidates if candidate.key_id != certificate.key_id]
    path = ca_replies.build_path([certificate, *others], certificate.key_id)
    chain = []
    for subject, issuer in zip(path, path[1:]):
        _own, wanted = certificate_parts.read_key_identifiers(subject.der)
        identifier, _above = certificate_parts.read_key_identifiers(issuer.der)
        if wanted and identifier and wanted != identifier:  # a CA with the same name and another key
            break
        chain.append(issuer.der)
    return chain


def describe_certificate(certificate: bytes) -> str:
    """Return a DER certificate's subject and serial number, for a message."""
    description = describe.describe_certificate(certificate_reading.read_der(certificate, "a certificate"))
    return f"{description['subject']} (serial {description['serial']})"


def list_without_issuer(certificates: Sequence[bytes], cas: Iterable[bytes]) -> list[bytes]:
    """Return those of the DER certificates whose issuers are not among ``cas``."""
    if not certificates:
        return []
    candidates = parse_all(cas)
    issued = {facts.der for facts in parse_all(certificates) if find_chain(facts, candidates)}
    return [certificate for certificate in certificates if certificate not in issued]
