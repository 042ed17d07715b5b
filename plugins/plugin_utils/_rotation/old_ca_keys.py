# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add the inventory's issuers to a host's evidence of CAs, and refuse a switch that would destroy a CA's key."""

from __future__ import annotations

from collections.abc import Callable

from ...module_utils._errors import RotationRefused
from ...module_utils._key_access import removal_reasons
from ...module_utils._key_access.removal_evidence import Ban, OperatorRequest, ProvenSuccessor, RemovalEvidence
from ...module_utils._protocol.key_rotation import InspectionRow, KeyItem
from .rotation_rows import CheckedRow


def mark_predecessors(row: CheckedRow, is_issuer: Callable[[str], bool]) -> CheckedRow:
    """Return a row in which the predecessors of an issuer's key are a CA's too."""
    predecessors = []
    for old in row["old"]:
        marked = old.copy()
        if old["may_be_issuer"] and not old["is_ca"]:
            marked["is_ca"] = is_issuer(row["key"]) or is_issuer(old["key"])
        predecessors.append(marked)
    return {**row, "old": predecessors}


def find_switch_refusal(
    item: KeyItem, row: InspectionRow, is_banned: bool, is_issuer: Callable[[str], bool]
) -> RotationRefused | None:
    """Return the error for a switch that would destroy the key in use without a reason, or None."""
    if not row["is_lost_at_switch"] or row["obstacle"]:  # the host's obstacle covers a key that may have encrypted
        return None
    expected: list[type[RemovalEvidence]] = [ProvenSuccessor]
    if is_banned:
        expected.append(Ban)
    if item["destroy_unarchived"]:
        expected.append(OperatorRequest)
    is_ca = row["is_ca"] or is_issuer(row["key"])
    if removal_reasons.would_suffice(expected, is_ca=is_ca, only_signs=True):
        return None
    return RotationRefused(removal_reasons.explain_second_label(row["key"]))
