# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Periods in options and policies, such as ``30d``."""

from __future__ import annotations

import datetime
import functools
import re

from ..errors import OptionError
from . import times

#: The default of ``keyops_rotate_ahead``.
DEFAULT_AHEAD_DAYS = 30

#: The units of periods. ``m`` means minutes, not months.
_SECONDS_PER_UNIT = {"min": 60, "m": 60, "h": 3600, "d": 86400, "w": 7 * 86400}
_MONTHS_PER_UNIT = {"mo": 1, "y": 12}
UNITS = "min, h, d, w, mo or y"
#: The longest period that ``parse_duration`` accepts.
MAX_DURATION_DAYS = 90
_UNIT_PATTERN = "|".join([*_SECONDS_PER_UNIT, *_MONTHS_PER_UNIT])
_PERIOD = re.compile(rf"([0-9]{{1,6}})({_UNIT_PATTERN})")


def is_period(value: str) -> bool:
    """Return whether a string is a number followed by a time unit, such as ``24h``, ``30d`` or ``2y``."""
    return bool(_PERIOD.fullmatch(value))


@functools.lru_cache(maxsize=1024)  # an audit repeats the same call for each key
def add_period(start: datetime.datetime, period: str) -> datetime.datetime:
    """Add a valid period such as ``30d`` to ``start``. Months and years follow the calendar."""
    number, unit = _PERIOD.fullmatch(period).groups()  # type: ignore[union-attr]  # the caller has validated it
    try:
        if unit in _SECONDS_PER_UNIT:
            return start + datetime.timedelta(seconds=int(number) * _SECONDS_PER_UNIT[unit])
        return _add_months(start, int(number) * _MONTHS_PER_UNIT[unit])
    except (ValueError, OverflowError):  # after the year 9999
        return datetime.datetime.max.replace(tzinfo=start.tzinfo)


def _add_months(start: datetime.datetime, months: int) -> datetime.datetime:
    """Add calendar months. A day that does not exist, such as 30 February, becomes the first of the next month."""
    year, month_index = divmod(start.year * 12 + start.month - 1 + months, 12)
    month = month_index + 1
    try:
        return start.replace(year=year, month=month)
    except ValueError:
        # December has every day, so it gets here only if the year is out of range.
        return start.replace(year=year, month=month + 1, day=1)


def parse_duration(value: str, option: str) -> datetime.timedelta:
    """Return the length of a period such as ``24h``, counted from now.

    Raises:
        OptionError: The period is invalid, zero, or longer than 90 days.
    """
    start = times.now()
    length = None
    if is_period(value):
        length = add_period(start, value) - start
    if not length:
        raise OptionError(f"{option}: give a number followed by {UNITS}, for example 24h")
    if length > datetime.timedelta(days=MAX_DURATION_DAYS):
        raise OptionError(f"{option}: {MAX_DURATION_DAYS} days at most")
    return length
