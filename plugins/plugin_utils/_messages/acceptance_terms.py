# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Validate what every entry of ``keyops_audit_accepted`` has: a reason, an expiry date and a scope.

An entry without a scope is rejected, and so is one for more than a year: both would cover what has not been reviewed.
"""

from __future__ import annotations

import datetime
import re
from typing import TypedDict

from ...module_utils._base.errors import OptionError
from ...module_utils._protocol.common import AcceptedItem

_MAX_DURATION = datetime.timedelta(days=366)
#: The wildcard characters in a location pattern.
_WILDCARD = re.compile(r"[*?\[]")
#: One of them in brackets, where it stands for itself.
_ESCAPED_WILDCARD = re.compile(r"\[[*?\[]\]")
#: The prefix that must precede the first wildcard: a complete directory name, or the token.
_LITERAL_PREFIX = re.compile(r"(?:/?[^/*?\[]+/|pkcs11:[^;*?\[]+;)")
_DATE = re.compile(r"[0-9]{4}-[0-9]{2}-[0-9]{2}")


class Scope(TypedDict):
    """The members that restrict an acceptance to some findings or messages of its ID."""

    host: str | None
    place: str | None
    key_id: str | None
    fingerprint: str | None


def read_reason(item: AcceptedItem, option_name: str) -> str:
    """Return why the operator has made the exception, or raise OptionError."""
    reason = str(item.get("reason") or "")
    if not reason.strip():
        raise OptionError(f"{option_name}.reason: say why the finding is accepted")
    return reason


def read_scope(item: AcceptedItem, option_name: str) -> Scope:
    """Return the host, location, key ID and fingerprint to which an entry is restricted.

    Raises:
        OptionError: The item would cover too many findings.
    """
    scope = Scope(
        host=_read_optional_text(item.get("host")),
        place=_read_optional_text(item.get("place")),
        key_id=_read_optional_text(item.get("key_id")),
        fingerprint=_read_optional_text(item.get("fingerprint")),
    )
    if not any(scope.values()):
        raise OptionError(
            f"{option_name}: specify host, place, key_id or fingerprint; a finding ID cannot be accepted everywhere"
        )

    pattern = scope["place"] or ""
    has_only_pattern = not (scope["host"] or scope["key_id"] or scope["fingerprint"])
    if has_only_pattern and has_wildcard(pattern) and not _LITERAL_PREFIX.match(pattern):
        raise OptionError(
            f"{option_name}.place: {pattern!r} is too broad for all hosts; begin it with a complete directory name, "
            "such as /srv/*, or add host, key_id or fingerprint"
        )
    return scope


def has_wildcard(pattern: str) -> bool:
    """Return whether a pattern can match more than one location."""
    return bool(_WILDCARD.search(_ESCAPED_WILDCARD.sub("", pattern)))


def _read_optional_text(value: object) -> str | None:
    """Convert a value to a string, unless it is None."""
    if value is None:
        return None
    return str(value)


def read_expiry_date(item: AcceptedItem, option_name: str, today: datetime.date) -> datetime.date:
    """Return the last day on which an entry applies; raise OptionError if it is more than a year away."""
    text = str(item.get("expires"))
    try:
        if not _DATE.fullmatch(text):
            raise ValueError(text)
        expires = datetime.date.fromisoformat(text)
    except ValueError as error:
        raise OptionError(f"{option_name}.expires: give the last day as YYYY-MM-DD") from error

    if expires > today + _MAX_DURATION:
        raise OptionError(
            f"{option_name}.expires: a finding can be accepted for at most one year; choose an earlier date"
        )
    return expires
