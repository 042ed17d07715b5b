# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the date of a departure. A departure revokes keys, so a date with two readings is refused."""

from __future__ import annotations

import datetime
import re

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import OptionError

_MONTHS = (
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
)
#: Databases and spreadsheets write the start of their calendar, such as 1900-01-01 or 1970-01-01, for "no date".
_FIRST_YEAR = 1971
_TIME_OF_DAY = re.compile(r"(t|,? )\d\d?:\d\d(:\d\d(\.\d+)?)? ?([ap]m)? ?(z|utc|[+-]\d\d(:?\d\d)?)?$")
_YEAR_LAST = re.compile(r"(?P<first>\d\d?)[-/.] ?(?P<second>\d\d?)[-/.] ?(?P<year>\d{4})")
_UNAMBIGUOUS = (
    re.compile(r"(?P<year>\d{4})[-/.](?P<month>\d\d?)[-/.](?P<day>\d\d?)"),
    re.compile(r"(?P<year>\d{4})(?P<month>\d\d)(?P<day>\d\d)(\d{6}(\.\d+)?z)?"),  # also LDAP's GeneralizedTime
    re.compile(r"(?P<day>\d\d?)(st|nd|rd|th|\.)?[- ](?P<month>[a-z]{3,})[.,]?[- ](?P<year>\d{4})"),
    re.compile(r"(?P<month>[a-z]{3,})\.? (?P<day>\d\d?)(st|nd|rd|th)?,? (?P<year>\d{4})"),
)
_REMEDY = "write it as YYYY-MM-DD, or leave it empty for a person who stays"


def parse(text: str) -> datetime.date:
    """Return the date in a cell of the column ``left``, ignoring a time of day, or raise OptionError."""
    readings = _list_readings(_TIME_OF_DAY.sub("", text.lower()))
    if not readings:
        raise OptionError(f"left: {text!r} is not a date with a year of four digits; {_REMEDY}")
    if len(readings) > 1:
        raise OptionError(f"left: {text!r} is ambiguous; write {' or '.join(map(str, sorted(readings)))}")

    date = readings.pop()
    if date.year < _FIRST_YEAR:
        raise OptionError(f"left: {text!r} looks like a placeholder for no date; {_REMEDY}")
    return date


def _list_readings(text: str) -> set[datetime.date]:
    candidates = []
    if match := _YEAR_LAST.fullmatch(text):
        candidates.append(_build_date(match["year"], match["first"], match["second"]))
        candidates.append(_build_date(match["year"], match["second"], match["first"]))
    for pattern in _UNAMBIGUOUS:
        if match := pattern.fullmatch(text):
            candidates.append(_build_date(match["year"], match["month"], match["day"]))
    return {date for date in candidates if date}


def _build_date(year: str, month: str, day: str) -> datetime.date | None:
    """Return a date, or None if there is no such day. The month is a number, or the start of its English name."""
    numbers = [number for number, name in enumerate(_MONTHS, start=1) if name.startswith(month)]
    try:
        return datetime.date(int(year), numbers[0] if numbers else int(month), int(day))
    except ValueError:
        return None
