# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the certification paths in a CA's certificate file. Cross-signed certificates give it more than one."""

from __future__ import annotations

from collections.abc import Sequence

from ..._base.errors import OptionError, record_missing_library
from ..keys import certificate_signature, identity

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)


def list_paths(certificates: Sequence[x509.Certificate]) -> list[list[x509.Certificate]]:
    """Return every path from a certificate of the first one's CA upwards, in the order of the file.

    Raises:
        OptionError: A certificate is unrelated to that CA.
    """
    ca = _identify_ca(certificates[0])
    paths = []
    for certificate in certificates:
        if _identify_ca(certificate) == ca:
            paths += _extend([certificate], certificates)

    related_names = {certificates[0].subject}
    for path in paths:
        related_names.update(certificate.issuer for certificate in path)
    if any(certificate.subject not in related_names for certificate in certificates):
        raise OptionError(
            "certificate: the chain is out of order, or has an unrelated certificate; put the CA's own certificate "
            "first, followed by its issuers' and any cross-signed ones"
        )
    return paths


def _extend(path: list[x509.Certificate], certificates: Sequence[x509.Certificate]) -> list[list[x509.Certificate]]:
    """Return all continuations of a path in which no CA appears twice, or else the path itself."""
    used = [_identify_ca(certificate) for certificate in path]
    paths = []
    for issuer in _list_issuers(path[-1], certificates):
        if _identify_ca(issuer) not in used:
            paths += _extend([*path, issuer], certificates)
    return paths or [path]


def _list_issuers(certificate: x509.Certificate, certificates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
    """Return the certificates of a certificate's issuer. Signatures only tell apart CAs of the same name."""
    named = [issuer for issuer in certificates if issuer.subject == certificate.issuer]
    if len(named) < 2:
        return named
    valid = certificate_signature.Verification.VALID
    signers = [issuer for issuer in named if certificate_signature.verify_issuer(certificate, issuer) is valid]
    return signers or named


def _identify_ca(certificate: x509.Certificate) -> tuple[x509.Name, str]:
    """Return the subject and the key ID, which all certificates of one CA share."""
    return certificate.subject, identity.key_id_of_certificate(certificate.public_bytes(Encoding.DER))
