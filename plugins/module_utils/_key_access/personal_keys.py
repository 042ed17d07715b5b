# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys of a person on its own machine, for use: in files, or on a token (a smart card).

An option ``X`` holds the key reference, ``X_passphrase`` the passphrase of a key file, ``X_pin`` the user PIN of a
token. Keys on tokens can be used within the block only, and the token does what is done with them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import KeyReferenceError, OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_files import read_private_key
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference


class KeyRing(ExitStack):
    """Keys that stay open until its block ends, by option. As ``key_ring`` in the options, it serves many calls."""

    def __init__(self) -> None:
        super().__init__()
        self.keys: dict[str, Any] = {}


@contextmanager
def opened(params: Mapping[str, Any], options: Sequence[str], lock_in: str | None = None) -> Iterator[list[Any]]:
    """The key objects of these options, in their order.

    Args:
        params: of the module.
        options: names of those that hold key references.
        lock_in: as in ``card.opened``.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: with the
            option's name in front.
    """
    ring = params.get("key_ring")
    if ring:
        missing = [name for name in options if name not in ring.keys]
        params_without_ring = {**params, "key_ring": None}
        new_keys = ring.enter_context(opened(params_without_ring, missing, lock_in))
        ring.keys.update(zip(missing, new_keys))
        yield [ring.keys[name] for name in options]
        return

    on_tokens = [name for name in options if reference.is_token(params[name])]
    in_files = [name for name in options if name not in on_tokens]
    for name in options:
        _check(params, name, name in on_tokens)

    # Files come first, so that a wrong passphrase does not waste a login.
    keys = _read_files(params, in_files)
    if not on_tokens:
        yield [keys[name] for name in options]
        return

    # Not at the top: an agent with key files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import card

    requested = []
    for name in on_tokens:
        uri = _parse_uri(params[name], name)
        requested.append(card.Asked(name, uri, params.get(f"{name}_pin")))
    with card.opened(requested, lock_in) as token_keys:
        keys.update(zip(on_tokens, token_keys))
        yield [keys[name] for name in options]


def _read_files(params: Mapping[str, Any], names: Sequence[str]) -> dict[str, Any]:
    """The keys in files, by option. The error is that of the first file that has one."""
    # Nearly all of the time goes into stretching each file's passphrase, so each has a core for itself.
    with ThreadPoolExecutor(max(len(names), 1)) as pool:
        keys = pool.map(lambda name: read_private_key(params[name], params[f"{name}_passphrase"], name), names)
        return dict(zip(names, keys))


def _check(params: Mapping[str, Any], name: str, on_token: bool) -> None:
    if on_token and params[f"{name}_passphrase"] is not None:
        raise OptionError(f"{name}_passphrase: {name} is a key on a token, which takes a PIN: give {name}_pin")
    if not on_token and params.get(f"{name}_pin") is not None:
        raise OptionError(f"{name}_pin: {name} is a key file, which may have a passphrase: give {name}_passphrase")


def _parse_uri(text: str, name: str) -> Any:
    try:
        return reference.parse(text).uri
    except KeyReferenceError as error:
        raise KeyReferenceError(f"{name}: {error}") from error
