# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys are due for rotation, and which predecessors are due for removal: the rules of key_rotation_info.

Nothing in this file calls a vault or a host. Facts alone determine what is due, so that a killed run or a repeated
command rotates no key twice: a command names the ID of the key to replace, or a time before which keys were generated.
A rotation that has started is always finished, even if its reason no longer applies.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import SIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import escape_controls
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    InspectionRow,
    KeyItem,
    PredecessorRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation_info import OldKeyRow, Row

if TYPE_CHECKING:
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._certificates.acme.renewal_information import (
        AdvisedRow,
    )
    from ansible_collections.keyops.lifecycle.plugins.plugin_utils._policy.policy_rules import Policy


@dataclass(frozen=True)
class KeyHistory:
    """The vault's facts about a host's keys; empty without a vault.

    Attributes:
        generation_times: By key ID, the time since which the key has existed.
        archived: The IDs of the keys with any archive record, valid or not. None of them is destroyed as a signing key.
        banned: The IDs of the keys that are banned as compromised.
    """

    generation_times: Mapping[str, datetime.datetime] = field(default_factory=dict)
    archived: frozenset[str] = frozenset()
    banned: frozenset[str] = frozenset()


@dataclass(frozen=True)
class RotationCriteria:
    """The validated options that determine when keys are rotated and removed.

    Attributes:
        key_ids: The keys to rotate.
        before: Keys that were generated before this time are rotated.
        ahead: How long before its certificate or usage period expires a key is due. At most the last third of either
            counts; otherwise certificates with a shorter lifetime would be replaced on every run.
        keep: How long a predecessor is kept after its replacement. If empty, only the policy decides.
    """

    key_ids: frozenset[str]
    before: datetime.datetime | None
    ahead: datetime.timedelta
    now: datetime.datetime
    keep: str
    policy: Policy | None = field(default=None, repr=False)

    def is_near_end(self, start: datetime.datetime, end: datetime.datetime) -> bool:
        """Return whether a certificate's validity or a key's usage period ends soon enough to require a replacement.

        Soon means within the configured lead time (``ahead``), but at most within the last third of the period.
        """
        lead_time = min(self.ahead, (end - start) / 3)
        return end - lead_time <= self.now


def plan(
    row: AdvisedRow, item: KeyItem, criteria: RotationCriteria, history: KeyHistory, needs_revocation: bool = False
) -> Row:
    """Decide whether a key is due for rotation, and which of the old keys that it replaced may be removed.

    Args:
        row: The host's validated description of the key, with any ACME renewal information.
        item: The key's options.
        history: The archive's data on the host's keys: their generation times, and which are archived, or banned as
            compromised.
        needs_revocation: Whether the replacement key's certificate, if any, must be revoked; copied to the result.

    Returns:
        The key's entry in the results of the module key_rotation_info.
    """
    generation_time = _find_generation_time(row, history)
    key_reasons: list[str] = []
    if generation_time:
        key_reasons.extend(_find_key_reasons(row, item, criteria, generation_time))
    if row["key_id"] in history.banned:
        key_reasons.append("it is banned as compromised")
    reasons = [*key_reasons, *_find_certificate_reasons(row, item, criteria)]

    state = row["state"]
    if reasons and state == "current":
        can_reuse_key = item["reuse_key"] and not key_reasons
        state = "renew" if can_reuse_key else "due"

    return {
        "key": row["key"],
        "key_id": row["key_id"],
        "next": row["next"],
        "next_key_id": row["next_key_id"],
        "algorithm": row["algorithm"],
        "usage": row["usage"],
        "not_after": row["not_after"],
        "problem": row["problem"],
        "needs_revocation": needs_revocation,
        "state": state,
        "reasons": reasons,
        "made": times.format_time(generation_time) if generation_time else None,
        "renewal_id": row.get("renewal_id"),
        "old": [_plan_predecessor(old, row, criteria, history) for old in row["old"]],
    }


def _find_generation_time(row: InspectionRow, history: KeyHistory) -> datetime.datetime | None:
    """Return when a key was generated according to the archive, or else its modification time on the host."""
    if row["key_id"] and row["key_id"] in history.generation_times:
        return history.generation_times[row["key_id"]]
    if row["modified"]:
        return times.parse(row["modified"])
    return None


def _plan_predecessor(
    old: PredecessorRow, row: InspectionRow, criteria: RotationCriteria, history: KeyHistory
) -> OldKeyRow:
    """Return the module's result for an old key that rotation has replaced.

    It states when the key was replaced, whether it is only a signing key, and whether it is due for removal from the
    host. ``row`` is the host's description of the current key.
    """
    return {
        "key": old["key"],
        "key_id": old["key_id"],
        "replaced": old["replaced"],
        "signs": only_signs(old, history.archived),
        "retire": _is_due_for_removal(old, row, criteria, history),
    }


def only_signs(old: PredecessorRow, archived: frozenset[str]) -> bool:
    """Return whether an old key that rotation has replaced is only a signing key, and so is not needed to decrypt.

    The host must have found no sign of its use for encryption, and its ID must not be among the ``archived`` key IDs.
    """
    return old["signs"] and old["key_id"] not in archived


def list_warnings(row: InspectionRow, history: KeyHistory) -> Iterator[str]:
    """Yield a warning for each old key that rotation has replaced, but will never remove from the host.

    These are old signing keys, and old keys whose replacement is missing. ``row`` is the host's description of the
    current key and its old keys.
    """
    for old in row["old"]:
        if row["key_id"] is None:
            yield f"{row['key']}: there is no key; its predecessor {old['key']} is kept"
        elif only_signs(old, history.archived) and _is_fully_replaced(old, row):
            yield f"{old['key']}: an old signing key, and its only copy; remove it with private_key if it is not needed"


def _find_key_reasons(
    row: InspectionRow, item: KeyItem, criteria: RotationCriteria, generation_time: datetime.datetime
) -> Iterator[str]:
    """Yield the reasons why a key must be replaced, and not only its certificate: by request, age or algorithm."""
    if row["key_id"] in criteria.key_ids:
        yield "its key ID was named"
    if criteria.before and generation_time < criteria.before:
        yield f"it was generated before {times.format_time(criteria.before)}"
    if item["algorithm"] and item["algorithm"] != row["algorithm"]:
        yield f"its algorithm is {row['algorithm']}, and {item['algorithm']} is wanted"

    if not criteria.policy:
        return
    rule = criteria.policy.get_rules(row["usage"]).get("originator_usage_period")
    if not rule:
        return
    period_end = times.add_period(generation_time, rule.value)
    if criteria.is_near_end(generation_time, period_end):
        yield f"its usage period ({rule.value}, {rule.source}) ends at {times.format_time(period_end)}"


def _find_certificate_reasons(row: AdvisedRow, item: KeyItem, criteria: RotationCriteria) -> Iterator[str]:
    """Yield the reasons why the key's certificate must be renewed."""
    not_before = cast(str, row["not_before"])  # the host reports it together with not_after
    if row["not_after"] and criteria.is_near_end(times.parse(not_before), times.parse(row["not_after"])):
        yield f"its certificate expires at {row['not_after']}"
    renew_after = row.get("renew_after")
    if renew_after and renew_after <= criteria.now:
        yield f"its CA asks for renewal from {times.format_time(renew_after)}"
    if row["issuer_id"] and item["issuer_id"] and row["issuer_id"] != item["issuer_id"]:
        yield (
            f"its certificate is from the issuer {escape_controls(row['issuer_id'])}, and {item['issuer_id']} is wanted"
        )


def may_split_shared_key(planned: Row, item: KeyItem) -> bool:
    """Return whether an encryption key is due for rotation, and must first be checked for use on other hosts.

    After the rotation, those hosts could not decrypt the data that is encrypted to this host's new key. The operator
    can consent to that with the option ``split_shared``; the result is then False.
    """
    return planned["state"] == "due" and planned["usage"] not in SIGNING and not item["split_shared"]


def block_if_shared(planned: Row, keys_by_host: Mapping[str, Mapping[str, str]]) -> Row:
    """Return a key's rotation plan, with the state ``shared`` instead of ``due`` if another host uses the same key.

    Args:
        keys_by_host: For each other host, the IDs of the archived keys that are expected there, by path.
    """
    key_id = cast(str, planned["key_id"])  # only an existing key is due
    hosts = sorted(host for host, keys in keys_by_host.items() if _is_in_use(key_id, keys))
    if not hosts:
        return planned
    problem = (
        f"{planned['key']} is also in use on {', '.join(hosts)}, and rotating it would give each host its own key. To "
        "allow that, set split_shared: true; otherwise see docs/reference/rotation.md, Keys that hosts share"
    )
    return {**planned, "state": "shared", "problem": problem}


def _is_in_use(key_id: str, key_ids_by_path: Mapping[str, str]) -> bool:
    """Return whether a host has this key as a current key, and not only as an old key that rotation has replaced.

    An old key is recognised by its path, which includes the start of its key ID.
    """
    predecessor_suffix = f".{key_id[:16]}"
    for path, expected_id in key_ids_by_path.items():
        if expected_id == key_id and predecessor_suffix not in path:
            return True
    return False


def _is_due_for_removal(
    old: PredecessorRow, row: InspectionRow, criteria: RotationCriteria, history: KeyHistory
) -> bool:
    """Return whether a decryption key that rotation has replaced is due for removal from the host.

    Its retention period must have expired, another key must be in use, and no rotation may be in progress. Further
    safety checks (removal_check.py) precede the removal. An old signing key is never due: either it is destroyed once
    the services have loaded the new key, or the operator needs it for a rollback.
    """
    if only_signs(old, history.archived) or not _is_fully_replaced(old, row):
        return False
    return _has_retention_expired(old, row, criteria, history)


def _is_fully_replaced(old: PredecessorRow, row: InspectionRow) -> bool:
    """Return whether the rotation that replaced the key ``old`` is finished, and no other rotation is in progress.

    ``row`` is the host's description of the current key, which must exist and differ from the old one.
    """
    is_idle = row["state"] == "current" and not row["begun"]
    has_other_key = row["key_id"] not in (None, old["key_id"])
    return is_idle and has_other_key and old["replaced"] is not None


def _has_retention_expired(
    old: PredecessorRow, row: InspectionRow, criteria: RotationCriteria, history: KeyHistory
) -> bool:
    """Return whether an old key that rotation has replaced has been kept on the host for long enough.

    That is so once the option ``keep`` has elapsed since its replacement, or the policy's maximum period of use for
    decryption (``recipient_usage_period``) has elapsed since its generation.
    """
    if criteria.keep and old["replaced"]:
        keep_until = times.add_period(times.parse(old["replaced"]), criteria.keep)
        if keep_until <= criteria.now:
            return True

    if not criteria.policy:
        return False
    rule = criteria.policy.get_rules(row["usage"]).get("recipient_usage_period")
    generation_time = history.generation_times.get(old["key_id"])
    if not rule or not generation_time:
        return False
    return times.add_period(generation_time, rule.value) <= criteria.now
