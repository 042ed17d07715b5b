# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Add the inventory's issuers to a host's evidence of CAs, and refuse a switch that would destroy a CA's key."""

from __future__ import annotations

from collections.abc import Callable, Container

from ....module_utils._base.errors import RotationRefused
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import choose
from ....module_utils._base.remedies import offer
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import (
    OperatorRequest,
    ProvenSuccessor,
    RemovalEvidence,
    ReportedTheft,
)
from ....module_utils._protocol.key_rotation import InspectionRow, KeyItem
from ..._state.ledger.commands import format_key_run, format_variable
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
    item: KeyItem,
    row: InspectionRow,
    banned: Container[str],
    stolen: Container[str],
    is_issuer: Callable[[str], bool],
    is_unrequested: bool = False,
) -> RotationRefused | None:
    """Return the error for a switch that would destroy the key in use without a reason, or None.

    Args:
        stolen: The IDs of the keys that this run names as compromised.
        is_unrequested: A ban or revocation would begin the rotation, and no operator. The item's waiver then does not
            count, because it may be left from an earlier rotation.
    """
    is_refused = row["obstacle"] and not row["rename_obstacle"]  # that covers a key that may have encrypted
    if not row["is_lost_at_switch"] or is_refused:
        return None
    key_id = str(row["key_id"])
    expected: list[type[RemovalEvidence]] = [ProvenSuccessor]
    if key_id in stolen:
        expected.append(ReportedTheft)
    if item["destroy_unarchived"] and not is_unrequested:
        expected.append(OperatorRequest)
    is_ca = row["is_ca"] or is_issuer(row["key"])
    if removal_reasons.would_suffice(expected, is_ca=is_ca, only_signs=True):
        return None
    if key_id in banned:
        return removal_reasons.explain_banned_switch(row["key"], key_id)
    if item["destroy_unarchived"]:
        return _explain_revoked_switch(row["key"], key_id)
    return removal_reasons.explain_second_label(row["key"])


def explain_fixed_crl_url(location: str, key_id: str) -> Message:
    """Return the refusal of a successor whose certificates would name the URL of this key's CRL."""
    cause = (
        f"{location}: this CA's key is not replaced, because its issuer's crl_url is the same for each key, and a URL "
        "serves the CRL of only one key"
    )
    remedy = offer("Put {key_id} into crl_url, and run this again", "correct") + (
        ". Keep publishing this key's CRL at the old URL too (see docs/reference/ca.md, Former keys of a CA)"
    )
    return Message("fixed-crl-url", cause, remedy, location.partition("?")[0], key_id)


def _explain_revoked_switch(location: str, key_id: str) -> RotationRefused:
    command = format_key_run([], format_variable("keyops_rotate_key_ids", key_id))
    remedy = offer(command, "run", playbook="apply", keyops_rotate_key_ids=key_id)
    run = choose("run this with your inventory:", "run")
    return RotationRefused(
        f"{location}: this CA's certificate counts as revoked, but its key is not replaced, because its token cannot "
        "relabel it, so the switch would destroy it",
        f"To accept that, {run} " + remedy,
    )
