# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The steps that concern a whole host: its issuers' CRLs, the description of its items, its disks, and the reports."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

from ....module_utils._protocol import disk_keys
from ..._ansible.failures import Failure
from ..._ansible.outcomes import Outcome
from ..._certificates import ca_lineages, expiring_cas
from ..._custody.disks import undeclared_disks
from ..._custody.disks.disk_plans import Rotation
from ..._state.ledger import slot_notes
from ..declaration import described_items
from ..operations import disk_enrolment, undeclared_warnings
from ..provisioning import issuer_upkeep, split_addresses
from . import own_cas, results, sightings
from .details import Details
from .history import HOST, Event, Move, Step
from .world import World


def list_route(world: World) -> list[Move]:
    """Return the moves of the host that take their turn among those of its keys."""
    steps = [Step.DESCRIBE, Step.COMPARE, Step.ENROL] if world.scope.renews else [Step.DESCRIBE, Step.ENROL]
    steps = [Step.ENROL] if world.scope.only_rescues else steps
    return [Move(HOST, step) for step in steps]


def renew_crls(world: World) -> Iterator[Event]:
    """Renew the due CRLs of the CAs on the controller, unless the run is an incident."""
    host = world.host
    if not world.scope.renews or world.is_incident or world.scope.only_rescues:
        return
    world.inspect_issuers()
    issuers = world.issuers
    issuer_upkeep.renew_crls(
        issuers, world.list_issuers(), host.vault, host.playbook_dir, host.check_mode, world.play.peers.scope
    )
    expiring_cas.report(issuers.advice)
    for line in issuers.describe_renewals(host.check_mode):
        host.show(line)
    yield Event(Move(HOST, Step.RENEW_CRLS), changed=bool(issuers.renewed_crls))
    for certificate, error in issuers.errors.items():
        if not (host.check_mode and ca_lineages.has_overdue_renewal(ca_lineages.name_ca("", certificate))):
            yield Event(Move(HOST, Step.RENEW_CRLS), error=Failure.of_keys({certificate: error}).build_row())


def describe(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Describe the items in the vault, unless the run is an incident."""
    history = world.history
    declared = [item for item in world.items.declared if item.key not in world.items.mistakes]
    if world.play.read_origin and declared and not world.is_incident:
        # A rewritten file has its item's passphrase, and an item that has one counts as encrypted anyway.
        rewritten = [
            key
            for key in history.list_keys()
            if history.read(key).get("is_reencrypted") and not history.find_error(key)
        ]
        encrypted_files: dict[str, bool | None] = dict.fromkeys(rewritten, False)
        encrypted_files.update(
            {row["key"]: row["encrypted"] for row in results.merge_rows(history.events)["generated"]}
        )
        findings = replace(described_items.Findings.of(declared), encrypted_files=encrypted_files)
        described_items.record(world.host, findings, world.play.read_origin())
    # Invalid recovery groups are a mistake even while no key needs them.
    error = world.items.archive_error if world.scope.provides else None
    yield Event(moves[0], error=error)


def enrol(world: World, moves: Sequence[Move]) -> Iterator[Event]:
    """Check the disks, enrol the new ones, and replace the keys that are due."""
    world.watch([])
    world.attach([])
    outcome = Outcome[disk_keys.Row].attempt(lambda: _enrol(world))
    yield Event(moves[0], changed=outcome.changed, diff=outcome.diff, details=Details(disks=list(outcome.rows)))
    errors = {row["key"]: row["error"] for row in outcome.rows if row["error"]}
    for device, error in errors.items():
        yield Event(replace(moves[0], subject=device), error=error)
    if outcome.failure and not errors:
        yield Event(moves[0], error=Failure.of_keys({"keyops_disks": outcome.failure.build_row()}).build_row())


def _enrol(world: World) -> Outcome[disk_keys.Row]:
    host = world.host
    criteria = world.criteria
    is_partial = bool(world.params["only"] or world.is_incident)
    if world.list_disks():
        rotation = Rotation(criteria.key_ids, criteria.before, criteria.compromised, is_partial)
        return disk_enrolment.enrol(
            build_disk_job(world), world.connection.volumes, rotation if world.scope.renews else None
        )
    if world.scope.renews and host.vault is not None and not (is_partial or world.params["disks"]):
        notes = slot_notes.read(host.vault, [host.name])[host.name]
        undeclared_disks.check(host.connection.call, host.vault, host.name, notes, host.check_mode)
    return Outcome()


def build_disk_job(world: World) -> disk_enrolment.DiskEnrolment:
    """Return the input for enrolling the selected disks."""
    settings = world.items.archive_settings
    return disk_enrolment.DiskEnrolment(world.host, world.list_disks(), settings, world.host.read_disk_credential)


def report(world: World) -> Iterator[Event]:
    """End a task: record the keys for the status, and then compare them with the vault and with the other hosts."""
    if world.scope.only_rescues:
        return
    is_first = not world.history.of(HOST, Step.REPORT)
    if world.scope.renews:
        own_cas.announce(world)
    sightings.record(world)
    for compare in world.comparisons:
        compare()
    if is_first and world.scope.renews and not (world.params["only"] or world.is_incident or world.items.mistakes):
        found_ids = {planned.row["key_id"] for planned in world.planned.values()}
        found_ids.update(row["key_id"] for row in results.list_found(world.history))
        declared = [item.coverage for item in (*world.items.declared, *world.items.unmanaged)]
        undeclared_warnings.report(world.host, declared, found_ids, world.params["recovery_groups"] or [])
    if world.host.vault is not None:
        items: list[Mapping[str, object]] = list(world.items.rotated.values())
        # An incident replaces a shared key on each host, and must be able to end. The next ordinary run fails.
        split_addresses.report(world.host, items, () if world.is_incident else world.items.declared)
    yield Event(Move(HOST, Step.REPORT))
