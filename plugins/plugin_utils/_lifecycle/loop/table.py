# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Choose the next moves from the keys' facts and the run's history. Everything here is pure.

A key's state selects its *route*. Its next move is the first in that route which the history does not cover. The table
never decides that a key matches its item: only the operations compare that, so every key that stays is provided.

The *waits* are owed according to the history alone, so the routine can choose them without observing the host.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace

from ..rotation.actions import Scope
from .history import HOST, LEAF, SHARED, Depth, Event, History, Move, Place, Step

#: The most groups of rejected keys that one run tries again. Each attempt may interrupt their service.
_MAX_RETRIES = 8
#: The subjects of the meetings for a key on a shared HSM (shared_keys.py).
FIRST_MEETING = "first"
SECOND_MEETING = "second"


class State(enum.Enum):
    """What an item needs. The values complete "The key ..."."""

    ABSENT = "has state: absent"
    PATTERN = "has match"
    UNREADABLE = "cannot be inspected, but the operations may replace it or name the cause"
    DELIVERED = "is only with its owner"
    MISSING = "is new, lost or staged"
    SWITCHED = "has an unfinished switch"
    SUPPLIED = "has the operator's next certificate"
    RENEW = "stays, and the run can renew its due certificate"
    RESCUE = "cannot be replaced now, and its certificate cannot wait"
    SPOILT = "has a successor that must not be used"
    DUE = "needs a successor, or a certificate for one"
    READY = "has a complete successor"
    BLOCKED = "should be replaced or renewed, and cannot be"
    CURRENT = "needs no renewal, or one that only the operator can arrange"


@dataclass(frozen=True, kw_only=True)
class Facts:
    """What the table knows of one item.

    Attributes:
        in_use, successor: The subjects of the moves for these two places.
        is_due: Whether the item may describe another key than the one in use.
        is_unarchived: Whether the key needs an archive, and the vault has none.
        can_finish: Whether its services are known to have the key in use, or it has none.
        has_leftovers: Whether an old key or a supplied file is due for removal.
        is_assumed: Whether these facts follow from a change that check mode has left out.
    """

    key: str
    state: State
    in_use: str = ""
    successor: str = ""
    level: int = 0
    has_successor: bool = False
    is_due: bool = False
    is_unarchived: bool = False
    is_offline: bool = False
    is_shared: bool = False
    can_finish: bool = False
    has_leftovers: bool = False
    is_assumed: bool = False


def list_route(facts: Facts, scope: Scope) -> list[Move]:
    """Return all moves for a key's state that the run allows."""

    def move(step: Step, place: Place = Place.IN_USE, depth: Depth = Depth.KEY) -> Move:
        subject = facts.successor if place is Place.SUCCESSOR else facts.in_use
        return Move(facts.key, step, subject=subject, level=facts.level, place=place, depth=depth)

    protect = replace(move(Step.PROVIDE), level=0)
    provide = replace(protect, depth=Depth.CERTIFICATE)
    archive = replace(protect, step=Step.ARCHIVE)
    renew = move(Step.PROVIDE, depth=Depth.RENEWAL)
    prepare = move(Step.PROVIDE, Place.SUCCESSOR, Depth.CERTIFICATE)
    # Renewing and preparing update the archive of the key in use, in calls that they make anyway.
    secure = [protect, archive] if facts.is_unarchived else [protect]
    agree = [move(Step.AGREE, Place.SUCCESSOR)] if facts.is_shared else []
    finish = [move(Step.FINISH)] if facts.can_finish else []

    if scope.only_rescues:
        return [renew, move(Step.EVALUATE)]

    routes: dict[State, tuple[list[Move], list[Move]]] = {
        State.ABSENT: ([protect], []),
        State.PATTERN: ([archive], []),
        State.UNREADABLE: ([provide], []),
        State.DELIVERED: ([], []),
        State.MISSING: ([protect if facts.has_successor else provide], []),
        State.SWITCHED: ([protect, archive] if facts.is_due else [provide], [move(Step.SWITCH), *finish]),
        State.SUPPLIED: ([protect, archive], [move(Step.INSTALL)]),
        State.RENEW: (secure, [renew]),
        State.RESCUE: (secure, [renew]),
        State.SPOILT: (secure, [move(Step.DISCARD, Place.SUCCESSOR)]),
        State.DUE: (secure, [prepare]),
        State.READY: (secure, [prepare, *agree, move(Step.SWITCH, Place.SUCCESSOR)]),
        State.BLOCKED: ([protect, archive], []),
        State.CURRENT: ([provide], []),
    }
    upkeep, renewal = routes[facts.state]
    route = upkeep if scope.provides and not facts.is_offline else []
    if scope.renews and facts.level:
        route += [Move(facts.key, Step.COMPARE), *renewal, *([move(Step.RETIRE)] if facts.has_leftovers else [])]
    return [*route, move(Step.EVALUATE)]


def choose(history: History, routes: Iterable[tuple[Facts, list[Move]]] = (), owed: Iterable[Move] = ()) -> list[Move]:
    """Return the moves to make next, which are all those with the lowest rank.

    Args:
        routes: Those of the open keys.
        owed: Further moves that are made unless the history covers them.
    """
    moves = [move for move in owed if not history.covers(move)]
    moves += _list_owed_by_host(history)
    for key in history.list_keys():
        moves += list_owed(history, key)
    for facts, route in routes:
        following = next((move for move in route if not history.covers(move)), None)
        if following and not _must_wait(history, facts, following):
            moves.append(following)
    lowest = min((move.rank for move in moves), default=None)
    return [move for move in moves if move.rank == lowest]


def _must_wait(history: History, facts: Facts, move: Move) -> bool:
    """Return whether a move depends on a wait that its key owes."""
    owed = {wait.step for wait in list_owed(history, facts.key)}
    if Step.ORDER in owed and history.of(facts.key, Step.PROVIDE)[-1].move.level:
        return move.step is not Step.PROVIDE  # a renewal takes the place of the order for a successor that is refused
    if Step.SERVE in owed and facts.state is State.SWITCHED and move.step in (Step.FINISH, Step.RETIRE, Step.EVALUATE):
        return True
    # Another host of a shared HSM may yet generate a successor for a key that is not due here.
    needs_others = (facts.state, move.step) in ((State.READY, Step.SWITCH), (State.CURRENT, Step.EVALUATE))
    return Step.MEET in owed and needs_others


def list_owed(history: History, key: str) -> Iterator[Move]:
    """Yield the waits that a key's own events call for."""
    details = history.read(key)
    if details.get("outcome") == "overtaken":  # an order would replace the other run's certificate
        return
    for latest in history.of(key, Step.PROVIDE, Step.ORDER)[-1:]:
        if latest.details.keys() & {"order", "unchecked_ca"} and not history.is_stopped(HOST):
            yield replace(latest.move, step=Step.ORDER, level=details.get("level", LEAF))
    for latest in list_unserved(history, key)[-1:]:
        yield Move(key, Step.SERVE, level=latest.move.level or LEAF)
    if details.get("meets") and history.is_open(key):
        meetings = [FIRST_MEETING, SECOND_MEETING] if history.of(key, Step.AGREE) else [FIRST_MEETING]
        for subject in meetings[len(history.of(key, Step.MEET)) :][:1]:
            yield Move(key, Step.MEET, subject=subject, level=SHARED)


def list_unserved(history: History, key: str) -> list[Event]:
    """Return the events since a key's last notification that its services need to learn of."""
    unserved: list[Event] = []
    for event in history.of(key):
        if event.move.step is Step.SERVE:
            unserved = []
        elif event.needs_serving:
            unserved.append(event)
    return unserved


def _list_owed_by_host(history: History) -> list[Move]:
    """Return the meetings that COMPARE has asked for, and the next attempt for rejected keys."""
    if history.is_stopped(HOST):
        return []
    levels = history.read(HOST).get("meetings", ())
    moves = [Move(HOST, Step.MEET, subject=str(level), level=level) for level in levels]
    moves += list(list_retries(history))
    return [move for move in moves if not history.covers(move)]


def list_retries(history: History) -> dict[Move, list[str]]:
    """Return the groups of rejected keys, each by the move that lets it start again."""
    groups = []
    for event in history.of(HOST, Step.SERVE):
        groups += [(event.move.level, keys) for keys in event.details.get("retries", ())]
    return {
        Move(HOST, Step.RETRY, subject=str(number), level=level): keys
        for number, (level, keys) in enumerate(groups[:_MAX_RETRIES])
    }
