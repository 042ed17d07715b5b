# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keep the hosts' notes of their orders complete (order_terms.py)."""

from __future__ import annotations

from collections.abc import Iterable

from ....module_utils._base.formats import canonical
from ....module_utils._lifecycle.certification import order_notes
from ....module_utils._protocol.applied_keys import NOTE_ORDERS
from ....module_utils._protocol.key_rotation import OrderNote
from ..._certificates import order_terms
from ..rotation.planned_keys import PlannedKey
from .details import Details
from .history import Event
from .world import World


def update(world: World, verdicts: Iterable[Event]) -> None:
    """Fill in the missing notes of the evaluated keys, and note each failed optional order for the back-off."""
    notes = {}
    for verdict in verdicts:
        planned = world.planned.get(verdict.move.key)
        leaf = planned.row["leaf"] if planned else None
        if planned and leaf and (note := _build_note(world, planned, verdict.details)):
            notes[canonical.hash_bytes(bytes.fromhex(leaf))] = note
    if notes and not world.host.check_mode:
        world.watch([])
        world.attach([])
        world.connection.call(NOTE_ORDERS, notes, keys=[])


def _build_note(world: World, planned: PlannedKey, verdict: Details) -> OrderNote | None:
    inspected = planned.inspected
    note = planned.row["order"]
    if note is None:  # the present terms count for a certificate that the item's issuer has issued
        return order_notes.start(inspected.terms) if inspected.terms and inspected.is_from_issuer else None
    if verdict.get("is_excused") and planned.plan.is_optional:
        return order_terms.add_failure(note, world.items.list_terms(planned.key), world.criteria.now)
    return None
