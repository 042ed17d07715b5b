# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The placeholder for a passphrase or PIN that the controller could not read. It contains the reason.

Its item stays in the list, so a task that needs no secret is not affected. The placeholder never decrypts or encrypts a
key, and is never tried on a token. Each such use fails with the reason, like a wrong secret: only for that key.
"""

from __future__ import annotations

from .errors import KeyopsError

_PREFIX = "(withheld by keyops.lifecycle) "


def build(reason: str) -> str:
    """Return a placeholder. It has no braces, because Ansible might evaluate them."""
    return _PREFIX + reason.replace("{", "(").replace("}", ")")


def find_reason(secret: object) -> str | None:
    """Return the reason in a placeholder, or None for any other value."""
    if isinstance(secret, str) and secret.startswith(_PREFIX):
        return secret[len(_PREFIX) :]
    return None


def refuse(secret: object, error_class: type[KeyopsError]) -> None:
    """Raise an error of this class if the secret is a placeholder."""
    reason = find_reason(secret)
    if reason:
        raise error_class(reason)
