# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Sanitize the values that a host sent: skip malformed rows, escape text, and bound lists.

Everything that a survey reads from a host passes through here, so that a malicious host can neither exhaust the
controller's memory nor deceive the reader of a report.
"""

from __future__ import annotations

import datetime
import functools
import re
from collections.abc import Callable, Mapping
from typing import Any

from ....module_utils._base import algorithms
from ....module_utils._base.errors import FormatError
from ....module_utils._base.formats import names, times

#: The most characters in any text, and in a short name such as a usage.
_MAX_TEXT_LENGTH = 8192
_MAX_NAME_LENGTH = 64
#: The most items in a list within a row. Honest hosts send fewer: 32 certificates and SSH uses, in addition to those
#: that keyops_keys names.
MAX_ITEMS_PER_ROW = 200
_OID = r"[0-2](?:\.(?:0|[1-9][0-9]{0,9})){2,15}"
_ALGORITHM = re.compile(
    rf"rsa(?:ssa-pss)?(?:-[1-9][0-9]{{1,4}})?|dsa|ml-kem-512|(?:ec-)?{_OID}|"
    r"ec-(?:explicit|p[0-9]{3}|(?:sec[pt]|brainpoolp)[0-9]{3}[kr][12])"
)
_ALGORITHM_NAMES = frozenset(algorithms.BY_NAME)
UNKNOWN = "unknown"
_MAX_TIME = datetime.datetime(9000, 1, 1, tzinfo=datetime.UTC)
_MODE = re.compile("[0-7]{3,5}")


class RowReader:
    """A parser for the rows of one host's module result, which counts the rows that it has to skip.

    Attributes:
        malformed_count: The number of malformed rows.
        excess_count: The number of rows beyond a limit.
    """

    def __init__(self, result: Mapping[str, Any]) -> None:
        """Prepare to parse a host's untrusted module result, counting the list entries that have to be skipped."""
        self._result = result
        self.malformed_count = 0
        self.excess_count = 0

    def read_rows[ValueT](self, name: str, parse: Callable[[Any], ValueT | None]) -> list[ValueT]:
        """Parse each entry of the list ``name`` in a module's result, skipping malformed ones and None results."""
        return self._read_all(self._result.get(name), parse)

    def list_dicts(self, row: Mapping[str, Any], name: str) -> list[dict[str, Any]]:
        """Return a bounded number of dictionaries from the list ``row[name]``, skipping malformed items."""
        return self._read_all(row.get(name), dict, MAX_ITEMS_PER_ROW)

    def _read_all[ValueT](
        self, rows: Any, parse: Callable[[Any], ValueT | None], limit: int | None = None
    ) -> list[ValueT]:
        """Parse up to ``limit`` entries of an untrusted list, and count the malformed and the excess ones."""
        if rows is None:
            return []
        if not isinstance(rows, (list, tuple)):
            self.malformed_count += 1
            return []
        if limit:
            self.excess_count += len(rows[limit:])

        values = []
        for row in rows[:limit]:
            value = self.read(parse, row)
            if value is not None:
                values.append(value)
        return values

    def read[ValueT](self, parse: Callable[[Any], ValueT], value: Any) -> ValueT | None:
        """Return ``parse(value)``. If the value is malformed, count it and return None."""
        try:
            return parse(value)
        # These are raised when a value does not have the documented type, or is out of range.
        except TypeError, ValueError, KeyError, AttributeError, ArithmeticError, RecursionError:
            self.malformed_count += 1
            return None

    @property
    def problem(self) -> str | None:
        """A message on how many entries of the host's result were skipped as malformed or too many; None if none."""
        problems = []
        if self.malformed_count:
            problems.append(f"{self.malformed_count} of the rows that it sent are malformed and were left out")
        if self.excess_count:
            problems.append(f"{self.excess_count} rows exceed the limit for one host and were left out")
        if not problems:
            return None
        problems.append("somebody may have tampered with the host")
        return "; ".join(problems)


def read_dicts(value: object) -> list[Mapping[str, Any]]:
    """Return the dictionaries in a list, or an empty list if the value is not a list."""
    if not isinstance(value, (list, tuple)):
        return []
    return [row for row in value if isinstance(row, Mapping)]


def read_text(value: object) -> str | None:
    """Convert an untrusted value to escaped text of bounded length that is safe to display. None stays None."""
    if isinstance(value, str) and len(value) <= _MAX_TEXT_LENGTH and value.isprintable():
        return str(value)  # This is the usual case, and does not copy a plain string.
    if value is None:
        return None
    escaped = names.escape_controls(str(value)[:_MAX_TEXT_LENGTH])
    return escaped[:_MAX_TEXT_LENGTH]


def read_pem(value: object) -> str | None:
    """Sanitize untrusted PEM or Base64 text, keeping its line breaks. None stays None.

    The result is only for decoding, and is never displayed.

    Raises:
        TypeError: The value is not a string.
    """
    if value is None:
        return None
    if isinstance(value, str) and len(value) <= _MAX_TEXT_LENGTH and value.replace("\n", "").isprintable():
        return value  # This is the usual case, and avoids a copy for each key.
    lines = _truncate_string(value).splitlines()
    return "\n".join(require_text(line) for line in lines)


def read_algorithm(value: object) -> str | None:
    """Return a recognized algorithm name unchanged, ``unknown`` for any other string, and None for other types."""
    if not isinstance(value, str):
        return None
    if value in _ALGORITHM_NAMES or _ALGORITHM.fullmatch(value):
        return value
    return UNKNOWN


def read_oid(value: object) -> str | None:
    """Return a dotted OID unchanged, and None for anything else."""
    if isinstance(value, str) and re.fullmatch(_OID, value):
        return value
    return None


def read_message(value: object) -> str | None:
    """Convert an untrusted value to escaped text, or return None if that fails, as it does for a huge integer."""
    try:
        return read_text(value)
    except ValueError, RecursionError:
        return None


def require_text(value: object) -> str:
    """Escape and truncate an untrusted string; raise TypeError if the value is not a string."""
    return read_text(_truncate_string(value)) or ""


def _truncate_string(value: object) -> str:
    """Truncate a string to the maximum length, without escaping it; raise TypeError for any other type."""
    if not isinstance(value, str):
        raise TypeError("not a string")
    return value[:_MAX_TEXT_LENGTH]


def require_texts(value: object) -> tuple[str, ...] | None:
    """Escape and truncate an untrusted list of strings. None stays None.

    Raises:
        TypeError: The value is not a list of strings.
    """
    if value is None:
        return None
    if not isinstance(value, (list, tuple)):
        raise TypeError("not a list")
    return tuple(map(require_text, value[:MAX_ITEMS_PER_ROW]))


def read_name(value: object) -> str | None:
    """Escape and truncate a short untrusted name, such as a usage. Return None if the value is not a string."""
    if not isinstance(value, str):
        return None
    text = read_text(value) or ""
    return text[:_MAX_NAME_LENGTH]


def read_mode(value: object) -> int | None:
    """Parse an untrusted file mode. Return None unless the value is a string of octal digits."""
    if not isinstance(value, str) or len(value) > 5:
        return None
    return _parse_mode(value)


@functools.lru_cache(maxsize=64)  # There are few distinct modes, so the keys can share their integers.
def _parse_mode(text: str) -> int | None:
    """Parse three to five octal digits, or return None."""
    if not _MODE.fullmatch(text):
        return None
    return int(text, 8)


@functools.lru_cache(maxsize=4096)  # Several rules need the same timestamps of a key.
def parse_timestamp(text: str | None) -> datetime.datetime | None:
    """Parse a timestamp that a host sent, capped at the year 9000. Return None if it is missing or malformed."""
    if not text:
        return None
    try:
        time = times.parse(text)
    except FormatError:
        return None
    # 9999-12-31 means "no expiry" (RFC 5280 section 4.1.2.5), and would overflow when a period is added.
    return min(time, _MAX_TIME)
