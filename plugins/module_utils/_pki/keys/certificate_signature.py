# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Verify signatures of certificates and CSRs.

A signature that the library cannot verify is neither valid nor invalid. Only ``Verification.VALID`` is proof.
"""

from __future__ import annotations

import enum
from typing import Any

from ..._base import algorithms
from ..._base.errors import FormatError, record_missing_library
from ..._base.formats import x509_loading
from . import identity

try:
    from cryptography import x509
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import ec, padding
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


def is_signed_by(signed: Any, key: Any) -> bool:
    """Return whether it is proven that a public key has signed a certificate or CSR. False does not disprove it."""
    return verify(signed, key) is Verification.VALID


def is_issued_with(certificate: bytes, public_key: bytes) -> bool:
    """Return whether ``verify_origin`` shows that a DER public key has signed a DER certificate."""
    return verify_origin(certificate, public_key) is Verification.VALID


def verify_origin(certificate: bytes, public_key: bytes) -> Verification:
    """Check the signature of a DER certificate with a DER public key, also if its hash is weak.

    This tells which key an application has used. It is no reason to trust the certificate's content.
    """
    try:
        signed = x509_loading.load_certificate(certificate)
        key = serialization.load_der_public_key(public_key)
    except (FormatError, ValueError, UnsupportedAlgorithm):
        return Verification.UNSUPPORTED
    return verify(signed, key, min_digest_size=0)


def verify_issuer(
    certificate: x509.Certificate | x509.CertificateRevocationList, issuer: x509.Certificate
) -> Verification:
    """Check a certificate's signature with the key of another certificate, whose type the library may not know."""
    try:
        key = issuer.public_key()
    except UnsupportedAlgorithm:
        return Verification.UNSUPPORTED
    except ValueError:  # older versions raise this for an unknown type, too
        public_key = identity.public_key_of_certificate(issuer.public_bytes(serialization.Encoding.DER))
        name = identity.read_algorithm_name(public_key)
        is_damaged = algorithms.find_by_name(name) is not None and not algorithms.is_post_quantum(name)
        return Verification.INVALID if is_damaged else Verification.UNSUPPORTED
    return verify(certificate, key)


def verify(signed: Any, key: Any, min_digest_size: int = _MIN_DIGEST_SIZE) -> Verification:
    """Check the signature of a certificate or CSR with a public key (RFC 5280 section 4.1.1.3)."""
    try:
        return _verify(signed, key, min_digest_size)
    except UnsupportedAlgorithm:
        return Verification.UNSUPPORTED
    # cryptography's exceptions for malformed input have no common base class other than Exception.
    except Exception:  # noqa: BLE001
        return Verification.INVALID


def _verify(signed: Any, key: Any, min_digest_size: int) -> Verification:
    """Check a signature, and let the library raise if it is invalid or its algorithm is unknown."""
    content = (
        getattr(signed, "tbs_certificate_bytes", None)
        or getattr(signed, "tbs_certlist_bytes", None)
        or signed.tbs_certrequest_bytes
    )
    oid = signed.signature_algorithm_oid.dotted_string
    key_type = identity.read_algorithm_name(
        key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
    )
    if oid in algorithms.ML_DSA or key_type in algorithms.ML_DSA.values():
        # Key and signature have the same OID, and the context is empty (RFC 9881).
        if algorithms.ML_DSA.get(oid) != key_type:
            return Verification.INVALID
        key.verify(signed.signature, content)
        return Verification.VALID

    if oid in _OBSOLETE_ALGORITHMS:
        return Verification.WEAK_HASH
    algorithm = signed.signature_hash_algorithm
    if algorithm is not None and algorithm.digest_size < min_digest_size:
        return Verification.WEAK_HASH

    scheme = algorithms.find_signature_scheme(key, "Public")
    if scheme == algorithms.RSA_SIGNATURE:
        rsa_padding = getattr(signed, "signature_algorithm_parameters", None) or padding.PKCS1v15()
        key.verify(signed.signature, content, rsa_padding, algorithm)
    elif scheme == algorithms.ECDSA:
        key.verify(signed.signature, content, ec.ECDSA(algorithm))
    elif scheme == algorithms.EDDSA:
        key.verify(signed.signature, content)
    else:
        return Verification.UNSUPPORTED if hasattr(key, "verify") else Verification.INVALID
    return Verification.VALID
