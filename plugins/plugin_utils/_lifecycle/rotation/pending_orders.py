# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What becomes of a key in a rotation while a CA holds the request for its next certificate."""

from __future__ import annotations

from ....module_utils._protocol.key_certificate import HeldRow
from ..._certificates import held_orders
from .planned_keys import PlannedKey
from .rotation_state import RotationState


def stop_if_pending(state: RotationState, key: PlannedKey) -> bool:
    """Stop a key whose request waits for approval, and return whether it does. That fails a key that cannot wait."""
    progress = state.progress.of(key.key)
    held: HeldRow | None = progress.held
    if progress.error or held is None or not held_orders.is_pending(held):
        return False
    cause = _find_urgency(state, key)
    if cause:
        progress.awaited_request = held["reference"]
        state.progress.fail(key.key, held_orders.explain_urgency(held, cause))
    else:
        progress.outcome = "waiting"
        progress.is_stopped = True
    return True


def _find_urgency(state: RotationState, key: PlannedKey) -> str:
    """Return why the key in use cannot wait for the CA, or "" if it can."""
    plan = key.plan
    if state.criteria.compromised or plan.is_banned:
        return "the compromised key stays in use until then"
    if state.host.check_mode:  # the CA was not asked, and may have approved the request
        return ""
    if key.row["not_after"] is None:
        return "its services have no certificate" if key.key in state.items.served else ""
    expires_soon = any(reason.is_overdue for reason in plan.renewable_reasons)
    return plan.describe_reasons() if plan.is_urgent or expires_soon else ""
