# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps DISCARD and RETIRE, which remove successors that must not be used, and old keys."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from ....module_utils._base.errors import OptionError
from ....module_utils._lifecycle.key_access.removal_evidence import RemovalEvidence
from ....module_utils._protocol import key_archive, private_key
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.managed_host import Placement
from ..._ansible.outcomes import Outcome
from ..declaration import derived_items
from ..operations import generation
from ..rotation import kept_predecessors, predecessor_plans, rotation_evidence
from ..rotation.planned_keys import PlannedKey
from . import archives, facts, passes, supplied_certificates
from .details import Details
from .history import Event, Move, Place, Step
from .world import World


def discard(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Remove unusable successors. A decryption key is archived first, so that it can be removed."""
    keys = [move.key for move in moves]
    rows = {key: world.planned[key].row for key in keys}
    world.watch(keys)
    errors = {}
    items = []
    for key, row in rows.items():
        try:
            own = world.build_lists(key, Place.SUCCESSOR)["key_archive"]
        except OptionError as error:
            errors[row["next"]] = error.build_row()
        else:
            items += [derived_items.build_outgoing_item(item, row["next_algorithm"]) for item in own]
    archived, archive_errors = archives.run(world, items, skips_refused=True)
    errors.update(archive_errors)

    # Check mode seals nothing, so private_key would refuse to remove these keys for lack of an archive.
    unsealed = {row["key"] for row in archived.rows if world.host.check_mode and _is_new_archive(row)}
    successors = {
        row["next"]: str(row["next_key_id"]) for row in rows.values() if row["next"] not in {*errors, *unsealed}
    }
    unused = rotation_evidence.find_unused(world.host.vault, successors)
    removals = {
        key: [{"key": row["next"], "key_id": row["next_key_id"]}]
        for key, row in rows.items()
        if row["next"] in successors
    }
    world.attach(keys)
    removed, removal_errors = _remove(world, removals, unused)
    errors.update(removal_errors)

    yield passes.note_changes(Step.DISCARD, [archived, removed])
    gone = unsealed.union(row["key"] for row in removed.rows if row["changed"])
    for move in moves:
        row = rows[move.key]
        details = Details(discarded_for=str(row["key_id"]))
        yield Event(
            move, key_id=move.subject, changed=row["next"] in gone, error=errors.get(row["next"]), details=details
        )


def _is_new_archive(row: key_archive.Row) -> bool:
    """Return whether key_archive predicts in check mode that it seals a key, rather than only revises its record."""
    return row["changed"] and row["sealed_key"] is None


def retire(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Remove the predecessors that are due and recoverable, and the files of supplied certificates that are in use."""
    planned = [world.planned[move.key] for move in moves]
    for key in planned:
        if facts.has_installed_supply(key):
            yield supplied_certificates.remove(world, key)

    planned = [key for key in planned if not world.history.is_stopped(key.key)]
    keep_unrecoverable(world, planned)
    done = {old["key"] for event in world.history.events for old in event.details.get("removed", ())}
    due = {key.key: [old for old in key.old if old["retire"] and old["key"] not in done] for key in planned}
    evidence = [found for key in planned if due[key.key] for found in predecessor_plans.find_successors(key.row)]
    world.watch([key for key, olds in due.items() if olds])
    world.attach([])
    outcome, errors = _remove(world, due, evidence)

    yield passes.note_changes(Step.RETIRE, [outcome])
    gone = {row["key"] for row in outcome.rows if row["changed"]}
    for move in moves:
        olds = due.get(move.key, [])
        error = next((errors[old["key"]] for old in olds if old["key"] in errors), None)
        removed = [old for old in olds if old["key"] in gone]
        yield Event(move, changed=bool(removed), error=error, stops=bool(error), details=Details(removed=removed))


def keep_unrecoverable(world: World, planned: Sequence[PlannedKey]) -> None:
    """Cancel the planned removal of the old keys that could not be recovered afterwards, and report each."""
    host = world.host
    kept_predecessors.keep_unrecoverable(
        host.vault,
        world.params["recovery_groups"],
        host.read_inventory_groups,
        host.inventory,
        planned,
        world.criteria.compromised,
        unarchived=[key.key for key in planned if not key.inspected.options.is_archived],
    )


def _remove(
    world: World, removals: Mapping[str, Sequence[Mapping[str, Any]]], evidence: Sequence[RemovalEvidence]
) -> tuple[Outcome[private_key.Row], dict[str, ErrorRow]]:
    """Remove successors or predecessors, given by the key to which they belong."""
    items = [world.items.build_removal_item(key, row) for key, rows in removals.items() for row in rows]
    if not items:
        return Outcome(), {}
    key_ids = {row["key"]: row["key_id"] for rows in removals.values() for row in rows}
    derived = rotation_evidence.collect(world.host.vault, world.criteria.compromised, items, key_ids, evidence)
    placement = Placement(reserved_locations=world.list_reserved())

    def remove(some: Sequence[private_key.KeyItem]) -> Outcome[private_key.Row]:
        job = generation.Generation(world.host, some, world.params["recovery_groups"], placement, derived=derived)
        return generation.generate(job)

    return passes.run_isolated(Outcome, items, remove)
