# Copyright: keyops.lifecycle contributors
# SPDX-License-Identifier: GPL-3.0-or-later

"""The rules for a host and a controller whose clocks disagree (docs/reference/apply.md, "Wrong clocks").

Either clock may be the wrong one, so no rule trusts one of them alone.

For the retention of an old key, each machine counts from the start time that it has recorded itself. For
``recipient_usage_period``, the host counts from the time of the key's file, or from the vault's record if the key is on
a token or in an age file.
"""

from __future__ import annotations

import datetime

from ..remedies import Remedy, offer
from . import times

#: Clocks that differ by at most this much agree.
SKEW = datetime.timedelta(minutes=5)
#: How far from valid a certificate may be on a host, and still replace one that works there.
TOLERANCE = datetime.timedelta(hours=1)

#: A certificate's notBefore and notAfter.
Validity = tuple[datetime.datetime, datetime.datetime]


def parse_validity(not_before: str | None, not_after: str | None) -> Validity | None:
    """Parse a certificate's dates, or return None if one of them is unknown."""
    if not (not_before and not_after):
        return None
    return times.parse(not_before), times.parse(not_after)


def is_future(time: datetime.datetime, *readings: datetime.datetime | None) -> bool:
    """Return whether a time is in the future on every clock whose reading is known."""
    return all(time - SKEW > now for now in readings if now)


def find_conflict(new: Validity | None, installed: Validity | None, host_time: datetime.datetime) -> str | None:
    """Return why a certificate must not replace the installed one; None if it may.

    If the installed one is not valid on the host either, the host's clock is no reason to keep it.
    """
    if new is None or installed is None or not is_valid(installed, host_time):
        return None
    if is_valid(new, host_time, TOLERANCE):
        return None
    not_before, not_after = map(times.format_time, new)
    return (
        f"the new certificate is valid from {not_before} to {not_after}, but the host's clock shows "
        f"{times.format_time(host_time)}, so it does not replace the one that is valid there"
    )


def offer_correction() -> Remedy:
    """Return the remedy for clocks that disagree."""
    return offer("Correct the clock of the controller or the host, and run again", "correct_clock")


def is_valid(validity: Validity, now: datetime.datetime, margin: datetime.timedelta = datetime.timedelta(0)) -> bool:
    """Return whether a time is within a validity period, or at most ``margin`` outside it."""
    not_before, not_after = validity
    return not_before <= now + margin and now - margin <= not_after
