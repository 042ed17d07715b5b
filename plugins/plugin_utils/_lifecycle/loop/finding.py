# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The step FIND: observe the open keys with one call, and decide which items take part in the run."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from ....module_utils._base import messages, remedies
from ....module_utils._base.algorithms import NONSIGNING
from ....module_utils._base.formats.names import escape_controls
from ....module_utils._base.messages import Message
from ....module_utils._protocol import key_export_info, key_services
from ....module_utils._protocol.applied_keys import CERTIFICATES
from ..._ansible.failures import Failure
from ..._custody.archive import lost_keys
from ..._state.ledger import standing
from ..declaration import described_items
from ..operations import passphrase_changes
from ..operations.batch_steps import Inspection
from ..rotation import planned_keys
from ..rotation.planned_keys import PlannedKey
from . import (
    absent_keys,
    checks,
    comparison,
    departed_owners,
    left_out,
    outages,
    own_cas,
    passes,
    shared_keys,
    switches,
    undeclared_certificates,
    unrenewed_keys,
    upkeep,
)
from .details import Details, FoundServices
from .history import HOST, LEAF, Event, Move, Step
from .world import World

_ServiceInspection = Inspection[key_services.UpdateReply, key_services.Row]
_ExportInspection = Inspection[None, key_export_info.Row]


def find(world: World) -> Iterator[Event]:
    """Observe and plan the open keys. The run's first task also yields an event for each item."""
    if world.history.of(HOST, Step.FIND):
        yield from _find_again(world)
    elif world.scope.only_rescues:
        yield from _find_overdue(world)
    else:
        yield from _find_first(world)
    for key in world.list_open(world.planned):
        shared_keys.record_missed_switch(world, world.planned[key])


def _find_again(world: World) -> Iterator[Event]:
    history = world.history
    if world.host.check_mode:  # each task predicts that anew
        yield from _change_passphrases(world, world.list_open())
    keys = world.list_open()
    if keys:
        standing.require_in_service(world.host.vault, world.host.name)
        world.inspect_issuers()
    errors = world.inspect(keys)
    yield from (Event(Move(key, Step.FIND), error=error, stops=True) for key, error in errors.items())
    if history.of(HOST, Step.MEET):
        comparison.require_known_key_ids(world)

    keys = world.list_open()
    if world.scope.renews:
        world.ask_acme_servers(
            [key for key in keys if not any(event.changed for event in history.of(key, Step.ORDER, Step.SWITCH))]
        )
    world.plan(keys)
    for key in keys:
        if history.of(key)[-1].move.step is Step.ASK and history.read(key).get("found", {}).get("state") == "current":
            # It seemed current only because its CA had not answered.
            yield Event(Move(key, Step.FIND), details=Details(found=world.planned[key].build_result_row()))


def _find_first(world: World) -> Iterator[Event]:
    host = world.host
    has_changed = not world.is_incident and described_items.record_unmanaged(host, world.items.unmanaged)
    yield Event(Move(HOST, Step.FIND), changed=has_changed, details=Details(names=dict(world.play.names)))
    yield from _stop_mistaken(world)
    yield from absent_keys.find_offline_cas(world)
    absent = [item.key for item in world.items.selected if item.is_absent and world.scope.provides]
    yield from _change_passphrases(world, world.list_open([*world.items.rotated, *absent]))
    if world.list_open():
        standing.require_in_service(host.vault, host.name)
        world.inspect_issuers()
    if not world.is_incident:  # before the inspection, because the owner may have taken their card
        yield from departed_owners.stop(world)

    yield from _observe(world)
    if world.is_incident:
        yield from departed_owners.stop(world)
    if world.scope.provides:
        others = [item.key for item in world.items.selected if item.key not in world.items.rotated]
        yield from (Event(Move(key, Step.FIND)) for key in world.list_open(others))
    unrenewed_keys.report_missing_certificates(world)


def _find_overdue(world: World) -> Iterator[Event]:
    """Stop all keys but those that may be renewed without the vault. The run fails anyway, so few causes are named."""
    yield Event(Move(HOST, Step.FIND), details=Details(names=dict(world.play.names)))
    yield from _stop_mistaken(world)
    world.inspect_issuers()
    keys = [key for key in world.items.rotated if key not in world.items.mistakes and world.items.can_renew(key)]
    errors = world.inspect(keys)
    world.plan([key for key in keys if key not in errors])
    for key in world.items.rotated:
        planned = world.planned.get(key)
        if planned and outages.may_renew(world, planned):
            details = Details(level=LEAF, found={**planned.build_result_row(), "state": "renew"})
            yield Event(Move(key, Step.FIND), key_id=planned.row["key_id"], details=details)
        else:
            yield Event(Move(key, Step.FIND), stops=True)


def _stop_mistaken(world: World) -> Iterator[Event]:
    """Fail the items that have mistakes. An incident only warns of them: its own search reports a stolen key."""
    for key, error in world.items.mistakes.items():
        if world.is_incident:
            cause = escape_controls(f"{key} is skipped: {error['message']}")
            messages.report(Message("key-skipped-in-incident", cause, remedies.read(error), place=key))
        yield Event(Move(key, Step.FIND), error=None if world.is_incident else error, stops=True)


def _change_passphrases(world: World, keys: Sequence[str]) -> Iterator[Event]:
    """Apply ``old_passphrase`` before any key is inspected, except in an incident."""
    selected = set(keys)
    keys = [item.key for item in world.items.selected if item.key in selected and item.has_old_passphrase]
    if world.is_incident or not keys:
        return
    standing.require_in_service(world.host.vault, world.host.name)
    changed = passphrase_changes.change(world.host, world.connection, world.items.declared, keys)
    yield passes.note_changes(Step.FIND, [changed.outcome])
    for key in changed.keys:
        yield Event(Move(key, Step.FIND), changed=True, details=Details(is_reencrypted=True))
    for key, error in changed.errors.items():
        yield Event(Move(key, Step.FIND), error=error, stops=True)


def _observe(world: World) -> Iterator[Event]:
    """Make the run's first call, which also answers all that an idle host is asked. Then plan the keys."""
    connection = world.connection
    keys = world.list_open()
    if world.scope.provides:
        upkeep.foresee(world)
    services = _attach_services(world)
    exports = _attach_exports(world)
    undeclared = undeclared_certificates.find(world)
    absent = left_out.list_absent_files(world)
    paths = {**undeclared, **dict.fromkeys(absent, "")}
    others = connection.attach(CERTIFICATES, paths, [], is_stable=True) if paths else None

    errors = world.inspect(keys)
    existing = (others.detach() or connection.call(CERTIFICATES, paths, keys=[])).relay if others else {}
    if undeclared:
        details = Details(undeclared=undeclared_certificates.report(world, undeclared, existing))
        yield Event(Move(HOST, Step.FIND), details=details)
    report = _ServiceReport(services)
    if exports:
        yield from _find_delivered(world, exports)

    readable = [key for key in keys if key not in errors]
    if world.scope.renews:
        world.ask_acme_servers(readable)
    world.plan(readable)
    for key in keys:
        if key in errors:
            yield absent_keys.evaluate_unreadable(world, key, errors[key], report.rows.get(key))
        else:
            yield _describe(world, world.planned[key], report)
    left_out.report_upkeep(world, [key for key in absent if key in existing])


class _ServiceReport:
    """What the host has reported about the keys' services.

    Attributes:
        is_current: Whether no service, copy or note of any key needs an update.
    """

    def __init__(self, inspection: _ServiceInspection | None) -> None:
        failure = inspection.failure if inspection else None
        reply = inspection.detach() if inspection else None
        self.error = Failure.of_error(failure).build_row() if failure else None
        self.rows = {row["key"]: row for row in reply.results} if reply else {}
        self.is_current = reply.relay["current"] if reply else failure is None


def _attach_services(world: World) -> _ServiceInspection | None:
    served = [world.items.served[key] for key in world.list_open(world.items.served)]
    if not served:
        return None
    return world.connection.attach(key_services.UPDATE, None, served, is_stable=True, predicting=True)


def _attach_exports(world: World) -> _ExportInspection | None:
    exports = [item for item in world.params["exports"] if item["key"] in world.items.rotated]
    are_kept = world.scope.provides and world.params["keeps_delivered"]
    if are_kept or not (exports and world.list_open()):
        return None
    return world.connection.attach(key_export_info.DEFAULT, None, exports, is_stable=True)


def _find_delivered(world: World, inspection: _ExportInspection) -> Iterator[Event]:
    """Yield an event for each key that was delivered to its owner, and removed."""
    failure = inspection.failure
    reply = inspection.detach()
    if failure and world.scope.provides:  # a delivered key would be generated again
        raise failure
    if failure:
        cause = f"keyops_exports: delivered keys may be reported as missing: {failure.cause}"
        messages.report(Message("deliveries-not-inspected", cause, failure.remedy))
    for row in reply.results if reply else ():
        if row["state"] == "delivered":
            yield Event(Move(row["key"], Step.FIND), details=Details(is_delivered=True, outcome="delivered"))


def _describe(world: World, planned: PlannedKey, report: _ServiceReport) -> Event:
    """Return the event of a key that was inspected."""
    key = planned.key
    row = planned.row
    move = Move(key, Step.FIND)
    if row["key_id"] is None and (skipped := absent_keys.evaluate_missing(world, key)):
        return skipped

    details = Details(level=own_cas.count_level(world, planned))
    if row["key_id"] or not world.scope.provides:
        details["not_after"] = row["not_after"]
    if services := report.rows.get(key):
        details["services"] = FoundServices(
            is_outdated=bool(services["changed"] or services["pending"]),
            is_pending=bool(services["pending"]),
            error=services["error"],
            announced_id=services["key_id"] if services["is_announced"] else None,
        )
    if not _is_affected(world, planned, services):
        return Event(move, stops=True, details=details)

    is_served = key in world.items.served
    if is_served and report.error and world.scope.renews:  # otherwise, the notification reports it
        return Event(move, error=report.error, stops=True, details=details)
    if is_served:
        details["cleared"] = switches.list_cleared(world, planned)
    if world.scope.renews:
        details.update(_describe_other_hosts(world, planned))
    error = checks.find_required_archive(world, key, row["usage"])
    needs_serving = is_served and not report.is_current
    return Event(
        move, key_id=row["key_id"], error=error, stops=bool(error), needs_serving=needs_serving, details=details
    )


def _describe_other_hosts(world: World, planned: PlannedKey) -> Details:
    """Return how a key depends on other hosts: on that of its CA, or on those that have it too."""
    details = Details()
    has_peers = world.has_role and world.play.peers.exist
    if planned.row["key_id"] and planned.inspected.item["shared_hsm"] and has_peers:
        details["meets"] = True
    if _may_be_shared(world, planned):
        details["may_be_shared"] = True
    if world.has_role and not world.is_incident and (dependant := own_cas.describe_dependant(world, planned)):
        details["dependant"] = dependant
    return details


def _may_be_shared(world: World, planned: PlannedKey) -> bool:
    """Return whether a key is due, decrypts, and may have copies on other hosts that the vault does not know.

    A key may have a record only under the host's former name.
    """
    item = planned.inspected.item
    if planned.row["usage"] not in NONSIGNING or item["shared_hsm"] or not planned_keys.depends_on_sharing(planned):
        return False
    if not (planned.inspected.options.is_archived and planned.has_record):
        return True
    return planned.row["key_id"] not in lost_keys.find_expected_keys(world.host, []).on_host.values()


def _is_affected(world: World, planned: PlannedKey, services: key_services.Row | None) -> bool:
    """Return whether the run applies to a key. In an incident, it does only if a stolen key is involved."""
    if not world.is_incident:
        return True
    row = planned.row
    key_ids = [row["key_id"], row["next_key_id"], row["old_key_id"], row["other_key_id"]]
    key_ids += [old["key_id"] for old in row["old"]]
    if services:
        key_ids.append(services["old_key_id"])
    return not world.criteria.compromised.isdisjoint(key_ids)
