# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Bring decryption keys through this process's memory into a token that cannot wrap keys (``through_memory``).

1. Seal the key like a key from a file, which refuses a signing key, and store the ciphertext (presealed_keys.py).
2. Only then import it, unextractable and under its final label, so the token never has a key that cannot be archived.
3. Check its attributes, and that it decrypts and does not sign. Archiving repeats that, in case of a kill.

The plaintext goes only to the token's library.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Any

from ..._base.errors import AlgorithmError, KeyopsError, NotWrappable
from ..._base.formats import times
from ..._base.model import PrivateKey
from ..._custody.sealing import seal_key
from ..._custody.sealing.groups import parse_groups
from ..._lifecycle.archiving import presealed_keys
from ..._lifecycle.key_access.open_tokens import OpenToken
from ..._pki.keys import token_key_match
from ..._pki.tokens import imported_keys, importing, leftovers
from ..._pki.tokens.key_pairs import Pair
from ..._pki.tokens.unwrapping import NewKey
from ..._pki.tokens.wrapping import Wrapper
from ..._protocol.common import Presealing


def can_wrap(token: OpenToken) -> bool:
    """Return whether the token has the mechanisms to wrap keys for the archive, so that none needs this path."""
    if not token.capabilities.can_wrap:
        return False
    try:
        Wrapper(token.session, token.facts.label)
    except NotWrappable:
        return False
    return True


def check_can_import(token: OpenToken, algorithm: str | None = None) -> None:
    """Raise NotWrappable unless the token imports keys, and AlgorithmError unless it can use one of this algorithm."""
    if not token.capabilities.can_import:
        raise NotWrappable(
            f"through_memory: the token {token.facts.label!r} can neither wrap nor import keys, so it cannot have an "
            "archived key; use a file or another token"
        )
    if algorithm is None:
        return
    importing.check_algorithm(algorithm)
    if algorithm.startswith("ec-") and "ECDH1_DERIVE" not in token.capabilities.mechanisms:
        raise AlgorithmError(
            f"algorithm: the token {token.facts.label!r} has no ECDH, so it cannot use a decryption key of the type "
            f"{algorithm}; use an RSA key, a file or another token"
        )


def preseal(
    key: PrivateKey, usage: str, location: str, presealing: Presealing, accepted: Collection[str] = ()
) -> presealed_keys.PresealedKey:
    """Seal a key for its later archiving, which also enforces the minimum threshold."""
    groups = parse_groups(presealing["recovery_groups"], 1, times.now())
    key_owner = presealing["owners"][location]
    sealed = seal_key.encode_sealed_key(seal_key.seal(key, usage, key_owner, groups), answer="")
    settings = presealed_keys.hash_settings(key_owner, groups)
    return presealed_keys.PresealedKey(location, settings, list(accepted), sealed)


def import_key(token: OpenToken, new: NewKey, private_key: Any, accepted: Collection[str] = ()) -> Pair:
    """Import and test a key object of cryptography. A key that fails is removed from the token.

    Args:
        accepted: The names of the probe's tests that the key may fail.
    """
    if token.capabilities.has_session_keys:
        leftovers.remove_empty_keys(token.session)
    private = importing.write(token.session, importing.KeyToImport(new, private_key))
    try:
        token_key_match.prove_match(private)
        imported_keys.require_single_usage(private, new.usage, accepted)
    except KeyopsError:
        importing.remove(token.session, private)
        raise
    return Pair(private, importing.find_public_key(token.session, private))
