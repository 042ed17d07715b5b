# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Options without their secrets, for everything that people see: results, messages, logs (docs/adr/0006)."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.common import ArgumentSpec

#: Characters of a value that a message shows.
_SHOWN = 80

#: What stands in place of a secret in everything that is returned.
MASK = "VALUE_SPECIFIED_IN_NO_LOG_PARAMETER"


def mask(spec: ArgumentSpec, params: dict[str, Any]) -> dict[str, Any]:
    """A copy of ``params`` without secrets: every option that the spec marks ``no_log`` is replaced by MASK.

    Whole values are replaced, never substrings: a short secret would otherwise make holes in key IDs and base64, and
    show itself by them. A container under a ``no_log`` option becomes an empty one of its type. So is everything that
    the spec does not describe, because a secret may be in it: options with a mistyped name, and texts in the place of
    dictionaries (``keys: ['key=/a passphrase=b']``).
    """
    masked = {}
    for name, value in params.items():
        masked[show_name(name)] = _mask_option(spec[name], value) if name in spec else MASK
    return masked


def show_name(name: object) -> str:
    """An option's name in a message. In ``{token:abc}``, without a space, YAML takes the value for part of the name."""
    return re.sub(r"(?s)[:=\s].+", ":... (write 'name: value', with a space)", str(name))


def _mask_option(option: ArgumentSpec, value: object) -> object:
    if value is None:
        return None
    if option.get("no_log"):
        if isinstance(value, dict):
            return {}
        if isinstance(value, (list, tuple)):
            return []
        return MASK
    if "options" not in option:
        return _remove_material(value)
    if isinstance(value, (list, tuple)):
        return [_mask_suboptions(option["options"], item) for item in value]
    return _mask_suboptions(option["options"], value)


def _mask_suboptions(spec: ArgumentSpec, value: object) -> object:
    if isinstance(value, dict):
        return mask(spec, value)
    return MASK


def _remove_material(value: object) -> object:
    """What no option of ours takes, and what is pasted into the wrong one: a private key, a PIN in a key's URI."""
    if isinstance(value, dict):
        return {name: _remove_material(item) for name, item in value.items()}
    if isinstance(value, (list, tuple)):
        return [_remove_material(item) for item in value]
    if isinstance(value, str) and ("PRIVATE KEY-----" in value or "pin-value=" in value):
        return MASK
    return value


def show(value: object) -> str:
    """A value in a message, as it was typed; without what may be a secret, and no longer than a line."""
    text = str(_remove_material(str(value)))
    if len(text) > _SHOWN:
        text = f"{text[:_SHOWN]}..."
    return repr(text)


def find_secrets(spec: ArgumentSpec, params: dict[str, Any]) -> Iterator[tuple[str, object]]:
    """Name and value of every secret that is given. Those in a ``no_log`` dictionary have a spec of their own."""
    for name, option, value in _walk_values(spec, params):
        if option.get("no_log") and option.get("type") != "dict":
            yield name, value


def _walk_values(spec: ArgumentSpec, params: dict[str, Any]) -> Iterator[tuple[str, dict[str, Any], object]]:
    """Name, spec and value of every option that is given, with those in suboptions."""
    for name, option in spec.items():
        value = params.get(name)
        if value is not None:
            yield name, option, value

        items = value if isinstance(value, (list, tuple)) else [value]
        for item in items:
            if "options" in option and isinstance(item, dict):
                for inner_name, inner_option, inner_value in _walk_values(option["options"], item):
                    yield f"{name}.{inner_name}", inner_option, inner_value
