# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Decide which keys a task of key_archive covers, and what the decisions about them mean for the whole task.

Nothing in this file calls a vault or a host. The decision about each key is in archive_decisions.py.

- Only a refusal of a declared key can fail the task here. matched_keys.py reports the matches of patterns, and a
  refused predecessor causes a warning.
- A task that fails for a refusal archives nothing, unless all refused keys are in files with several keys.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._lifecycle.archiving import rotated_keys
from ....module_utils._protocol import key_archive as protocol
from . import matched_keys, new_archives
from .archive_decisions import ArchiveDecision, list_to_seal, predict_new_key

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
class TaskPlan:
    """What a task does, given the decision for each of its keys.

    Attributes:
        refused: The declared keys that are refused.
        must_fail: Whether the task fails because of them.
        stops: Whether it fails before it archives any key.
        to_seal: The keys that get an archive, or a new revision of their record.
        located: The keys that must from now on be reported as lost if they disappear.
    """

    decisions: list[ArchiveDecision]
    refused: list[ArchiveDecision]
    must_fail: bool
    stops: bool
    to_seal: list[ArchiveDecision]
    located: list[ArchiveDecision]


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


def plan_task(keys: ReportedKeys, decisions: list[ArchiveDecision], on_refusal: str) -> TaskPlan:
    """Return what the task does."""
    refused = list_refused(decisions[: keys.declared_count])
    must_fail = bool(refused) and on_refusal == "fail"
    # A refused key does not keep the other keys of its file out of the archive.
    locations = [KeyLocation.of_item(keys.items[decision.index]) for decision in refused]
    stops = must_fail and not all(location.capabilities.holds_key_history for location in locations)
    located = [decision for decision in decisions if decision.row["key_id"] and _is_expected_at_location(decision)]
    return TaskPlan(decisions, refused, must_fail, stops, list_to_seal(decisions), located)


def list_refused(decisions: Iterable[ArchiveDecision]) -> list[ArchiveDecision]:
    """Return those of the per-key decisions which say that the key must not be archived."""
    return [decision for decision in decisions if decision.state == "refused"]


def _is_expected_at_location(decision: ArchiveDecision) -> bool:
    """Return whether a key is archived, or about to be, and must be reported as lost if it disappears."""
    return decision.state in ("archived", "seal") and new_archives.can_be_lost(decision.row)
