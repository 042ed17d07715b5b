# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Refuse a policy document that is too large to process.

A YAML alias repeats a value without copying it, so a few lines can stand for billions of values, or contain themselves.
The walk counts each repetition, and stops at the first limit that is exceeded.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping

from ...module_utils._base.errors import PolicyError
from ...module_utils._base.remedies import offer

MAX_VALUES = 10_000
MAX_CHARACTERS = 1_000_000
MAX_DEPTH = 20


def check_size(document: object, option: str) -> None:
    """Raise PolicyError if a document, with its aliases expanded, is too large or nested too deeply."""
    characters = 0
    for count, (value, depth) in enumerate(_walk(document, 0), start=1):
        if isinstance(value, (str, bytes)):
            characters += len(value)

        if count > MAX_VALUES:
            raise _build_error(option, f"{MAX_VALUES:,} values")
        if characters > MAX_CHARACTERS:
            raise _build_error(option, f"{MAX_CHARACTERS:,} characters")
        if depth > MAX_DEPTH:
            raise _build_error(option, f"{MAX_DEPTH} levels of nesting")


def _walk(value: object, depth: int) -> Iterator[tuple[object, int]]:
    """Yield a value and then everything in it, including the names of members, each with its depth."""
    yield value, depth
    if isinstance(value, Mapping):
        for name, member in value.items():
            yield name, depth + 1
            yield from _walk(member, depth + 1)
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from _walk(item, depth + 1)


def _build_error(option: str, limit: str) -> PolicyError:
    """Return the error for a document that exceeds a limit."""
    remedy = offer("shorten the policy, or remove aliases that repeat or contain each other", "correct")
    return PolicyError(f"{option}: it has more than {limit}, counting each use of a YAML alias (*name)", remedy)
