# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Archive keys outside the provisioning pass: the matches of patterns, and keys that may differ from their items."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from ....module_utils._base.errors import MissingLibrary
from ....module_utils._protocol import key_archive
from ....module_utils._protocol.common import ErrorRow
from ..._ansible.host_reply import HostFailed, HostReply
from ..._ansible.managed_host import Placement
from ..._custody.archive import lost_keys
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.sealer import Sealer
from ..operations import archiving, isolation
from ..operations.batch_steps import Inspection
from . import passes
from .details import Details
from .history import HOST, Event, Move, Step
from .world import World

FactsInspection = Inspection[key_archive.FactsReply, key_archive.FactsRow]


def archive(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Take the step ARCHIVE. If a key that is on its way out is refused, its successor is the remedy."""
    world.watch([])
    keys = {move.key for move in moves}
    algorithms = {key: world.planned[key].row["algorithm"] for key in world.planned if key in keys}
    archived, errors = run(world, world.items.list_archive_items(algorithms), skips_refused=True)

    patterns = [
        item for item in world.items.upkeep_lists["key_archive"] if item["match"] is not None and item["key"] in keys
    ]
    matched = _archive_matches(world, patterns) if patterns else Archived()
    yield passes.note_changes(Step.ARCHIVE, [archived, matched], describe(archived.merge(matched)))
    if (
        matched.failure
        and matched.failure.is_any_of(*isolation.HOST_WIDE)
        and not matched.failure.is_any_of(MissingLibrary)
    ):
        raise HostFailed(matched.build_result())
    yield from (Event(move, error=errors.get(move.key)) for move in moves)
    if matched.failure:
        refusals = {row["key"]: row["refusal"] for row in matched.rows if row["refusal"]}
        refusals.update(dict.fromkeys(matched.lost_keys, matched.failure.build_row()))
        for location, error in (refusals or {HOST: matched.failure.build_row()}).items():
            yield Event(Move(location, Step.ARCHIVE), error=error)


def _archive_matches(world: World, patterns: Sequence[key_archive.KeyItem]) -> Archived:
    placement = Placement(reserved_locations=[item["key"] for item in world.items.upkeep_lists["key_archive"]])
    job = archiving.Archiving(
        world.host,
        [],
        world.items.archive_settings,
        placement,
        Sealer(world.connection),
        patterns=patterns,
        reports_takeovers=True,
    )
    return Archived.attempt(lambda: _archive(world, job, None))


def attach_facts(world: World, items: Sequence[Any], is_stable: bool) -> FactsInspection | None:
    """Have the next calls return what ``run`` needs to know about these items, if there are any."""
    if not items:
        return None
    locations = world.list_reserved()
    reserved = lost_keys.find_reserved(world.host, locations, Placement(reserved_locations=locations))
    request = key_archive.FactsRequest(belongs=[], reserved=reserved)
    return world.connection.attach(key_archive.FACTS, request, items, is_stable=is_stable)


def run(
    world: World,
    items: Sequence[Any],
    skips_refused: bool,
    inspection: FactsInspection | None = None,
    placement: Placement | None = None,
) -> tuple[Archived, dict[str, ErrorRow]]:
    """Archive these keys, and return the outcome with the errors by location."""
    reply = inspection.detach() if inspection else None
    if reply and [row["key"] for row in reply.results] != [item["key"] for item in items]:
        reply = None

    def work(some: Sequence[key_archive.KeyItem]) -> Archived:
        settings = world.items.archive_settings.copy()
        if skips_refused:
            settings["on_refusal"] = "skip"
        place = placement or Placement(reserved_locations=world.list_reserved())
        job = archiving.Archiving(world.host, some, settings, place, Sealer(world.connection))
        return _archive(world, job, reply if len(some) == len(items) else None)

    return passes.run_isolated(Archived, items, work)


def _archive(
    world: World, job: archiving.Archiving, reply: HostReply[key_archive.FactsReply, key_archive.FactsRow] | None
) -> Archived:
    try:
        return archiving.archive(job, reply)
    finally:
        world.connection.send_queued()  # the receipts


def describe(archived: Archived) -> Details:
    """Return what the results show of archiving that was asked for, and is no part of a renewal."""
    details = describe_recipients(archived)
    details["rows"] = {"archived": list(archived.rows)}
    if archived.matches:
        details["matches"] = list(archived.matches)
    if only_certified := [key for key, is_only in archived.has_only_new_certificates.items() if is_only]:
        details["only_new_certificates"] = only_certified
    return details


def describe_recipients(archived: Archived) -> Details:
    """Return the recipients of the age identity files that were archived."""
    return Details(recipients=dict(archived.recipients)) if archived.recipients else Details()
