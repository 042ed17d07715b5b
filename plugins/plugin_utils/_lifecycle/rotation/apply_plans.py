# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Divide a host's keys between the provisioning and the rotation of the role apply, from the plans of the keys.

Each certificate is ordered by only one of the two. A key that provisioning would refuse or wrongly generate anew is
left to the rotation, which replaces it or reports its problem.
"""

from __future__ import annotations

import enum
from typing import TypedDict

from ....module_utils._base.locations import spellings
from ..._certificates.due_reasons import Check
from ..._custody.archive import lost_keys
from ..._state.ledger import standing
from ..._state.ledger.key_evidence import KeyEvidence
from ..._state.vault.open import EmptyVault
from . import unknown_keys
from .key_plans import KeyPlan, NextStep
from .rotation_state import RotationState


class Treatment(enum.Enum):
    """What provisioning does with a key."""

    #: It generates the key, or obtains its first certificate.
    FIRST = enum.auto()
    #: It makes a key that is not due match its item.
    EVERYTHING = enum.auto()
    #: It corrects the permissions and the archive of a key that the rotation certifies.
    PERMISSIONS = enum.auto()
    NOTHING = enum.auto()


class ApplyPlan(TypedDict):
    """The return value ``_plan`` of rotated_keys. The lists have the keys with each ``Treatment`` but EVERYTHING."""

    first: list[str]
    permissions_only: list[str]
    left_out: list[str]
    #: Whether the rotation is going to renew or replace anything.
    has_work: bool
    #: The pass had nothing to do, and the other return values are its complete result.
    is_idle: bool


def choose_treatment(plan: KeyPlan, exists: bool, may_replace: bool) -> Treatment:
    """Return what provisioning does with a key that has this plan. ``may_replace`` applies to one that has vanished."""
    if not exists:
        return Treatment.FIRST if may_replace or not plan.problem else Treatment.NOTHING
    if plan.step is NextStep.CERTIFY:
        is_uncertified = all(reason.check is Check.UNCERTIFIED for reason in plan.reasons)
        return Treatment.FIRST if is_uncertified else Treatment.PERMISSIONS
    if plan.state == "renew":  # only the operator can obtain its certificate
        return Treatment.PERMISSIONS
    if plan.state == "current" and not plan.problem:
        return Treatment.EVERYTHING
    return Treatment.NOTHING


def build(state: RotationState) -> ApplyPlan:
    """Return the plan of a host whose keys have been surveyed."""
    keys: dict[Treatment, list[str]] = {treatment: [] for treatment in Treatment}
    for key in state.items.locations:
        keys[_treat(state, key)].append(key)
    only = state.params["only"]
    keys[Treatment.NOTHING] += [disk["device"] for disk in state.params["disks"] if only and disk["device"] not in only]
    busy_steps = [step for step in NextStep if step is not NextStep.NONE]
    busy = {planned.key for planned in state.select(*busy_steps)}
    return ApplyPlan(
        first=keys[Treatment.FIRST],
        permissions_only=keys[Treatment.PERMISSIONS],
        left_out=keys[Treatment.NOTHING],
        has_work=not busy.issubset(keys[Treatment.FIRST]),
        is_idle=not busy and _is_idle(state),
    )


def build_for_skipped_host(keys: list[str]) -> ApplyPlan:
    """Return the plan of an offline CA's host that is switched off."""
    return ApplyPlan(first=[], permissions_only=[], left_out=keys, has_work=False, is_idle=True)


def _treat(state: RotationState, key: str) -> Treatment:
    if key not in state.items.rotated:  # it is absent or a pattern, unless the run is for other keys
        return Treatment.NOTHING if state.params["only"] else Treatment.EVERYTHING
    progress = state.progress.of(key)
    planned = state.planned.get(key)
    if planned is None:  # in check mode, its token may be one that the run would create
        is_predicted = state.host.check_mode and progress.error and not state.items.get_declaration(key).location.file
        return Treatment.FIRST if is_predicted else Treatment.NOTHING
    if planned.inspected.is_delivered:
        return Treatment.EVERYTHING
    replaces_lost = state.items.get_declaration(key).options.get("lost") == "replace"
    if planned.row["key_id"] is None and planned.plan.problem and not planned.inspected.item["shared_hsm"]:
        replaces_lost = replaces_lost or _was_banned(state, key)
    # The CSR of a staged key is that of the new key, and no trace of a former one.
    return choose_treatment(planned.plan, planned.row["key_id"] is not None, replaces_lost or planned.row["is_staged"])


def _was_banned(state: RotationState, key: str) -> bool:
    """Return whether the key that the vault last knew at a location is banned, and so must not be restored."""
    host = state.host
    if host.vault is None:
        return False
    key_id = lost_keys.find_expected_keys(host.vault, host.name, [key], state.expected).in_task.get(key)
    if key_id is None:
        certified = KeyEvidence(host.vault, ()).read_observed([host.name])[host.name]
        key_id = certified.get(spellings.choose(key, certified) or key)
    return bool(standing.find_banned(host.vault, [key_id]))


def _is_idle(state: RotationState) -> bool:
    """Return whether the rest of the pass would change nothing, and needs neither provisioning nor other hosts."""
    progress = state.progress
    if state.params["disks"] or state.criteria.key_ids or progress.outdated or progress.list_errors():
        return False
    if isinstance(state.host.vault, EmptyVault) or unknown_keys.exist(state):
        return False
    for planned in state.planned.values():
        is_missing = planned.row["key_id"] is None and not planned.inspected.is_delivered
        has_removal = any(old["retire"] for old in planned.old)
        if is_missing or has_removal or planned.plan.problem or planned.inspected.item["shared_hsm"]:
            return False
    return True
