# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The one rule for when a certificate, a CRL or a cryptoperiod is due for renewal (docs/reference/apply.md).

Rotation acts on it, provisioning warns, and the audit reports what is overdue. Hosts need the arithmetic too, so that
is in lead_times.py.
"""

from __future__ import annotations

import datetime
import time

from ...module_utils._base.errors import FormatError, OptionError
from ...module_utils._base.formats import periods, times
from ...module_utils._base.formats.lead_times import DEFAULT_AHEAD as DEFAULT_AHEAD
from ...module_utils._base.formats.lead_times import compute_due_time as compute_due_time
from ...module_utils._base.formats.lead_times import compute_lead_time as compute_lead_time
from ...module_utils._base.formats.lead_times import compute_overdue_time as compute_overdue_time
from ...module_utils._base.messages import Message
from ...module_utils._base.playbook_names import APPLY
from ...module_utils._base.remedies import Remedy

#: The option ``before`` may come from another clock. If it is at most this far in the future, the task waits for it.
_MAX_CLOCK_SKEW = datetime.timedelta(seconds=5)
#: For ``read_before``, the effect of a time that selects certificates.
RENEWAL = "certificates would be renewed"
_HOUR = datetime.timedelta(hours=1)
_DAY = datetime.timedelta(days=1)


def check_short_lifetime(name: str, start: datetime.datetime, end: datetime.datetime) -> list[Message]:
    """Return advice if a new certificate can become due and expire between two daily runs."""
    lead_time = compute_lead_time(start, end, DEFAULT_AHEAD)
    if round(lead_time / _HOUR) * _HOUR >= _DAY:
        return []
    return [_explain_schedule(name, "the certificate can expire between two daily runs", lead_time)]


def check_expiry_before_next_run(
    name: str, start: datetime.datetime, end: datetime.datetime, ahead: datetime.timedelta, now: datetime.datetime
) -> list[Message]:
    """Return advice if a certificate is not due yet, but expires within a day."""
    lead_time = compute_lead_time(start, end, ahead)
    if not lead_time < end - now <= _DAY:
        return []
    return [_explain_schedule(name, "its certificate expires before the next daily run", lead_time)]


def _explain_schedule(name: str, risk: str, lead_time: datetime.timedelta) -> Message:
    cause = f"{name}: {risk}. It is due only in its last {lead_time / _HOUR:.2g} hours"
    remedy = Remedy(f"run {APPLY.name} more often than that, or have the CA issue for at least three days")
    return Message("short-lived-certificate", cause, remedy, place=name)


def read_ahead(period: str, now: datetime.datetime) -> datetime.timedelta:
    """Convert the option ``ahead``, such as ``30d`` or ``2mo``, to a duration; raise OptionError if it is invalid."""
    check_period("ahead", period)
    return periods.add_period(now, period) - now


def read_before(text: str, option: str = "before", effect: str = "keys would be rotated") -> datetime.datetime:
    """Parse an option with the time before which keys or certificates are too old; wait if it is a few seconds ahead.

    A later time is refused, because new ones would be due again on every run until then.
    """
    try:
        before = times.parse(text)
    except FormatError as error:
        raise OptionError(f"{option}: {error}") from error

    remaining = before - times.now()
    if remaining > _MAX_CLOCK_SKEW:
        raise OptionError(
            f"{option}: {text} is in the future (it is now {times.format_time(times.now())}), so {effect} "
            "again on every run until then; specify a time in the past"
        )
    time.sleep(max(remaining.total_seconds(), 0))
    return before


def check_period(option: str, period: str) -> None:
    """Raise OptionError unless the option's value is a period."""
    if not periods.is_period(period):
        raise OptionError(f"{option}: specify a number followed by {periods.UNITS}, for example 30d or 2y")
