# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Signed statements: DSSE envelopes (Dead Simple Signing Envelope, protocol version 1.0.2) with one signature.

The key determines the signature algorithm:

- RSA: RSASSA-PSS with SHA-256 and a 32-byte salt. Only signing_proof.py also uses PKCS#1 v1.5 (``pkcs1``).
- P-256, P-384, P-521 and the brainpool curves: ECDSA (DER) with SHA-256, SHA-384 or SHA-512.
- Ed25519 and Ed448: EdDSA.
- ML-DSA: pure ML-DSA with an empty context.

``keyid`` is the signing key's ID, and only a hint: the verifier always supplies the certificate that it trusts.
"""

from __future__ import annotations

from typing import Any

from .. import algorithms
from ..errors import FormatError, OptionError, SignatureInvalid, record_missing_library
from . import canonical

try:
    from cryptography.exceptions import InvalidSignature
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, padding
except ImportError as error:
    record_missing_library(error)


def sign(payload: bytes, payload_type: str, private_key: Any, *, pkcs1: bool = False) -> bytes:
    """Sign a payload with a private key object of cryptography, and return the DSSE envelope as canonical JSON.

    Raises:
        OptionError: The key's type cannot sign.
    """
    message = _encode_for_signing(payload_type, payload)
    signature = _sign(private_key, message, pkcs1)
    spki = private_key.public_key().public_bytes(
        serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
    )
    envelope = {
        "payload": canonical.encode_base64(payload),
        "payloadType": payload_type,
        "signatures": [{"keyid": canonical.hash_bytes(spki), "sig": canonical.encode_base64(signature)}],
    }
    return canonical.dumps(envelope)


def read_unverified_payload(envelope: bytes, payload_type: str) -> bytes:
    """Return a DSSE envelope's payload WITHOUT verifying it. Use it only to find the certificate to verify with.

    Raises:
        FormatError: The data is not an envelope of this type with one signature.
    """
    payload, _signature = _parse_envelope(envelope, payload_type)
    return payload


def verify_with_key(envelope: bytes, payload_type: str, public_key: Any, *, pkcs1: bool = False) -> bytes:
    """Verify a DSSE envelope with a public key object of cryptography, and return its payload.

    Raises:
        FormatError: The data is not an envelope of this type with one signature.
        SignatureInvalid: This key did not sign this payload and type.
    """
    payload, signature = _parse_envelope(envelope, payload_type)
    try:
        _verify(public_key, signature, _encode_for_signing(payload_type, payload), pkcs1)
    except (InvalidSignature, OptionError) as error:
        raise SignatureInvalid(f"the signature over the {payload_type} statement does not verify") from error
    return payload


def _parse_envelope(envelope: bytes, payload_type: str) -> tuple[bytes, bytes]:
    """Return the payload and signature of a DSSE envelope of this type, or raise FormatError."""
    value = canonical.loads(envelope)
    canonical.check_fields(value, {"payload": str, "payloadType": str, "signatures": list}, "envelope")
    if value["payloadType"] != payload_type:
        raise FormatError(f"a {payload_type} statement was expected")
    if len(value["signatures"]) != 1:
        raise FormatError("an envelope must have exactly one signature")

    signature = value["signatures"][0]
    canonical.check_fields(signature, {"keyid": str, "sig": str}, "signature")
    return canonical.decode_base64(value["payload"]), canonical.decode_base64(signature["sig"])


def _encode_for_signing(payload_type: str, payload: bytes) -> bytes:
    """Return the bytes that are signed: DSSE's pre-authentication encoding (PAE)."""
    encoded_type = payload_type.encode("utf-8")
    return b"DSSEv1 %d %b %d %b" % (len(encoded_type), encoded_type, len(payload), payload)


def _choose_signature_arguments(key: Any, visibility: str, pkcs1: bool) -> tuple[object, ...] | None:
    """Return the padding and hash arguments of a key's ``sign`` and ``verify``, or None if its type cannot sign.

    ``visibility`` is ``Private`` for a private key and ``Public`` for a public key.

    Raises:
        OptionError: The key's curve is not supported for signing.
    """
    algorithm = algorithms.find_by_key(key, visibility)
    if algorithm is None:
        return None
    if algorithm.signature_scheme == algorithms.RSA_SIGNATURE:
        scheme = padding.PKCS1v15() if pkcs1 else padding.PSS(padding.MGF1(hashes.SHA256()), 32)
        return scheme, hashes.SHA256()
    if algorithm.signature_scheme == algorithms.ECDSA:
        if not algorithm.hash:
            raise OptionError(f"keys on the curve {key.curve.name} cannot sign statements; use P-256, P-384 or P-521")
        hash_class = getattr(hashes, algorithm.hash.upper())
        return (ec.ECDSA(hash_class()),)
    if algorithm.signature_scheme in algorithms.PURE_SCHEMES:
        return ()
    return None


def _sign(key: Any, message: bytes, pkcs1: bool) -> bytes:
    arguments = _choose_signature_arguments(key, "Private", pkcs1)
    if arguments is None:
        raise OptionError("this type of key cannot sign statements; use RSA, P-256, P-384, P-521, Ed25519 or Ed448")
    return key.sign(message, *arguments)


def _verify(key: Any, signature: bytes, message: bytes, pkcs1: bool) -> None:
    arguments = _choose_signature_arguments(key, "Public", pkcs1)
    if arguments is None:
        raise SignatureInvalid("the certificate's key cannot sign statements")
    key.verify(signature, message, *arguments)
