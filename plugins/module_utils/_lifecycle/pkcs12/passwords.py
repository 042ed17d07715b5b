# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate and generate the passwords of exported files, and encrypt them to the key owner.

A generated password leaves this process only encrypted to the owner's certificate or public key.
"""

from __future__ import annotations

import secrets
import string

from ..._base.errors import FormatError, OptionError
from ..._custody.sealing import cms_seal

#: I, L, O, U, 0 and 1 are left out, because the password is read from a screen and typed.
_ALPHABET = "".join(sorted(set(string.ascii_uppercase + string.digits) - set("ILOU01")))
#: 5 groups of 5 characters have 122 bits.
_GROUP_COUNT = 5
_GROUP_LENGTH = 5
_MIN_LENGTH = 8
#: A guess is up to 60 times cheaper with such a profile. Four more characters outweigh that, even if they are digits.
MIN_LENGTH_FOR_WEAK_DERIVATION = 12


def check(password: str) -> None:
    """Raise OptionError if a password is too short, is not printable ASCII, or starts or ends with a space."""
    is_printable_ascii = all(" " <= character <= "~" for character in password)
    if not is_printable_ascii or password != password.strip():
        raise OptionError(
            "password: non-ASCII characters and leading or trailing spaces are not portable between tools; give "
            "another password, or generate one with password_to"
        )
    if len(password) < _MIN_LENGTH:
        raise OptionError(
            f"password: a password of fewer than {_MIN_LENGTH} characters can be guessed offline; give a longer one, "
            "or generate one with password_to"
        )


def generate() -> str:
    """Return a random password that is easy to type."""
    groups = []
    for _group in range(_GROUP_COUNT):
        characters = [secrets.choice(_ALPHABET) for _position in range(_GROUP_LENGTH)]
        groups.append("".join(characters))
    return "-".join(groups)


def encrypt_to_recipient(password: str, path: str, digest: str, recipient: bytes, option: str) -> bytes:
    """Encrypt a file's password to a recipient, and return the DER CMS message.

    The password is the first line of the plaintext, so that tools can use that as a password file.

    Args:
        path: The file that the password protects.
        digest: The SHA-256 digest of that file.
        recipient: A DER certificate or SubjectPublicKeyInfo.
        option: The option to name in an error.

    Raises:
        OptionError: The recipient's key is not suitable for encryption.
    """
    text = f"{password}\nopens: {path}\nsha256: {digest}\n"
    try:
        return cms_seal.seal_to(text.encode("utf-8"), recipient)
    except FormatError as error:
        raise OptionError(f"{option}: {error}") from error
