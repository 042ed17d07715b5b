# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step PROVIDE above level 0: generate, archive and certify successors, and renew the certificates of other keys.

A successor that is ready takes part too, since its CSR may have changed in the inventory.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace

from ....module_utils._base import remedies
from ....module_utils._base.locations.location import KeyLocation
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import key_certificate
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.managed_host import Placement
from ..._certificates import held_orders
from ..._custody.archive import lost_keys
from ..._custody.owners import former_owners
from ..._items import unknown_names
from ..._state.ledger import freeze_standing
from ..._state.ledger.entries import fresh_successors, owner_notes
from ..declaration import module_items
from ..declaration.module_items import ModuleLists
from ..provisioning.first_pass import Provisioning
from ..provisioning.pass_results import PassOutcome
from ..provisioning.provisioning_pass import PassSettings
from ..rotation.planned_keys import PlannedKey
from . import archives, passes
from .details import Details
from .history import Event, Move, Place, Step
from .world import World

#: These refusals concern one key for good, so another successor would be archived.
_LASTING_REFUSALS = ("DestroyedRefused", "FrozenRefused", "SigningCertificateRefused", "SigningRegisterRefused")


def provide(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Run one pass for these moves, and archive the keys that are about to be replaced."""
    keys = [move.key for move in moves]
    outgoing = [world.planned[move.key] for move in moves if move.place is Place.SUCCESSOR]
    placement = _correct_locations(world, [world.planned[key] for key in keys])
    job = _build_job(world, moves, placement)
    old_items = world.items.list_archive_items({planned.key: planned.row["algorithm"] for planned in outgoing})

    world.watch(keys)
    inspection = archives.attach_facts(world, old_items, is_stable=True)
    outcome = passes.run(world, keys, job, expects_changes=True).outcome
    yield passes.note_changes(Step.PROVIDE, outcome.list_all())
    passes.require_host(outcome)

    # If an old key is refused, its successor is the remedy.
    archived, old_errors = archives.run(
        world, old_items, skips_refused=True, inspection=inspection, placement=placement
    )
    yield passes.note_changes(Step.ARCHIVE, [archived], archives.describe_recipients(archived))
    errors = {**old_errors, **passes.list_errors(outcome, [_locate(world, move) for move in moves])}
    events = [_build_event(world, move, outcome, errors) for move in moves]
    _note_successors(world, events)
    yield from events


def _locate(world: World, move: Move) -> str:
    return world.planned[move.key].row["next"] if move.place is Place.SUCCESSOR else move.key


def _build_job(world: World, moves: Sequence[Move], placement: Placement) -> Provisioning:
    lists: ModuleLists = {module: [] for module in module_items.PASS_MODULES}
    for move in moves:
        for module, items in world.build_lists(move.key, move.place).items():
            if not (module == "key_archive" and world.history.read(move.key).get("skips_archive")):
                lists[module] += items
    abandoned = _find_abandoned_successors(world, [world.planned[move.key] for move in moves], placement)
    lists["private_key"] = [
        {**item, "lost": "replace"} if item["key"] in abandoned else item for item in lists["private_key"]
    ]
    archive_settings = world.items.archive_settings if lists["key_archive"] else world.items.given_archive_settings
    settings = PassSettings(archive_settings, placement, is_rotation=True, criteria=world.criteria)
    return Provisioning(world.host, world.connection, lists, settings, is_checked=True)


def _correct_locations(world: World, planned: Sequence[PlannedKey]) -> Placement:
    """Note where the keys are that the vault still expects at a successor's path, so that none is reported as lost.

    A run that was killed or overtaken between a switch and its notes leaves that, and so does a restored vault.
    Check mode notes nothing, so the returned placement then has the corrections.
    """
    host = world.host
    placement = Placement(reserved_locations=world.list_reserved())
    if host.vault is None:
        return placement
    expected = lost_keys.find_expected_keys(host, [key.row["next"] for key in planned])
    moved = {}
    for key in planned:
        locations = {old["key_id"]: old["key"] for old in key.row["old"]}
        key_id = key.row["key_id"] or ""
        locations[key_id] = KeyLocation.of_item(key.inspected.item).locate_key_in_use(key_id)
        expected_id = expected.in_task.get(key.row["next"])
        if expected_id in locations:
            moved[locations[expected_id]] = expected_id
    if moved and host.check_mode:
        vacated = [location for location, key_id in expected.on_host.items() if key_id in moved.values()]
        return replace(placement, corrections=dict.fromkeys(vacated, ""))
    if moved:
        lost_keys.record_locations(host.vault, host.name, moved, expected)
    return placement


def _find_abandoned_successors(world: World, planned: Sequence[PlannedKey], placement: Placement) -> set[str]:
    """Return the locations of the frozen successors that the operator has moved away, as their error asks.

    They were never in use and cannot be recovered, so they are not reported as lost.
    """
    vault = world.host.vault
    if vault is None:
        return set()
    vacant = [key.row["next"] for key in planned if key.row["next_key_id"] is None]
    expected = lost_keys.find_expected_keys(world.host, vacant, placement).in_task
    frozen = freeze_standing.find_frozen(vault, expected.values())
    return {location for location, key_id in expected.items() if key_id in frozen}


def _build_event(world: World, move: Move, outcome: PassOutcome, errors: dict[str, ErrorRow]) -> Event:
    location = _locate(world, move)
    is_successor = move.place is Place.SUCCESSOR
    error = errors.get(move.key)
    if is_successor and location in errors:
        error = _explain_barred_successor(location, errors[location])
    generated = next((row for row in outcome.generated.rows if row["key"] == location), None)
    changed = any(row["changed"] for part in outcome.list_all() for row in part.rows if row["key"] == location)

    details = _describe_certificate(world, move, outcome, has_failed=bool(error), changed=changed)
    if generated and generated["action"] == "created":
        details["is_generated"] = True
    is_renewed = details.get("is_certified", False)
    return Event(
        move,
        key_id=generated["key_id"] if generated and generated["action"] != "lost" else None,
        changed=changed or is_renewed,
        error=error,
        needs_serving=is_renewed and move.key in world.items.served and not world.host.check_mode,
        details=details,
    )


def _describe_certificate(world: World, move: Move, outcome: PassOutcome, has_failed: bool, changed: bool) -> Details:
    """Return whether the certificate at a move's place is installed, held by its CA, or has yet to be ordered."""
    location = _locate(world, move)
    certified = next((row for row in outcome.certificate_rows if row["key"] == location), None)
    waiting = next((row for row in outcome.waiting if row["key"] == location), None)
    details = Details(held=certified["held"]) if certified else Details()
    if has_failed:
        return details
    if waiting:
        return {**details, "order": _describe_order(world, move, waiting)}
    if held_orders.is_pending(details.get("held")):
        return details
    if move.place is Place.IN_USE:
        return {**details, "is_certified": True, "outcome": "renewed"}
    if changed and world.host.check_mode:
        stays_refused = "verdict" in world.planned[move.key].row and not (certified and certified["changed"])
        details["is_complete"] = not (stays_refused or world.items.needs_operator(move.key))
    return details


def _describe_order(world: World, move: Move, waiting: key_certificate.WaitingRow) -> key_certificate.WaitingRow:
    planned = world.planned[move.key]
    order: key_certificate.WaitingRow = {
        **waiting,
        "declared_key": move.key,
        "renew": move.place is Place.IN_USE or planned.plan.renews_successor,
        "replaces": planned.inspected.advice.get("renewal_id"),
    }
    unknown_names.add_to_rows([order], {**world.play.names, **world.history.read(move.key).get("names", {})})
    return order


def _explain_barred_successor(location: str, error: ErrorRow) -> ErrorRow:
    """Return a successor's error, with the way out if it shows that this key can never be archived."""
    if error["class"] not in _LASTING_REFUSALS or KeyLocation.parse(location).file is None:
        return error
    remedy = offer("move it to another directory", "move_file", path=location)
    cause = f"{error['message'].rstrip('.')}. This is a successor that is not in use yet"
    return {
        "class": error["class"],
        "message": remedies.format_line(cause, remedy + ", and run again"),
        "remedies": remedies.list_steps([remedies.read(error), remedy]),
    }


def _note_successors(world: World, events: Sequence[Event]) -> None:
    """Note who owns each key and its successor before that can be activated, and which successors follow a ban."""
    host = world.host
    if host.vault is None or host.check_mode:
        return
    locations = {}
    for event in events:
        planned = world.planned[event.move.key]
        key_id = str(planned.row["key_id"])
        locations[key_id] = planned.key
        if event.key_id:
            locations[event.key_id] = planned.key + owner_notes.SUCCESSOR_SUFFIX
        if event.details.get("is_generated") and planned.plan.is_banned and planned.inspected.item["shared_hsm"]:
            fresh_successors.record(host.vault, key_id, str(event.key_id))
    former_owners.note_owners(host.vault, host.name, locations, world.items.owned)
