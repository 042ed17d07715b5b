# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check that a private key on a token matches the public key object that is stored with it.

Only a common ID links the two objects, and some tokens allow public objects to be replaced without a PIN. Therefore:

- Before a key is destroyed because *its* archive is confirmed, ``prove_match`` has the private key answer a possession
  challenge or create a verifiable signature. It uses the handle that is then destroyed, so a replacement in between has
  no effect.
- Elsewhere, ``require_match`` demands that proof only if the object ID is not enough. A key generated here has the
  first 20 bytes of its key ID as object ID, which cannot be changed on the private key without the PIN; another
  matching public key would be a second preimage. An RSA private key contains its own public numbers.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from ..._base.errors import FormatError, HalvesDiffer, KeyUnreadable, PossessionNotProven, TokenError
from ..statements import signing_proof
from ..tokens import card, deviations, objects
from ..tokens.objects import TokenObject
from . import possession

#: The number of hex digits in the default object ID of a key generated here.
_DEFAULT_ID_DIGITS = 40
_SIGNING_ATTRIBUTES = ("sign", "sign_recover")


def prove_match(private: TokenObject) -> None:
    """Prove with one operation on the token that a private key matches its public key object.

    Raises:
        HalvesDiffer: The keys do not match.
        KeyUnreadable: The private key is incomplete.
        TokenError: The token cannot use the key, so nothing is proven.
    """
    objects.require_consistent_key(private)
    key_id = str(private.key_id)
    public_key = private.public_key or b""
    try:
        if any(private.attributes.get(name) for name in _SIGNING_ATTRIBUTES):
            proof = _sign_proof(private)
            if proof is None:
                raise TokenError(f"the key {private.label!r} is of a type that cannot sign statements")
            signing_proof.verify(proof, public_key, key_id)
        else:
            challenge, expected = possession.generate_challenge(public_key, key_id)
            answer = possession.answer_challenge(card.as_private_key(private), key_id, challenge)
            possession.check_answer(expected, answer)
    except (PossessionNotProven, FormatError):
        objects.require_consistent_key(replace(private, problem="the private key does not match its public key"))


def _sign_proof(private: TokenObject) -> bytes | None:
    """Return the key's proof of possession, or None if its type cannot sign statements."""
    key = card.as_private_key(private)
    key_id = str(private.key_id)
    if private.key_type == "RSA" and deviations.find(private.handle.session.token).may_refuse_pss:
        # After a refused signature, this process could no longer destroy the key.
        return signing_proof.SigningProof(key_id).sign(key, pkcs1=True)
    return signing_proof.prove(key, key_id)


def require_match(private: TokenObject) -> None:
    """Raise HalvesDiffer unless a private key on a token matches its public key object, as far as this can be tested.

    If the token cannot use the key for a test (it is X25519, or needs a PIN for every use) and the user chose its
    CKA_ID, the public key is trusted (docs/threat-model.md).
    """
    objects.require_consistent_key(private)
    if (
        private.public_key is None
        or private.holds_public_key
        or _object_id_matches_key_id(private)
        or private.attributes.get("always_authenticate")
    ):
        return
    try:
        prove_match(private)
    except TokenError:
        if len(private.object_id) == _DEFAULT_ID_DIGITS:
            problem = "its ID is not a prefix of its key ID, and nothing else proves that the keys match"
            objects.require_consistent_key(replace(private, problem=problem))


def require_safe_to_destroy(leftover: TokenObject, others: Iterable[TokenObject]) -> None:
    """Raise unless a token object left by an interrupted run can be destroyed without destroying another key.

    On some tokens, a half-deleted object's entry may point to the data of another object (_pki/tokens/leftovers.py).

    Args:
        leftover: An object whose label marks it as half created (UNFINISHED) or half deleted (REMOVED).
        others: The objects on the token.

    Raises:
        KeyUnreadable, HalvesDiffer, TokenError: The entry may refer to another object.
    """
    if not leftover.is_marked_removed:
        return
    content = _read_content(leftover)
    if not content:
        raise KeyUnreadable("it refers to no object")

    if leftover.kind == "private_key":
        prove_match(leftover)
    for other in others:
        if other is not leftover and other.kind == leftover.kind and _read_content(other) == content:
            raise KeyUnreadable("another entry refers to the same object")


def _read_content(item: TokenObject) -> bytes | None:
    """Return the DER of a certificate object, or the public key of any other object."""
    if item.kind != "certificate":
        return item.public_key
    return bytes(objects.read_attributes(item.handle, ("VALUE",)).get("VALUE") or b"")


def flag_mismatch(private: TokenObject) -> TokenObject:
    """Return a token object with ``problem`` set if it is a private key that does not match its public key.

    The test uses the private key. Since this serves read-only tasks, only keys that this collection seems to have
    generated are tested: a smart card's owner does not expect an inspection to use their other keys.
    """
    generated_here = len(private.object_id) == _DEFAULT_ID_DIGITS and private.attributes.get("modifiable") is False
    if private.kind != "private_key" or private.problem or private.unfinished or not generated_here:
        return private
    try:
        require_match(private)
    except HalvesDiffer:
        return replace(private, problem="the private key does not match its public key")
    return private


def _object_id_matches_key_id(private: TokenObject) -> bool:
    """Return whether a token key's CKA_ID is the first 20 bytes of its key ID (the SHA-256 of its public key)."""
    return len(private.object_id) == _DEFAULT_ID_DIGITS and str(private.key_id).startswith(private.object_id)
