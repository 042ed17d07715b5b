# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The loop of applied_keys: make the next moves (table.py) until only the routine can go on.

A step gets moves of one rank, and yields an event for each. It never calls another step. ``_attempt`` alone handles
the errors that are no single key's.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from functools import partial

from ....module_utils._base.errors import KeyopsError, StateError
from ..._ansible.failures import Failure
from ..._ansible.outcomes import Outcome
from ..operations.batch_connection import Overtaken
from . import (
    archives,
    checks,
    comparison,
    facts,
    finding,
    host_steps,
    outages,
    predictions,
    removals,
    renewals,
    results,
    supplied_certificates,
    switches,
    table,
    upkeep,
    verdicts,
)
from .details import Details
from .history import HOST, WAITS, Event, Move, Place, Step
from .world import World

_Work = Callable[[], Iterable[Event]]
#: The steps that change a key's files, which are then observed again.
_CHANGING = (Step.DISCARD, Step.INSTALL, Step.PROVIDE, Step.AGREE, Step.SWITCH, Step.FINISH)
#: The steps that need no file which check mode has only predicted.
_UNPREDICTED = (Step.COMPARE, Step.EVALUATE, Step.RETIRE)


def _provide(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    return renewals.provide(world, moves) if moves[0].level else upkeep.provide(world, moves)


_STEPS: dict[Step, Callable[[World, Sequence[Move]], Iterable[Event]]] = {
    Step.DISCARD: removals.discard,
    Step.INSTALL: supplied_certificates.install,
    Step.PROVIDE: _provide,
    Step.ARCHIVE: archives.archive,
    Step.DESCRIBE: host_steps.describe,
    Step.COMPARE: comparison.compare,
    Step.AGREE: switches.agree,
    Step.EVALUATE: verdicts.evaluate,
    Step.ENROL: host_steps.enrol,
    Step.SWITCH: switches.switch,
    Step.FINISH: switches.finish,
    Step.RETIRE: removals.retire,
}


def advance(world: World) -> None:
    """Add to the history all that can be done within this task."""
    if not world.history.of(HOST, Step.FIND):  # before the host is contacted, since it may be down
        _attempt(world, partial(host_steps.renew_crls, world))
    _attempt(world, partial(finding.find, world))
    outages.remember(world, is_final=False)
    while take_step(world):
        pass
    _attempt(world, partial(host_steps.report, world))
    outages.remember(world, is_final=True)


def take_step(world: World) -> bool:
    """Make the next moves, and return whether there were any that need no wait."""
    history = world.history
    if history.is_stopped(HOST):
        return False
    found = facts.list_facts(world)
    routes = [(own, table.list_route(own, world.scope)) for own in found]
    moves = table.choose(history, routes, host_steps.list_route(world))
    if not moves or moves[0].step in WAITS:
        return False

    count = len(history.events)
    assumed = {own.key for own in found if own.is_assumed and moves[0].step not in _UNPREDICTED}
    _attempt(world, partial(_make, world, moves, assumed), moves)
    is_interrupted = any(event.stops_host or _is_overtaken(event) for event in history.events[count:])
    if not (is_interrupted or all(history.covers(move) or history.is_stopped(move.key) for move in moves)):
        raise StateError(f"the step {moves[0].step.name} has left out a key, and would be repeated; please report this")
    while world.outdated and not history.is_stopped(HOST):
        _attempt(world, world.refresh)
    return True


def _is_overtaken(event: Event) -> bool:
    return event.details.get("outcome") == "overtaken"


def _make(world: World, moves: Sequence[Move], assumed: set[str]) -> Iterator[Event]:
    """Run the checks of a step, and then the step for the moves that pass them. Assumed moves are only recorded."""
    yield from checks.check(world, moves)
    remaining = [move for move in moves if not (world.history.covers(move) or world.history.is_stopped(move.key))]
    yield from (_predict(world, move) for move in remaining if move.key in assumed)
    if remaining := [move for move in remaining if move.key not in assumed]:
        yield from _STEPS[moves[0].step](world, remaining)


def _attempt(world: World, work: _Work, moves: Sequence[Move] = ()) -> None:
    """Add the events of some work to the history, or those of its failure."""
    history = world.history
    if history.is_stopped(HOST):
        return
    try:
        for event in work():
            _accept(world, replace(event, is_predicted=world.host.check_mode and event.changed))
    except Overtaken as interruption:  # the other keys' moves are not covered, so they are chosen again
        history.add(verdicts.leave(key) for key in interruption.keys)
        world.outdated = set(world.list_open(world.planned))
    except KeyopsError as error:  # the host may have changed the keys before the vault has failed
        unfinished = [move for move in moves if move.level and not history.covers(move)]
        served = [move for move in unfinished if move.step in _CHANGING and move.key in world.items.served]
        history.add(Event(move, needs_serving=True) for move in served if not world.host.check_mode)
        details = Details(further_values=Outcome.of_error(error).further_values)
        history.add([replace(results.stop_host(Failure.of_error(error)), details=details)])


def _accept(world: World, event: Event) -> None:
    """Add an event to the history, and note if it outdates the observation of its key."""
    world.history.add([event])
    key = event.move.key
    if event.move.step not in _CHANGING or key not in world.items.rotated:
        return
    if world.host.check_mode:
        is_outdated = predictions.changes_description(event)
    else:
        row = world.inspections.rows.get(key)
        known_ids = (None, row["key_id"], row["next_key_id"]) if row else (None,)
        may_be_half_done = event.move.step is Step.SWITCH and bool(event.error) and not event.stops
        is_outdated = event.changed or event.key_id not in known_ids or may_be_half_done
    if is_outdated:
        world.outdated.add(key)


def _predict(world: World, move: Move) -> Event:
    """Return the event of a move whose files exist only in a prediction."""
    if move.level == 0 or move.step is Step.AGREE:
        return Event(move)
    if move.step is Step.SWITCH:
        return Event(
            move, changed=True, diff=switches.predict_diff(world, move.key), details=Details(outcome="rotated")
        )
    if move.place is Place.SUCCESSOR:
        return Event(move, changed=True, details=Details(is_complete=not world.items.needs_operator(move.key)))
    return Event(move, changed=True, details=Details(is_certified=True, outcome="renewed"))
