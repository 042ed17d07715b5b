# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Periods and moments as people type them (typed.py): ``24 h``, ``1 day``, a date that YAML has read."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from datetime import datetime, timezone
from typing import Any

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._masking import show

Warn = Callable[[str], None]

#: Whole numbers of days.
DAYS = ("days", "renew_days")
_DAYS = {"d": 1, "w": 7, "mo": 30, "y": 365}
PERIODS = ("expires_in", "expiring_within", "ahead", "keep")
_UNITS = {
    **dict.fromkeys(("min", "mins", "minute", "minutes"), "min"),
    **dict.fromkeys(("h", "hr", "hrs", "hour", "hours"), "h"),
    **dict.fromkeys(("d", "day", "days"), "d"),
    **dict.fromkeys(("w", "week", "weeks"), "w"),
    **dict.fromkeys(("mo", "month", "months"), "mo"),
    **dict.fromkeys(("y", "yr", "year", "years"), "y"),
}
#: These took ``m`` for minutes before there were months.
_WITH_MINUTES = ("expires_in", "expiring_within")
#: Of so many minutes, nobody asks for a request; of months, they may.
_FEW = 12


def read_period(text: str, name: str, last: str, warn: Warn) -> str:
    """A period with a unit of the formats; ``last`` is the option's own name."""
    form = f"specify a number followed by {times.UNITS}, like 24h or 30d"
    if not text.strip():
        if last == "keep":
            return ""
        raise OptionError(f"{name}: it is empty; {form}, or omit it")
    number, unit = re.fullmatch(r"\s*(\d*)\s*(.*?)\s*", text, re.DOTALL).groups()  # type: ignore[union-attr]
    if number and unit == "m":
        return _write_minutes(number, name, last, warn)
    unit = _UNITS.get(unit.lower(), "")
    if not number or not unit:
        raise OptionError(f"{name}: {show(text)} is not a valid period; {form}")
    return f"{number}{unit}"


def _write_minutes(number: str, name: str, last: str, warn: Warn) -> str:
    remedy = f"write {number}mo for months, and {number}min for minutes"
    if last not in _WITH_MINUTES:
        raise OptionError(f"{name}: '{number}m' may be minutes or months; {remedy}")
    if int(number) <= _FEW:
        warn(f"{name}: '{number}m' is read as minutes; {remedy}")
    return f"{number}min"


def read_days(text: str, name: str) -> str | int:
    """A number of days, which may have a unit behind it, too."""
    if not re.search(r"\d\s*[^\W\d]", text):
        return text  # a number, or something that Ansible refuses
    read = read_period(text, name, "", lambda _text: None)
    number, unit = re.fullmatch(r"(\d+)(\w+)", read).groups()  # type: ignore[union-attr]
    if unit not in _DAYS:
        raise OptionError(f"{name}: {show(text)} is not a number of days; write it like 90 or 90d")
    return int(number) * _DAYS[unit]


def read_moment(text: str, name: str) -> str:
    """A moment as the formats write it. YAML makes a date of an unquoted one."""
    try:
        read = datetime.fromisoformat(re.sub("[Zz]$", "+00:00", text.strip()))
    except ValueError:
        raise OptionError(
            f"{name}: {show(text)} is not a valid timestamp; write it in UTC and in quotes, like '2026-01-31T00:00:00Z'"
        ) from None
    if read.tzinfo is None:
        form = times.write_time(read.replace(tzinfo=timezone.utc))
        raise OptionError(f"{name}: {show(text)} has no time zone; write it in UTC and in quotes, like '{form}'")
    return times.write_time(read)


def read_leases(data: Mapping[str, Any], name: str, warn: Warn) -> dict[str, Any]:
    """The settings of a vault server, whose periods (``token_ttl``) know s, m, h and d alone."""
    return {
        member: _read_lease(value, f"{name}.{member}", warn)
        if member.endswith("ttl") and isinstance(value, str)
        else value
        for member, value in data.items()
    }


def _read_lease(text: str, name: str, warn: Warn) -> str:
    if re.fullmatch("[0-9smhd]*", text):
        if name.endswith("secret_id_ttl") and re.fullmatch(r"[0-9]m", text):
            warn(f"{name}: {text!r} is read as minutes; for months, specify days")
        return text
    read = read_period(text, name, "", warn)
    if read.endswith(("mo", "y")):
        raise OptionError(f"{name}: a vault server does not support months or years; specify days, like 90d")
    return f"{int(read[:-1]) * 7}d" if read.endswith("w") else read.replace("min", "m")
