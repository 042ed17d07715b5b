# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Load the keys that decrypt data, each as a ``Decryptor``, from files and from tokens (with one login per token).

The decryptors may be used only within the context of ``load_decryptors``. The keys of a recovery request, which exist
only in memory, are turned into decryptors in sealed_recovery.py.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import ExitStack, contextmanager

from .._base.errors import KeyopsError, OptionError
from .._base.fs import safe_files
from .._base.locations.batches import group_by_kind
from .._base.locations.location import KeyLocation
from .._pki.keys import der, pem
from .._protocol.data_recovery import KeyItem
from .._stores.openers.decryption import choose_loader
from .decryption.cms.decryptor import Decryptor


@contextmanager
def load_decryptors(items: Sequence[KeyItem], lock_in: str | None = None) -> Iterator[list[Decryptor]]:
    """Load the private keys in the option ``keys``, and yield for each, in order, an object that decrypts with it.

    Args:
        lock_in: The state directory whose lock serializes token logins, or None for no lock.

    Raises:
        KeyNotFound, KeyUnreadable, WrongPassphrase, FileError, KeyReferenceError, OptionError, TokenError: A key cannot
            be loaded. The message begins with the option's name.
    """
    by_option = {f"keys[{number}]": item for number, item in enumerate(items)}
    for option, item in by_option.items():
        _check_options(item, option)
    certificates = {option: _read_certificates(item["certificates"], option) for option, item in by_option.items()}

    groups = group_by_kind(list(by_option), lambda option: KeyLocation.parse(by_option[option]["key"]).kind)
    decryptors = {}
    with ExitStack() as stack:
        # In reverse, files come first, so that a wrong passphrase does not cost a token login.
        for kind, options in reversed(groups.items()):
            loaded = choose_loader(kind)({option: by_option[option] for option in options}, lock_in, stack)
            for option, (key, stored_certificates) in zip(options, loaded):
                name = by_option[option]["key"]
                decryptors[option] = Decryptor(name, key, certificates[option] + stored_certificates)
        yield [decryptors[option] for option in by_option]


def _check_options(item: KeyItem, option: str) -> None:
    """Raise OptionError if a key that a PIN unlocks has a passphrase, or another key has a PIN."""
    takes_pin = KeyLocation.parse(item["key"]).capabilities.unlocked_by == "pin"
    if takes_pin and item["passphrase"] is not None:
        raise OptionError(f"{option}.passphrase: the key is on a token, which takes a PIN: give pin")
    if not takes_pin and item["pin"] is not None:
        raise OptionError(f"{option}.pin: the key is a file, which may have a passphrase: give passphrase")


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
