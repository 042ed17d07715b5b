# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remove secrets from options before they appear in results, messages or logs (docs/adr/0006)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from .._protocol.common import ArgumentSpec

#: The number of characters of a value that a message shows.
_MAX_SHOWN_CHARACTERS = 80

#: The replacement for a secret in everything that is returned.
MASK = "VALUE_SPECIFIED_IN_NO_LOG_PARAMETER"


def mask(spec: ArgumentSpec, params: dict[str, Any]) -> dict[str, Any]:
    """Return a copy of ``params`` in which every ``no_log`` option is replaced by MASK, or by an empty container.

    Whole values are replaced, never substrings: a short secret would leave gaps in key IDs and base64, which would
    reveal it. Anything that the spec does not describe is masked too, because it may contain a secret: misspelt
    options, and strings where dictionaries are expected (``keys: ['key=/a passphrase=b']``).
    """
    masked = {}
    for name, value in params.items():
        masked[format_option_name(name)] = _mask_option(spec[name], value) if name in spec else MASK
    return masked


def format_option_name(name: object) -> str:
    """Return an option's name for a message, without a value that YAML took for part of it, as in ``{token:abc}``."""
    return re.sub(r"(?s)[:=\s].+", ":... (write 'name: value', with a space)", str(name))


def _mask_option(option: ArgumentSpec, value: object) -> object:
    """Return one option's value without secrets, including those in its suboptions."""
    if value is None:
        return None
    if option.get("no_log"):
        if isinstance(value, dict):
            return {}
        if isinstance(value, (list, tuple)):
            return []
        return MASK
    if "options" not in option:
        return _mask_pasted_secrets(value)
    if isinstance(value, (list, tuple)):
        return [_mask_suboptions(option["options"], item) for item in value]
    return _mask_suboptions(option["options"], value)


def _mask_suboptions(spec: ArgumentSpec, value: object) -> object:
    """Mask the secrets in a dictionary of suboptions; mask any other value entirely."""
    if isinstance(value, dict):
        return mask(spec, value)
    return MASK


def _mask_pasted_secrets(value: object) -> object:
    """Mask strings that contain a PEM private key or a PIN in a URI, which a user may paste into any option."""
    if isinstance(value, dict):
        return {name: _mask_pasted_secrets(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_mask_pasted_secrets(item) for item in value]
    if isinstance(value, str) and has_pasted_secret(value):
        return MASK
    return value


def has_pasted_secret(text: str) -> bool:
    """Return whether text contains a PEM private key or a PIN in a URI."""
    return "PRIVATE KEY-----" in text or "pin-value=" in text


def quote_value(value: object) -> str:
    """Quote a value for a message, shortened to one line, and masked if it contains a private key or a PIN."""
    text = str(_mask_pasted_secrets(str(value)))
    if len(text) > _MAX_SHOWN_CHARACTERS:
        text = f"{text[:_MAX_SHOWN_CHARACTERS]}..."
    return repr(text)


def quote_location(value: object) -> str:
    """Quote a key's location like ``quote_value``, but keep the end of a long path, which has the file's name."""
    text = str(_mask_pasted_secrets(str(value)))
    if text.startswith("/") and len(text) > _MAX_SHOWN_CHARACTERS:
        return repr(f"...{text[-_MAX_SHOWN_CHARACTERS:]}")
    return quote_value(text)


def find_secrets(spec: ArgumentSpec, params: dict[str, Any]) -> Iterator[tuple[str, object]]:
    """Yield the dotted name and value of every ``no_log`` option that is set, except those of type ``dict``."""
    for name, option, value in _walk_options(spec, params):
        if option.get("no_log") and option.get("type") != "dict":
            yield name, value


def _walk_options(spec: ArgumentSpec, params: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any], object]]:
    """Yield the dotted name, spec and value of every option and suboption that is set."""
    for name, option in spec.items():
        value = params.get(name)
        if value is not None:
            yield name, option, value

        items = value if isinstance(value, (list, tuple)) else [value]
        for item in items:
            if "options" in option and isinstance(item, dict):
                for inner_name, inner_option, inner_value in _walk_options(option["options"], item):
                    yield f"{name}.{inner_name}", inner_option, inner_value
