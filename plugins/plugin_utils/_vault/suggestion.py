# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What was probably meant by a mistyped name or value."""

from __future__ import annotations

from collections.abc import Collection, Iterable

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import VaultForbidden
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault


def suggest(value: object, names: Collection[str]) -> str:
    """The end of a message: the nearest name, or nothing when none is near."""
    import difflib  # imported here: few inventories and documents have a mistake

    close = difflib.get_close_matches(str(value), names, n=1)
    return f" (did you mean {close[0]}?)" if close else ""


def list_unknown(typed: Iterable[object], known: Iterable[object]) -> list[str]:
    """The typed names that are not known, each with a suggestion. Another case, white space or domain is preferred."""
    names = set(map(str, known))
    return [name + _suggest_alike(name, names) for name in map(str, typed) if name not in names]


def _suggest_alike(typed: str, names: set[str]) -> str:
    alike = sorted(name for name in names if typed.strip().lower() in (name.lower(), name.lower().partition(".")[0]))
    return f" (did you mean {alike[0]}?)" if alike else suggest(typed, names)


def suggest_id(value: str, ids: Iterable[str]) -> str:
    """The same for an ID. Only a slip of a few digits is near: nobody can construct such a digest to be suggested."""
    import difflib

    pieces = [value[start : start + 8] for start in range(0, 64, 8)]
    close = difflib.get_close_matches(value, [name for name in ids if any(piece in name for piece in pieces)], 1, 0.85)
    return f" (did you mean {close[0]}?)" if close else ""


def suggest_stored(vault: Vault, prefix: str, value: str) -> str:
    """The nearest ID below a prefix of a vault, if the credential may list it."""
    try:
        return suggest_id(value, {path.split("/")[1] for path in vault.list(prefix)} - {value})
    except VaultForbidden:
        return ""
