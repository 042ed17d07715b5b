# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign certificates and CRLs with a key in a file or on a token, and verify signatures of certificates and CSRs."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import record_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
except ImportError as error:
    record_missing_library(error)

#: In bytes. With MD5 and SHA-1, an attacker can create two certificates for one signature.
_MIN_DIGEST_SIZE = 28


def sign(builder: Any, key: Any) -> Any:
    """Sign a cryptography certificate or CRL builder with a key in memory or on a token; return the signed object.

    Raises:
        TokenError: The token does not sign.
    """
    if getattr(key, "on_token", False):
        return _sign_on_token(builder, key)
    return _sign_in_memory(builder, key)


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


def _sign_in_memory(builder: Any, key: Any) -> Any:
    """Sign a certificate or CRL builder with a cryptography private key, using SHA-256 unless it is EdDSA."""
    if _algorithms.find_signature_scheme(key, "Private") == _algorithms.EDDSA:
        return builder.sign(key, None)
    return builder.sign(key, hashes.SHA256())


def _sign_on_token(builder: Any, key: Any) -> Any:
    """Sign a certificate or CRL with a key on a token.

    cryptography signs only with its own keys, so a temporary key of the same type signs first. The signed content names
    the signature algorithm but neither key, so the token's signature can replace the temporary one.
    """
    arguments: tuple[object, ...]
    scheme = _algorithms.find_signature_scheme(key, "Private")
    if scheme == _algorithms.RSA_SIGNATURE:
        template = _sign_in_memory(builder, rsa.generate_private_key(65537, 2048))
        arguments = (padding.PKCS1v15(), hashes.SHA256())
    elif scheme == _algorithms.ECDSA:
        template = _sign_in_memory(builder, ec.generate_private_key(ec.SECP256R1()))
        arguments = (ec.ECDSA(hashes.SHA256()),)
    else:
        template = _sign_in_memory(builder, ed25519.Ed25519PrivateKey.generate())
        arguments = ()

    content, algorithm, _signature = der.read_sequence(template.public_bytes(serialization.Encoding.DER))
    signature = key.sign(content.whole, *arguments)
    signed = der.write(der.SEQUENCE, content.whole, algorithm.whole, der.write_bits(signature))
    if isinstance(builder, x509.CertificateBuilder):
        return x509.load_der_x509_certificate(signed)
    return x509.load_der_x509_crl(signed)


def is_signed_by(signed: Any, key: Any) -> bool:
    """Return whether the signature of a certificate or CSR verifies with a public key (RFC 5280 section 4.1.1.3).

    A malformed signature, or one with a weak hash, does not verify.
    """
    try:
        return _verify(signed, key)
    # cryptography's exceptions for malformed input have no common base class other than Exception.
    except Exception:  # noqa: BLE001
        return False


def _verify(signed: Any, key: Any) -> bool:
    """Verify a certificate's or CSR's signature: raise if invalid; return False for a weak hash or unknown key type."""
    content = getattr(signed, "tbs_certificate_bytes", None) or signed.tbs_certrequest_bytes
    algorithm = signed.signature_hash_algorithm
    if algorithm is not None and algorithm.digest_size < _MIN_DIGEST_SIZE:
        return False
    scheme = _algorithms.find_signature_scheme(key, "Public")
    if scheme == _algorithms.RSA_SIGNATURE:
        rsa_padding = getattr(signed, "signature_algorithm_parameters", None) or padding.PKCS1v15()
        key.verify(signed.signature, content, rsa_padding, algorithm)
    elif scheme == _algorithms.ECDSA:
        key.verify(signed.signature, content, ec.ECDSA(algorithm))
    elif scheme == _algorithms.EDDSA:
        key.verify(signed.signature, content)
    else:
        return False
    return True
