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
    return _sign_on_token(builder, key) if getattr(key, "on_token", False) else _in_memory(builder, key)


def identify_issuer(public_key: Any, certificate: x509.Certificate | None) -> x509.AuthorityKeyIdentifier:
    """The authority key identifier of what this key signs: its certificate's subject key identifier, if it has one."""
    values = [extension.value for extension in certificate.extensions] if certificate else []
    own = [value for value in values if isinstance(value, x509.SubjectKeyIdentifier)]
    identifier = own[0] if own else x509.SubjectKeyIdentifier.from_public_key(public_key)
    return x509.AuthorityKeyIdentifier.from_issuer_subject_key_identifier(identifier)


def _in_memory(builder: Any, key: Any) -> Any:
    edwards = _algorithms.find_signature_scheme(key, "Private") == _algorithms.EDDSA
    return builder.sign(key, None if edwards else hashes.SHA256())


def _sign_on_token(builder: Any, key: Any) -> Any:
    """The library signs with its own keys only: so a passing one of the same type signs, and the token after it.

    What is signed names the kind of signature and neither key, so the token's signature takes the other one's place.
    """
    arguments: tuple[object, ...]
    scheme = _algorithms.find_signature_scheme(key, "Private")
    if scheme == _algorithms.RSA_SIGNATURE:
        made = _in_memory(builder, rsa.generate_private_key(65537, 2048))
        arguments = (padding.PKCS1v15(), hashes.SHA256())
    elif scheme == _algorithms.ECDSA:
        made = _in_memory(builder, ec.generate_private_key(ec.SECP256R1()))
        arguments = (ec.ECDSA(hashes.SHA256()),)
    else:
        made = _in_memory(builder, ed25519.Ed25519PrivateKey.generate())
        arguments = ()
    content, method, dummy = (part.whole for part in der.read_sequence(made.public_bytes(serialization.Encoding.DER)))
    signed = der.write(der.SEQUENCE, content, method, der.write_bits(key.sign(content, *arguments)))
    is_certificate = isinstance(builder, x509.CertificateBuilder)
    return x509.load_der_x509_certificate(signed) if is_certificate else x509.load_der_x509_crl(signed)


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
        used = getattr(signed, "signature_algorithm_parameters", None) or padding.PKCS1v15()
        key.verify(signed.signature, content, used, algorithm)
    elif scheme == _algorithms.ECDSA:
        key.verify(signed.signature, content, ec.ECDSA(algorithm))
    elif scheme == _algorithms.EDDSA:
        key.verify(signed.signature, content)
    else:
        return False
    return True
