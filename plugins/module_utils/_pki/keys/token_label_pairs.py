# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find the public keys of private keys that have no ID, as ``pkcs11-tool --keypairgen`` leaves them without ``--id``.

A label only selects the candidates, because it need not be unique. A private key gets a public key only after it has
proven the match with an operation on the token. Without that proof it has no key ID, so nothing can use it.
"""

from __future__ import annotations

from dataclasses import replace
from typing import Any

from ..._base.errors import HalvesDiffer, TokenError
from ..tokens import objects
from ..tokens.objects import TokenObject


def survey(session: Any) -> list[TokenObject]:
    """Return all token objects that this session can see, with the proven public keys of keys that have no ID."""
    return attach_public_keys(objects.survey(session))


def attach_public_keys(items: list[TokenObject]) -> list[TokenObject]:
    """Complete each private key that has no ID with the public key of its label that it proves to match."""
    public_objects = [item for item in items if item.kind == "public_key" and item.public_key and not item.object_id]
    return [_attach_public_key(item, public_objects) if _needs_proof(item) else item for item in items]


def _needs_proof(item: TokenObject) -> bool:
    """Return whether this is a private key that only its label links to a public key, and that can be tested."""
    if item.kind != "private_key" or item.object_id or item.public_key or not item.label:
        return False
    # A card's half-removed entry may refer to another key (_pki/tokens/leftovers.py).
    return not (item.unfinished or item.is_marked_removed or item.attributes.get("always_authenticate"))


def _attach_public_key(private: TokenObject, public_objects: list[TokenObject]) -> TokenObject:
    """Return the private key with its proven public key, or with ``problem`` if none of its label matches."""
    # Imported lazily: few tokens have keys without an ID.
    from . import token_key_match

    namesakes = [public for public in public_objects if public.label == private.label]
    # A rotation relabels the public key first, and may have been interrupted.
    relabelled = [public for public in public_objects if public.label.startswith(f"{private.label}.")]
    for public in (*namesakes, *relabelled):
        if objects.find_mismatch(private, [public]):
            continue
        candidate = replace(private, public_key=public.public_key)
        try:
            token_key_match.prove_match(candidate)
        except HalvesDiffer:
            continue
        except TokenError:
            return private  # The token cannot test the key. Its use is refused with a remedy (token_facts.py).
        return candidate
    return replace(private, problem="no public key with its label matches it") if namesakes else private
