# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps AGREE, SWITCH and FINISH, which run the operations of key_rotation (rotation/switching.py)."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._protocol import key_rotation
from ....module_utils._protocol.common import Diff, ErrorRow
from ..._items import typed_values
from ..rotation import rotation_diffs, switching
from ..rotation.planned_keys import PlannedKey
from ..rotation.rotation_inspections import InspectionReport
from . import archives, facts, passes, shared_keys, verdicts
from .details import Details
from .history import Event, Move, Place, Step
from .world import World

_Operation = Callable[[switching.Switching, InspectionReport | None], switching.Switched]


def agree(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Have the host record that it is ready for the successors of its shared keys."""
    outcome, errors = _run(world, [move.key for move in moves], switching.agree)
    yield passes.note_changes(Step.AGREE, [outcome])
    changed = {row["key"] for row in outcome.rows if row["changed"]}
    for move in moves:
        yield Event(move, changed=move.key in changed and not world.host.check_mode, error=errors.get(move.key))


def switch(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Activate the successors that are ready, and complete the switches that an earlier run has begun."""
    announced = [move for move in moves if _was_announced(world, move)]
    yield from (Event(move, needs_serving=True, details=Details(is_announced=True)) for move in announced)
    moves = [move for move in moves if move not in announced]
    if not moves:
        return

    partners = shared_keys.release(world, [move.key for move in moves if move.place is Place.SUCCESSOR])
    items = _list_unrecorded(world, moves)
    inspection = archives.attach_facts(world, items, is_stable=False)
    outcome, errors = _run(world, [move.key for move in moves], switching.switch, partners)
    yield passes.note_changes(Step.SWITCH, [outcome])
    rows = {row["key"]: row for row in outcome.rows if row["changed"]}
    for move in moves:
        yield _build_switch_event(world, move, rows.get(move.key), errors.get(move.key))
    yield from record_certificates(world, [item for item in items if item["key"] not in errors], inspection)


def _was_announced(world: World, move: Move) -> bool:
    """Return whether a key's switch is complete and recorded, which precedes its announcement in any run.

    Repeating it would report a change in every run while the key's services are stopped.
    """
    services = world.history.read(move.key).get("services")
    is_announced = move.place is Place.IN_USE and services is not None and services["announced_id"] == move.subject
    return is_announced and not world.items.is_archived(move.key)


def _build_switch_event(world: World, move: Move, row: key_rotation.Row | None, error: ErrorRow | None) -> Event:
    planned = world.planned[move.key]
    is_activation = move.place is Place.SUCCESSOR
    can_rescue = is_activation and facts.can_rescue(world, planned)
    if error or row is None:
        return Event(move, error=error, stops=bool(error) and not can_rescue)
    if row["state"] == "current":  # the host has lost the new key's certificate, so there is nothing to finish
        return Event(move, changed=True)
    if is_activation and world.host.check_mode:
        return Event(move, key_id=row["key_id"], changed=True, details=Details(outcome="rotated"))

    is_served = move.key in world.items.served
    details = Details(is_announced=True, is_overdue=can_rescue, is_certified=False, outcome="")
    if is_served and is_activation:
        details["cleared"] = list_cleared(world, planned)
    return Event(move, key_id=row["key_id"], changed=True, needs_serving=is_served, details=details)


def list_cleared(world: World, planned: PlannedKey) -> dict[str, list[str]]:
    """Return what the vault says about the pair in use, for a restore during which it fails."""
    key_id = planned.row["key_id"]
    leaf = planned.row["leaf"]
    if world.host.vault is None or not key_id or planned.plan.is_banned:
        return {}
    return {key_id: [leaf] if leaf and not planned.inspected.revocation else []}


def predict_diff(world: World, key: str) -> list[Diff]:
    """Return the change of a key's certificate, for a successor that check mode has only predicted."""
    written = world.items.get_declaration(key).request.get("subject_alt_name") or []
    names = typed_values.read_list({}, written, "subject_alt_name")
    return rotation_diffs.build(world.items.rotated[key], world.planned[key].row, names)


def _list_unrecorded(world: World, moves: Sequence[Move]) -> list[Any]:
    """Return the items of key_archive for the keys whose new certificate this run has not itself recorded.

    An age identity file is among them, because only its archiving returns its new recipients.
    The declared algorithm and usage may have changed since an earlier run activated a key.
    """
    if world.host.check_mode:
        return []
    algorithms = {}
    for move in moves:
        row = world.planned[move.key].row
        item = world.items.rotated[move.key]
        is_activation = move.place is Place.SUCCESSOR
        was_installed = is_activation and world.items.get_issuer(move.key) is not None
        if (item["certificate"] and not was_installed) or KeyLocation.of_item(item).capabilities.holds_key_history:
            algorithms[move.key] = row["next_algorithm"] if is_activation else row["algorithm"]
    return world.items.list_archive_items(algorithms)


def record_certificates(
    world: World, items: Sequence[Any], inspection: archives.FactsInspection | None = None
) -> Iterator[Event]:
    """Add new certificates to the archive records. A failure does not keep the services from the new key."""
    archived, errors = archives.run(world, items, skips_refused=False, inspection=inspection)
    if items:
        yield passes.note_changes(Step.ARCHIVE, [archived], archives.describe_recipients(archived))
    for key, error in errors.items():
        yield Event(Move(key, Step.ARCHIVE), error=error)


def finish(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Finish the switches whose services have the new key. That destroys the old signing keys."""
    outcome, errors = _run(world, [move.key for move in moves], switching.finish)
    yield passes.note_changes(Step.FINISH, [outcome])
    rows = {row["key"]: row for row in outcome.rows if row["changed"]}
    for move in moves:
        details = verdicts.report_unknown_server(world, world.planned[move.key])
        if move.key in rows:
            yield Event(move, key_id=move.subject, changed=True, details={**details, "outcome": "rotated"})
        else:
            yield Event(move, error=errors.get(move.key), stops=move.key in errors, details=details)


def _run(
    world: World, keys: Sequence[str], operation: _Operation, partners: Mapping[str, Sequence[str]] | None = None
) -> tuple[switching.Switched, dict[str, ErrorRow]]:
    """Run an operation for these keys, and return its outcome with the errors by key."""
    revoked = [key for key in keys if world.planned[key].inspected.revocation]
    stolen = world.criteria.compromised

    def work(items: Sequence[key_rotation.KeyItem]) -> switching.Switched:
        job = switching.Switching(world.host, items, partners or {}, stolen, revoked, has_weighed_losses=True)
        # After a failure, the inspection of the other keys may be out of date.
        return operation(job, world.inspections.build_reply(keys) if len(items) == len(keys) else None)

    world.watch(keys)
    world.attach(keys)
    return passes.run_isolated(switching.Switched, world.list_items(keys), work)
