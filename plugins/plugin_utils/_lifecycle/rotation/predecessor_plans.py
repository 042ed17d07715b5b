# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which of the old keys that rotations have left on a host are due for removal. No vault or host is called."""

from __future__ import annotations

import datetime
from collections.abc import Container, Iterator
from dataclasses import dataclass

from ....module_utils._base.formats import periods, times
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._lifecycle.key_access import removal_reasons
from ....module_utils._lifecycle.key_access.removal_evidence import ProvenSuccessor
from ....module_utils._protocol.key_rotation import InspectionRow, KeyItem, PredecessorRow
from ....module_utils._protocol.key_rotation_info import OldKeyRow
from ..._certificates.key_facts import Criteria
from .key_records import KeyRecords


@dataclass(frozen=True)
class _Period:
    """A retention period as each clock measures it from its own start, so that one wrong clock destroys no key."""

    has_passed_on_host: bool
    has_passed_on_controller: bool

    @property
    def has_passed(self) -> bool:
        return self.has_passed_on_host and self.has_passed_on_controller

    @property
    def is_disputed(self) -> bool:
        return self.has_passed_on_host != self.has_passed_on_controller


def plan_predecessors(row: InspectionRow, item: KeyItem, records: KeyRecords, criteria: Criteria) -> list[OldKeyRow]:
    """Return the predecessors of the key that ``row`` describes, each with whether it is due for removal."""
    holds_key_history = KeyLocation.of_item(item).capabilities.holds_key_history
    planned = []
    for old in row["old"]:
        signs = only_signs(old, records.archived)
        is_stolen = old["key_id"] in criteria.compromised or old["key_id"] in records.ban_times
        if item["old_keys"] == "keep":
            is_unwanted = False
        elif old["key_id"] in criteria.compromised:
            is_unwanted = old["is_ca"] or is_expendable(item, signs) or not signs
        elif old["is_ca"]:
            is_unwanted = False
        else:
            # An old signing key is destroyed once its services have the new key, or the operator keeps it on purpose.
            is_unwanted = not signs and (is_stolen or _has_retention_expired(old, row, item, records, criteria))
        # Any file can be named like a predecessor, but every key of a declared history belongs to its item.
        is_own_stolen_key = is_stolen and holds_key_history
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


def describe_kept(row: InspectionRow, records: KeyRecords, stolen: Container[str] = ()) -> Iterator[Message]:
    """Yield a message for each predecessor that no rotation will remove: it only signs, or the key is missing."""
    for old in row["old"]:
        if row["key_id"] is None:
            cause = f"{row['key']}: there is no key; its predecessor {old['key']} is kept"
            yield Message("predecessor-without-key", cause, place=old["key"], key_id=old["key_id"])
        elif old["is_ca"]:
            if row["state"] == "current" and old["key_id"] not in stolen:  # compromise reports what it leaves
                yield _explain_kept_ca(old, records)
        elif only_signs(old, records.archived) and _is_fully_replaced(old, row):
            cause = f"{old['key']}: an old signing key, and its only copy"
            yield Message("old-signing-key", cause, place=old["key"], key_id=old["key_id"])


def _explain_kept_ca(old: PredecessorRow, records: KeyRecords) -> Message:
    if old["key_id"] in records.ban_times:
        return removal_reasons.explain_banned_ca(old["key"], old["key_id"])
    return removal_reasons.explain_kept(old["key"], old["key_id"], is_ca=True)


def find_successors(row: InspectionRow) -> list[ProvenSuccessor]:
    """Return the evidence for each predecessor that a finished rotation has replaced with the key in use."""
    replaced = [old for old in row["old"] if _is_fully_replaced(old, row)]
    return [ProvenSuccessor(old["key_id"], str(row["key_id"])) for old in replaced]


def _is_fully_replaced(old: PredecessorRow, row: InspectionRow) -> bool:
    """Return whether another key is in use, the rotation that replaced ``old`` is finished, and no other has begun."""
    is_idle = row["state"] == "current" and not row["begun"]
    has_other_key = row["key_id"] not in (None, old["key_id"])
    return is_idle and has_other_key and old["replaced"] is not None


def describe_disputed_periods(
    row: InspectionRow, item: KeyItem, records: KeyRecords, criteria: Criteria
) -> Iterator[Message]:
    """Yield a message for each predecessor that is kept because its retention has ended on only one clock."""
    for old in row["old"]:
        if item["old_keys"] == "keep" or old["is_ca"] or only_signs(old, records.archived):
            continue
        retention = _list_retention_periods(old, row, item, records, criteria)
        if not any(period.has_passed for period in retention) and any(period.is_disputed for period in retention):
            cause = (
                f"{old['key']} is kept until its retention period has passed for both the controller and the host, "
                f"whose clock shows {row['now']}"
            )
            yield Message("disputed-retention-period", cause, place=old["key"], key_id=old["key_id"])


def _has_retention_expired(
    old: PredecessorRow, row: InspectionRow, item: KeyItem, records: KeyRecords, criteria: Criteria
) -> bool:
    """Return whether a predecessor has been kept on the host for long enough."""
    return any(period.has_passed for period in _list_retention_periods(old, row, item, records, criteria))


def _list_retention_periods(
    old: PredecessorRow, row: InspectionRow, item: KeyItem, records: KeyRecords, criteria: Criteria
) -> list[_Period]:
    """Return the periods of which any one ends a predecessor's retention.

    The option ``keep`` counts from its replacement, and the policy's ``recipient_usage_period`` from its generation.
    """
    if not (old["replaced"] and old["replaced_on_controller"]):
        return []
    replaced = times.parse(old["replaced"])
    host_time = times.parse(row["now"])

    def measure(length: str, host_start: datetime.datetime, controller_start: datetime.datetime) -> _Period:
        return _Period(
            has_passed_on_host=periods.add_period(host_start, length) <= host_time,
            has_passed_on_controller=periods.add_period(controller_start, length) <= criteria.now,
        )

    retention = []
    if criteria.keep:
        retention.append(measure(criteria.keep, replaced, times.parse(old["replaced_on_controller"])))

    rule = criteria.policy.get_rules(row["usage"]).get("recipient_usage_period") if criteria.policy else None
    generated = records.generation_times.get(old["key_id"])
    if rule and generated:
        # A key existed when it was replaced, even if its file was written again since.
        host_start = min(_read_file_time(old, item) or generated, replaced)
        retention.append(measure(rule.value, host_start, generated))
    return retention


def _read_file_time(old: PredecessorRow, item: KeyItem) -> datetime.datetime | None:
    """Return when the host wrote a predecessor's file, or None if the key has no file of its own."""
    location = KeyLocation.of_item(item)
    if not location.file or location.capabilities.holds_key_history:
        return None
    return times.parse(old["modified"])
