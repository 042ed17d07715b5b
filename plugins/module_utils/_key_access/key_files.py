# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Key files and their options, as several flows read them."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import (
    FileMissing,
    KeyNotFound,
    KeyopsError,
    KeyUnreadable,
    OptionError,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._fs import safe_files
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import key_bundles
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import file as key_file
from ansible_collections.keyops.lifecycle.plugins.module_utils._keys import reference
from ansible_collections.keyops.lifecycle.plugins.module_utils._model import KeyFacts, PrivateKey

#: Nobody but owner and group ever gets at a key.
WIDEST_MODE = 0o660
#: Of a new file that no mode is named for.
NEW_MODE = 0o600
#: An RSA-16384 key in PEM has 13 kB. Firefox's key4.db, whose error names the export command, has 288 kB.
KEY_FILE_LIMIT = 1024 * 1024


def read_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """The public facts of an existing key file, or None when there is none.

    Raises:
        KeyUnreadable, WrongPassphrase: with the path in front.
        FileError: when it cannot be read.
    """
    existing = safe_files.read_key_file(path, KEY_FILE_LIMIT)
    if existing is None:
        return None
    with path_in_errors(path):
        return key_bundles.read_facts(existing.content, passphrase)


def read_content(path: str) -> bytes:
    """The content of a key file, behind a link too.

    Raises:
        FileMissing: there is none.
        FileError: it cannot be read, or somebody else could change the link.
    """
    existing = safe_files.read_key_file(path, KEY_FILE_LIMIT)
    if existing is None:
        raise FileMissing(f"{path}: it does not exist")
    return existing.content


def load_sound(path: str, passphrase: str | None) -> tuple[PrivateKey, object]:
    """An existing key file's key, fully checked, and its cryptography object.

    Raises:
        KeyUnreadable, WrongPassphrase: with the path in front.
        FileError: when it cannot be read, or does not exist.
    """
    content = read_content(path)
    with path_in_errors(path):
        key = key_bundles.load(content, passphrase)
        return key, key_file.check_fully(key)


@contextmanager
def path_in_errors(path: str) -> Iterator[None]:
    """Put the path in front of what is wrong with its key."""
    try:
        yield
    except KeyUnreadable as error:
        raise type(error)(f"{path}: {error}") from error


def read_mode(text: str) -> int:
    """The permission bits of a key file's option ``mode``.

    Raises:
        OptionError: it is not octal, or opens the file to others.
    """
    try:
        mode = int(text, 8)
    except ValueError as error:
        raise OptionError("mode: is not octal; write it in quotes, like '0600'") from error
    if mode & ~WIDEST_MODE or not mode & 0o400:
        raise OptionError(
            "mode: a key file must be readable by its owner, and accessible only to its owner and group; write the "
            "mode in quotes, like '0600' or '0640'"
        )
    return mode


def choose_next_protection(
    old: safe_files.ExistingFile | None,
    mode: int | None,
    owner: str | None,
    group: str | None,
    new_mode: int = NEW_MODE,
    widest: int = WIDEST_MODE,
) -> safe_files.Protection:
    """Mode, owner and group of a file that is written: as named, else as the file in its place has them.

    But not more than ``widest``: a new key is not open to everybody because the old one was. Without an old file the
    mode is ``new_mode``.
    """
    if old is None:
        if mode is None:
            mode = new_mode
        return {"mode": mode, "owner": owner, "group": group}

    protection = safe_files.choose_next_protection(old, mode, owner, group)
    limited_mode = (protection["mode"] & widest) | 0o400
    return {**protection, "mode": limited_mode}


def check_new_passphrase(passphrase: str | None) -> None:
    """Raise OptionError when a key file would be encrypted with nothing."""
    if passphrase == "":
        raise OptionError("passphrase: is empty; give one, or leave the option out")


def read_private_key(text: str, passphrase: str | None, option: str) -> object:
    """The cryptography key object of an existing key file, fully checked.

    Args:
        text: the key reference.
        passphrase: of an encrypted key, or None.
        option: name of the option that holds the reference, for the message.

    Raises:
        KeyNotFound: when there is none.
        KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError: with the option's name in front.
    """
    try:
        existing = safe_files.read_key_file(reference.parse_path(text).path, KEY_FILE_LIMIT)
        if existing is None:
            raise KeyNotFound(f"there is no key at {text}")
        key = key_file.load(existing.content, passphrase)
        return key_file.check_fully(key)
    except KeyopsError as error:
        raise type(error)(f"{option}: {error}") from error


def lock_folder(state_dir: str, check_mode: bool) -> str | None:
    """The state folder whose other users wait while a token is used; None in check mode before there are locks."""
    if check_mode and not os.path.isdir(os.path.join(state_dir, "locks")):
        return None
    return state_dir
