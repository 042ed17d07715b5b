# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Detect passphrases, PINs and credentials that are almost certainly unintended:

- with a line break, which ``echo`` and YAML's ``|`` append invisibly, and which cannot be typed;
- with trailing whitespace, which is copied unnoticed from a spreadsheet;
- the text None, which Ansible uses as a prompt's answer when there is no terminal, and an attacker would try first.

The owner of a key that is encrypted with such a secret does not know the real passphrase, so nothing new is protected
with one. Existing keys can still be decrypted, and every task warns.
"""

from __future__ import annotations

from typing import Any

from .._protocol.common import ArgumentSpec
from . import masking
from .errors import OptionError
from .messages import Message
from .remedies import Remedy

_LINE_BREAK_CAUSE = (
    "it contains a line break, such as the one that `echo TEXT | ansible-vault encrypt_string` or YAML's | appends"
)
_LINE_BREAK_REMEDY = "remove the line break (`printf %s TEXT | ansible-vault encrypt_string`)"
_WHITESPACE_CAUSE = "it ends with whitespace"
_NONE_CAUSE = "it is the word None, which Ansible substitutes for a prompt's answer when there is no terminal"


def has_line_break(secret: object) -> bool:
    """Return whether the secret is a string that contains a line break."""
    return isinstance(secret, str) and ("\n" in secret or "\r" in secret)


def _find_mistake(secret: object) -> tuple[str, str] | None:
    """Return the cause and remedy if a secret has a line break or trailing whitespace, or is "None"; else None."""
    if has_line_break(secret):
        return _LINE_BREAK_CAUSE, _LINE_BREAK_REMEDY
    if isinstance(secret, str) and secret != secret.rstrip(" \t\u00a0"):
        return _WHITESPACE_CAUSE, "remove the whitespace"
    if secret == str(None):
        return _NONE_CAUSE, "run this in a terminal, or give the secret in a file that only you can read (-e @FILE)"
    return None


def check_new_secret(option: str, secret: str | None) -> None:
    """Raise OptionError if a new secret has a line break or trailing whitespace, or is the text None."""
    mistake = _find_mistake(secret)
    if mistake:
        cause, remedy = mistake
        raise OptionError(f"{option}: {cause}; {remedy}")


def check_header_secret(option: str, secret: str | None) -> None:
    """Raise OptionError if a credential has a line break: the HTTP library would reject it and quote it."""
    if has_line_break(secret):
        raise OptionError(f"{option}: {_LINE_BREAK_CAUSE}, and cannot be sent in an HTTP header; {_LINE_BREAK_REMEDY}")


def describe(spec: ArgumentSpec, params: dict[str, Any]) -> list[Message]:
    """Return a message for each secret option with an evident mistake, such as a line break."""
    secrets = dict(masking.find_secrets(spec, params))
    found = []
    for name, secret in secrets.items():
        mistake = _find_mistake(secret)
        if mistake:
            cause, correction = mistake
            remedy = Remedy(f"if that is not intended, {correction}")
            found.append(Message("suspicious-secret", f"{name}: {cause}. It is used unchanged", remedy, place=name))
    return found
