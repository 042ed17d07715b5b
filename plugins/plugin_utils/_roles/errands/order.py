# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The order in which the hosts of a batch have their errands run.

A host that waits names a *stage*. Each round serves only the hosts with the lowest one, so a host at a later stage
knows that all hosts have finished the earlier stages. The levels of CAs come first, from the roots down.
"""

from __future__ import annotations

#: More than any chain of CAs has.
_MAX_LEVELS = 1000

#: A host whose failure may end the play. It goes first, but not while another host owes a notification.
FAILURE = -1
FIRST = 0
#: No CA changes any more, so members can read their roots and CRLs.
TRUST = _MAX_LEVELS + 1
#: The two meetings of the hosts of a shared HSM (_lifecycle/loop/shared_keys.py).
JOIN_SHARED_KEYS = TRUST + 1
SWITCH_SHARED_KEYS = TRUST + 2
#: All hosts have finished their keys, so no CA signs a further CRL.
PUBLICATION = TRUST + 3
#: All routines are finished, so a host can run its role's closing tasks, which may fail it.
END = TRUST + 4


def below_cas(levels: int) -> int:
    """Return the stage of work for which this many levels of CAs must be finished."""
    return FIRST + min(levels, _MAX_LEVELS)
