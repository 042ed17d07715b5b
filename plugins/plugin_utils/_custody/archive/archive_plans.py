# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys a task of key_archive covers, and what the decisions about them mean for the whole task.

Nothing in this file calls a vault or a host. The decision about each key is in archive_decisions.py.

- Only a refusal of a declared key can fail the task here. matched_keys.py reports the matches of patterns, and a
  refused predecessor is only reported.
- A task that fails for a refusal archives nothing, unless all refused keys are in files with several keys.
- No key is sealed to groups that are not allowed, or in a vault that may be wrong. Nor is an agent then recorded as
  having left, because the groups may be a mistake.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace

from ....module_utils._base.errors import ArchiveRefusal, RecoveryGroupRefused
from ....module_utils._base.formats.record import Record
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.messages import Message
from ....module_utils._lifecycle.archiving import rotated_keys
from ....module_utils._protocol import key_archive as protocol
from . import matched_keys, new_archives
from .archive_decisions import (
    ArchiveDecision,
    ArchiveSpec,
    decide,
    list_invalid_records,
    list_to_register,
    list_to_seal,
    predict_new_key,
    withhold_sealing,
)
from .keys_in_vault import KeysInVault

_Key = tuple[protocol.KeyItem, protocol.FactsRow]


@dataclass(frozen=True)
class ReportedKeys:
    """The keys of a task: first the declared keys, then the matches of patterns, and then the predecessors.

    Attributes:
        rows: The host's facts about each of ``items``.
        declared_count: The number of declared keys, which include the further identities of an age identity file.
        listed_count: The number of declared keys and matches.
    """

    items: Sequence[protocol.KeyItem] = field(repr=False)
    rows: Sequence[protocol.FactsRow] = field(repr=False)
    declared_count: int
    listed_count: int


@dataclass(frozen=True)
class Facts:
    """What a task has read about its keys.

    Attributes:
        owners: For each key, the owner that its record must name, or None for the one in ``spec``.
        certificates: The DER certificates, by key ID.
    """

    keys: ReportedKeys
    owners: Sequence[str | None]
    certificates: Mapping[str, tuple[bytes, ...]] = field(repr=False)
    in_vault: KeysInVault
    spec: ArchiveSpec


@dataclass(frozen=True)
class Obstacles:
    """What stands against sealing the keys that are due.

    Attributes:
        being_destroyed: The IDs of the keys whose approved destruction has begun. They count as destroyed.
        doubt: Why the vault or the agents may be the wrong ones, which is reported even if no key is due.
        refusals: By a key's index, why it must not be sealed to the task's groups, or in its vault.
    """

    being_destroyed: frozenset[str] = frozenset()
    doubt: Message | None = None
    refusals: Mapping[int, Message] = field(default_factory=dict)


@dataclass(frozen=True)
class TaskPlan:
    """What a task does, given the decision for each of its keys.

    Attributes:
        refused: The declared keys that are refused.
        must_fail: Whether the task fails because of them.
        stops: Whether it fails before it archives any key.
        to_seal: The keys that get an archive, or a new revision of their record.
        located: The keys that must from now on be reported as lost if they disappear.
        refused_predecessors: The old keys that are refused.
        to_log: The keys whose refusal is logged.
        to_register: The refused keys that are added to the signing register.
        compared_revisions: The records whose agents have left if the task's groups lack them.
        problems: The messages about withheld sealing and invalid records.
    """

    decisions: list[ArchiveDecision]
    refused: list[ArchiveDecision]
    must_fail: bool
    stops: bool
    to_seal: list[ArchiveDecision]
    located: list[ArchiveDecision]
    refused_predecessors: list[ArchiveDecision]
    to_log: list[ArchiveDecision]
    to_register: list[ArchiveDecision]
    compared_revisions: list[Record] = field(repr=False)
    problems: list[Message]


def presume_new_keys(
    items: Sequence[protocol.KeyItem], rows: Sequence[protocol.FactsRow], new_keys: Collection[str]
) -> list[protocol.FactsRow]:
    """Return the host's rows, with a new key in place of each lost or existing one that a real run would replace."""
    presumed = list(rows)
    for index, item in enumerate(items):
        if item["key"] in new_keys:
            presumed[index] = predict_new_key(item["key"], item["usage"])
    return presumed


def list_keys(
    items: Sequence[protocol.KeyItem],
    patterns: Sequence[protocol.KeyItem],
    rows: Sequence[protocol.FactsRow],
    relay: protocol.FactsReply,
    absent: Collection[str],
) -> ReportedKeys:
    """Return the task's own keys, and the further keys that the host has reported.

    Args:
        rows: The host's facts about ``items``.
        absent: The locations of the identities and predecessors to leave out.
    """
    all_items = list(items)
    all_rows = list(rows)

    def add(keys: Iterable[_Key]) -> None:
        for item, row in keys:
            all_items.append(item)
            all_rows.append(row)

    add(_list_further_keys(all_items, relay.get("identities", ()), absent))
    declared_count = len(all_rows)
    add(matched_keys.list_keys(patterns, relay.get("patterns", [])))
    listed_count = len(all_rows)
    add(_list_further_keys(all_items, relay.get("predecessors", ()), absent))
    return ReportedKeys(all_items, all_rows, declared_count, listed_count)


def _list_further_keys(
    items: Sequence[protocol.KeyItem], further: Iterable[protocol.Predecessor], absent: Collection[str]
) -> list[_Key]:
    """Return an item and the host's facts for each predecessor or further age identity that is not ``absent``."""
    keys = []
    for entry in further:
        row = entry["row"]
        if row["key"] not in absent:
            item = rotated_keys.build_predecessor_item(items[entry["index"]], row["key"], entry["certificate"])
            keys.append((item, row))
    return keys


def draft_decisions(facts: Facts) -> list[ArchiveDecision]:
    """Return what happens to each key if there are no obstacles."""
    return decide(facts.keys.rows, facts.certificates, facts.in_vault, facts.spec, facts.owners)


def plan_task(facts: Facts, draft: list[ArchiveDecision], obstacles: Obstacles, on_refusal: str) -> TaskPlan:
    """Return what the task does, given the result of ``draft_decisions`` and the obstacles to it."""
    keys = facts.keys
    decisions = _apply_obstacles(facts, draft, obstacles)
    refused = _list_refused(decisions[: keys.declared_count])
    must_fail = bool(refused) and on_refusal == "fail"
    # A refused key does not keep the other keys of its file out of the archive.
    locations = [KeyLocation.of_item(keys.items[decision.index]) for decision in refused]
    stops = must_fail and not all(location.capabilities.holds_key_history for location in locations)

    refused_predecessors = _list_refused(decisions[keys.listed_count :])
    # An old key stays for years, and its refusal would fill the log.
    old_with_alarm = [decision for decision in refused_predecessors if decision.is_alarm]
    return TaskPlan(
        decisions=decisions,
        refused=refused,
        must_fail=must_fail,
        stops=stops,
        to_seal=list_to_seal(decisions),
        located=[decision for decision in decisions if decision.row["key_id"] and _is_expected_at_location(decision)],
        refused_predecessors=refused_predecessors,
        to_log=_list_refused(decisions[: keys.listed_count]) + old_with_alarm,
        to_register=list_to_register(decisions, facts.in_vault),
        compared_revisions=[] if obstacles.refusals else facts.in_vault.list_latest(),
        problems=_list_problems(decisions, facts.in_vault, obstacles, on_refusal),
    )


def omit_locations(plan: TaskPlan, locations: Collection[str]) -> TaskPlan:
    """Return a plan that does not change which keys the vault expects at these locations."""
    return replace(plan, located=[decision for decision in plan.located if decision.row["key"] not in locations])


def build_sealing_error(refusal: Message) -> ArchiveRefusal:
    """Return the error for a key that is not sealed. Only a doubt about the vault can be accepted."""
    if refusal.id == "host-has-another-vault":
        return refusal.build_acceptable_error(ArchiveRefusal)
    return refusal.build_error(RecoveryGroupRefused)


def _apply_obstacles(facts: Facts, draft: list[ArchiveDecision], obstacles: Obstacles) -> list[ArchiveDecision]:
    """Return the final decision for each key."""
    decisions = list(draft)
    in_vault = facts.in_vault
    if obstacles.being_destroyed:
        in_vault = replace(in_vault, destroyed=in_vault.destroyed | obstacles.being_destroyed)
        decisions = draft_decisions(replace(facts, in_vault=in_vault))
    for index, refusal in obstacles.refusals.items():
        decisions[index] = withhold_sealing(decisions[index], in_vault, facts.spec.host, build_sealing_error(refusal))
    return decisions


def _list_problems(
    decisions: Sequence[ArchiveDecision], in_vault: KeysInVault, obstacles: Obstacles, on_refusal: str
) -> list[Message]:
    """Return each obstacle once, unless a key's failure already names it, and then the invalid records."""
    problems = [obstacles.doubt] if obstacles.doubt else []
    for index, refusal in obstacles.refusals.items():
        if decisions[index].state != "refused" or on_refusal != "fail":
            problems.append(refusal)
    return [*dict.fromkeys(problems), *(problem.describe() for problem in list_invalid_records(decisions, in_vault))]


def _list_refused(decisions: Iterable[ArchiveDecision]) -> list[ArchiveDecision]:
    """Return those of the per-key decisions which say that the key must not be archived."""
    return [decision for decision in decisions if decision.state == "refused"]


def _is_expected_at_location(decision: ArchiveDecision) -> bool:
    """Return whether a key is archived, or about to be, and must be reported as lost if it disappears."""
    return decision.state in ("archived", "seal") and new_archives.can_be_lost(decision.row)
