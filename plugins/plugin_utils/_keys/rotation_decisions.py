# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Which keys are due, and which predecessors go. Every rule of key_rotation_info is here.

Nothing in this file asks a vault or a host. What is due follows from facts alone, so that a run that was killed, or an
order that comes twice, rotates nothing twice: an order names the key ID that is to go, or the moment before which a
key was made. A rotation that has begun is always finished, whether its reason still holds or not.
"""

from __future__ import annotations

import datetime
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from typing import Any, cast

from ansible_collections.keyops.lifecycle.plugins.module_utils._algorithms import SIGNING
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import times
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.names import show
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation import (
    KeyItem,
    LookRow,
    PredecessorRow,
)
from ansible_collections.keyops.lifecycle.plugins.module_utils._protocol.key_rotation_info import Row


@dataclass(frozen=True)
class KeyHistory:
    """What the vault knows of a host's keys; nothing without a vault.

    Attributes:
        made: by key ID, since when a key exists.
        archived: the keys of which there is any record, sound or not: none of them is destroyed as one that signs.
    """

    made: Mapping[str, datetime.datetime] = field(default_factory=dict)
    archived: frozenset[str] = frozenset()
    banned: frozenset[str] = frozenset()


@dataclass(frozen=True)
class Wish:
    """The options, read.

    Attributes:
        key_ids: keys that are to go.
        before: keys that were made before this moment are to go; None: none for that.
        ahead: how long before the end of its certificate or its period a key is due, but at most for the last third of
            either: certificates that are never valid for longer than this would be replaced on every run.
        keep: how long a predecessor stays after it was replaced; empty: the policy alone decides.
        policy: the loaded policy, or None.
    """

    key_ids: frozenset[str]
    before: datetime.datetime | None
    ahead: datetime.timedelta
    now: datetime.datetime
    keep: str
    policy: Any = field(default=None, repr=False)

    def is_near(self, begin: datetime.datetime, end: datetime.datetime) -> bool:
        """Whether what began and ends at these moments is to be replaced."""
        return end - min(self.ahead, (end - begin) / 3) <= self.now


class RenewalRow(LookRow, total=False):
    """A row of the step ``look``, with the renewal information of an ACME server if there is any."""

    renewal_id: str | None
    renew_after: datetime.datetime


def plan(row: RenewalRow, item: KeyItem, wish: Wish, history: KeyHistory, needs_revocation: bool = False) -> Row:
    """A row of the results.

    Args:
        row: what the host says of a key, as rotation_rows.py has checked it, and what renewal_information.py adds.
        item: the key's options.
        needs_revocation: From the verdict on the successor's certificate, if there is one.
    """
    made = history.made.get(row["key_id"]) if row["key_id"] else None
    since = made or (times.parse(row["modified"]) if row["modified"] else None)
    of_key = list(_find_reasons(row, item, wish, since)) if since else []
    of_key += ["it is banned as compromised"] if row["key_id"] in history.banned else []
    reasons = [*of_key, *_find_reasons_of_certificate(row, item, wish)]
    due = "renew" if item["reuse_key"] and not of_key else "due"
    state = due if reasons and row["state"] == "current" else row["state"]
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
        "made": times.write_time(since) if since else None,
        "renewal_id": row.get("renewal_id"),
        "old": [
            {
                "key": old["key"],
                "key_id": old["key_id"],
                "replaced": old["replaced"],
                "signs": only_signs(old, history.archived),
                "retire": _is_over(old, row, wish, history),
            }
            for old in row["old"]
        ],
    }


def only_signs(old: PredecessorRow, archived: frozenset[str]) -> bool:
    """Whether a predecessor is a key that signs and nothing else."""
    return old["signs"] and old["key_id"] not in archived


def list_remarks(row: LookRow, history: KeyHistory) -> Iterator[str]:
    """What somebody has to look at, because no rotation does it."""
    for old in row["old"]:
        if row["key_id"] is None:
            yield f"{row['key']}: there is no key; its predecessor {old['key']} is kept"
        elif only_signs(old, history.archived) and _is_settled(old, row):
            yield f"{old['key']}: an old signing key, and its only copy; remove it with private_key if it is not needed"


def _find_reasons(row: LookRow, item: KeyItem, wish: Wish, since: datetime.datetime) -> Iterator[str]:
    if row["key_id"] in wish.key_ids:
        yield "its key ID was named"
    if wish.before and since < wish.before:
        yield f"it was generated before {times.write_time(wish.before)}"
    if item["algorithm"] and item["algorithm"] != row["algorithm"]:
        yield f"its algorithm is {row['algorithm']}, and {item['algorithm']} is wanted"
    rule = wish.policy.rule_for(row["usage"]).get("originator_usage_period") if wish.policy else None
    if rule and wish.is_near(since, times.find_period_end(since, rule.value)):
        end = times.write_time(times.find_period_end(since, rule.value))
        yield f"its usage period ({rule.value}, {rule.source}) ends at {end}"


def _find_reasons_of_certificate(row: RenewalRow, item: KeyItem, wish: Wish) -> Iterator[str]:
    not_before = cast(str, row["not_before"])  # the host reports it together with not_after
    if row["not_after"] and wish.is_near(times.parse(not_before), times.parse(row["not_after"])):
        yield f"its certificate expires at {row['not_after']}"
    renew_after = row.get("renew_after")
    if renew_after and renew_after <= wish.now:
        yield f"its CA asks for renewal from {times.write_time(renew_after)}"
    if row["issuer_id"] and item["issuer_id"] and row["issuer_id"] != item["issuer_id"]:
        yield f"its certificate is from the issuer {show(row['issuer_id'])}, and {item['issuer_id']} is wanted"


def may_split(planned: Row, item: KeyItem) -> bool:
    """Whether a rotation could leave other hosts unable to decrypt what is encrypted to this one, unasked."""
    return planned["state"] == "due" and planned["usage"] not in SIGNING and not item["split_shared"]


def hold_shared(planned: Row, others: Mapping[str, Mapping[str, str]]) -> Row:
    """The row, with the state ``shared`` if another host uses its key.

    Args:
        others: by host, which archived key belongs at which path. A predecessor's path ends in its key ID.
    """
    key_id = cast(str, planned["key_id"])  # only an existing key is due
    hosts = sorted(
        host
        for host, keys in others.items()
        if any(each == key_id and f".{key_id[:16]}" not in path for path, each in keys.items())
    )
    if not hosts:
        return planned
    problem = (
        f"{planned['key']} is also in use on {', '.join(hosts)}, and rotating it would give each host its own key. To "
        "allow that, set split_shared: true; otherwise see docs/reference/rotation.md, Keys that hosts share"
    )
    return {**planned, "state": "shared", "problem": problem}


def _is_over(old: PredecessorRow, row: LookRow, wish: Wish, history: KeyHistory) -> bool:
    """Whether a predecessor goes: one that decrypts, and whose time is over. removal_check.py must also agree.

    It goes only beside another key in its place, with nothing begun. One that signs never goes here: the step
    ``announced`` destroys it, or somebody needs it for the way back.
    """
    if only_signs(old, history.archived) or not _is_settled(old, row):
        return False
    return _is_time_over(old, row, wish, history)


def _is_settled(old: PredecessorRow, row: LookRow) -> bool:
    """Whether a rotation on that host replaced it, and its path has the key that came after it, for good."""
    in_place = row["state"] == "current" and not row["begun"] and row["key_id"] not in (None, old["key_id"])
    return in_place and old["replaced"] is not None


def _is_time_over(old: PredecessorRow, row: LookRow, wish: Wish, history: KeyHistory) -> bool:
    if wish.keep and old["replaced"] and times.find_period_end(times.parse(old["replaced"]), wish.keep) <= wish.now:
        return True
    rule = wish.policy.rule_for(row["usage"]).get("recipient_usage_period") if wish.policy else None
    since = history.made.get(old["key_id"])
    return bool(rule and since and times.find_period_end(since, rule.value) <= wish.now)
