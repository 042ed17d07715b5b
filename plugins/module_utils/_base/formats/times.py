# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Timestamps in stored formats (UTC, ``YYYY-MM-DDTHH:MM:SSZ``)."""

from __future__ import annotations

import datetime
import re

from ..errors import FormatError

#: This is ten times as fast as strptime, and an audit parses several timestamps for each key.
_TIMESTAMP = re.compile("([1-9][0-9]{3})-([0-9]{2})-([0-9]{2})T([0-9]{2}):([0-9]{2}):([0-9]{2})Z")
_RFC_3339 = re.compile(r"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d)(?:\.\d+)?(Z|[+-]\d\d:\d\d)")


def now() -> datetime.datetime:
    """Return the current time in UTC, in whole seconds."""
    return datetime.datetime.now(datetime.timezone.utc).replace(microsecond=0)


def format_time(time: datetime.datetime) -> str:
    """Format a timezone-aware time as ``YYYY-MM-DDTHH:MM:SSZ``."""
    naive_utc = time.astimezone(datetime.timezone.utc).replace(tzinfo=None)
    return f"{naive_utc.isoformat(timespec='seconds')}Z"


def parse(value: str) -> datetime.datetime:
    """Parse a timestamp of the form ``YYYY-MM-DDTHH:MM:SSZ``, or raise FormatError."""
    match = _TIMESTAMP.fullmatch(value)
    try:
        if match is None:
            raise ValueError(value)
        year, month, day, hour, minute, second = map(int, match.groups())
        return datetime.datetime(year, month, day, hour, minute, second, tzinfo=datetime.timezone.utc)
    except ValueError as error:
        raise FormatError("a time is not of the form YYYY-MM-DDTHH:MM:SSZ") from error


def parse_rfc_3339(value: object) -> datetime.datetime | None:
    """Parse a server's timestamp with its time zone to whole seconds in UTC, or return None if it is invalid."""
    match = _RFC_3339.fullmatch(str(value).upper())
    if match is None:
        return None
    offset = match[2].replace("Z", "+00:00")
    try:
        return datetime.datetime.fromisoformat(match[1] + offset).astimezone(datetime.timezone.utc)
    except (ValueError, OverflowError):
        return None
