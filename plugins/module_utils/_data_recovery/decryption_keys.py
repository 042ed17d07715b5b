# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The keys with which data is decrypted, each as a ``Decryptor``: from files, and on tokens (one login for each token).

Other ways to a key (a recovery request, whose keys are in memory only) are other functions like ``opened``: a context
that gives decryptors, which can be used within it only.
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
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.key_reader import KeyReader, load_proven
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import der, pem, reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.data_recovery import KeyItem


@contextmanager
def opened(items: Sequence[KeyItem], lock_in: str | None = None) -> Iterator[list[Decryptor]]:
    """The decryptors of the option ``keys``, in its order.

    Args:
        lock_in: as in ``card.opened``.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: with the
            option's name in front.
    """
    for number, item in enumerate(items):
        _check_options(item, f"keys[{number}]")
    certificates = [_read_certificates(item["certificates"], f"keys[{number}]") for number, item in enumerate(items)]
    files = KeyReader(only_decrypts=True)
    # Files first: a wrong passphrase must not cost a login.
    keys: dict[int, Any] = {
        number: _read(item, f"keys[{number}]", files, certificates[number])
        for number, item in enumerate(items)
        if not reference.is_token(item["key"])
    }
    if len(keys) == len(items):
        yield [Decryptor(items[number]["key"], keys[number], certificates[number]) for number in sorted(keys)]
        return
    # Not at the top: a host with key files loads nothing of tokens.
    from ansible_collections.keyops.lifecycle.plugins.module_utils._tokens import card

    on_tokens = [number for number in range(len(items)) if number not in keys]
    asked = [card.Asked(f"keys[{n}]", _parse_uri(items[n]["key"], n), items[n]["pin"]) for n in on_tokens]
    with card.opened(asked, lock_in) as on_card:
        keys.update(zip(on_tokens, on_card))
        yield [Decryptor(items[number]["key"], keys[number], certificates[number]) for number in sorted(keys)]


def _read(item: KeyItem, option: str, files: KeyReader, known: list[bytes]) -> Any:
    """The key; ``known`` gets its certificates in the same file."""
    try:
        key = files.load(item["key"], item["passphrase"])
        known += [facts.der for facts in files.certificates if facts.key_id == key.facts.key_id]
        return load_proven(key)
    except FileMissing as error:
        raise KeyNotFound(f"{option}: there is no key at {item['key']}") from error
    except KeyopsError as error:
        raise type(error)(f"{option}: {error}") from error


def _check_options(item: KeyItem, option: str) -> None:
    on_token = reference.is_token(item["key"])
    if on_token and item["passphrase"] is not None:
        raise OptionError(f"{option}.passphrase: the key is on a token, which takes a PIN: give pin")
    if not on_token and item["pin"] is not None:
        raise OptionError(f"{option}.pin: the key is a file, which may have a passphrase: give passphrase")


def _parse_uri(text: str, number: int) -> Any:
    try:
        return reference.parse(text).uri
    except KeyReferenceError as error:
        raise KeyReferenceError(f"keys[{number}]: {error}") from error


def _read_certificates(paths: Sequence[str], option: str) -> list[bytes]:
    certificates: list[bytes] = []
    for path in paths:
        try:
            content = safe_files.read_file(path, follow_links=True)
            is_pem = pem.looks_like_pem(content)
            certificates += pem.read_contents(content, pem.CERTIFICATE) if is_pem else [der.read(content).whole]
        except KeyopsError as error:
            raise OptionError(f"{option}.certificates: {path} cannot be read as a certificate: {error}") from error
    return certificates
