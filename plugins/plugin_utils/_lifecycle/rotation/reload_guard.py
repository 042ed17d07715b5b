# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the pair in use if a unit could not load its replacement, before anything is generated or ordered.

Only the services of keys that are about to change are queried, so an idle host costs no call. A pair that cannot stay
is replaced anyway. Its notification then fails with the same remedy, and restores nothing (service_outcomes.py).
"""

from __future__ import annotations

import datetime

from ....module_utils._base.errors import KeyopsError, RotationRefused
from ....module_utils._base.formats import times
from ....module_utils._protocol import key_services
from ..._certificates import replacements
from ..provisioning import unreloadable_units
from .planned_keys import PlannedKey


def find_refusal(
    key: PlannedKey, item: key_services.KeyItem, query: unreloadable_units.Query, now: datetime.datetime
) -> KeyopsError | None:
    """Return the refusal to change a key whose ``reload`` names a running unit that cannot be reloaded."""
    units = unreloadable_units.select(item["reload"], item["restart"], query) if _can_stay(key, now) else []
    return unreloadable_units.explain_refusal(key.key, units).build_error(RotationRefused) if units else None


def _can_stay(key: PlannedKey, now: datetime.datetime) -> bool:
    """Return whether there is a complete pair that is neither banned nor revoked, and does not expire soon."""
    row = key.row
    lacks_certificate = bool(key.inspected.item["certificate"]) and not row["leaf"]
    if key.plan.is_urgent or row["begun"] or lacks_certificate:
        return False
    ends = [times.parse(end) for end in (row["not_after"], row["chain_not_after"]) if end]
    return all(end > now + replacements.LAST_RESORT for end in ends)
