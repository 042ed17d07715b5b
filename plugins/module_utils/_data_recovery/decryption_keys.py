# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load the keys that decrypt data, each as a ``Decryptor``, from files and from tokens (with one login per token).

The decryptors may be used only within the context of ``load_decryptors``. The keys of a recovery request, which exist
only in memory, are turned into decryptors in sealed_recovery.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._data.cms.decryptor import Decryptor
from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileMissing,
    KeyNotFound,
    KeyopsError,
    KeyReferenceError,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import (
    KeyReader,
    load_with_quick_check,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import KeyItem


@contextmanager
def load_decryptors(items: Sequence[KeyItem], lock_in: str | None = None) -> Iterator[list[Decryptor]]:
    """Load the private keys in the option ``keys``, and yield for each, in order, an object that decrypts with it.

    Args:
        lock_in: The state directory whose lock serializes token logins, or None for no lock.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: A key cannot
            be loaded. The message begins with the option's name.
    """
    for number, item in enumerate(items):
        _check_options(item, f"keys[{number}]")
    certificates = [_read_certificates(item["certificates"], f"keys[{number}]") for number, item in enumerate(items)]

    # Files come first, so that a wrong passphrase does not cost a token login.
    reader = KeyReader(only_decrypts=True)
    keys: dict[int, Any] = {}
    token_numbers = []
    for number, item in enumerate(items):
        if reference.is_token(item["key"]):
            token_numbers.append(number)
        else:
            keys[number] = _load_key_file(item, f"keys[{number}]", reader, certificates[number])
    if not token_numbers:
        yield _build_decryptors(items, keys, certificates)
        return

    # Imported lazily, so that a host with only key files does not load the token code.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import card_logins

    requested = []
    for number in token_numbers:
        uri = _parse_uri(items[number]["key"], number)
        requested.append(card_logins.RequestedKey(f"keys[{number}]", uri, items[number]["pin"]))
    with card_logins.opened(requested, lock_in) as token_keys:
        keys.update(zip(token_numbers, token_keys))
        yield _build_decryptors(items, keys, certificates)


def _build_decryptors(
    items: Sequence[KeyItem], keys: dict[int, Any], certificates: Sequence[list[bytes]]
) -> list[Decryptor]:
    """Combine each private key with its certificates. Both are indexed by the key's position in ``items``."""
    return [Decryptor(items[number]["key"], keys[number], certificates[number]) for number in sorted(keys)]


def _load_key_file(item: KeyItem, option: str, reader: KeyReader, certificates: list[bytes]) -> Any:
    """Load a private key from a file, and append its certificates from the same file to ``certificates``."""
    try:
        key = reader.load(item["key"], item["passphrase"])
        certificates += [facts.der for facts in reader.certificates if facts.key_id == key.facts.key_id]
        return load_with_quick_check(key)
    except FileMissing as error:
        raise KeyNotFound(f"{option}: there is no key at {item['key']}") from error
    except KeyopsError as error:
        raise type(error)(f"{option}: {error}") from error


def _check_options(item: KeyItem, option: str) -> None:
    """Raise OptionError if a key on a token has a passphrase, or a key file has a PIN."""
    on_token = reference.is_token(item["key"])
    if on_token and item["passphrase"] is not None:
        raise OptionError(f"{option}.passphrase: the key is on a token, which takes a PIN: give pin")
    if not on_token and item["pin"] is not None:
        raise OptionError(f"{option}.pin: the key is a file, which may have a passphrase: give passphrase")


def _parse_uri(text: str, number: int) -> Any:
    """Parse a key's PKCS#11 URI; ``number`` is the key's index in the option ``keys``, for error messages."""
    try:
        return reference.parse(text).uri
    except KeyReferenceError as error:
        raise KeyReferenceError(f"keys[{number}]: {error}") from error


def _read_certificates(paths: Sequence[str], option: str) -> list[bytes]:
    """Read PEM or DER certificate files, and return their certificates in DER."""
    certificates: list[bytes] = []
    for path in paths:
        try:
            content = safe_files.read_file(path, follow_links=True)
            if pem.looks_like_pem(content):
                certificates += pem.read_contents(content, pem.CERTIFICATE)
            else:
                certificates.append(der.read(content).whole)
        except KeyopsError as error:
            raise OptionError(f"{option}.certificates: {path} cannot be read as a certificate: {error}") from error
    return certificates
