# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Whether a private key on a token and the public half that is found for it are one key.

A token ties them together by nothing but the same ID, and some let anybody exchange public objects without a PIN. So:

- Before a key goes because *its* archive is confirmed, the private object shows in the token that it is this key
  (``prove``): it answers a possession challenge to the public half, or signs what that verifies. ``prove`` uses the
  handle that is destroyed afterwards, so an exchange in between changes nothing.
- Elsewhere (``require_own``) that is asked only of keys whose ID does not say it. The ID of a key that was made here is
  the first 20 bytes of its key ID, and nobody without the PIN can change the private half's: another public key that
  fits would be a second preimage. An RSA private key has its public numbers itself.
"""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import replace

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FormatError,
    HalvesDiffer,
    KeyUnreadable,
    PossessionNotProven,
    TokenError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import possession
from ansible_collections.keyops.lifecycle.plugins.module_utils._statements import signing_proof
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import card, objects
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject

#: Hex digits of the ID of a key that is made here without a given one.
_OWN_ID = 40
_SIGNING = ("sign", "sign_recover")


def prove(private: TokenObject) -> None:
    """One operation with the private key, in the token.

    Raises:
        HalvesDiffer: it is not the key of this public half.
        KeyUnreadable: the token has only a part of it.
        TokenError: the token does not work with this key, so nothing is shown.
    """
    objects.require_fitting(private)
    key = card.make_usable(private)
    key_id = str(private.key_id)
    public_key = private.public_key or b""
    try:
        if any(private.attributes.get(name) for name in _SIGNING):
            proof = signing_proof.prove(key, key_id)
            if proof is None:
                raise TokenError(f"the key {private.label!r} is of a type that cannot sign statements")
            signing_proof.verify(proof, public_key, key_id)
        else:
            challenge, expected = possession.make_challenge(public_key, key_id)
            answer = possession.answer_challenge(key, key_id, challenge)
            possession.check_answer(expected, answer)
    except (PossessionNotProven, FormatError):
        objects.require_fitting(replace(private, problem="the private key does not match its public key"))


def require_own(private: TokenObject) -> None:
    """Raise HalvesDiffer unless the public half is the private key's, as far as it can be known (see above).

    Where the token does not work with the key (X25519, or one that wants its PIN each time) and the ID was given, it is
    believed (docs/threat-model.md).
    """
    objects.require_fitting(private)
    if (
        private.public_key is None
        or private.tells_public
        or _is_named(private)
        or private.attributes.get("always_authenticate")
    ):
        return
    try:
        prove(private)
    except TokenError:
        if len(private.object_id) == _OWN_ID:
            problem = "its ID is not a prefix of its key ID, and nothing else proves that the keys match"
            objects.require_fitting(replace(private, problem=problem))


def require_whole(leftover: TokenObject, others: Iterable[TokenObject]) -> None:
    """Raise unless what is destroyed with this leftover is its own key, and no other (_tokens/leftovers.py).

    Args:
        leftover: an object with the label UNFINISHED or REMOVED.
        present: all other objects of the token.

    Raises:
        KeyUnreadable, HalvesDiffer, TokenError: nothing shows that.
    """
    if leftover.label != objects.REMOVED:
        return
    content = _read_content(leftover)
    if not content:
        raise KeyUnreadable("it refers to no object")

    if leftover.kind == "private_key":
        prove(leftover)
        return
    for other in others:
        if other.kind == leftover.kind and _read_content(other) == content:
            raise KeyUnreadable("another entry refers to the same object")


def _read_content(item: TokenObject) -> bytes | None:
    if item.kind != "certificate":
        return item.public_key
    return bytes(objects.read_attributes(item.handle, ("VALUE",)).get("VALUE") or b"")


def judge_as_seen(private: TokenObject) -> TokenObject:
    """The object with its ``problem``, for tasks that only look: a key that seems to be made here and has another ID.

    Other keys are not worked with: a card's owner does not expect that of a look.
    """
    generated_here = len(private.object_id) == _OWN_ID and private.attributes.get("modifiable") is False
    if private.kind != "private_key" or private.problem or private.unfinished or not generated_here:
        return private
    try:
        require_own(private)
    except HalvesDiffer:
        return replace(private, problem="the private key does not match its public key")
    return private


def _is_named(private: TokenObject) -> bool:
    return len(private.object_id) == _OWN_ID and str(private.key_id).startswith(private.object_id)
