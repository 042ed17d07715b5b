# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign certificates and CRLs with a key in a file or on a token."""

from __future__ import annotations

from typing import Any

from ..._base import algorithms, fips
from ..._base.errors import record_missing_library
from ..._base.formats import x509_loading
from . import der

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
except ImportError as error:
    record_missing_library(error)


def sign(builder: Any, key: Any) -> Any:
    """Sign a cryptography certificate or CRL builder with a key in memory or on a token; return the signed object.

    Raises:
        TokenError: The token does not sign.
    """
    if getattr(key, "is_opaque", False):
        return _sign_with_opaque_key(builder, key)
    return builder.sign(key, _choose_hash(key))


def build_authority_key_identifier(
    public_key: Any, certificate: x509.Certificate | None
) -> x509.AuthorityKeyIdentifier:
    """Return an issuer's authority key identifier: its certificate's subject key identifier, or else its key's."""
    if certificate:
        for extension in certificate.extensions:
            if isinstance(extension.value, x509.SubjectKeyIdentifier):
                return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(extension.value)
    identifier = x509.SubjectKeyIdentifier.from_public_key(public_key)
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)


def _choose_hash(key: Any) -> Any:
    """Return the hash for a key: its curve's (RFC 5480 section 4), None for EdDSA and ML-DSA, or else SHA-256."""
    algorithm = algorithms.find_by_key(key, "Private")
    if algorithm and algorithm.signature_scheme in algorithms.PURE_SCHEMES:
        return None
    if algorithm and algorithm.hash:
        return getattr(hashes, algorithm.hash.upper())()
    return hashes.SHA256()


def _sign_with_opaque_key(builder: Any, key: Any) -> Any:
    """Sign a certificate or CRL with a key that is only a handle, such as one on a token.

    cryptography signs only with its own keys, so a temporary key of the same type signs first. The signed content names
    the signature algorithm but neither key, so the real signature can replace the temporary one.
    """
    arguments: tuple[object, ...]
    scheme = algorithms.find_signature_scheme(key, "Private")
    hash_algorithm = _choose_hash(key)
    if scheme == algorithms.RSA_SIGNATURE:
        template = builder.sign(rsa.generate_private_key(65537, 2048), hash_algorithm)
        arguments = (padding.PKCS1v15(), hash_algorithm)
    elif scheme == algorithms.ECDSA:
        template = builder.sign(ec.generate_private_key(ec.SECP256R1()), hash_algorithm)
        arguments = (ec.ECDSA(hash_algorithm),)
    else:
        with fips.translate_for_key("ed25519"):
            template = builder.sign(ed25519.Ed25519PrivateKey.generate(), None)
        arguments = ()

    content, algorithm, _signature = der.read_sequence(template.public_bytes(serialization.Encoding.DER))
    signature = key.sign(content.whole, *arguments)
    signed = der.write(der.SEQUENCE, content.whole, algorithm.whole, der.write_bits(signature))
    if isinstance(builder, x509.CertificateBuilder):
        return x509_loading.load_certificate(signed)
    return x509.load_der_x509_crl(signed)
