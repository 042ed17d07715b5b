# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide whether the renewals of a host can follow its upkeep in the same task, from the same plans.

Usually they can: a host has either new keys or due ones, or nothing to do. Otherwise the task ends, and the routine has
the host observed again once all hosts have finished their upkeep. The CAs then exist, and ``ca_file`` is written.
"""

from __future__ import annotations

from ..._certificates import ca_lineages, observed_certificates
from .actions import BUSY_STEPS, NextStep
from .planned_keys import PlannedKey
from .rotation_state import RotationState
from .upkeep import Kept


def is_needed(state: RotationState, kept: Kept) -> bool:
    """Return whether the renewals must wait for a second look, and note for the other hosts if a CA is due."""
    busy = state.select(*BUSY_STEPS)
    if any(_is_ca(key) for key in busy):
        ca_lineages.announce_coming_change()
        return True
    if state.awaiting_ca or not kept.is_complete:
        return True
    if kept.touched or kept.has_changed:
        has_other_work = bool(state.params["disks"] or state.criteria.key_ids)
        return has_other_work or not all(_is_settled(key, key.key in kept.touched) for key in state.planned.values())

    is_member = any(item.has_trust_files for item in state.items.declared)
    return any(is_member or key.inspected.item["shared_hsm"] for key in busy)


def _is_ca(key: PlannedKey) -> bool:
    return key.inspected.options.is_ca or "certificate_signing" in (key.row["usage"], key.inspected.item["usage"])


def _is_settled(key: PlannedKey, is_touched: bool) -> bool:
    """Return whether the renewals have nothing to do with a key, whatever the upkeep has changed."""
    has_rotation = key.plan.step is not NextStep.NONE or bool(key.row["next_key_id"])
    if has_rotation or key.inspected.item["shared_hsm"] or any(old["retire"] for old in key.old):
        return False
    if not is_touched:
        return True
    has_findings = key.messages or key.inspected.awaits_ca or (key.plan.problem and not key.plan.is_first)
    return not (_is_ca(key) or has_findings)


def set_aside(state: RotationState, kept: Kept) -> list[PlannedKey]:
    """End the task's work on the keys that the upkeep has touched, since their plans are out of date.

    Returns:
        The plans of those that have kept their key, and were current.
    """
    keys = kept.touched.intersection(state.items.rotated)
    state.unobserved.update(keys)
    current = []
    for key in sorted(keys):
        state.progress.of(key).is_stopped = True
        state.inspections.rows.pop(key, None)
        planned = state.planned.pop(key, None)
        if planned and planned.plan.state == "current":
            current.append(planned)

    installed = kept.outcome.certified.installed if kept.outcome.certified else {}
    for key in keys.intersection(installed):
        certificate = observed_certificates.read_certificate(installed[key])
        state.progress.expires[key] = certificate.not_after if certificate else None
    return current
