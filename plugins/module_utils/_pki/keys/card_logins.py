# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Log in to tokens, and find the private keys that URIs name.

A login lasts until the end of ``opened``. There is one login per token, for all its keys.
"""

from __future__ import annotations

import contextlib
import hmac
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from ..._base.errors import KeyNotFound, KeyUnreadable, OptionError, TokenAmbiguous, TokenError
from ..._base.locations.uri import TokenUri
from ..tokens import card, objects, session
from ..tokens import library as libraries
from . import token_label_pairs

_TOKEN_PARTS = ("token", "manufacturer", "model", "serial")
#: The PIN and the objects of each token that is logged in to, by library path and slot ID.
_Logins = dict[tuple[str, int], tuple[str, list[objects.TokenObject]]]


@dataclass(frozen=True)
class RequestedKey:
    """A key on a token that the caller wants to use.

    Attributes:
        option: The name of the option that holds the URI, for messages.
        uri: The URI, which names the library, the token and the object.
        pin: The user PIN, or None if the URI has a pin-source.
    """

    option: str
    uri: TokenUri
    pin: str | None = field(repr=False)


@contextlib.contextmanager
def opened(requested: Sequence[RequestedKey], lock_directory: str | None = None) -> Iterator[list[Any]]:
    """Log in to the tokens and yield the requested private keys in order. They are usable until the end of the block.

    Args:
        lock_directory: The directory with the lock that serializes logins; None if no other process uses the
            token, as with a personal card.

    Raises:
        OptionError: Not exactly one PIN is given for a key, or two different PINs for one token.
        TokenError, WrongPin, KeyNotFound, KeyUnreadable (HalvesDiffer): The message begins with the option's name.
    """
    with contextlib.ExitStack() as stack:
        logins: _Logins = {}
        with libraries.locked(lock_directory, [str(key.uri.module_path) for key in requested]):
            keys = [_load_key(key, logins, stack) for key in requested]
        yield keys


def require_token(uri: TokenUri) -> None:
    """Raise TokenError unless the library of a URI loads and its token is present. No PIN is tried."""
    library = libraries.load(str(uri.module_path))
    libraries.find(library, {part: getattr(uri, part) for part in _TOKEN_PARTS})


def _load_key(key: RequestedKey, logins: _Logins, stack: contextlib.ExitStack) -> Any:
    """Log in to the key's token, unless ``logins`` has it, and return the private key. ``stack`` ends the session."""
    try:
        pin = _read_pin(key)
        library = libraries.load(str(key.uri.module_path))
        facts, token = libraries.find(library, {part: getattr(key.uri, part) for part in _TOKEN_PARTS})
        slot = (str(key.uri.module_path), facts.slot_id)
        if slot not in logins:
            logged_in = stack.enter_context(session.opened(token, pin))
            logins[slot] = (pin, token_label_pairs.survey(logged_in))

        first_pin, token_objects = logins[slot]
        if not hmac.compare_digest(first_pin.encode(), pin.encode()):
            raise OptionError("two different PINs are given for the same token; one of them is wrong")
        return card.as_private_key(_find_private_key(token_objects, key.uri), pin)
    except (OptionError, TokenError, KeyNotFound, KeyUnreadable) as error:
        raise type(error)(f"{key.option}: {error.cause}", error.remedy) from error


def _read_pin(key: RequestedKey) -> str:
    """Return the PIN from the option or the URI's pin-source; raise OptionError unless exactly one is given."""
    if key.pin is not None and key.uri.pin_file is not None:
        raise OptionError(f"{key.option}_pin is given although the URI has a pin-source; give one of them")
    if key.uri.pin_file:
        return session.read_pin_file(key.uri.pin_file)
    if key.pin is None:
        raise OptionError(
            f"the key is on a token, which requires a PIN: give {key.option}_pin, or a pin-source in the URI"
        )
    return key.pin


def _find_private_key(token_objects: list[objects.TokenObject], uri: TokenUri) -> objects.TokenObject:
    """Return the only private key that matches the URI's label and ID."""
    object_id = None if uri.object_id is None else uri.object_id.hex()
    matches = []
    for item in token_objects:
        if item.kind == "private_key" and uri.label in (None, item.label) and object_id in (None, item.object_id):
            matches.append(item)

    if not matches:
        raise KeyNotFound(f"there is no such key; {objects.describe_private_keys(token_objects)}")
    if len(matches) > 1:
        raise TokenAmbiguous(
            f"the URI matches several keys; {objects.advise_selection(matches)}: "
            f"{objects.describe_private_keys(matches)}"
        )
    return matches[0]
