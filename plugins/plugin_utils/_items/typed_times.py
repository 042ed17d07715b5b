# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Parse periods and timestamps as users type them (typed.py): ``24 h``, ``1 day``, or a date that YAML has read."""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from ...module_utils._base.errors import OptionError
from ...module_utils._base.formats import periods, times
from ...module_utils._base.masking import quote_value

#: The options that are a whole number of days.
DAYS = ("days", "renew_days")
#: The options that are a period with a unit.
PERIODS = ("expires_in", "expiring_within", "ahead", "keep")
#: Those of them that ``periods.parse_duration`` limits.
_LIMITED_PERIODS = ("expires_in", "expiring_within")

_DAYS_PER_UNIT = {"d": 1, "w": 7, "mo": 30, "y": 365}
#: The accepted spellings of each unit.
_UNIT_SPELLINGS = {
    "min": ("min", "mins", "minute", "minutes"),
    "h": ("h", "hr", "hrs", "hour", "hours"),
    "d": ("d", "day", "days"),
    "w": ("w", "week", "weeks"),
    "mo": ("mo", "month", "months"),
    "y": ("y", "yr", "year", "years"),
}


def read_period(text: str, name: str, option_name: str) -> str:
    """Convert a duration as the user typed it (``24 hours``) to its canonical form (``24h``), or raise OptionError.

    Args:
        name: The option's full name, for messages.
        option_name: Its last component, which determines whether an empty value is accepted, and the longest period.
    """
    remedy = f"specify a number followed by {periods.UNITS}, like 24h or 30d"
    if not text.strip():
        if option_name == "keep":
            return ""
        raise OptionError(f"{name}: it is empty; {remedy}, or omit it")

    number, spelling = _split_period(text)
    if number and spelling == "m":
        raise _explain_ambiguous_unit(name, number, _suggest_months(int(number), option_name))
    for unit, spellings in _UNIT_SPELLINGS.items():
        if number and spelling.lower() in spellings:
            return f"{number}{unit}"
    raise OptionError(f"{name}: {quote_value(text)} is not a valid period; {remedy}")


def resembles_period(text: str) -> bool:
    """Return whether a text is a number with or without a unit, such as ``30`` or ``720h``, and cannot be a date."""
    return bool(re.fullmatch(r"[+-]?(\d{1,3}|\d+ ?[A-Za-z]+)", text.strip()))


def _split_period(text: str) -> tuple[str, str]:
    """Return the leading digits of a period and the rest, each without surrounding whitespace."""
    text = text.strip()
    unit = re.sub(r"^\d*", "", text)
    return text.removesuffix(unit), unit.strip()


def _suggest_months(months: int, option_name: str) -> str:
    """Return how to write a number of months so that the option accepts it, or else its longest period."""
    if option_name not in _LIMITED_PERIODS:
        return f"{months}mo for months"
    days = months * _DAYS_PER_UNIT["mo"]  # three calendar months may exceed the limit
    if days <= periods.MAX_DURATION_DAYS:
        return f"{days}d for months"
    return f"{periods.MAX_DURATION_DAYS}d for the longest period allowed"


def _explain_ambiguous_unit(name: str, number: str, as_months: str) -> OptionError:
    """Return the error for a period with the unit ``m``. ``as_months`` shows how to write that many months."""
    return OptionError(f"{name}: '{number}m' may be minutes or months; write {as_months}, and {number}min for minutes")


def read_days(text: str, name: str) -> str | int:
    """Convert a period such as ``2w`` to a number of days. Return text without a unit unchanged."""
    if not re.search(r"\d\s*[^\W\d]", text):
        return text  # a number, or something that Ansible refuses
    period = read_period(text, name, "")
    number, unit = _split_period(period)
    if unit not in _DAYS_PER_UNIT:
        raise OptionError(f"{name}: {quote_value(text)} is not a number of days; write it like 90 or 90d")
    return int(number) * _DAYS_PER_UNIT[unit]


def read_timestamp(text: str, name: str) -> str:
    """Return a timestamp in its canonical UTC form. The text may come from an unquoted date that YAML has parsed."""
    try:
        timestamp = datetime.fromisoformat(re.sub("[Zz]$", "+00:00", text.strip()))
    except ValueError:
        raise OptionError(
            f"{name}: {quote_value(text)} is not a valid timestamp; write it in UTC and in quotes, like "
            "'2026-01-31T00:00:00Z'"
        ) from None
    if timestamp.tzinfo is None:
        example = times.format_time(timestamp.replace(tzinfo=UTC))
        raise OptionError(
            f"{name}: {quote_value(text)} has no time zone; write it in UTC and in quotes, like '{example}'"
        )
    return times.format_time(timestamp)


def read_server_ttls(data: Mapping[str, Any], name: str) -> dict[str, Any]:
    """Return OpenBao settings with each TTL string, such as ``token_ttl``, converted to the units s, m, h or d.

    ``name`` is the option that holds the settings, for messages.
    """
    settings = dict(data)
    for member, value in data.items():
        if member.endswith("ttl") and isinstance(value, str):
            settings[member] = _read_ttl(value, f"{name}.{member}")
    return settings


def _read_ttl(text: str, name: str) -> str:
    """Convert a period to the units that a vault server supports: s, m, h and d."""
    if re.fullmatch("[0-9smhd]*", text):
        if name.endswith("secret_id_ttl") and re.fullmatch(r"[0-9]m", text):
            raise _explain_ambiguous_unit(name, text[0], f"{int(text[0]) * _DAYS_PER_UNIT['mo']}d for months")
        return text
    period = read_period(text, name, "")
    if period.endswith(("mo", "y")):
        raise OptionError(f"{name}: a vault server does not support months or years; specify days, like 90d")
    if period.endswith("w"):
        return f"{int(period[:-1]) * 7}d"
    return period.replace("min", "m")
