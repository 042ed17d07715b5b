# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""What a run has done on one host: a list of events that only grows. Nothing else passes from one task to the next."""

from __future__ import annotations

import enum
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from typing import Any, cast

from ....module_utils._protocol.common import Diff, ErrorRow
from .details import Details

#: The key of the moves that concern the whole host.
HOST = ""
#: The level of a key that is no CA's. A root has 1, and each intermediate one more than its issuer.
LEAF = 1000
#: The level at which the hosts of a shared HSM meet.
SHARED = LEAF + 1


class Step(enum.IntEnum):
    """The steps, in their order within a level."""

    BEGIN = enum.auto()
    RENEW_CRLS = enum.auto()
    FIND = enum.auto()
    DISCARD = enum.auto()
    INSTALL = enum.auto()
    PROVIDE = enum.auto()
    ARCHIVE = enum.auto()
    DESCRIBE = enum.auto()
    COMPARE = enum.auto()
    AGREE = enum.auto()
    EVALUATE = enum.auto()
    ORDER = enum.auto()
    ASK = enum.auto()
    MEET = enum.auto()
    ENROL = enum.auto()
    SWITCH = enum.auto()
    TRUST = enum.auto()
    SERVE = enum.auto()
    FINISH = enum.auto()
    RETIRE = enum.auto()
    RETRY = enum.auto()
    REPORT = enum.auto()


#: The steps that need further tasks, so that only the routine can take them (_roles/routines/waits.py).
WAITS = frozenset([Step.ORDER, Step.ASK, Step.MEET, Step.TRUST, Step.SERVE, Step.RETRY])


class Place(enum.IntEnum):
    """Which of an item's keys a move concerns."""

    IN_USE = 0
    SUCCESSOR = 1


class Depth(enum.IntEnum):
    """How much PROVIDE does. Each depth includes those before it."""

    KEY = 0
    CERTIFICATE = 1
    RENEWAL = 2


@dataclass(frozen=True)
class Move:
    """One step for one item.

    Attributes:
        key: The option ``key`` of the item, or ``HOST``.
        subject: The ID of the key concerned, or its location while it has none.
        level: 0 for what makes a key match its item, which depends on no CA's renewal; otherwise the key's level.
    """

    key: str
    step: Step
    _: KW_ONLY
    subject: str = ""
    level: int = 0
    place: Place = Place.IN_USE
    depth: Depth = Depth.KEY

    @property
    def rank(self) -> tuple[int, Step]:
        """Lower ranks run first, and the moves of one rank together. ASK shares the round of ORDER."""
        return self.level, Step.ORDER if self.step is Step.ASK else self.step


@dataclass(frozen=True)
class Event:
    """A move that was attempted.

    Attributes:
        key_id: The key that the move has left at its place.
        error: It fails the run. Unless the event also ``stops``, the key continues.
        diff: Only the task that has made the move needs it, so it is not dumped.
        stops: The table gives the key no further move.
        needs_serving: The key's services may lack its present files.
        reopens: The key's earlier events of these steps no longer count. Only a move of level 0 reopens that level.
        is_predicted: Check mode has left the change out.
    """

    move: Move
    _: KW_ONLY
    key_id: str | None = None
    changed: bool = False
    error: ErrorRow | None = None
    diff: Sequence[Diff] = ()
    stops: bool = False
    needs_serving: bool = False
    reopens: Sequence[Step] = ()
    is_predicted: bool = False
    details: Details = field(default_factory=Details)

    @property
    def stops_host(self) -> bool:
        """Whether the host, its options or the vault have failed."""
        return self.stops and self.move.key == HOST

    def is_reopened_by(self, later: Event) -> bool:
        """Return whether a later event of the same key makes this one no longer count."""
        return self.move.step in later.reopens and (self.move.level > 0 or later.move.level == 0)


class History:
    """The events of one call of a role on one host.

    Attributes:
        events: All of them, including those that were reopened.
    """

    def __init__(self, events: Iterable[Event] = ()) -> None:
        """Start with these events."""
        self.events: list[Event] = []
        self._counting: dict[str, list[Event]] = {}
        self.add(events)

    def add(self, events: Iterable[Event]) -> None:
        """Append events. A step that yields them sees each in the history at once."""
        for event in events:
            self.events.append(event)
            own = self._counting.setdefault(event.move.key, [])
            if event.reopens:
                own[:] = [earlier for earlier in own if not earlier.is_reopened_by(event)]
            own.append(event)

    def list_keys(self) -> list[str]:
        """Return the keys that have any event."""
        return [key for key in self._counting if key != HOST]

    def of(self, key: str, *steps: Step) -> list[Event]:
        """Return the events of a key that count, by default those of all steps."""
        return [event for event in self._counting.get(key, ()) if not steps or event.move.step in steps]

    def read(self, key: str) -> Details:
        """Return the latest value of each detail in a key's events."""
        details = Details()
        for event in self._counting.get(key, ()):
            details.update(event.details)
        return details

    def covers(self, move: Move) -> bool:
        """Return whether a move was attempted. Its place does not count, so a successor is provided only once."""
        attempts = [event for event in self.of(move.key, move.step) if event.move.depth >= move.depth]
        return any(move.subject in (event.move.subject, event.key_id) for event in attempts)

    def is_stopped(self, key: str) -> bool:
        """Return whether an event has stopped a key, or with ``HOST`` all keys."""
        return any(event.stops for event in self._counting.get(key, ()))

    def is_open(self, key: str) -> bool:
        """Return whether a key was found, and can have further moves."""
        return bool(self.of(key, Step.FIND)) and not (self.is_stopped(key) or self.is_stopped(HOST))

    def find_error(self, key: str) -> ErrorRow | None:
        """Return a key's first error. That of a renewal does not count if EVALUATE has excused it."""
        is_excused = self.read(key).get("is_excused", False)
        errors = (event.error for event in self.of(key) if not (is_excused and event.move.level))
        return next(filter(None, errors), None)

    def find_failed_renewal(self, key: str) -> Event | None:
        """Return the first event in which a key's replacement or renewal has failed."""
        return next((event for event in self.of(key) if event.error and event.move.level), None)

    def list_generated(self) -> frozenset[str]:
        """Return the IDs of the keys that this run has generated."""
        return frozenset(event.key_id for event in self.events if event.key_id and event.details.get("is_generated"))


#: The members of an event that are dumped unless they are empty.
_DUMPED = ("key_id", "changed", "error", "stops", "needs_serving", "is_predicted", "details")


def dump(events: Iterable[Event]) -> list[dict[str, Any]]:
    """Return events as JSON values."""
    rows = []
    for event in events:
        move = event.move
        row = {name: value for name in _DUMPED if (value := getattr(event, name))}
        row["move"] = [move.key, move.step.name, move.subject, move.level, move.place.name, move.depth.name]
        if event.reopens:
            row["reopens"] = [step.name for step in event.reopens]
        rows.append(row)
    return rows


def load(rows: Iterable[Mapping[str, Any]]) -> list[Event]:
    """Return the events that ``dump`` has described."""
    events = []
    for row in rows:
        key, step, subject, level, place, depth = row["move"]
        move = Move(key, Step[step], subject=subject, level=level, place=Place[place], depth=Depth[depth])
        members = cast("dict[str, Any]", {name: row[name] for name in _DUMPED if name in row})
        events.append(Event(move, reopens=[Step[name] for name in row.get("reopens", ())], **members))
    return events
