# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sign certificates and CRLs with a key in a file or on a token, and verify signatures of certificates and CSRs.

A signature that the library cannot verify is neither valid nor invalid. Only ``Verification.VALID`` is proof.
"""

from __future__ import annotations

import enum
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import record_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, identity

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
except ImportError as error:
    record_missing_library(error)

#: In bytes. With MD5 and SHA-1, an attacker can create two certificates for one signature.
_MIN_DIGEST_SIZE = 28
#: RSA with MD2, MD4 and, in OIW's form, SHA-1, which cryptography may not know.
_OBSOLETE_ALGORITHMS = ("1.2.840.113549.1.1.2", "1.2.840.113549.1.1.3", "1.3.14.3.2.29")


class Verification(enum.Enum):
    """The outcome of checking a signature."""

    VALID = "valid"
    INVALID = "invalid"
    WEAK_HASH = "weak hash"
    UNSUPPORTED = "unsupported"


def sign(builder: Any, key: Any) -> Any:
    """Sign a cryptography certificate or CRL builder with a key in memory or on a token; return the signed object.

    Raises:
        TokenError: The token does not sign.
    """
    if getattr(key, "on_token", False):
        return _sign_on_token(builder, key)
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
    """Return the hash for a private key: its curve's (RFC 5480 section 4), None for EdDSA, or else SHA-256."""
    algorithm = _algorithms.find_by_key(key, "Private")
    if algorithm and algorithm.signature_scheme == _algorithms.EDDSA:
        return None
    if algorithm and algorithm.hash:
        return getattr(hashes, algorithm.hash.upper())()
    return hashes.SHA256()


def _sign_on_token(builder: Any, key: Any) -> Any:
    """Sign a certificate or CRL with a key on a token.

    cryptography signs only with its own keys, so a temporary key of the same type signs first. The signed content names
    the signature algorithm but neither key, so the token's signature can replace the temporary one.
    """
    arguments: tuple[object, ...]
    scheme = _algorithms.find_signature_scheme(key, "Private")
    hash_algorithm = _choose_hash(key)
    if scheme == _algorithms.RSA_SIGNATURE:
        template = builder.sign(rsa.generate_private_key(65537, 2048), hash_algorithm)
        arguments = (padding.PKCS1v15(), hash_algorithm)
    elif scheme == _algorithms.ECDSA:
        template = builder.sign(ec.generate_private_key(ec.SECP256R1()), hash_algorithm)
        arguments = (ec.ECDSA(hash_algorithm),)
    else:
        template = builder.sign(ed25519.Ed25519PrivateKey.generate(), None)
        arguments = ()

    content, algorithm, _signature = der.read_sequence(template.public_bytes(serialization.Encoding.DER))
    signature = key.sign(content.whole, *arguments)
    signed = der.write(der.SEQUENCE, content.whole, algorithm.whole, der.write_bits(signature))
    if isinstance(builder, x509.CertificateBuilder):
        return x509.load_der_x509_certificate(signed)
    return x509.load_der_x509_crl(signed)


def is_signed_by(signed: Any, key: Any) -> bool:
    """Return whether it is proven that a public key has signed a certificate or CSR. False does not disprove it."""
    return verify(signed, key) is Verification.VALID


def verify_issuer(certificate: x509.Certificate, issuer: x509.Certificate) -> Verification:
    """Check a certificate's signature with the key of another certificate, whose type the library may not know."""
    try:
        key = issuer.public_key()
    except UnsupportedAlgorithm:
        return Verification.UNSUPPORTED
    except ValueError:  # older versions raise this for an unknown type, too
        public_key = identity.public_key_of_certificate(issuer.public_bytes(serialization.Encoding.DER))
        is_damaged = _algorithms.find_by_name(identity.read_algorithm_name(public_key)) is not None
        return Verification.INVALID if is_damaged else Verification.UNSUPPORTED
    return verify(certificate, key)


def verify(signed: Any, key: Any) -> Verification:
    """Check the signature of a certificate or CSR with a public key (RFC 5280 section 4.1.1.3)."""
    try:
        return _verify(signed, key)
    except UnsupportedAlgorithm:
        return Verification.UNSUPPORTED
    # cryptography's exceptions for malformed input have no common base class other than Exception.
    except Exception:  # noqa: BLE001
        return Verification.INVALID


def _verify(signed: Any, key: Any) -> Verification:
    """Check a signature, and let the library raise if it is invalid or its algorithm is unknown."""
    content = getattr(signed, "tbs_certificate_bytes", None) or signed.tbs_certrequest_bytes
    oid = signed.signature_algorithm_oid.dotted_string
    key_type = identity.read_algorithm_name(
        key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    )
    if oid in _algorithms.ML_DSA or key_type in _algorithms.ML_DSA.values():
        # Key and signature have the same OID, and the context is empty (RFC 9881).
        if _algorithms.ML_DSA.get(oid) != key_type:
            return Verification.INVALID
        key.verify(signed.signature, content)
        return Verification.VALID

    if oid in _OBSOLETE_ALGORITHMS:
        return Verification.WEAK_HASH
    algorithm = signed.signature_hash_algorithm
    if algorithm is not None and algorithm.digest_size < _MIN_DIGEST_SIZE:
        return Verification.WEAK_HASH

    scheme = _algorithms.find_signature_scheme(key, "Public")
    if scheme == _algorithms.RSA_SIGNATURE:
        rsa_padding = getattr(signed, "signature_algorithm_parameters", None) or padding.PKCS1v15()
        key.verify(signed.signature, content, rsa_padding, algorithm)
    elif scheme == _algorithms.ECDSA:
        key.verify(signed.signature, content, ec.ECDSA(algorithm))
    elif scheme == _algorithms.EDDSA:
        key.verify(signed.signature, content)
    else:
        return Verification.UNSUPPORTED if hasattr(key, "verify") else Verification.INVALID
    return Verification.VALID
