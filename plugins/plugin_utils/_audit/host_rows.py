# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Makes what a host sent harmless: malformed rows are left out, texts are escaped, and lists are bounded.

Everything that the audit reads from a host goes through here. So a lying host can neither exhaust the controller's
memory nor deceive whoever reads the outcome.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

from ansible_collections.keyops.lifecycle.plugins.module_utils import _algorithms
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import names

#: The most characters in any text, and in a short name such as a usage.
_LONGEST = 8192
_LONGEST_WORD = 64
#: Items of a list within a row. Honest hosts send fewer: 32 certificates and uses, and those that keyops_keys names.
IN_ROW = 200
_OID = r"[0-2](?:\.(?:0|[1-9][0-9]{0,9})){2,15}"
_ALGORITHM = re.compile(
    rf"rsa(?:ssa-pss)?(?:-[1-9][0-9]{{1,4}})?|dsa|(?:ec-)?{_OID}|"
    r"ec-(?:explicit|p[0-9]{3}|(?:sec[pt]|brainpoolp)[0-9]{3}[kr][12])"
)
_ALGORITHM_WORDS = frozenset([*_algorithms.BY_WORD, *_algorithms.ML_DSA.values()])
UNKNOWN = "unknown"
_MODE = re.compile("[0-7]{3,5}")
_ValueT = TypeVar("_ValueT")


class Reader:
    """Reads the rows of one host's result, and counts those that are malformed or too many."""

    def __init__(self, result: Mapping[str, Any]) -> None:
        self._result = result
        self.unread = 0
        self.cut = 0

    def each(self, name: str, parse: Callable[[Any], _ValueT | None]) -> list[_ValueT]:
        """What ``read`` makes of every well-formed row of this name, without None."""
        return self._read_all(self._result.get(name), parse)

    def list_dicts(self, row: Mapping[str, Any], name: str) -> list[dict[str, Any]]:
        """The dictionaries in a row's list."""
        return self._read_all(row.get(name), dict, IN_ROW)

    def _read_all(self, rows: Any, parse: Callable[[Any], _ValueT | None], limit: int | None = None) -> list[_ValueT]:
        if rows is None:
            return []
        if not isinstance(rows, (list, tuple)):
            self.unread += 1
            return []
        if limit:
            self.cut += len(rows[limit:])

        values = []
        for row in rows[:limit]:
            value = self.read(parse, row)
            if value is not None:
                values.append(value)
        return values

    def read(self, parse: Callable[[Any], _ValueT], value: Any) -> _ValueT | None:
        """What ``read`` makes of a value, or None when the value is malformed."""
        try:
            return parse(value)
        # Raised when a value has another type than documented, or is out of range.
        except (TypeError, ValueError, KeyError, AttributeError, ArithmeticError, RecursionError):
            self.unread += 1
            return None

    @property
    def problem(self) -> str | None:
        """What could not be read, or None."""
        problems = []
        if self.unread:
            problems.append(f"{self.unread} of the rows that it sent are malformed and were left out")
        if self.cut:
            problems.append(f"{self.cut} rows exceed the limit for one host and were left out")
        if not problems:
            return None
        problems.append("somebody may have tampered with the host")
        return "; ".join(problems)


def read_dicts(value: object) -> list[Mapping[str, Any]]:
    """The dictionaries of a list; nothing when the value is no list."""
    if not isinstance(value, (list, tuple)):
        return []
    return [row for row in value if isinstance(row, Mapping)]


def read_text(value: object) -> str | None:
    """A text that is safe to write and show anywhere (``names.show``), at most as long as a path."""
    if isinstance(value, str) and len(value) <= _LONGEST and value.isprintable():
        return str(value)  # This is the usual case, and does not copy a plain string.
    if value is None:
        return None
    escaped = names.show(str(value)[:_LONGEST])
    return escaped[:_LONGEST]


def read_pem(value: object) -> str | None:
    """A PEM text or a part of one, line by line; None stays None. It is decoded and never shown.

    Raises:
        TypeError: the value is no text.
    """
    if value is None:
        return None
    if isinstance(value, str) and len(value) <= _LONGEST and value.replace("\n", "").isprintable():
        return value  # This is the usual case, and avoids a copy for each key.
    lines = _describe_whole(value).splitlines()
    return "\n".join(require_text(line) for line in lines)


def read_algorithm(value: object) -> str | None:
    """The name of an algorithm; any other text is ``unknown``."""
    if not isinstance(value, str):
        return None
    if value in _ALGORITHM_WORDS or _ALGORITHM.fullmatch(value):
        return value
    return UNKNOWN


def read_message(value: object) -> str | None:
    """A text for people, or None when it cannot be written (a number of very many digits)."""
    try:
        return read_text(value)
    except (ValueError, RecursionError):
        return None


def require_text(value: object) -> str:
    """The same as ``read_text``, for a value that must be a text.

    Raises:
        TypeError: the value is no text.
    """
    return read_text(_describe_whole(value)) or ""


def _describe_whole(value: object) -> str:
    if not isinstance(value, str):
        raise TypeError("not a string")
    return value[:_LONGEST]


def require_texts(value: object) -> tuple[str, ...] | None:
    """The texts of a list; None stays None.

    Raises:
        TypeError: the value is no list of texts.
    """
    if value is None:
        return None
    if not isinstance(value, (list, tuple)):
        raise TypeError("not a list")
    return tuple(map(require_text, value[:IN_ROW]))


def read_word(value: object) -> str | None:
    """A short text; None when the value is no text."""
    if not isinstance(value, str):
        return None
    text = read_text(value) or ""
    return text[:_LONGEST_WORD]


def read_mode(value: object) -> int | None:
    """A file's mode; None when the value is no text of octal digits."""
    if not isinstance(value, str) or len(value) > 5:
        return None
    return _parse_mode(value)


@functools.lru_cache(maxsize=64)  # There are few distinct modes, so the keys can share their integers.
def _parse_mode(text: str) -> int | None:
    if not _MODE.fullmatch(text):
        return None
    return int(text, 8)
