# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep a key in use if its host has found that a successor would be less usable (``RotatingStore.find_loss``).

It must not cause an outage (ADR 0052). So an overdue certificate is renewed with the present key, and a key that
cannot stay is replaced all the same. Its host then reports the loss as a problem.
"""

from __future__ import annotations

import datetime
from dataclasses import replace

from ....module_utils._base import remedies
from ....module_utils._base.errors import RotationRefused
from ....module_utils._base.messages import Message
from ....module_utils._protocol.key_rotation import InspectionRow
from ..._certificates import replacements
from ..._certificates.key_facts import HostFacts, KeyOptions
from .actions import KeyPlan, NextStep


def read_refusal(row: InspectionRow) -> Message | None:
    """Return the refusal to replace a key, if its host has reported a loss."""
    if row["loss"] is None:
        return None
    cause = f"{row['key']} is not replaced, because {row['loss']}"
    remedy = replace(remedies.read(row), text=row["loss_remedy"] or "")
    return Message("less-usable-key-refused", cause, remedy, place=row["key"])


def withhold(plan: KeyPlan, options: KeyOptions, host: HostFacts, now: datetime.datetime) -> KeyPlan:
    """Return the plan without its rotation if that has a loss, unless the key cannot stay."""
    refusal = host.loss_refusal
    if refusal is None or plan.step not in (NextStep.PREPARE, NextStep.SWITCH):
        return plan
    ends_soon = host.certificate is not None and host.certificate.end <= now + replacements.LAST_RESORT
    if not plan.renewable_reasons and (plan.is_urgent or (ends_soon and not options.can_certify)):
        return plan
    return replace(plan, step=NextStep.NONE, renews_successor=False, problem=refusal.build_error(RotationRefused))
