# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide when a certificate is ordered again after a less usable one was refused (replacements.py).

A CA's mistake is often temporary, but each order counts against its limits, and leaves one more valid certificate.
The callers order at once if the CSR or the issuer has changed, or the certificate in use is overdue.
"""

from __future__ import annotations

import datetime

from ...module_utils._base.formats import clocks

#: The waits after the first refusal, the second, and each later one.
_WAITS = tuple(datetime.timedelta(days=days) for days in (1, 2, 4))
#: A daily run may start a little earlier than on the day before.
_TOLERANCE = datetime.timedelta(hours=1)

EXPLANATION = (
    "Another is ordered after 1, 2 and 4 days, after an edit of the item, and in every run once the one in use is "
    "overdue"
)


def is_due(refused: datetime.datetime, count: int, now: datetime.datetime, requested: datetime.datetime | None) -> bool:
    """Return whether to order again.

    Args:
        refused: When the last certificate was refused.
        count: How many have been refused in a row for the same order.
        requested: The time before which the operator wants all certificates replaced, if any.
    """
    if clocks.is_future(refused, now) or (requested is not None and refused < requested):
        return True
    wait = _WAITS[min(max(count, 1), len(_WAITS)) - 1]
    return now >= refused + wait - _TOLERANCE
