# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Inspect keys on PKCS#11 tokens without changing anything.

- Token errors are reported per key. A searched token that rejects its PIN is reported like such a key.
- A key on a token in the option ``tokens`` gets a URI with all its attributes. On any other token, only the successors
  and predecessors of the named keys are reported, and they get their item's URI with another label.
- The tokens of ``near_keys`` have their remaining keys reported too, with all attributes.
- If an interrupted switch has left two keys with one label, the new one is the key in use, as for a rotation.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ..._base.errors import KeyopsError, KeyUnreadable, OptionError, TokenAmbiguous, TokenError, WrongPin
from ..._base.locations import uri
from ..._base.locations.batches import StoreContext
from ..._base.locations.location import TOKEN, remove_rotation_suffix
from ..._base.locations.uri import TokenUri
from ..._lifecycle.inspection import kept_keys
from ..._lifecycle.inspection.store import InspectedKey, InspectingStore, Inspection, KeptKey, build_found_item
from ..._lifecycle.key_access.token_items import lock_for_logins, read_token
from ..._lifecycle.rotation import rotation_files
from ..._pki.keys import token_facts
from ..._pki.tokens import leftovers, objects, session
from ..._pki.tokens.objects import TokenObject
from ..._pki.usage import untrusted_files
from ..._protocol.private_key_info import KeyItem, TokenItem, TokenRow
from .token_reading import TokenContents, TokenReader


@dataclass(frozen=True)
class _NamedKey:
    """What an item of ``keys`` selects.

    Attributes:
        token: None if it is unavailable.
        label: The label of the key, even if that is missing; empty if it is unknown.
        private_key: None if there is none, or with an ``error``.
        replaced_key_id: The ID of the old key, if an interrupted switch may have left that with the same label.
    """

    item: KeyItem = field(repr=False)
    token: TokenContents | None = None
    label: str = ""
    private_key: TokenObject | None = field(default=None, repr=False)
    replaced_key_id: str | None = None
    error: KeyopsError | None = None


#: By the name of their token and their label.
_NamedKeys = Mapping[tuple[tuple[str, str], str], _NamedKey]


class TokenInspection(InspectingStore):
    """The ``InspectingStore`` for keys on tokens."""

    def __init__(self, context: StoreContext, searched: Sequence[TokenItem], near_keys: Collection[str]) -> None:
        """Prepare to inspect the named keys, and all keys on the ``searched`` tokens and on those of ``near_keys``."""
        self._near_keys = near_keys
        self._context = context
        self._searched = searched
        self._reader = TokenReader()

    def inspect_keys(self, items: Sequence[KeyItem], with_kept_keys: bool) -> Inspection:
        """Read the tokens, and describe their keys.

        Raises:
            OptionError: An item is invalid.
        """
        inspection = Inspection()
        logins = [(item["key"], item.get("pin")) for item in items]
        logins += [(token["uri"], token["pin"]) for token in self._searched]
        with lock_for_logins(logins, self._context.state_dir, self._context.read_only):
            # The searched tokens come first, because they have the PIN that the items may omit.
            searched: list[TokenContents] = []
            for index, token_item in enumerate(self._searched):
                searched += self._read_searched_tokens(index, token_item, inspection)
            named_keys = [self._find_named_key(item) for item in items]

        private_keys: list[TokenObject] = []
        for token in self._reader.tokens:
            inspection.problems += token.problems
            inspection.certificates += token.certificates
            private_keys += token.private_keys
        usages = token_facts.UsageIndex(private_keys)

        for named in named_keys:
            key = InspectedKey(named.item, error=named.error)
            inspection.named.append(_describe(key, named.token, named.private_key, usages))

        by_label = {(key.token.name, key.label): key for key in named_keys if key.token and with_kept_keys}
        for location, token, private_key in self._list_other_keys(searched, named_keys, by_label):
            key = _describe(InspectedKey(build_found_item(location)), token, private_key, usages)
            inspection.others.append(key)
            origin = _find_origin(token, private_key, by_label)
            if origin:
                self._add_if_kept(key, private_key.label, origin, inspection)
        return inspection

    def _read_searched_tokens(self, index: int, item: TokenItem, inspection: Inspection) -> list[TokenContents]:
        """Read the tokens that one item of the option ``tokens`` selects.

        Token errors are added to ``inspection``. Errors that are raised name the item's index.
        """
        try:
            token_uri, pin = read_token(item)
            try:
                return self._reader.read(token_uri, pin)
            except TokenError as error:
                inspection.problems.append(str(error))
                if isinstance(error, WrongPin):  # the token is there, and may have any key
                    rejection = WrongPin(f"tokens[{index}]: {error}")
                    inspection.others.append(InspectedKey(build_found_item(item["uri"]), error=rejection))
                return []
        except KeyopsError as error:
            raise type(error)(f"tokens[{index}]: {error.cause}", error.remedy) from error

    def _find_named_key(self, item: KeyItem) -> _NamedKey:
        """Find the key that an item names. A token error is stored in the result."""
        if item.get("passphrase") is not None:
            raise OptionError("passphrase: a key on a token has a PIN, not a passphrase: give pin")

        key_uri = uri.parse_key(item["key"])
        pin = _read_pin(item, key_uri)
        try:
            token = self._reader.read(key_uri, pin)[0]
        except TokenError as error:
            return _NamedKey(item, error=error)

        named = _NamedKey(item, token, key_uri.label or "")
        matches = _list_matches(token, key_uri)
        if len(matches) > 1:
            return self._choose_new_key(named, matches)
        if matches:
            return replace(named, label=matches[0].label, private_key=matches[0])
        if not token.logged_in:
            return replace(named, error=KeyUnreadable("the token lists private keys only after a login: give pin"))
        return named

    def _choose_new_key(self, named: _NamedKey, matches: Sequence[TokenObject]) -> _NamedKey:
        """Choose among several keys with one label if a pending switch accounts for all; otherwise store an error."""
        try:
            pending = rotation_files.read_pending_switch(self._context.state_dir, named.item["key"])
        except KeyopsError as error:
            return replace(named, error=error)

        by_key_id = {key.key_id: key for key in matches if not leftovers.is_partial_key(key)}
        if pending and by_key_id and set(by_key_id) <= {pending.key_id, pending.old_key_id}:
            private_key = by_key_id.get(pending.key_id) or by_key_id[pending.old_key_id]
            return replace(named, private_key=private_key, replaced_key_id=pending.old_key_id)
        error_text = f"{len(matches)} private keys on the token have this label; {objects.advise_selection(matches)}"
        return replace(named, error=TokenAmbiguous(error_text))

    def _list_other_keys(
        self, searched: Sequence[TokenContents], named_keys: Sequence[_NamedKey], by_label: _NamedKeys
    ) -> Iterator[tuple[str, TokenContents, TokenObject]]:
        """Yield the URI, token and object of the searched tokens' other keys, and then of those on further tokens."""
        named_objects = {_identify(key.token, key.private_key) for key in named_keys if key.token and key.private_key}
        listed = set(named_objects)
        for token in searched:
            for private_key in token.private_keys:
                if _identify(token, private_key) not in named_objects:
                    listed.add(_identify(token, private_key))
                    yield _build_full_uri(token, private_key), token, private_key

        near_tokens = {key.token.name for key in named_keys if key.token and key.item["key"] in self._near_keys}
        for token in self._reader.tokens:
            for private_key in token.private_keys:
                if _identify(token, private_key) in listed:
                    continue
                listed.add(_identify(token, private_key))
                origin = _find_origin(token, private_key, by_label)
                if origin:
                    yield _derive_uri(origin, token, private_key), token, private_key
                elif token.name in near_tokens and not leftovers.is_partial_key(private_key):
                    yield _build_full_uri(token, private_key), token, private_key

    def _add_if_kept(self, key: InspectedKey, label: str, origin: _NamedKey, inspection: Inspection) -> None:
        """List a key as the successor or a predecessor of ``origin``, if more than its label shows that."""
        if key.facts is None:
            return
        records = (origin.item["key"], self._context.state_dir, inspection.problems)
        if label == origin.label:
            kind = kept_keys.classify_predecessor(key.facts, *records)
        else:
            kind = kept_keys.classify(label, origin.label, key.facts, *records)
        if kind:
            inspection.kept.append(KeptKey(key.item["key"], kind, key.facts, origin.item))


def _read_pin(item: KeyItem, key_uri: TokenUri) -> str | None:
    """Return the PIN from the URI's ``pin-source`` or the item's ``pin``; raise OptionError if both are given."""
    if item.get("pin") is not None and key_uri.pin_file is not None:
        raise OptionError("pin: is given although the URI has a pin-source; give one of them")
    if key_uri.pin_file:
        return session.read_pin_file(key_uri.pin_file)
    return item.get("pin")


def _list_matches(token: TokenContents, key_uri: TokenUri) -> list[TokenObject]:
    """Return the token's private keys that match the URI's label and ID."""
    object_id = None if key_uri.object_id is None else key_uri.object_id.hex()
    with_label = [key for key in token.private_keys if key_uri.label in (None, key.label)]
    return [key for key in with_label if object_id in (None, key.object_id)]


def _find_origin(token: TokenContents, private_key: TokenObject, by_label: _NamedKeys) -> _NamedKey | None:
    """Return the named key whose successor or predecessor an object is according to its label, or None."""
    if leftovers.is_partial_key(private_key):
        return None
    base_label = remove_rotation_suffix(private_key.label)
    named = by_label.get((token.name, base_label))
    if named is None or not base_label:
        return None
    is_replaced_key = named.replaced_key_id is not None and private_key.key_id == named.replaced_key_id
    return named if base_label != private_key.label or is_replaced_key else None


def _derive_uri(origin: _NamedKey, token: TokenContents, private_key: TokenObject) -> str:
    """Return the URI of a successor or predecessor: if possible, the one by which rotations and the vault know it."""
    key = origin.item["key"]
    if TOKEN.can_rename(key) and private_key.label != origin.label:
        return TOKEN.with_name(key, private_key.label)
    return _build_full_uri(token, private_key)


def _build_full_uri(token: TokenContents, private_key: TokenObject) -> str:
    facts = token.facts
    return uri.build_key_uri(token.library_path, facts.serial, facts.label, private_key.label, private_key.object_id)


def _identify(token: TokenContents, private_key: TokenObject) -> tuple[str, str, str, str | int]:
    """Return the values that identify a key object among all tokens. Its handle stands in for an empty ID."""
    return (*token.name, private_key.label, private_key.object_id or private_key.handle.handle)


def _describe(
    key: InspectedKey, token: TokenContents | None, private_key: TokenObject | None, usages: token_facts.UsageIndex
) -> InspectedKey:
    """Return a key with what its token and its object show. Its usage combines those of all objects with that key."""
    if token:
        key = replace(key, token=_build_token_row(token, private_key))
    if private_key is None:
        return key
    try:
        facts = token_facts.read_facts(private_key)
    except KeyopsError as error:
        return replace(key, exists=True, error=error)
    return key.with_facts(usages.merge_usages(facts))


def _build_token_row(token: TokenContents, private_key: TokenObject | None) -> TokenRow:
    row: TokenRow = {
        "label": token.facts.label,
        "serial": token.facts.serial,
        "manufacturer": token.facts.manufacturer,
        "model": token.facts.model,
        "object": None,
        "id": None,
        "key_type": None,
        "attributes": {},
    }
    if private_key:
        row["object"] = untrusted_files.format_path(private_key.label)
        row["id"] = private_key.object_id
        row["key_type"] = private_key.key_type
        row["attributes"] = dict(private_key.attributes)
    return row
