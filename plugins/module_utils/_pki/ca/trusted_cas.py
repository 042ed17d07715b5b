# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later
"""Find the CA certificates that are under a set of trusted roots. Only a signature proves a link."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from ..._base.errors import record_missing_library
from ..._base.formats import x509_loading
from ..._base.formats.names import escape_controls
from ..keys import certificate_parts, certificate_signature, identity, pem

try:
    from cryptography import x509
    from cryptography.hazmat.primitives.asymmetric import rsa
    from cryptography.hazmat.primitives.serialization import Encoding
except ImportError as error:
    record_missing_library(error)

#: With a larger exponent, an attacker can construct an RSA key that verifies an existing signature.
_MAX_RSA_EXPONENT = 65537


def load(texts: Iterable[str]) -> list[x509.Certificate]:
    """Return the distinct certificates in PEM texts, or raise FormatError."""
    ders: list[bytes] = []
    for text in texts:
        ders += pem.read_contents(text, pem.CERTIFICATE)
    return [x509_loading.load_certificate(der) for der in dict.fromkeys(ders)]


def parse(content: bytes) -> list[x509.Certificate]:
    """Return the certificates in a PEM file, or raise FormatError."""
    return [x509_loading.load_certificate(der) for der in pem.read_contents(content, pem.CERTIFICATE)]


def encode(signed: x509.Certificate | x509.CertificateRevocationList) -> str:
    """Return a certificate or CRL in PEM."""
    return signed.public_bytes(Encoding.PEM).decode()


def read_key_id(certificate: x509.Certificate) -> str:
    """Return the ID of a certificate's key."""
    return identity.key_id_of_certificate(certificate.public_bytes(Encoding.DER))


def read_identifier(ca: x509.Certificate) -> str:
    """Return a CA's subject key identifier in hexadecimal, or "" if it has none."""
    identifier, _issuer = certificate_parts.read_key_identifiers(ca.public_bytes(Encoding.DER))
    return identifier.hex()


def read_issuer_identifier(signed: x509.Certificate | x509.CertificateRevocationList) -> str:
    """Return the authority key identifier of a certificate or CRL in hexadecimal, or "" if it has none."""
    if isinstance(signed, x509.Certificate):
        _own, identifier = certificate_parts.read_key_identifiers(signed.public_bytes(Encoding.DER))
        return identifier.hex()
    for extension in signed.extensions:
        if isinstance(extension.value, x509.AuthorityKeyIdentifier):
            return (extension.value.key_identifier or b"").hex()
    return ""


def describe(ca: x509.Certificate) -> str:
    """Return a CA's name and key for a message."""
    return escape_controls(f"{ca.subject.rfc4514_string()} (key {read_key_id(ca)[:16]})")


def has_issued(ca: x509.Certificate, signed: x509.Certificate | x509.CertificateRevocationList) -> bool:
    """Return whether it is proven that a CA has signed a certificate or CRL."""
    if signed.issuer != ca.subject:
        return False
    return certificate_signature.verify_issuer(signed, ca) is certificate_signature.Verification.VALID


def is_proven(ca: x509.Certificate, witnesses: Iterable[x509.Certificate | x509.CertificateRevocationList]) -> bool:
    """Return whether the key of an unverified CA certificate has signed one of these certificates or CRLs."""
    key = ca.public_key()
    if isinstance(key, rsa.RSAPublicKey) and key.public_numbers().e > _MAX_RSA_EXPONENT:
        return False
    return any(has_issued(ca, witness) for witness in witnesses)


def list_under(roots: Sequence[x509.Certificate], candidates: Sequence[x509.Certificate]) -> list[x509.Certificate]:
    """Return the roots, and the candidates with a path to one of them. An issuer precedes its certificates."""
    found = list(roots)
    for issuer in found:  # also visits those that it appends
        for candidate in candidates:
            if candidate not in found and has_issued(issuer, candidate):
                found.append(candidate)
    return found
