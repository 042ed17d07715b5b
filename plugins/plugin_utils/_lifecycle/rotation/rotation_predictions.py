# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""In check mode, find the failures of applied_keys that a real run meets only after it has changed a key's files.

A real run plans a key again once it has discarded its successor, or has finished a rotation that an earlier run began.
Check mode changes no files, so it plans from a description of what they would be. It looks ahead only this once.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.errors import CertificateRefused
from ....module_utils._base.remedies import offer
from ..declaration.module_items import ModuleLists
from ..provisioning.provisioning_pass import find_unarchivable
from . import rotation_preparation, rotation_steps
from .actions import NextStep
from .planned_keys import InspectedKey, PlannedKey
from .rotation_rows import CheckedRow
from .rotation_state import RotationState


def predict_for_new_cas(state: RotationState) -> None:
    """Predict the renewals by CAs that a real run would have created by now."""
    for key in state.select(NextStep.CERTIFY, NextStep.PREPARE):
        if key.key in state.awaiting_ca:
            state.mark_replaced(key.key, "renewed" if key.plan.step is NextStep.CERTIFY else "rotated")


def stop_failing_keys(state: RotationState) -> None:
    """Stop the keys whose later steps would fail."""
    _stop_urgent_keys(state, state.select(NextStep.PREPARE, NextStep.DISCARD))

    begun = [key for key in state.select(NextStep.DISCARD, NextStep.SWITCH, NextStep.FINISH) if _is_predictable(key)]
    if not begun:
        return
    later = state.build_plans([_predict_inspection(key) for key in begun])
    lists = {}
    for key in later:
        is_replaced = state.planned[key.key].plan.step is NextStep.SWITCH
        if key.plan.problem and (key.plan.is_urgent or not is_replaced):  # as in RotationState.accept_plans
            state.progress.fail(key.key, key.plan.problem)
        elif key.plan.step is not NextStep.NONE:
            lists[key.key] = rotation_steps.build_lists(state, key)
    rotation_preparation.check_before_spending(state, lists)
    _stop_unarchivable_keys(state, lists)
    _stop_urgent_keys(state, [key for key in later if key.plan.step is NextStep.PREPARE])


def _stop_unarchivable_keys(state: RotationState, lists: Mapping[str, ModuleLists]) -> None:
    """Stop the keys whose next successors would not be generated, because they could not be archived."""
    items: ModuleLists = {"private_key": [], "key_archive": []}
    owners = {}
    for key in state.list_open(lists):
        for successor in lists[key]["private_key"]:
            owners[successor["key"]] = key
            items["private_key"].append(successor)
        items["key_archive"] += lists[key]["key_archive"]
    if not items["key_archive"]:
        return
    for location, refusal in find_unarchivable(items, state.items.archive_settings).items():
        state.progress.fail(owners[location], refusal)


def _stop_urgent_keys(state: RotationState, keys: Sequence[PlannedKey]) -> None:
    """Stop the keys that cannot wait although only the operator can certify their successors."""
    for key in keys:
        if key.plan.is_urgent and state.needs_operator(key.key):
            remedy = offer("Run this without --check, and then get a certificate for the successor's CSR", "repeat")
            message = f"The old key would stay in use, although {key.plan.describe_reasons()}, because it has no issuer"
            state.progress.fail(key.key, CertificateRefused(message, remedy))


def _is_predictable(key: PlannedKey) -> bool:
    """Return False if a switch was interrupted before the new key's certificate was renamed, which is then unknown."""
    lacks_certificate = bool(key.inspected.item["certificate"]) and key.row["leaf"] is None
    return not (key.plan.step is NextStep.FINISH and lacks_certificate)


def _predict_inspection(key: PlannedKey) -> InspectedKey:
    """Describe a key as it would be after its next step."""
    row = _describe_successor_in_use(key.row) if key.plan.step is NextStep.SWITCH else key.row.copy()
    row["state"] = "current"
    row["next_key_id"] = None
    row["problem"] = None
    row.pop("verdict", None)
    if key.plan.step is NextStep.DISCARD:
        return replace(key.inspected, row=row)
    return replace(key.inspected, row=row, advice={}, sharers=None)


def _describe_successor_in_use(row: CheckedRow) -> CheckedRow:
    """Return a copy of the row with the successor and its certificate in place of the key's own."""
    switched = row.copy()
    switched["key_id"] = row["next_key_id"]
    switched["algorithm"] = row["next_algorithm"]
    switched["modified"] = row["next_modified"]
    switched["archived"] = row["next_archived"]
    switched["issuer_id"] = row["next_issuer_id"]
    switched["chain_not_after"] = None
    switched["chain"] = []
    switched["other_key_id"] = None
    switched["is_restored"] = False
    switched["obstacle"] = None
    switched["loss"] = None
    if "verdict" in row:
        verdict = row["verdict"]
        switched["not_before"] = verdict.not_before
        switched["not_after"] = verdict.not_after
        switched["leaf"] = verdict.der.hex()
    return switched
