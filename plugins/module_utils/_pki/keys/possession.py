# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Prove that a host holds a private key: the controller sends a challenge, and the host answers with an HMAC.

The controller keeps a secret Z that only the key's holder can compute (docs/formats.md, last section). The host answers
with HMAC-SHA-256(Z, C), where the context C names this protocol, the key and the nonce.

Although the controller chooses the input, the host is not a decryption oracle:

- RSA: the OAEP label is C. A ciphertext for any other purpose (S/MIME, CMS, a share) has another label and does not
  decrypt, so the host never processes another message's content. The plaintext must be exactly 32 bytes.
- Elliptic curves: the host reveals an HMAC under the shared secret, never the secret. Submitting the ephemeral key of
  another message yields a pseudo-random answer that decrypts nothing. cryptography refuses points that are not on the
  curve, and X25519/X448 points of small order.
- ML-KEM: likewise, with the decapsulated secret. Any ciphertext of the right size has an answer (FIPS 203, implicit
  rejection), so only the comparison on the controller proves anything.
- Every other invalid challenge raises the same PossessionNotProven.

This would break if the answer contained any bits of Z, or if C were omitted from the label and the HMAC.
"""

from __future__ import annotations

import hashlib
import hmac
import os
import re
from typing import Any

from ..._base import fips
from ..._base.algorithms import (
    BY_NAME,
    ECDH,
    KEM,
    RSA_OAEP,
    XDH,
    Algorithm,
    find_by_key,
    format_algorithms_for_usage,
    get_usages,
)
from ..._base.errors import FormatError, PossessionNotProven, record_missing_library
from ..._base.formats import canonical
from ..._protocol.challenge import Challenge, ChallengeMaterial
from . import identity, post_quantum

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import hashes, serialization
    from cryptography.hazmat.primitives.asymmetric import ec, padding
except ImportError as error:
    record_missing_library(error)

VERSION = "keyops-possession/1"
_SECRET_SIZE = 32
_NONCE = re.compile(r"[0-9a-f]{32}")


def generate_challenge(public_key: bytes, key_id: str) -> tuple[Challenge, str]:
    """Return a new proof-of-possession challenge for the host, and the expected answer, which the controller keeps.

    Args:
        public_key: The DER SubjectPublicKeyInfo that the host claims to hold the private key of.

    Raises:
        PossessionNotProven: The public key has another key ID, or supports neither encryption nor key agreement.
        MissingLibrary: This machine's cryptography is too old for an ML-KEM key.
    """
    if canonical.hash_bytes(public_key) != key_id:
        raise PossessionNotProven(f"key {key_id}: the public key that the host sent does not match this key ID")
    nonce = os.urandom(16).hex()
    try:
        post_quantum.require_library(identity.read_algorithm_name(public_key))
        material, secret = _generate_material(_load_public_key(public_key), key_id, nonce)
    except (FormatError, ValueError) as error:
        raise PossessionNotProven(
            f"key {key_id}: this public key supports neither encryption nor key agreement; only these can be "
            f"archived: RSA and ML-KEM keys, {format_algorithms_for_usage('key_agreement')}"
        ) from error
    return {"nonce": nonce, **material}, _compute_answer(secret, key_id, nonce)


def answer_challenge(private_key: Any, key_id: str, challenge: Challenge) -> str:
    """Return the answer, in hex, to a proof-of-possession challenge for a cryptography private key object.

    Raises:
        PossessionNotProven: The challenge was not created for this key.
    """
    public_key = _encode_public_key(private_key.public_key())
    if canonical.hash_bytes(public_key) != key_id:
        raise PossessionNotProven(f"key {key_id}: the challenge is for a different key")

    try:
        challenge_type = _find_challenge_type(private_key, "Private")
        member = "ciphertext" if challenge_type in (RSA_OAEP, KEM) else "ephemeral_key"
        canonical.check_fields(challenge, {"nonce": str, member: str}, "challenge")
        if not _NONCE.fullmatch(challenge["nonce"]):
            raise FormatError("challenge: the nonce is not 32 hexadecimal digits")
        if challenge_type == RSA_OAEP:
            secret = _decrypt_challenge_secret(private_key, key_id, challenge)
        elif challenge_type == KEM:
            secret = private_key.decapsulate(canonical.decode_base64(challenge["ciphertext"]))
        else:
            secret = _derive_challenge_secret(private_key, challenge)
    # All invalid challenges have one outcome; "from None" hides the inner error, which would distinguish them.
    except (FormatError, ValueError, TypeError, UnsupportedAlgorithm):
        raise PossessionNotProven(f"key {key_id}: the possession challenge was not created for this key") from None
    return _compute_answer(secret, key_id, challenge["nonce"])


def check_answer(expected: str, answer: object) -> None:
    """Raise PossessionNotProven unless the answer is the expected one, comparing in constant time."""
    text = answer if isinstance(answer, str) and answer.isascii() else ""
    if not hmac.compare_digest(expected, text):
        raise PossessionNotProven(
            "proof of possession failed: the host does not hold the private key that it wants to record"
        )


def _find_challenge_type(key: Any, visibility: str) -> str:
    """Return a key's proof-of-possession method, such as ECDH, or ""; ``visibility`` is Public or Private."""
    algorithm = find_by_key(key, visibility)
    return algorithm.challenge if algorithm else ""


def _build_context(key_id: str, nonce: str) -> bytes:
    """Return the bytes that bind a proof of possession to this protocol, key and nonce."""
    return f"{VERSION}\n{key_id}\n{nonce}".encode("ascii")


def _compute_answer(secret: bytes, key_id: str, nonce: str) -> str:
    """Return the answer to a proof-of-possession challenge: an HMAC of key ID and nonce, in hex."""
    return hmac.new(secret, _build_context(key_id, nonce), hashlib.sha256).hexdigest()


def _build_oaep_padding(key_id: str, nonce: str) -> Any:
    """Return the RSA-OAEP padding of a proof-of-possession challenge, labelled with key ID and nonce."""
    return padding.OAEP(
        mgf=padding.MGF1(hashes.SHA256()), algorithm=hashes.SHA256(), label=_build_context(key_id, nonce)
    )


def _generate_material(public_key: Any, key_id: str, nonce: str) -> tuple[ChallengeMaterial, bytes]:
    """Return the ciphertext or ephemeral public key of a proof-of-possession challenge, and its secret."""
    challenge_type = _find_challenge_type(public_key, "Public")
    if challenge_type == KEM:
        secret, ciphertext = public_key.encapsulate()
        return {"ciphertext": canonical.encode_base64(ciphertext)}, secret
    if challenge_type == RSA_OAEP:
        secret = os.urandom(_SECRET_SIZE)
        with fips.translate_for_key(f"rsa-{public_key.key_size}"):
            ciphertext = public_key.encrypt(secret, _build_oaep_padding(key_id, nonce))
        return {"ciphertext": canonical.encode_base64(ciphertext)}, secret

    ephemeral = _generate_ephemeral_key(public_key)
    ephemeral_public_key = _encode_public_key(ephemeral.public_key())
    secret = _compute_shared_secret(ephemeral, public_key)
    return {"ephemeral_key": canonical.encode_base64(ephemeral_public_key)}, secret


def _decrypt_challenge_secret(private_key: Any, key_id: str, challenge: Challenge) -> bytes:
    """Decrypt the RSA-OAEP secret in a proof-of-possession challenge."""
    ciphertext = canonical.decode_base64(challenge["ciphertext"])
    secret = private_key.decrypt(ciphertext, _build_oaep_padding(key_id, challenge["nonce"]))
    if len(secret) != _SECRET_SIZE:
        raise FormatError("challenge: the secret has the wrong size")
    return secret


def _derive_challenge_secret(private_key: Any, challenge: Challenge) -> bytes:
    """Return the secret shared with the challenge's ephemeral key."""
    ephemeral_key = _load_public_key(canonical.decode_base64(challenge["ephemeral_key"]))
    return _compute_shared_secret(private_key, ephemeral_key)


def _compute_shared_secret(private_key: Any, public_key: Any) -> bytes:
    """Return the raw shared secret. cryptography raises ValueError for X25519 and X448 points of small order."""
    algorithm = _get_agreement_algorithm(private_key.public_key())
    if algorithm != _get_agreement_algorithm(public_key):
        raise FormatError("challenge: the ephemeral key is of another type or curve")
    if algorithm.challenge == ECDH:
        with fips.translate(f"ECDH on {public_key.curve.name}", fips.OTHER_KEY):
            return private_key.exchange(ec.ECDH(), public_key)
    return private_key.exchange(public_key)


def _get_agreement_algorithm(public_key: Any) -> Algorithm:
    """Return a public key's algorithm; raise FormatError unless it supports key agreement."""
    name = identity.read_algorithm_name(_encode_public_key(public_key))
    if "key_agreement" not in get_usages(name) or BY_NAME[name].challenge not in (ECDH, XDH):
        raise FormatError("challenge: this key type does not support key agreement")
    return BY_NAME[name]


def _generate_ephemeral_key(public_key: Any) -> Any:
    """Generate a private key of the same key agreement type and curve as ``public_key``."""
    algorithm = _get_agreement_algorithm(public_key)
    if algorithm.challenge == ECDH:
        return ec.generate_private_key(public_key.curve)
    with fips.translate_for_key(algorithm.name):
        return algorithm.get_key_class("Private").generate()


def _load_public_key(public_key: bytes) -> Any:
    """Load a DER SubjectPublicKeyInfo as a cryptography object."""
    try:
        return serialization.load_der_public_key(public_key)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise FormatError("challenge: a public key cannot be read") from error


def _encode_public_key(public_key: Any) -> bytes:
    """Return a cryptography public key as a DER SubjectPublicKeyInfo."""
    return public_key.public_bytes(serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo)
