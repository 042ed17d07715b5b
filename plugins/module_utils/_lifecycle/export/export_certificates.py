# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the certificates to export with a key: all of its own, and their chains.

The export's files decide which is the current one. The vault only adds what they lack.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import ArchiveRefusal
from ..._pki.keys import pem, root_certificates
from ..._pki.usage import eligibility
from ..._pki.usage.key_evidence import CertificateFacts, Evidence
from ..pkcs12 import key_certificates


@dataclass(frozen=True)
class KeyCertificates:
    """The DER certificates of one exported key.

    Attributes:
        own: The key's certificates, the current one first.
        chain: The certificates of their CAs, and any others in the export's files.
        without_issuer: Those of ``own`` whose issuer's certificate is unknown.
    """

    own: tuple[bytes, ...] = field(default=(), repr=False)
    chain: tuple[bytes, ...] = field(default=(), repr=False)
    without_issuer: tuple[bytes, ...] = field(default=(), repr=False)


def choose(evidence: Evidence, local: Sequence[CertificateFacts], from_vault: Sequence[str]) -> KeyCertificates:
    """Return the certificates of the key that ``evidence`` describes, from its export's files and the vault's PEM."""
    key_id = evidence.facts.key_id
    stored = key_certificates.parse_all(pem.read_single_block(text, pem.CERTIFICATE) for text in from_vault)
    own = {certificate.der: certificate for certificate in local if certificate.key_id == key_id}
    for certificate in stored:
        if certificate.key_id == key_id and certificate.der not in own and _is_harmless(certificate, evidence):
            own[certificate.der] = certificate

    chain = [certificate.der for certificate in local if certificate.key_id != key_id]
    without_issuer = []
    for certificate in own.values():
        if root_certificates.is_root(certificate.der):
            continue
        issuers = key_certificates.find_chain(certificate, [*local, *stored])
        chain += issuers
        if not issuers:
            without_issuer.append(certificate.der)
    return KeyCertificates(tuple(own), tuple(dict.fromkeys(chain)), tuple(without_issuer))


def _is_harmless(certificate: CertificateFacts, evidence: Evidence) -> bool:
    """Return whether the key is a decryption key even with this certificate, which may have been refused."""
    try:
        eligibility.check_archivable(replace(evidence, nearby=(*evidence.nearby, certificate)))
    except ArchiveRefusal:
        return False
    return True
