# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Build "did you mean" hints for mistyped names and IDs."""

from __future__ import annotations

import difflib
from collections.abc import Collection, Iterable

from ....module_utils._base.errors import VaultForbidden
from .contract import Vault


def suggest(value: object, names: Collection[str]) -> str:
    """Return a "did you mean" suffix with the name closest to ``value``, or an empty string if none is close."""
    return _format_hint(difflib.get_close_matches(str(value), names, n=1))


def list_unknown(typed: Iterable[object], known: Iterable[object]) -> list[str]:
    """Return the names in ``typed`` that are not in ``known``, each with a "did you mean" suffix if there is one."""
    known_names = {str(name) for name in known}
    unknown = []
    for value in typed:
        name = str(value)
        if name not in known_names:
            unknown.append(name + _suggest_equivalent(name, known_names))
    return unknown


def _suggest_equivalent(typed: str, names: set[str]) -> str:
    """Return a "did you mean" suffix, preferring a name that differs only in case, white space or DNS domain."""
    normalized = typed.strip().lower()
    equivalent = []
    for name in names:
        full_name = name.lower()
        short_name = full_name.partition(".")[0]
        if normalized in (full_name, short_name):
            equivalent.append(name)

    if equivalent:
        return _format_hint(sorted(equivalent))
    return suggest(typed, names)


def suggest_id(value: str, ids: Iterable[str]) -> str:
    """Return a "did you mean" suffix with the hexadecimal ID closest to ``value``, or an empty string.

    Only an ID that differs in a few digits is close, so an attacker cannot construct a digest that gets suggested.
    """
    pieces = [value[start : start + 8] for start in range(0, 64, 8)]
    candidates = []
    for candidate in ids:
        if any(piece in candidate for piece in pieces):
            candidates.append(candidate)
    return _format_hint(difflib.get_close_matches(value, candidates, n=1, cutoff=0.85))


def suggest_stored(vault: Vault, prefix: str, value: str) -> str:
    """Return a "did you mean" suffix with the ID under a vault prefix that is closest to the mistyped ``value``.

    Return an empty string if none is close, or if the credential may not list the prefix.
    """
    try:
        stored_ids = {path.split("/")[1] for path in vault.list(prefix)}
    except VaultForbidden:
        return ""
    return suggest_id(value, stored_ids - {value})


def _format_hint(matches: list[str]) -> str:
    """Return a "did you mean" suffix with the first match, or an empty string if there is none."""
    if not matches:
        return ""
    return f" (did you mean {matches[0]}?)"
