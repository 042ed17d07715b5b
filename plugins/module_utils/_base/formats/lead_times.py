# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compute when a validity period is due for renewal, and when it is overdue (docs/reference/apply.md).

Runs warn of due work that needs a person. Once it is overdue, they fail, and the audit reports it.
"""

from __future__ import annotations

import datetime

from . import periods

#: The default of ``keyops_rotate_ahead``.
DEFAULT_AHEAD = datetime.timedelta(days=periods.DEFAULT_AHEAD_DAYS)
#: A shorter lifetime is renewed halfway, so that one missed daily run is harmless.
_SHORT_LIFETIME = datetime.timedelta(days=10)


def compute_lead_time(
    start: datetime.datetime, end: datetime.datetime, ahead: datetime.timedelta
) -> datetime.timedelta:
    """Return how long before its end a validity period is due: ``ahead``, but at most a third or half of the period."""
    lifetime = end - start
    divisor = 2 if lifetime < _SHORT_LIFETIME else 3
    return min(ahead, lifetime / divisor)


def compute_due_time(start: datetime.datetime, end: datetime.datetime, ahead: datetime.timedelta) -> datetime.datetime:
    """Return the time from which a validity period is due for renewal."""
    return end - compute_lead_time(start, end, ahead)


def compute_overdue_time(
    start: datetime.datetime, end: datetime.datetime, ahead: datetime.timedelta
) -> datetime.datetime:
    """Return the time by which a scheduled rotation should have renewed a validity period: halfway from due to end."""
    return end - compute_lead_time(start, end, ahead) / 2
