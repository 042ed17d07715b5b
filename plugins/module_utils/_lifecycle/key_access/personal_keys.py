# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load a person's private keys on their own machine, from files or from a token such as a smart card.

An option ``X`` holds the key reference, ``X_passphrase`` the passphrase of a key file, and ``X_pin`` the user PIN of a
token. Operations with a key on a token run on the token.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import Any

from ..._base.errors import KeyReferenceError, OptionError
from ..._base.locations.location import KeyLocation
from .key_files import read_private_key


class KeyRing(ExitStack):
    """A cache of keys by option name, which stay open until its block exits. Pass it as the option ``key_ring``."""

    def __init__(self) -> None:
        """Create an empty cache of loaded private keys."""
        super().__init__()
        self.keys: dict[str, Any] = {}


@contextmanager
def open_keys(
    params: Mapping[str, Any], options: Sequence[str], lock_directory: str | None = None
) -> Iterator[list[Any]]:
    """Yield the private key objects for these options, in order. Keys on tokens are usable only within the block.

    Args:
        params: The module's parameters.
        options: The names of the options that hold a key's path or PKCS#11 URI.
        lock_directory: The state directory for token locks, or None to take none.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: The message
            starts with the option's name.
    """
    ring = params.get("key_ring")
    if ring:
        missing = [name for name in options if name not in ring.keys]
        params_without_ring = {**params, "key_ring": None}
        new_keys = ring.enter_context(open_keys(params_without_ring, missing, lock_directory))
        ring.keys.update(zip(missing, new_keys))
        yield [ring.keys[name] for name in options]
        return

    with_login = [name for name in options if KeyLocation.parse(params[name]).capabilities.unlocked_by == "pin"]
    in_files = [name for name in options if name not in with_login]
    for name in options:
        _check_credentials(params, name, name in with_login)

    # Files come first, so that a wrong passphrase does not waste a login.
    keys = _read_files(params, in_files)
    if not with_login:
        yield [keys[name] for name in options]
        return

    # Imported lazily: an agent with key files needs no token code.
    from ..._pki.keys import card_logins

    requested = []
    for name in with_login:
        uri = _parse_uri(params[name], name)
        requested.append(card_logins.RequestedKey(name, uri, params.get(f"{name}_pin")))
    with card_logins.opened(requested, lock_directory) as token_keys:
        keys.update(zip(with_login, token_keys))
        yield [keys[name] for name in options]


def _read_files(params: Mapping[str, Any], names: Sequence[str]) -> dict[str, Any]:
    """Load the key files of these options, by option name. If several fail, raise the error of the first."""
    # Key derivation from the passphrase takes nearly all the time, so each file gets its own thread.
    with ThreadPoolExecutor(max(len(names), 1)) as pool:
        keys = pool.map(lambda name: read_private_key(params[name], params[f"{name}_passphrase"], name), names)
        return dict(zip(names, keys))


def _check_credentials(params: Mapping[str, Any], name: str, needs_login: bool) -> None:
    """Raise OptionError if a key on a token is given a passphrase, or a key file a PIN."""
    if needs_login and params[f"{name}_passphrase"] is not None:
        raise OptionError(f"{name}_passphrase: {name} is a key on a token, which takes a PIN: give {name}_pin")
    if not needs_login and params.get(f"{name}_pin") is not None:
        raise OptionError(f"{name}_pin: {name} is a key file, which may have a passphrase: give {name}_passphrase")


def _parse_uri(text: str, name: str) -> Any:
    """Parse a key's PKCS#11 URI, prefixing errors with the option's name."""
    # Imported lazily: an agent with key files needs no token code.
    from ..._base.locations import uri

    try:
        return uri.parse_key(text)
    except KeyReferenceError as error:
        raise KeyReferenceError(f"{name}: {error.cause}", error.remedy) from error
