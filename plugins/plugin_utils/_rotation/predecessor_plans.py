# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which of the old keys that rotations have left on a host are due for removal. No vault or host is called."""

from __future__ import annotations

from collections.abc import Iterator

from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import periods, times
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access import removal_reasons
from ansible_collections.keyops.lifecycle.plugins.module_utils._key_access.removal_evidence import ProvenSuccessor
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    InspectionRow,
    KeyItem,
    PredecessorRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation_info import OldKeyRow
from ansible_collections.keyops.lifecycle.plugins.module_utils._stores.location import KeyLocation
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.key_facts import Criteria
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._rotation.key_records import KeyRecords


def plan_predecessors(row: InspectionRow, item: KeyItem, records: KeyRecords, criteria: Criteria) -> list[OldKeyRow]:
    """Return the predecessors of the key that ``row`` describes, each with whether it is due for removal."""
    holds_key_history = KeyLocation.of_item(item).capabilities.holds_key_history
    planned = []
    for old in row["old"]:
        signs = only_signs(old, records.archived)
        if item["old_keys"] == "keep":
            is_unwanted = False
        elif old["key_id"] in criteria.compromised:
            is_unwanted = is_expendable(item, signs) or not signs
        elif old["is_ca"]:
            is_unwanted = False
        else:
            # An old signing key is destroyed once its services have the new key, or the operator keeps it on purpose.
            is_unwanted = not signs and _has_retention_expired(old, row, records, criteria)
        # Any file can be named like a predecessor, but every key of a declared history belongs to its item.
        is_own_stolen_key = old["key_id"] in criteria.compromised and holds_key_history
        retire = is_unwanted and (_is_fully_replaced(old, row) or (is_own_stolen_key and row["state"] == "current"))
        planned.append(
            OldKeyRow(key=old["key"], key_id=old["key_id"], replaced=old["replaced"], signs=signs, retire=retire)
        )
    return planned


def depends_on_records(old: PredecessorRow, row: InspectionRow, criteria: Criteria) -> bool:
    """Return whether the rules in this file need the vault's records of a predecessor."""
    if old["signs"] or old["is_ca"]:
        return True
    return bool(criteria.policy and criteria.policy.get_rules(row["usage"]).get("recipient_usage_period"))


def is_expendable(item: KeyItem, signs: bool) -> bool:
    """Return whether an item accepts the permanent loss of a predecessor; ``signs`` is whether that has only signed."""
    if item["old_keys"] == "expendable":
        return True
    return item["destroy_unarchived"] and (signs or item["old_keys"] is None)


def only_signs(old: PredecessorRow, archived: frozenset[str]) -> bool:
    """Return whether a predecessor is only a signing key, and so is not needed to decrypt.

    The host must have found no sign of its use for encryption, and its ID must not be among the ``archived`` key IDs.
    """
    return old["signs"] and old["key_id"] not in archived


def list_warnings(row: InspectionRow, records: KeyRecords) -> Iterator[str]:
    """Yield a warning for each predecessor that no rotation will remove: it only signs, or the key is missing."""
    for old in row["old"]:
        if row["key_id"] is None:
            yield f"{row['key']}: there is no key; its predecessor {old['key']} is kept"
        elif old["is_ca"] and old["key_id"] not in records.ban_times and row["state"] == "current":
            yield removal_reasons.explain_kept(old["key"], old["key_id"], is_ca=True)
        elif only_signs(old, records.archived) and _is_fully_replaced(old, row):
            yield f"{old['key']}: an old signing key, and its only copy; remove it with private_key if it is not needed"


def find_successors(row: InspectionRow) -> list[ProvenSuccessor]:
    """Return the evidence for each predecessor that a finished rotation has replaced with the key in use."""
    replaced = [old for old in row["old"] if _is_fully_replaced(old, row)]
    return [ProvenSuccessor(old["key_id"], str(row["key_id"])) for old in replaced]


def _is_fully_replaced(old: PredecessorRow, row: InspectionRow) -> bool:
    """Return whether another key is in use, the rotation that replaced ``old`` is finished, and no other has begun."""
    is_idle = row["state"] == "current" and not row["begun"]
    has_other_key = row["key_id"] not in (None, old["key_id"])
    return is_idle and has_other_key and old["replaced"] is not None


def _has_retention_expired(old: PredecessorRow, row: InspectionRow, records: KeyRecords, criteria: Criteria) -> bool:
    """Return whether a predecessor has been kept on the host for long enough.

    That is so once the option ``keep`` has elapsed since its replacement, or the policy's maximum period of use for
    decryption (``recipient_usage_period``) has elapsed since its generation.
    """
    if criteria.keep and old["replaced"]:
        keep_until = periods.add_period(times.parse(old["replaced"]), criteria.keep)
        if keep_until <= criteria.now:
            return True

    if not criteria.policy:
        return False
    rule = criteria.policy.get_rules(row["usage"]).get("recipient_usage_period")
    generation_time = records.generation_times.get(old["key_id"])
    if not rule or not generation_time:
        return False
    return periods.add_period(generation_time, rule.value) <= criteria.now
