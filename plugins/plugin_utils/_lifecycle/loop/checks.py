# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The checks that precede a step, so that nothing is spent on a move that is known to fail. Check mode runs them too.

Each check gets the moves that have passed the earlier ones, and returns its errors by key.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterator, Sequence

from ....module_utils._base import messages
from ....module_utils._base.errors import KeyopsError, OptionError
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._protocol.common import ErrorRow
from ..._certificates import task_files
from ..._custody.owners import certified_names, declared_owners, former_owners
from ..declaration import required_archives
from ..declaration.module_items import ModuleLists
from ..operations import archiving
from ..operations.isolation import HOST_WIDE
from ..provisioning import first_certificates, item_mistakes
from ..rotation import recorded_names, reload_guard
from ..rotation.actions import NextStep
from . import comparison, facts, shared_keys, upkeep
from .details import Details
from .history import Depth, Event, Move, Place, Step
from .world import World

_Errors = dict[str, ErrorRow]
_Check = Callable[[World, Sequence[Move]], _Errors]
#: The steps with which the work on a due key can begin.
_RENEWING = (Step.DISCARD, Step.INSTALL, Step.PROVIDE, Step.SWITCH)


def check(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Yield an event that covers each refused move."""
    step = moves[0].step
    if moves[0].level == 0:
        yield from _check_archiving(world, moves)
        return
    if step in _RENEWING:
        _show_plans(world, moves)
    if step is Step.SWITCH:
        yield from shared_keys.postpone_switches(world, moves)
    if step not in (Step.DISCARD, Step.INSTALL, Step.PROVIDE):
        return

    yield from _fill_names(world, moves)
    moves = [move for move in moves if not world.history.is_stopped(move.key)]
    for find_errors in (*_OBJECTIONS, *(_OBSTACLES if step is Step.PROVIDE else ())):
        errors = find_errors(world, moves) if moves else {}
        for move in moves:
            if move.key in errors and _must_proceed(world, move, find_errors):
                details = Details(skips_archive=True) if find_errors is _find_unusable_archiving else Details()
                yield Event(Move(move.key, Step.FIND), error=errors.pop(move.key), details=details)
            elif move.key in errors:
                yield Event(move, error=errors[move.key])
        moves = [move for move in moves if move.key not in errors]


def _must_proceed(world: World, move: Move, failed_check: _Check) -> bool:
    """Return whether a move renews an overdue certificate despite a failed check, which then only fails the run."""
    planned = world.planned[move.key]
    is_possible = planned.has_record if failed_check is _find_unusable_archiving else failed_check in _OBJECTIONS
    return is_possible and move.depth is Depth.RENEWAL and facts.is_overdue(planned)


def _show_plans(world: World, moves: Sequence[Move]) -> None:
    """Report the messages of the keys' plans. Print what is to be done with each key and why, once in a run."""
    shown = {event.move.key for event in world.history.events if event.move.level and event.move.step in _RENEWING}
    for move in moves:
        planned = world.planned[move.key]
        plan = planned.plan
        messages.report(*planned.messages)
        if move.key not in shown:
            action = NextStep.CERTIFY if move.depth is Depth.RENEWAL else plan.step
            reasons = plan.describe_reasons() or "an earlier run has started that"
            world.host.show(escape_controls(f"{world.host.name}: {move.key} is to be {action.value}: {reasons}"))


def _fill_names(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Take the names that need facts from the recorded certificates, in a run that has gathered none."""
    for move in moves:
        if not world.items.has_unknown_names(move.key):
            continue
        row = world.planned[move.key].row
        try:
            names = recorded_names.read(world.host.vault, world.host.name, move.key, row["key_id"], row["leaf"])
        except OptionError as error:
            yield Event(move, error=error.build_row(), stops=True)
        else:
            world.items.fill_names(move.key, names)
            yield Event(Move(move.key, Step.FIND), details=Details(names={move.key: names}))


def find_required_archive(world: World, key: str, usage: str | None) -> ErrorRow | None:
    """Return the error of a key for which the policy requires an archive that it would not get."""
    item = world.items.get_declaration(key)
    policy = world.host.policy
    if policy is None or not required_archives.list_required([item], policy, world.params["recovery_groups"]):
        return None
    return required_archives.explain(key, usage or item.usage).build_row()


def _check_archiving(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Refuse the moves of level 0 that would archive a key, if the vault or the recovery groups are unusable."""
    if moves[0].step is Step.PROVIDE:
        items = upkeep.build_lists(world, moves)["key_archive"]
    else:
        items = world.items.upkeep_lists["key_archive"] if moves[0].step is Step.ARCHIVE else []
    keys = {item["key"] for item in items}
    archived = [move for move in moves if move.key in keys]
    errors = _require(archived, functools.partial(_require_archiving, world))
    for move in archived:
        if move.key in errors:
            yield Event(move, error=errors[move.key], stops=move.step is Step.PROVIDE)


def _require_archiving(world: World) -> None:
    archiving.require_usable(world.host, world.items.archive_settings)


def _require(moves: Sequence[Move], require: Callable[[], None]) -> _Errors:
    """Run a check that these moves depend on, if there are any."""
    if not moves:
        return {}
    try:
        require()
    except HOST_WIDE:
        raise
    except KeyopsError as error:
        return {move.key: error.build_row() for move in moves}
    return {}


def _find_plan_problems(world: World, moves: Sequence[Move]) -> _Errors:
    """A key with a problem has a move only if it is rescued."""
    problems = {move.key: world.planned[move.key].plan.problem for move in moves}
    return {key: problem.build_row() for key, problem in problems.items() if problem}


def _find_service_errors(world: World, moves: Sequence[Move]) -> _Errors:
    """The copies of a key's certificate could not be written, or its services not verified."""
    found = {move.key: world.history.read(move.key).get("services") for move in moves}
    return {key: services["error"] for key, services in found.items() if services and services["error"]}


def _find_unreloadable_units(world: World, moves: Sequence[Move]) -> _Errors:
    query = functools.cache(world.play.query_service)
    errors = {}
    for move in moves:
        item = world.items.served.get(move.key)
        if item is None or move.step is Step.DISCARD:
            continue
        if refusal := reload_guard.find_refusal(world.planned[move.key], item, query, world.criteria.now):
            errors[move.key] = refusal.build_row()
    return errors


def _find_missing_notify_tasks(world: World, moves: Sequence[Move]) -> _Errors:
    path = world.params["notify_tasks"]
    if not path:
        return {}
    return _require(moves, functools.partial(task_files.check_task_file, path, "keyops_rotation_notify"))


def _find_takeovers(world: World, moves: Sequence[Move]) -> _Errors:
    """The key or its successor would be certified for another person.

    A certificate that a service uses, or that keeps its addresses, is still renewed; the run then fails at its end.
    """
    places = {move.key: move.place for move in moves}
    generated = world.history.list_generated()
    key_ids = {}
    for key, place in places.items():
        row = world.planned[key].row
        key_id = row["next_key_id"] if place is Place.SUCCESSOR else row["key_id"]
        if key_id and key_id not in generated:
            key_ids[key] = key_id
    takeovers = former_owners.find_takeovers(world.host.vault, world.host.name, key_ids, world.items.owned)
    errors = {}
    for item in world.items.owned:
        takeover = takeovers.get(item.location)
        if takeover is None:
            continue
        if item.is_server or item.has_services or _keeps_addresses(world, item.location):
            messages.report(takeover.describe())
        else:
            is_successor = places[item.location] is Place.SUCCESSOR
            errors[item.location] = (takeover.explain_successor() if is_successor else takeover.explain()).build_row()
    return errors


def _keeps_addresses(world: World, key: str) -> bool:
    requested = declared_owners.read_requested_names(world.items.get_declaration(key), has_owner=True).addresses
    leaf = world.planned[key].row["leaf"]
    return bool(requested and leaf and requested == certified_names.read_certificate(bytes.fromhex(leaf)).addresses)


def _find_invalid_items(world: World, moves: Sequence[Move]) -> _Errors:
    errors = {}
    for move in moves:
        errors.update(_require([move], functools.partial(_build_lists, world, move)))
    return errors


def _build_lists(world: World, move: Move) -> None:
    world.build_lists(move.key, move.place)


def _needs_order(world: World, move: Move) -> bool:
    """A successor that is ready needs no issuer; key_certificate checks that if its CSR has changed."""
    return move.place is Place.IN_USE or world.planned[move.key].plan.step is not NextStep.SWITCH


def _find_issuer_errors(world: World, moves: Sequence[Move]) -> _Errors:
    """The issuer is unusable, cannot certify such a key, or the policy refuses its key for a first certificate."""
    host = world.host
    lists: ModuleLists = {"private_key": [], "csr": []}
    orders = []
    first_orders = []
    owners = {}
    for move in moves:
        if not _needs_order(world, move) or world.awaits_ca(move.key):
            continue
        own = world.build_lists(move.key, move.place)
        for module, items in lists.items():
            items += own[module]
        for item in own["key_certificate"]:
            orders.append(item)
            owners[item["key"]] = move.key
            if _is_first_certificate(world, move):
                first_orders.append(item)
    errors = first_certificates.find_policy_refusals(first_orders, host.policy, host.playbook_dir)
    errors.update(first_certificates.find_issuer_errors(orders, host.policy, host.playbook_dir, decrypt=True))
    errors.update(first_certificates.find_unsupported_keys(orders, lists))
    return {owners[location]: error for location, error in errors.items()}


def _is_first_certificate(world: World, move: Move) -> bool:
    """Return whether a successor gets its item's first certificate, outside the response to a compromise.

    key_certificate takes every successor's certificate for a renewal. It decides itself for a key that stays.
    """
    row = world.planned[move.key].row
    is_uncertified = row["not_after"] is None and row["other_key_id"] is None
    return move.place is Place.SUCCESSOR and is_uncertified and not world.is_incident


def _find_item_mistakes(world: World, moves: Sequence[Move]) -> _Errors:
    errors: _Errors = {}
    for move in moves:
        if _needs_order(world, move):
            for error in item_mistakes.find(world.build_lists(move.key, move.place), world.host.policy).values():
                errors.setdefault(move.key, error)
    return errors


def _find_unusable_archiving(world: World, moves: Sequence[Move]) -> _Errors:
    """The vault or the recovery groups are unusable, or the policy forbids the groups for a key that stays."""
    archived = [move for move in moves if world.build_lists(move.key, move.place)["key_archive"]]
    errors = _require(archived, functools.partial(_require_archiving, world))
    for move in archived:
        if world.host.policy is not None and move.depth is Depth.RENEWAL and move.key not in errors:
            settings = world.items.archive_settings
            usage = str(world.planned[move.key].row["usage"])
            require = functools.partial(archiving.require_allowed_groups, world.host, settings, usage)
            errors.update(_require([move], require))
    return errors


def _find_unarchivable_successors(world: World, moves: Sequence[Move]) -> _Errors:
    errors = {}
    for move in moves:
        lists = world.build_lists(move.key, move.place)
        if lists["private_key"] and lists["key_archive"] and world.planned[move.key].row["next_key_id"] is None:
            settings = world.items.archive_settings
            refusals = archiving.find_unarchivable(world.host, settings, lists["private_key"], lists["key_archive"])
            for refusal in refusals.values():
                errors[move.key] = refusal.build_row()
    return errors


#: What speaks against a change, although a new certificate could be installed.
_OBJECTIONS: tuple[_Check, ...] = (
    _find_plan_problems,
    _find_service_errors,
    shared_keys.find_strategy_refusals,
    comparison.find_uncompared,
    _find_unreloadable_units,
    _find_missing_notify_tasks,
)
#: What makes it impossible or forbidden.
_OBSTACLES: tuple[_Check, ...] = (
    _find_takeovers,
    _find_invalid_items,
    _find_issuer_errors,
    _find_item_mistakes,
    _find_unusable_archiving,
    _find_unarchivable_successors,
)
