# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Check a schedule for cron, which ignores a crontab with a mistake and tells only the system log.

The accepted form is what both Debian's cron and cronie run. A schedule that never matches is refused too.
"""

from __future__ import annotations

DOCUMENTATION = r"""
name: cron_problem
short_description: "Internal: Explain why cron would not run a schedule"
version_added: 1.1.0
description:
  - Checks the five time fields of C(crontab(5)), or one of V(@hourly), V(@daily), V(@weekly) and V(@monthly).
author: keyops.lifecycle maintainers (@keyops)
options:
  _input:
    description: The schedule.
    type: str
    required: true
"""

EXAMPLES = r"""
- name: Require a valid schedule
  ansible.builtin.assert:
    that: schedule | keyops.lifecycle.cron_problem == ''
"""

RETURN = r"""
_value:
  description: The mistake and how to correct it, or an empty string if there is none.
  type: str
"""

import calendar
import re
from collections.abc import Callable
from dataclasses import dataclass

from ..module_utils._base.errors import OptionError

_NICKNAMES = ("@hourly", "@daily", "@weekly", "@monthly")
_MAX_LENGTH = 500
_LEAP_YEAR = 2000
#: One item of a list: a value, or a range or an asterisk with an optional step.
_ITEM = re.compile(r"(?P<value>\w+)|(?:\*|(?P<first>\w+)-(?P<last>\w+))(?:/(?P<step>[0-9]+))?", re.ASCII)
#: cronie chooses a minute in this range at random, and Debian's cron takes the first.
_RANDOM_MINUTE = re.compile("([0-9]+)~([0-9]+)")


@dataclass(frozen=True)
class _Field:
    """A time field; ``names`` stand for its values from ``lowest`` on."""

    title: str
    lowest: int
    highest: int
    names: tuple[str, ...] = ()


_MINUTE = _Field("minute", 0, 59)
_HOUR = _Field("hour", 0, 23)
_DAY = _Field("day of the month", 1, 31)
_MONTH = _Field("month", 1, 12, ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"))
_WEEKDAY = _Field("day of the week", 0, 7, ("sun", "mon", "tue", "wed", "thu", "fri", "sat"))


def explain_cron_problem(schedule: object) -> str:
    """Return the first mistake in a schedule with its remedy, or an empty string."""
    try:
        _check_schedule(str(schedule))
    except OptionError as error:
        return str(error)
    return ""


def _check_schedule(schedule: str) -> None:
    if schedule in _NICKNAMES:
        return
    if len(schedule) > _MAX_LENGTH:
        raise OptionError(f"it has more than {_MAX_LENGTH} characters; use ranges or steps")
    fields = schedule.split(" ")
    if len(fields) != 5 or "" in fields:
        raise OptionError(
            "write five fields separated by single spaces (minute, hour, day of the month, month, day of the week), "
            f"such as '17 3 * * *', or one of {', '.join(_NICKNAMES)}"
        )

    minute, hour, day, month, weekday = fields
    _expand_list(_RANDOM_MINUTE.sub(r"\1-\2", minute), _MINUTE)
    _expand_list(hour, _HOUR)
    days = _expand_list(day, _DAY)
    months = _expand_list(month, _MONTH)
    _expand_list(weekday, _WEEKDAY)

    # If both kinds of day are restricted, cron runs the job when either matches.
    longest_month = max(calendar.monthrange(_LEAP_YEAR, number)[1] for number in months)
    if weekday.startswith("*") and min(days) > longest_month:
        raise OptionError(f"the month {month} has no day {day}, so the job would never run; choose an earlier day")


def _expand_list(text: str, field: _Field) -> set[int]:
    """Return the values that a field matches."""
    values: set[int] = set()
    for item in text.split(","):
        values.update(_expand_item(item, field))
    return values


def _expand_item(item: str, field: _Field) -> range:
    match = _ITEM.fullmatch(item)
    if not match:
        raise OptionError(
            f"{item!r} is not valid as the {field.title}; write *, a value (5), a range (1-5), a step (*/2 or 1-5/2), "
            "or a list of these (1,3)"
        )
    if match["value"]:
        value = _read_value(match["value"], field)
        return range(value, value + 1)

    first = field.lowest
    last = field.highest
    if match["first"]:
        first = _read_value(match["first"], field)
        last = _read_value(match["last"], field)
    if first > last:
        raise OptionError(
            f"the range {item} of the {field.title} runs backwards; write {first}-{field.highest},{field.lowest}-{last}"
        )
    step = int(match["step"] or 1)
    if step == 0:
        raise OptionError(f"the {field.title} {item} has the step 0; use 1 or more")
    return range(first, last + 1, step)


def _read_value(text: str, field: _Field) -> int:
    if text.lower() in field.names:
        return field.lowest + field.names.index(text.lower())
    if text.isdigit() and field.lowest <= int(text) <= field.highest:
        return int(text)

    allowed = f"{field.lowest} to {field.highest}"
    if field.names:
        allowed += f", or {field.names[0]} to {field.names[-1]}"
    raise OptionError(f"there is no {field.title} {text}; use {allowed}")


class FilterModule:
    """Register the filter with Ansible."""

    def filters(self) -> dict[str, Callable[..., object]]:
        return {"cron_problem": explain_cron_problem}
