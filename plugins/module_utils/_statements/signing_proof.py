# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A key's own statement that it was made to sign (docs/formats.md, "Signing register").

Only the holder of the key can make it, so no host can put another's key into the signing register and so strand it. It
is worth nothing elsewhere: it says what the key is, and a replay says the same again.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    OptionError,
    PossessionNotProven,
    note_missing_library,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements.codec import Statement

try:
    from cryptography.exceptions import UnsupportedAlgorithm
    from cryptography.hazmat.primitives import serialization
except ImportError as error:
    note_missing_library(error)


@dataclass(frozen=True)
class SigningProof(Statement):
    """Signed by the key itself."""

    FORMAT = "signing-proof"
    PAYLOAD_TYPE = "application/vnd.keyops.signing-key.v1+json"

    key_id: str


def prove(private_key: Any, key_id: str) -> bytes | None:
    """Return the proof of an existing key, or None if its type has no signing usage (such as DSA or X25519).

    Raises:
        PossessionNotProven: The type has a signing usage, but cannot sign statements.
    """
    algorithm = _algorithms.find_by_key(private_key, "Private")
    if algorithm is None or set(algorithm.usages).isdisjoint(_algorithms.SIGNING):
        return None
    return require_proof(private_key, key_id)


def require_proof(private_key: Any, key_id: str) -> bytes:
    """Return the proof of a key that must enter the signing register.

    Raises:
        PossessionNotProven: The key's type cannot sign statements (see dsse).
    """
    try:
        return SigningProof(key_id).sign(private_key)
    except OptionError as error:
        raise PossessionNotProven(f"key {key_id}: there is no proof of possession for it: {error}") from error


def verify(proof: bytes, public_key: bytes, key_id: str) -> None:
    """Raise PossessionNotProven unless the key with this ID made the proof.

    Args:
        proof: the envelope.
        public_key: DER SubjectPublicKeyInfo.
    """
    if canonical.hash_bytes(public_key) != key_id:
        raise PossessionNotProven(f"key {key_id}: the public key that the host sent does not match this key ID")
    try:
        loaded = serialization.load_der_public_key(public_key)
        stated_id = SigningProof.verify(proof, loaded).key_id
    except (FormatError, ValueError, UnsupportedAlgorithm) as error:
        raise PossessionNotProven(f"key {key_id}: the host did not prove that it holds this signing key") from error
    if stated_id != key_id:
        raise PossessionNotProven(f"key {key_id}: the host proved that it holds another key")
