# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the pair in use if a unit could not load its replacement, before anything is generated or ordered.

Only the services of keys that are about to change are queried, so an idle host costs no call. A pair that cannot stay
is replaced anyway. Its notification then fails with the same remedy, and restores nothing (service_outcomes.py).
"""

from __future__ import annotations

import datetime
import functools

from ....module_utils._base.errors import RotationRefused
from ....module_utils._base.formats import times
from ..._certificates import replacements
from ..provisioning import unreloadable_units
from .actions import NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState


def refuse_unreloadable(state: RotationState, query: unreloadable_units.Query) -> None:
    """Stop the keys that are about to change, and whose ``reload`` names a running unit that cannot be reloaded."""
    query_once = functools.cache(query)
    for key in state.select(NextStep.CERTIFY, NextStep.PREPARE, NextStep.SWITCH):
        item = state.items.served.get(key.key)
        was_checked = key.key in state.prepared or state.progress.of(key.key).asked is not None
        if item is None or was_checked or not _can_stay(key, state.criteria.now):
            continue
        units = unreloadable_units.select(item["reload"], item["restart"], query_once)
        if units:
            refusal = unreloadable_units.explain_refusal(key.key, units)
            state.progress.fail(key.key, refusal.build_error(RotationRefused))


def _can_stay(key: PlannedKey, now: datetime.datetime) -> bool:
    """Return whether there is a complete pair that is neither banned nor revoked, and does not expire soon."""
    row = key.row
    lacks_certificate = bool(key.inspected.item["certificate"]) and not row["leaf"]
    if key.plan.is_urgent or row["begun"] or lacks_certificate:
        return False
    ends = [times.parse(end) for end in (row["not_after"], row["chain_not_after"]) if end]
    return all(end > now + replacements.LAST_RESORT for end in ends)
