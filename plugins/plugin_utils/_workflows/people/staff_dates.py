# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Read the date of a departure. A departure revokes keys, so the order of day and month is never guessed."""

from __future__ import annotations

import datetime
import re
from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from ....module_utils._base.errors import OptionError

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
#: Databases and spreadsheets write the start of their calendar for "no date". A time zone may move it back a day.
_CALENDAR_START = re.compile(r"(0001|1601|1753|1900|1904|1970)-01-01|(1600|1899|1969)-12-31|1899-12-30")
_FIRST_YEAR = 1971
#: The number is the largest FILETIME, which Active Directory has for "never".
_NO_END = re.compile(
    r"[-0./ \u2013\u2014]+|[<(]?(never|none|null|not set)[>)]?|n/?a|\\n|no end( date)?|indefinite|9223372036854775807"
)
#: Active Directory's accountExpires counts tenths of microseconds.
_FILETIME = re.compile(r"\d{18}")
_FILETIME_START = datetime.date(1601, 1, 1)
_FILETIME_DAY = 24 * 3600 * 10**7
_TIME_OF_DAY = re.compile(r"(t|,? )\d\d?:\d\d(:\d\d(\.\d+)?)? ?([ap]m)? ?(z|utc|[+-]\d\d(:?\d\d)?)?$")
_YEAR_LAST = re.compile(r"(?P<first>\d\d?)(?P<separator>[-/.]) ?(?P<second>\d\d?)[-/.] ?(?P<year>\d{4})")
_UNAMBIGUOUS = (
    re.compile(r"(?P<year>\d{4})[-/.](?P<month>\d\d?)[-/.](?P<day>\d\d?)"),
    re.compile(r"(?P<year>\d{4})(?P<month>\d\d)(?P<day>\d\d)(\d{6}(\.\d+)?z)?"),  # also LDAP's GeneralizedTime
    re.compile(r"(?P<day>\d\d?)(st|nd|rd|th|\.)?[- ](?P<month>[a-z]{3,})[.,]?[- ](?P<year>\d{4})"),
    re.compile(r"(?P<month>[a-z]{3,})\.? (?P<day>\d\d?)(st|nd|rd|th)?,? (?P<year>\d{4})"),
)
_REMEDY = "write it as YYYY-MM-DD, or leave it empty for a person who stays"


class Notation(NamedTuple):
    """A way to write a date with the year last. Dates with another separator may come from another source."""

    separator: str
    is_day_first: bool


def find_notations(texts: Iterable[str]) -> set[Notation]:
    """Return the notations that a column proves, through dates that have no other reading."""
    notations: set[Notation] = set()
    for text in texts:
        readings = _read_year_last(_strip_time(text))
        if len(readings) == 1:
            notations.update(readings)
    return notations


def list_notations(is_day_first: bool) -> set[Notation]:
    """Return the notations of a declared order."""
    return {Notation(separator, is_day_first) for separator in "-/."}


def parse(text: str, notations: Collection[Notation]) -> list[datetime.date]:
    """Return a cell's sorted readings in a column with these notations, or raise OptionError. "No end" has none."""
    day = _strip_time(text)
    if _NO_END.fullmatch(day):
        return []
    readings = sorted(_list_readings(day, notations))
    if not readings:
        raise OptionError(f"left: {text!r} is not a date with a year of four digits; {_REMEDY}")
    if _CALENDAR_START.fullmatch(readings[0].isoformat()):
        return []
    if readings[0].year < _FIRST_YEAR:
        raise OptionError(f"left: {text!r} looks like a placeholder for no date; {_REMEDY}")
    return readings


def select_last_day(readings: Sequence[datetime.date], is_gone: bool, today: datetime.date) -> datetime.date | None:
    """Return a person's last day, if any. ``is_gone`` is whether their status shows a departure.

    Raises:
        OptionError: The readings differ, and the person may not have left yet.
    """
    latest = max(readings, default=None)
    if is_gone:
        yesterday = today - datetime.timedelta(days=1)
        return min(latest or yesterday, yesterday)
    if len(readings) > 1 and max(readings) >= today:
        raise OptionError(
            f"left: the date is ambiguous; write {' or '.join(map(str, readings))}. If all dates of the column have "
            "one order, set date_order to day_first or month_first in keyops_people_columns"
        )
    return latest


def _strip_time(text: str) -> str:
    return _TIME_OF_DAY.sub("", " ".join(text.lower().split()))


def _read_year_last(text: str) -> dict[Notation, datetime.date]:
    match = _YEAR_LAST.fullmatch(text)
    if not match:
        return {}
    first, separator, second, year = match.groups()
    readings = {
        Notation(separator, is_day_first=True): _build_date(year, second, first),
        Notation(separator, is_day_first=False): _build_date(year, first, second),
    }
    return {notation: date for notation, date in readings.items() if date}


def _list_readings(text: str, notations: Collection[Notation]) -> set[datetime.date]:
    if readings := _read_year_last(text):
        proven = {date for notation, date in readings.items() if notation in notations}
        return proven or set(readings.values())
    if _FILETIME.fullmatch(text):
        last_valid_instant = int(text) - 1
        return {_FILETIME_START + datetime.timedelta(days=last_valid_instant // _FILETIME_DAY)}

    candidates = []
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
