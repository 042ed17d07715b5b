# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The proof of possession with which a key enters the signing register (docs/formats.md, "Signing register").

Only the key's holder can sign it, so no host can block the archiving of another host's key by registering it. The proof
is useless elsewhere: it states only that the key signs, and a replay states the same again.

An RSA key on a token may be limited to PKCS#1 v1.5, so this statement, and no other, is also valid with that padding.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ..._base import algorithms
from ..._base.errors import (
    FormatError,
    OptionError,
    PossessionNotProven,
    SignatureInvalid,
    TokenError,
    record_missing_library,
)
from ..._base.formats import canonical, dsse
from ..keys import identity, post_quantum
from .codec import Statement

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
    from cryptography.hazmat.primitives.asymmetric import rsa
except ImportError as error:
    record_missing_library(error)


@dataclass(frozen=True)
class SigningProof(Statement):
    """The statement that a key is a signing key, signed by that key."""

    FORMAT = "signing-proof"
    PAYLOAD_TYPE = "application/vnd.keyops.signing-key.v1+json"

    key_id: str


def prove(private_key: Any, key_id: str) -> bytes | None:
    """Sign a proof of possession as a DSSE envelope, or return None for a key type not used to sign (DSA, X25519).

    Raises:
        PossessionNotProven: The type has a signing usage, but cannot sign statements.
    """
    algorithm = algorithms.find_by_key(private_key, "Private")
    if algorithm is None or set(algorithm.usages).isdisjoint(algorithms.SIGNING):
        return None
    return require_proof(private_key, key_id)


def require_proof(private_key: Any, key_id: str) -> bytes:
    """Sign a proof of possession with a private key, and return the DSSE envelope.

    Raises:
        PossessionNotProven: The key's type cannot sign statements (see dsse).
    """
    try:
        return SigningProof(key_id).sign(private_key)
    except TokenError:
        if not isinstance(private_key, rsa.RSAPrivateKey):
            raise
        return SigningProof(key_id).sign(private_key, pkcs1=True)
    except OptionError as error:
        raise PossessionNotProven(f"key {key_id}: there is no proof of possession for it: {error}") from error


def verify(proof: bytes, public_key: bytes, key_id: str) -> None:
    """Raise PossessionNotProven unless the DER public key has this key ID and signed the proof, a DSSE envelope.

    Raises:
        AlgorithmUnavailable: This machine cannot tell whether the proof of an ML-DSA key is valid.
    """
    if canonical.hash_bytes(public_key) != key_id:
        raise PossessionNotProven(f"key {key_id}: the public key that the host sent does not match this key ID")
    try:
        algorithm = identity.read_algorithm_name(public_key)
        if algorithm in algorithms.ML_DSA.values():
            post_quantum.require_library(algorithm)
        loaded = serialization.load_der_public_key(public_key)
        stated_id = _verify_either_padding(proof, loaded).key_id
    except (FormatError, ValueError, UnsupportedAlgorithm) as error:
        raise PossessionNotProven(f"key {key_id}: the host did not prove that it holds this signing key") from error
    if stated_id != key_id:
        raise PossessionNotProven(f"key {key_id}: the host proved that it holds another key")


def _verify_either_padding(proof: bytes, public_key: Any) -> SigningProof:
    try:
        return SigningProof.verify(proof, public_key)
    except SignatureInvalid:
        return SigningProof.parse(dsse.verify_with_key(proof, SigningProof.PAYLOAD_TYPE, public_key, pkcs1=True))
