# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""In a CA's subject and URLs, ``{key_id}`` stands for the start of its key ID, so that each key has its own."""

from __future__ import annotations

PLACEHOLDER = "{key_id}"
DIGITS = 16


def fill(text: str, key_id: str) -> str:
    """Replace the placeholder. Without a key ID, zeros give the text its final length, so that it can be validated."""
    return text.replace(PLACEHOLDER, key_id[:DIGITS] or "0" * DIGITS)


def restore(text: str, key_id: str) -> str:
    """Put the placeholder back into a text from a CA's certificate, so that the text suits the CA's next key too."""
    return text.replace(key_id[:DIGITS], PLACEHOLDER)
