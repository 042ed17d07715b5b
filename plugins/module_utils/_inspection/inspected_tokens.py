# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect keys on PKCS#11 tokens without changing anything.

There is one login per token, however many keys the task names, and the token's objects are read in one pass. A wrong
PIN fails the task, because the token counts every attempt; other token errors are reported per key. The certificates on
a token are usage evidence for every key of the task.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    KeyopsError,
    KeyUnreadable,
    OptionError,
    TokenAmbiguous,
    TokenError,
    WrongPin,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._inspection import host_search
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import token_certificates
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.token_items import read_token
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, token_facts, token_key_match
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.private_key_info import (
    KeyItem,
    TokenItem,
    TokenRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import library as libraries
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import objects, session, uri
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.library import TokenFacts
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.objects import TokenObject
from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens.uri import TokenUri
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import evidence_gathering, untrusted_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

#: The attributes of a PKCS#11 URI that select a token.
_TOKEN_SELECTORS = ("token", "manufacturer", "model", "serial")


@dataclass(frozen=True)
class KeyOnToken:
    """The observed state of one private key on a token.

    Attributes:
        item: The key's options. A key that the search found has only ``key``.
        found_by_search: Whether the key was found on a searched token, and the option ``keys`` does not name it.
        token: The token, or None if it is unavailable.
        private_key: The private key object, or None if there is none.
        facts: The key's public facts, or None if they cannot be read.
        named_certificates: The certificates and CSRs in the item's ``certificates``; empty if they cannot be read.
        error: The reason why something cannot be read, or None.
    """

    item: KeyItem = field(repr=False)
    found_by_search: bool = False
    token: TokenFacts | None = None
    private_key: TokenObject | None = field(default=None, repr=False)
    facts: KeyFacts | None = None
    named_certificates: tuple[CertificateFacts, ...] = ()
    error: KeyopsError | None = None

    @property
    def exists(self) -> bool:
        """Whether the private key is on the token."""
        return self.private_key is not None

    def build_token_row(self) -> TokenRow | None:
        """Return the token's label, serial and model and the key's attributes; None if the token is unavailable."""
        if self.token is None:
            return None

        token_row: TokenRow = {
            "label": self.token.label,
            "serial": self.token.serial,
            "manufacturer": self.token.manufacturer,
            "model": self.token.model,
            "object": None,
            "id": None,
            "key_type": None,
            "attributes": {},
        }
        if self.private_key:
            token_row["object"] = untrusted_files.format_path(self.private_key.label)
            token_row["id"] = self.private_key.object_id
            token_row["key_type"] = self.private_key.key_type
            token_row["attributes"] = dict(self.private_key.attributes)
        return token_row


@dataclass(frozen=True)
class _TokenContents:
    """The objects and certificates that were read from one token."""

    library_path: str
    facts: TokenFacts
    logged_in: bool
    objects: list[TokenObject] = field(repr=False)
    certificates: tuple[CertificateFacts, ...] = ()
    problems: tuple[str, ...] = ()


#: The tokens that were read so far, by library path and slot ID.
_TokenCache = dict[tuple[str, int], _TokenContents]


@dataclass(frozen=True)
class TokenInspection:
    """The keys and certificates on all tokens of a task.

    Attributes:
        named_keys: One key for each item of ``keys`` that is on a token, in the same order.
        other_keys: The other private keys on the searched tokens.
        certificates: The certificates on all tokens that were read.
        not_looked_at: A message for everything that could not be read.
    """

    named_keys: tuple[KeyOnToken, ...]
    other_keys: tuple[KeyOnToken, ...]
    certificates: tuple[CertificateFacts, ...]
    not_looked_at: tuple[str, ...]


def inspect_tokens(items: Sequence[KeyItem], tokens: Sequence[TokenItem]) -> TokenInspection:
    """Inspect the named keys on tokens, and all private keys on the tokens that are searched.

    Args:
        items: The items of the option ``keys`` that are on tokens.
        tokens: The option ``tokens``, with the ``uri`` and ``pin`` of each token or PKCS#11 library to search.

    Raises:
        OptionError: An item is invalid.
        WrongPin: A token rejected its PIN.
    """
    cache: _TokenCache = {}
    problems: list[str] = []

    # The searched tokens come first, because they have the PIN that the items may omit.
    searched_tokens: list[_TokenContents] = []
    for index, token_item in enumerate(tokens):
        searched_tokens += _read_searched_tokens(index, token_item, cache, problems)

    named_keys = tuple(_inspect_named_key(item, cache) for item in items)
    other_keys = _list_other_keys(searched_tokens, named_keys)

    all_objects: list[TokenObject] = []
    certificates: list[CertificateFacts] = []
    for token in cache.values():
        problems += token.problems
        all_objects += token.objects
        certificates += token.certificates

    pool = token_facts.UsageIndex(all_objects)
    return TokenInspection(
        named_keys=_merge_usages(named_keys, pool),
        other_keys=_merge_usages(other_keys, pool),
        certificates=tuple(certificates),
        not_looked_at=tuple(problems),
    )


def _list_other_keys(tokens: Sequence[_TokenContents], named_keys: Sequence[KeyOnToken]) -> tuple[KeyOnToken, ...]:
    """Return the private keys on these tokens, except ``named_keys``, which the task lists explicitly."""
    named_identifiers = {
        _identify_key_object(key.token, key.private_key) for key in named_keys if key.token and key.private_key
    }
    other_keys = []
    for token in tokens:
        for private_key in _list_private_keys(token.objects):
            if _identify_key_object(token.facts, private_key) not in named_identifiers:
                other_keys.append(_inspect_found_key(token, private_key))
    return tuple(other_keys)


def _merge_usages(keys: tuple[KeyOnToken, ...], pool: token_facts.UsageIndex) -> tuple[KeyOnToken, ...]:
    """Return the keys, each with the combined usage (such as signing) of all token objects with the same private key.

    ``pool`` has the usages of the objects on all tokens that were read.
    """
    merged = []
    for key in keys:
        if key.facts:
            merged.append(replace(key, facts=pool.merge_usages(key.facts)))
        else:
            merged.append(key)
    return tuple(merged)


def _read_searched_tokens(index: int, item: TokenItem, cache: _TokenCache, problems: list[str]) -> list[_TokenContents]:
    """Read the tokens that one item of the option ``tokens`` selects.

    Token errors other than a wrong PIN are added to ``problems``. Errors that are raised name the item's index.
    """
    try:
        token_uri, pin = read_token(item)
        try:
            return _read_matching_tokens(token_uri, pin, cache)
        except WrongPin:
            raise
        except TokenError as error:
            problems.append(str(error))
            return []
    except KeyopsError as error:
        raise type(error)(f"tokens[{index}]: {error}") from error


def _read_matching_tokens(token_uri: TokenUri, pin: str | None, cache: _TokenCache) -> list[_TokenContents]:
    """Return the contents of the initialized tokens that a PKCS#11 URI selects.

    Each token is read once per task, and a second time if there was no PIN the first time and there is one now.
    """
    library_path = str(token_uri.module_path)
    library = libraries.load(library_path)
    selectors = {name: getattr(token_uri, name) for name in _TOKEN_SELECTORS}
    if any(selectors.values()):
        tokens = [libraries.find(library, selectors)]
    else:
        tokens = libraries.list_tokens(library)

    cache_keys = []
    for facts, token in tokens:
        if not facts.initialized:
            continue
        cache_key = (library_path, facts.slot_id)
        cached = cache.get(cache_key)
        if cached is None or (pin is not None and not cached.logged_in):
            cache[cache_key] = _read_token_contents(library_path, facts, token, pin)
        cache_keys.append(cache_key)
    return [cache[cache_key] for cache_key in cache_keys]


def _read_token_contents(library_path: str, facts: TokenFacts, token: Any, pin: str | None) -> _TokenContents:
    """Open a session, log in if there is a PIN, and read all objects and certificates of one token."""
    has_pin = pin is not None
    # A writable session shows which of the attributes that a smart card reports are true (claims.py).
    with session.opened(token, pin, writable=has_pin) as token_session:
        token_objects = [token_key_match.flag_mismatch(token_object) for token_object in objects.survey(token_session)]
        certificates, problems = token_certificates.read(token_objects, facts)
        return _TokenContents(library_path, facts, has_pin, token_objects, certificates, problems)


def _inspect_named_key(item: KeyItem, cache: _TokenCache) -> KeyOnToken:
    """Inspect the key that an item of ``keys`` names. A token error other than a wrong PIN is stored in the result."""
    if item.get("passphrase") is not None:
        raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")

    key_uri = reference.parse(item["key"]).uri
    pin = _read_pin(item, key_uri)
    try:
        tokens = _read_matching_tokens(key_uri, pin, cache)
    except WrongPin:
        raise
    except TokenError as error:
        return KeyOnToken(item, error=error)
    return _find_key_by_uri(item, key_uri, tokens[0])


def _read_pin(item: KeyItem, key_uri: TokenUri) -> str | None:
    """Return the PIN from the URI's ``pin-source`` or the item's ``pin``; raise OptionError if both are given."""
    if item.get("pin") is not None and key_uri.pin_file is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    if key_uri.pin_file:
        return session.read_pin_file(key_uri.pin_file)
    return item.get("pin")


def _find_key_by_uri(item: KeyItem, key_uri: TokenUri, token: _TokenContents) -> KeyOnToken:
    """Find the token's private key that matches the URI's label and ID; the result may be a missing key or an error."""
    object_id = None if key_uri.object_id is None else key_uri.object_id.hex()
    with_label = [key for key in _list_private_keys(token.objects) if key_uri.label in (None, key.label)]
    matches = [key for key in with_label if object_id in (None, key.object_id)]

    if not matches and not token.logged_in:
        needs_login = KeyUnreadable("the token lists private keys only after a login: give pin")
        return KeyOnToken(item, token=token.facts, error=needs_login)
    if not matches:
        return KeyOnToken(item, token=token.facts)
    if len(matches) > 1:
        ambiguous = TokenAmbiguous(f"{len(matches)} private keys on the token have this label; name one by id=")
        return KeyOnToken(item, token=token.facts, error=ambiguous)
    return _add_facts(KeyOnToken(item, token=token.facts, private_key=matches[0]))


def _add_facts(key: KeyOnToken) -> KeyOnToken:
    """Return a copy of a token key's description with its public key, algorithm, usage and certificates added.

    The certificates are those in the key's option ``certificates``. An error is stored in the result, not raised.
    """
    facts: KeyFacts | None = None
    named_certificates: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None
    try:
        if key.private_key is not None:
            facts = token_facts.read_facts(key.private_key)
            named_certificates = evidence_gathering.read_named_certificates(key.item.get("certificates", ()))
    except KeyopsError as error:
        problem = error
    return replace(key, facts=facts, named_certificates=named_certificates, error=problem)


def _inspect_found_key(token: _TokenContents, private_key: TokenObject) -> KeyOnToken:
    """Inspect a private key that was found on a searched token, and build a PKCS#11 URI for it."""
    key_uri = uri.build_key_uri(
        token.library_path, token.facts.serial, token.facts.label, private_key.label, private_key.object_id
    )
    item = host_search.build_found_item(key_uri)
    return _add_facts(KeyOnToken(item, found_by_search=True, token=token.facts, private_key=private_key))


def _identify_key_object(token: TokenFacts, key: TokenObject) -> tuple[str, str, str, str]:
    """Return the values that identify a key object among all tokens."""
    return token.serial, token.label, key.label, key.object_id


def _list_private_keys(token_objects: list[TokenObject]) -> list[TokenObject]:
    return [token_object for token_object in token_objects if token_object.kind == "private_key"]
