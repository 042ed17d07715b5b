# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Look at keys on tokens; change nothing.

Each token is logged in to once, whatever is asked of it, and its objects are read in one pass. A wrong PIN ends the
task, since another try counts on the token; everything else that stands in the way is reported per key. Certificates on
a token are evidence for every key of the task.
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference, token_facts, token_halves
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage import evidence_gathering, reading
from ansible_collections.keyops.lifecycle.plugins.module_utils._usage.key_evidence import CertificateFacts

_TOKEN_PARTS = ("token", "manufacturer", "model", "serial")


@dataclass(frozen=True)
class KeyOnToken:
    """One key on a token, as it was read.

    Attributes:
        item: the options; for a found key only ``key``.
        by_search: it was found on a token that is searched, and is not named.
        token: the token; None when there is none.
        private: the key's object; None when there is none.
        facts, named: None and empty when they cannot be read.
        error: why something cannot be read, or None.
    """

    item: KeyItem = field(repr=False)
    by_search: bool = False
    token: TokenFacts | None = None
    private: TokenObject | None = field(default=None, repr=False)
    facts: KeyFacts | None = None
    named: tuple[CertificateFacts, ...] = ()
    error: KeyopsError | None = None

    @property
    def exists(self) -> bool:
        """Whether the token has it."""
        return self.private is not None

    def row(self) -> TokenRow | None:
        """What the module returns of its place, or None without a token."""
        token = self.token
        private = self.private
        if token is None:
            return None
        return {
            "label": token.label,
            "serial": token.serial,
            "manufacturer": token.manufacturer,
            "model": token.model,
            "object": reading.show(private.label) if private else None,
            "id": private.object_id if private else None,
            "key_type": private.key_type if private else None,
            "attributes": dict(private.attributes) if private else {},
        }


@dataclass(frozen=True)
class _Surveyed:
    library: str
    facts: TokenFacts
    logged_in: bool
    objects: list[TokenObject] = field(repr=False)
    certificates: tuple[CertificateFacts, ...] = ()
    not_looked_at: tuple[str, ...] = ()


#: The tokens that were read so far, by library path and slot ID.
_SurveyedTokens = dict[tuple[str, int], _Surveyed]


@dataclass(frozen=True)
class Looked:
    """What is on the tokens.

    Attributes:
        named: per item of ``keys``, in its order.
        others: the other private keys on the tokens that were searched.
        certificates: on all these tokens.
        not_looked_at: one sentence for everything that stood in the way.
    """

    named: tuple[KeyOnToken, ...]
    others: tuple[KeyOnToken, ...]
    certificates: tuple[CertificateFacts, ...]
    not_looked_at: tuple[str, ...]


def look(items: Sequence[KeyItem], tokens: Sequence[TokenItem]) -> Looked:
    """Look at keys and whole tokens.

    Args:
        items: of the option ``keys``, on tokens.
        tokens: the option ``tokens``: ``uri`` and ``pin`` of each token (or library) that is searched.

    Raises:
        OptionError, WrongPin: with the item's name in front.
    """
    known: _SurveyedTokens = {}
    problems: list[str] = []
    # Searched first: these have the PIN that the items may leave out.
    searched = [token for number, item in enumerate(tokens) for token in _search(number, item, known, problems)]
    named = tuple(_look_at_named(item, known) for item in items)
    names = {_read_name(key.token, key.private) for key in named if key.token and key.private}
    others = tuple(
        _describe_key(token, key)
        for token in searched
        for key in _list_private(token.objects)
        if _read_name(token.facts, key) not in names
    )
    surveyed = known.values()
    problems += [problem for token in surveyed for problem in token.not_looked_at]
    pool = token_facts.Pool(key for token in surveyed for key in token.objects)
    certificates = tuple(certificate for token in surveyed for certificate in token.certificates)
    return Looked(_pool_all_usages(named, pool), _pool_all_usages(others, pool), certificates, tuple(problems))


def _pool_all_usages(keys: tuple[KeyOnToken, ...], pool: token_facts.Pool) -> tuple[KeyOnToken, ...]:
    return tuple(replace(key, facts=pool.facts(key.facts)) if key.facts else key for key in keys)


def _search(number: int, item: TokenItem, known: _SurveyedTokens, problems: list[str]) -> list[_Surveyed]:
    try:
        named, pin = read_token(item)
        try:
            return _survey(named, pin, known)
        except WrongPin:
            raise
        except TokenError as error:
            problems.append(str(error))
            return []
    except KeyopsError as error:
        raise type(error)(f"tokens[{number}]: {error}") from error


def _survey(named: TokenUri, pin: str | None, known: _SurveyedTokens) -> list[_Surveyed]:
    """The tokens that the URI names, each surveyed once per task, and once more when only now there is a PIN."""
    path = str(named.module_path)
    library = libraries.load(path)
    parts = {part: getattr(named, part) for part in _TOKEN_PARTS}
    pairs = [libraries.find(library, parts)] if any(parts.values()) else libraries.list_tokens(library)
    initialized = [(facts, token) for facts, token in pairs if facts.initialized]
    for facts, token in initialized:
        before = known.get((path, facts.slot_id))
        if before is None or (pin is not None and not before.logged_in):
            known[path, facts.slot_id] = _read(path, facts, token, pin)
    return [known[path, facts.slot_id] for facts, dummy in initialized]


def _read(path: str, facts: TokenFacts, token: Any, pin: str | None) -> _Surveyed:
    # Writable: that shows which claims of a card are true (claims.py).
    with session.opened(token, pin, writable=pin is not None) as opened:
        token_objects = [token_halves.judge_as_seen(token_object) for token_object in objects.survey(opened)]
        return _Surveyed(path, facts, pin is not None, token_objects, *token_certificates.read(token_objects, facts))


def _look_at_named(item: KeyItem, known: _SurveyedTokens) -> KeyOnToken:
    if item.get("passphrase") is not None:
        raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")
    named = reference.parse(item["key"]).uri
    pin = _read_pin(item, named)
    try:
        surveyed = _survey(named, pin, known)
    except WrongPin:
        raise
    except TokenError as error:
        return KeyOnToken(item, error=error)
    return _select(item, named, surveyed[0])


def _read_pin(item: KeyItem, named: TokenUri) -> str | None:
    if item.get("pin") is not None and named.pin_file is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    return session.read_pin_file(named.pin_file) if named.pin_file else item.get("pin")


def _select(item: KeyItem, named: TokenUri, token: _Surveyed) -> KeyOnToken:
    wanted_id = None if named.object_id is None else named.object_id.hex()
    mine = [key for key in _list_private(token.objects) if named.label in (None, key.label)]
    fitting = [key for key in mine if wanted_id in (None, key.object_id)]
    if not fitting and not token.logged_in:
        return KeyOnToken(
            item, token=token.facts, error=KeyUnreadable("the token lists private keys only after a login: give pin")
        )
    if not fitting:
        return KeyOnToken(item, token=token.facts)
    if len(fitting) > 1:
        return KeyOnToken(
            item,
            token=token.facts,
            error=TokenAmbiguous(f"{len(fitting)} private keys on the token have this label; name one by id="),
        )
    return _add_facts(KeyOnToken(item, token=token.facts, private=fitting[0]))


def _add_facts(key: KeyOnToken) -> KeyOnToken:
    facts: KeyFacts | None = None
    named: tuple[CertificateFacts, ...] = ()
    problem: KeyopsError | None = None
    try:
        if key.private is not None:
            facts = token_facts.facts_of(key.private)
            named = evidence_gathering.read_named(key.item.get("certificates", ()))
    except KeyopsError as error:
        problem = error
    return KeyOnToken(key.item, key.by_search, key.token, key.private, facts, named, problem)


def _describe_key(token: _Surveyed, key: TokenObject) -> KeyOnToken:
    text = uri.text_of(token.library, token.facts.serial, token.facts.label, key.label, key.object_id)
    return _add_facts(KeyOnToken(host_search.build_found_item(text), True, token.facts, key))


def _read_name(token: TokenFacts, key: TokenObject) -> tuple[str, str, str, str]:
    return token.serial, token.label, key.label, key.object_id


def _list_private(token_objects: list[TokenObject]) -> list[TokenObject]:
    return [token_object for token_object in token_objects if token_object.kind == "private_key"]
