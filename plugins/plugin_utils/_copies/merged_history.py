# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Holds, destruction marks and events that a copy has and the vault lacks.

The copy is not trusted. Anybody may place a hold, so all are taken. A release or a mark is taken with its decision, and
has an effect only where decisions.py counts a quorum for it. Nothing is destroyed here. Events are kept
unverified, beside the vault's own log.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from ansible_collections.keyops.lifecycle.plugins.module_utils._errors import FormatError, ObjectNotFound, RecoveryError
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats import canonical, paths
from ansible_collections.keyops.lifecycle.plugins.module_utils._formats.record import check_digest
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._approvals import decisions
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._archive import destroyed_archives
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._log import event_log
from ansible_collections.keyops.lifecycle.plugins.plugin_utils._vault.contract import Vault

_VERSION = "keyops-merged-log/1"
#: Bytes of the events in one object: in base64 it fits any vault.
_LARGEST = 450_000


@dataclass
class Retention:
    """What is to be merged.

    Attributes:
        objects: by path in the vault.
        held: keys that get a hold; marked: by key ID, the decision that destroyed it.
        rejected: paths in the copy of what is not valid.
    """

    objects: dict[str, bytes] = field(default_factory=dict)
    held: set[str] = field(default_factory=set)
    marked: dict[str, str] = field(default_factory=dict)
    rejected: list[str] = field(default_factory=list)


def read_missing(copy: Vault, vault: Vault) -> Retention:
    """Compare the two."""
    found = Retention()
    theirs = decisions.read_holds(copy, {path.split("/")[1] for path in copy.list("holds/")})
    ours = decisions.read_holds(vault, theirs)
    decision_ids = {name for key_id in theirs for name in _add_holds(found, key_id, theirs[key_id], ours[key_id])}
    key_ids = {path.split("/")[1] for path in copy.list("destroyed/")}
    key_ids -= destroyed_archives.find_marked(vault, key_ids)
    found.marked = decisions.find_condemned(copy, key_ids)
    found.objects.update(copy.read(map(paths.destroyed, found.marked)))
    # A mark beside a sealed key is that of a destruction that a hold has stopped.
    found.rejected += map(paths.destroyed, sorted(destroyed_archives.find(copy, key_ids) - found.marked.keys()))
    for decision_id in decision_ids | set(found.marked.values()):
        try:
            pages = decisions.read(copy, check_digest(decision_id)).pages
        except (FormatError, RecoveryError, ObjectNotFound):
            found.rejected.append(paths.decision(decision_id[:64]))
        else:
            found.objects.update(copy.read(map(paths.decision, (decision_id, *pages))))
    return found


def _add_holds(found: Retention, key_id: str, theirs: Sequence[bytes], ours: Sequence[bytes]) -> set[str]:
    """Append the holds that the vault lacks; returns the IDs of the decisions that release some."""
    known = Counter(_identify(decisions.parse_hold(content)) for content in ours)
    # A release covers all earlier holds, so it is taken only if the vault has none that the agents did not see.
    is_continued = list(ours) == list(theirs[: len(ours)])
    number = len(ours)
    decision_ids = set()
    for hold in map(decisions.parse_hold, theirs):
        if known[_identify(hold)] > 0:
            known[_identify(hold)] -= 1
        elif is_continued or not hold["decision_id"]:
            number += 1
            found.objects[paths.hold(key_id, number)] = canonical.dumps({**hold, "key_id": key_id, "number": number})
            found.held.add(key_id)
            decision_ids.add(hold["decision_id"])
    return decision_ids - {""}


def _identify(hold: decisions.Hold) -> tuple[str, str, str]:
    return hold["reason"], hold["decision_id"], hold["created"]


def read_own_events(copy: Vault, vault: Vault) -> dict[str, bytes]:
    """The objects to create for the events that only the copy has; none when the vault has them."""
    head = event_log.read_head(copy)

    def is_own(number: int) -> bool:
        path = paths.event(number)
        return copy.read([path]) != vault.read([path])

    numbers = range(1, head.number + 1)
    own = numbers[bisect_left(numbers, True, key=is_own) :]  # a chain: behind the first of its own, all are
    if not own or vault.exists([paths.merged_log(head.digest, 1)]):
        return {}
    events = [copy.read([path])[path] for path in map(paths.event, own)]
    return {
        paths.merged_log(head.digest, number): canonical.dumps(
            {"format": _VERSION, "events": [canonical.encode(event) for event in part]}
        )
        for number, part in enumerate(_split(events), start=1)
    }


def _split(events: Sequence[bytes]) -> Iterator[list[bytes]]:
    part: list[bytes] = []
    for event in events:
        if part and sum(map(len, part)) + len(event) > _LARGEST:
            yield part
            part = []
        part.append(event)
    yield part
