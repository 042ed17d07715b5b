# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Find out which keys erasing a token would destroy.

A token is often erased because its user PIN is lost, so a rejected PIN is not an error. Its public key objects then
stand for its keys. The library's path is not compared, because one library can have several.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from ..._base.errors import KeyReferenceError, WrongPin
from ..._base.locations import uri
from ..._base.locations.location import TOKEN, build_predecessor_name, build_successor_name
from ..._base.locations.uri import TokenUri
from ..._pki.tokens import objects, session
from ..._pki.tokens.library import TokenFacts
from ..._pki.tokens.objects import TokenObject
from ..._protocol.hsm_token import Contents


def inspect(token_uri: str, facts: TokenFacts, token: Any, pins: Sequence[str], protected: Sequence[str]) -> Contents:
    """Describe the keys on an initialized token.

    Args:
        pins: The user PINs to try, each at most once.
        protected: Key references, of which the result names those that are on this token.
    """
    declared = _select_declared(protected, facts)
    keys = _list_keys(token, None)
    is_complete = False
    # Logging in is needless if the token is kept anyway, and a wrong PIN would count against its limit.
    if not _list_held(declared, keys):
        private_listing = _list_keys_with_login(token, pins)
        if private_listing is not None:
            keys = private_listing
            is_complete = True

    key_ids = sorted({key.key_id for key in keys if key.key_id})
    held = _list_held(declared, keys)
    return Contents(uri=token_uri, declared=list(declared), held=held, key_ids=key_ids, is_complete=is_complete)


def _select_declared(protected: Sequence[str], facts: TokenFacts) -> dict[str, TokenUri]:
    """Return the parsed URI of each key reference that matches this token."""
    declared = {}
    for text in filter(TOKEN.matches, protected):
        try:
            key = uri.parse(text)
        except KeyReferenceError as error:
            raise KeyReferenceError(
                f"protected_keys (keyops_keys in the roles): {error.cause}", error.remedy
            ) from error
        wanted = (key.token, key.serial, key.manufacturer, key.model)
        actual = (facts.label, facts.serial, facts.manufacturer, facts.model)
        if all(part in (None, value) for part, value in zip(wanted, actual)):
            declared[text] = key
    return declared


def _list_keys(token: Any, pin: str | None) -> list[TokenObject]:
    with session.opened(token, pin) as opened:
        return [item for item in objects.survey(opened) if item.kind in ("private_key", "public_key")]


def _list_keys_with_login(token: Any, pins: Sequence[str]) -> list[TokenObject] | None:
    """Return all key objects, or None if the token accepts none of the PINs."""
    for pin in pins:
        try:
            return _list_keys(token, pin)
        except WrongPin:
            continue  # the result reports that the listing is incomplete
    return None


def _list_held(declared: Mapping[str, TokenUri], keys: Sequence[TokenObject]) -> list[str]:
    return [text for text, key_uri in declared.items() if any(_belongs_to(key, key_uri) for key in keys)]


def _belongs_to(key: TokenObject, key_uri: TokenUri) -> bool:
    """Return whether an object may be the key with this URI, its successor or one of its predecessors."""
    if key_uri.object_id is not None and key.object_id == key_uri.object_id.hex():
        return True
    if key_uri.label is None:
        return key_uri.object_id is None
    successor = build_successor_name(key_uri.label)
    predecessor = build_predecessor_name(key_uri.label, key.key_id or "")
    return key.label in (key_uri.label, successor, predecessor)
