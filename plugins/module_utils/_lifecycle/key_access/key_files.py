# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read key files, and validate the options that several modules have for them."""

from __future__ import annotations

import os
from collections.abc import Iterator
from contextlib import contextmanager

from ..._base.errors import FileMissing, KeyNotFound, KeyopsError, KeyUnreadable, OptionError, WrongPassphrase
from ..._base.formats import age_locations
from ..._base.fs import safe_files
from ..._base.model import KeyFacts, PrivateKey
from ..._base.remedies import Remedy
from ..._pki.keys import file as key_file
from ..._pki.keys import reference
from . import key_bundles

#: Only the owner and the group may ever access a key.
WIDEST_MODE = 0o660
#: The default mode of a new file.
NEW_MODE = 0o600
#: An RSA-16384 key in PEM has 13 kB. Firefox's key4.db, whose error names the export command, has 288 kB.
MAX_KEY_FILE_SIZE = 1024 * 1024
HOW_TO_REENCRYPT = (
    "To change a passphrase, give the key's item in keyops_keys the former one as old_passphrase, or '' for none "
    "(docs/how-to/change-a-key.md, Change the passphrase)"
)


def read_facts(path: str, passphrase: str | None) -> KeyFacts | None:
    """Return the public key, algorithm and usage of a private key file, or None if it does not exist.

    Raises:
        KeyUnreadable, WrongPassphrase: The message starts with the path.
        FileError: The file cannot be read.
    """
    if age_locations.is_identity(path):  # this stored form of a location selects a line of its file
        # Imported lazily: most hosts have no age identities.
        from . import age_files

        identity = age_files.read(path).find(path)
        return identity.facts if identity else None

    existing = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
    if existing is None:
        return None
    with path_in_errors(path):
        return key_bundles.read_facts(existing.content, passphrase)


def read_content(path: str) -> bytes:
    """Return the content of a key file, following symbolic links.

    Raises:
        FileMissing: The file does not exist.
        FileError: The file cannot be read, or another user could change the link.
    """
    existing = safe_files.read_key_file(path, MAX_KEY_FILE_SIZE)
    if existing is None:
        raise FileMissing(f"{path}: it does not exist")
    return existing.content


def load_validated(path: str, passphrase: str | None) -> tuple[PrivateKey, object]:
    """Load and fully validate a key file, and return the key and its cryptography object.

    Raises:
        KeyUnreadable, WrongPassphrase: The message starts with the path.
        FileError: The file cannot be read, or does not exist.
    """
    if age_locations.is_identity(path):  # this stored form of a location selects a line of its file
        # Imported lazily: most hosts have no age identities.
        from . import age_files

        key = age_files.load(path)
        return key, key_file.validate_and_load(key)

    content = read_content(path)
    with path_in_errors(path):
        key = key_bundles.load(content, passphrase)
        return key, key_file.validate_and_load(key)


@contextmanager
def path_in_errors(path: str) -> Iterator[None]:
    """Prefix the message of any KeyUnreadable with the path."""
    try:
        yield
    except KeyUnreadable as error:
        raise type(error)(f"{path}: {error.cause}", error.remedy, algorithm=error.algorithm) from error


@contextmanager
def explain_passphrase_change(passphrase: str | None) -> Iterator[None]:
    """Add to any WrongPassphrase how to change the passphrase of a managed key file."""
    try:
        yield
    except WrongPassphrase as error:
        raise WrongPassphrase(
            error.cause, error.remedy + ". " + HOW_TO_REENCRYPT if error.remedy else Remedy(HOW_TO_REENCRYPT)
        ) from error


def read_mode(text: str) -> int:
    """Parse the option ``mode`` of a key file into permission bits.

    Raises:
        OptionError: The mode is not octal, allows more than 0660, or does not let the owner read.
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
    """Return the mode, owner and group for a file to write: as given, or else those of the file that it replaces.

    A replacement's mode is limited to ``widest``, so that a new key does not inherit public access. Without an old
    file, the default mode is ``new_mode``.
    """
    if old is None:
        if mode is None:
            mode = new_mode
        return {"mode": mode, "owner": owner, "group": group}

    protection = safe_files.choose_replacement_protection(old, mode, owner, group)
    limited_mode = (protection["mode"] & widest) | 0o400
    return {**protection, "mode": limited_mode}


def check_new_passphrase(passphrase: str | None) -> None:
    """Raise OptionError if the passphrase for a new key file is empty."""
    if passphrase == "":
        raise OptionError("passphrase: is empty; give one, or leave the option out")


def read_private_key(text: str, passphrase: str | None, option: str) -> object:
    """Load and fully validate a key file, and return its cryptography object.

    Args:
        text: The file's path.
        option: The name of the option with the path, which is prefixed to every error message.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError: The key cannot be loaded.
    """
    try:
        existing = safe_files.read_key_file(reference.parse_path(text).path, MAX_KEY_FILE_SIZE)
        if existing is None:
            raise KeyNotFound(f"there is no key at {text}")
        key = key_file.load(existing.content, passphrase)
        return key_file.validate_and_load(key)
    except KeyopsError as error:
        raise type(error)(f"{option}: {error.cause}", error.remedy) from error


def choose_lock_directory(state_dir: str, check_mode: bool) -> str | None:
    """Return ``state_dir`` as the directory for token lock files; None if check mode would have to create ``locks``."""
    if check_mode and not os.path.isdir(os.path.join(state_dir, "locks")):
        return None
    return state_dir
