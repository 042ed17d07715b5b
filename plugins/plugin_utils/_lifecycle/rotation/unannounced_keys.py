# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Report the TLS servers' keys that have a new certificate, and whose items name no service (unnamed_servers.py).

The problem lasts until the item is corrected: a switch stays unfinished (rotation_steps.py), and the host's note shows
a renewal with the same key.
"""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base import messages
from ....module_utils._protocol.key_certificate import Row
from ..provisioning import unnamed_servers
from .rotation_state import RotationState


def is_unannounced(state: RotationState, key: str) -> bool:
    """Return whether nothing notifies or checks the server that uses a key."""
    return unnamed_servers.is_unnamed(state.items.get_declaration(key), state.items.has_listeners)


def has_unannounced_renewal(state: RotationState, key: str) -> bool:
    """Return whether such a key has a certificate that has replaced another in the same file."""
    return state.inspections.rows[key]["has_replaced"] and is_unannounced(state, key)


def report_renewed(state: RotationState) -> None:
    """Report the keys that were renewed in this run or an earlier one. An incident must be able to end without them."""
    if state.criteria.compromised:
        return
    for key in state.planned:
        is_predicted = state.host.check_mode and state.progress.of(key).outcome in ("renewed", "rotated")
        is_switched = state.planned[key].row["state"] == "switched"
        if (has_unannounced_renewal(state, key) and not is_switched) or (is_predicted and is_unannounced(state, key)):
            messages.report(unnamed_servers.explain(key))


def report_corrected(state: RotationState, rows: Iterable[Row]) -> None:
    """Report the keys whose certificates the upkeep replaces, as after an edit of their names."""
    for row in rows:
        key = str(row["key"])
        had_certificate = key in state.planned and state.planned[key].row["leaf"]
        if had_certificate and row["problem"] and not row["error"] and is_unannounced(state, key):
            messages.report(unnamed_servers.explain(key))
