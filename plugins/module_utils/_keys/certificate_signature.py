# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Signs a certificate or a CRL with a key in a file or on a token, and verifies signatures of certificates and CSRs."""

from __future__ import annotations

from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import note_missing_library
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der

try:
    from cryptography import x509
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, ed25519, padding, rsa
except ImportError as error:
    note_missing_library(error)

#: Bytes: with MD5 and SHA-1, somebody can have made two certificates for one signature.
_DIGEST = 28


def sign(builder: Any, key: Any) -> Any:
    """The certificate or CRL that the builder describes.

    Args:
        builder: complete.
        key: a private key of cryptography, or one like it on a token (_tokens/card.py).

    Raises:
        TokenError: the token does not sign.
    """
    if getattr(key, "on_token", False):
        return _sign_on_token(builder, key)
    return _in_memory(builder, key)


def identify_issuer(public_key: Any, certificate: x509.Certificate | None) -> x509.AuthorityKeyIdentifier:
    """The authority key identifier of what this key signs: its certificate's subject key identifier, if it has one."""
    if certificate:
        for extension in certificate.extensions:
            if isinstance(extension.value, x509.SubjectKeyIdentifier):
                return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(extension.value)
    identifier = x509.SubjectKeyIdentifier.from_public_key(public_key)
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)


def _in_memory(builder: Any, key: Any) -> Any:
    if _algorithms.find_signature_scheme(key, "Private") == _algorithms.EDDSA:
        return builder.sign(key, None)
    return builder.sign(key, hashes.SHA256())


def _sign_on_token(builder: Any, key: Any) -> Any:
    """The library signs with its own keys only: so a passing one of the same type signs, and the token after it.

    What is signed names the kind of signature and neither key, so the token's signature takes the other one's place.
    """
    arguments: tuple[object, ...]
    scheme = _algorithms.find_signature_scheme(key, "Private")
    if scheme == _algorithms.RSA_SIGNATURE:
        template = _in_memory(builder, rsa.generate_private_key(65537, 2048))
        arguments = (padding.PKCS1v15(), hashes.SHA256())
    elif scheme == _algorithms.ECDSA:
        template = _in_memory(builder, ec.generate_private_key(ec.SECP256R1()))
        arguments = (ec.ECDSA(hashes.SHA256()),)
    else:
        template = _in_memory(builder, ed25519.Ed25519PrivateKey.generate())
        arguments = ()

    content, algorithm, _signature = der.read_sequence(template.public_bytes(serialization.Encoding.DER))
    signature = key.sign(content.whole, *arguments)
    signed = der.write(der.SEQUENCE, content.whole, algorithm.whole, der.write_bits(signature))
    if isinstance(builder, x509.CertificateBuilder):
        return x509.load_der_x509_certificate(signed)
    return x509.load_der_x509_crl(signed)


def is_signed_by(signed: Any, key: Any) -> bool:
    """Whether the signature verifies (RFC 5280 section 4.1.1.3); not when it cannot be read, or its hash is weak."""
    try:
        return _verify(signed, key)
    # The library's exceptions for what is malformed have no common class: some derive from Exception alone. Whatever
    # comes of somebody else's bytes, they are not signed by this key then.
    except Exception:  # noqa: BLE001
        return False


def _verify(signed: Any, key: Any) -> bool:
    """Verify or raise; False where there is nothing to verify with."""
    content = getattr(signed, "tbs_certificate_bytes", None) or signed.tbs_certrequest_bytes
    algorithm = signed.signature_hash_algorithm
    if algorithm is not None and algorithm.digest_size < _DIGEST:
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
