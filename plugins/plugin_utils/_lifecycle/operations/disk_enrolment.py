# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The operation of disk_keys: give each LUKS volume an archived and tested recovery key.

1. Compare the headers with the recorded slots, and store the result for the status (slot_checks.py).
2. Decide which volumes need a new key (disk_plans.py).
3. The host checks that each can be completed, and generates the keys.
4. Archive them, with key_archive.
5. The host adds and tests their slots. Only then are the slots recorded.
6. The host removes the recorded slots of earlier keys, if the removal check allows it (keyslot_removal.py).

A run that is interrupted before the end of step 5 leaves a key that counts for nothing, and the next run generates
another.
"""

from __future__ import annotations

import datetime
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial

from ....module_utils._base import messages
from ....module_utils._base.errors import OptionError, PostQuantumLayerRefused
from ....module_utils._base.formats import times
from ....module_utils._base.messages import Message
from ....module_utils._base.playbook_names import APPLY
from ....module_utils._base.remedies import offer
from ....module_utils._protocol import disk_keys as protocol
from ....module_utils._protocol.key_archive import ArchiveSettings, FactsRow
from ..._ansible.host_reply import HostFailed
from ..._ansible.managed_host import ManagedHost, Placement
from ..._ansible.outcomes import Outcome
from ..._custody.archive.archive_results import Archived
from ..._custody.archive.sealer import Sealer
from ..._custody.disks import (
    declared_disks,
    disk_archives,
    disk_credentials,
    disk_plans,
    disk_results,
    slot_changes,
    slot_checks,
    undeclared_disks,
)
from ..._custody.disks.disk_plans import KeyFacts, Rotation
from ..._custody.disks.host_disks import Disk, HostDisks
from ..._state.ledger import released_disk_keys, slot_notes, standing
from ..._state.vault.open import EmptyVault

#: If a request has expired on only one clock for longer than this, that is no drift, and a person must act.
_LONGEST_CLOCK_DISPUTE = datetime.timedelta(days=1)
from . import archiving


@dataclass(frozen=True)
class DiskEnrolment:
    """The disks whose keys are to be checked, enrolled or replaced.

    Attributes:
        settings: How their keys are archived. A refusal is always a failure.
        read_credential: Evaluates the passphrase or key file of a device in the play's ``keyops_disks``.
    """

    host: ManagedHost
    items: Sequence[protocol.DiskItem] = field(repr=False)
    settings: ArchiveSettings = field(repr=False)
    read_credential: Callable[[str], Mapping[str, object]] = field(repr=False)


def enrol(job: DiskEnrolment, volumes: object = None, rotation: Rotation | None = None) -> Outcome[protocol.Row]:
    """Check, enrol and replace the keys of the disks. If a disk has a problem, the others are done.

    Args:
        volumes: The host's report on the disks, if the caller has received one.
        rotation: If given, released keys and those that it names are replaced too.
    """
    host = job.host
    validate(job)
    state = _inspect(job, volumes)  # 1
    disks = _select(state, rotation)
    if disks:
        standing.require_in_service(host.vault, host.name)
    if not host.check_mode:
        state.save(host.required_vault, host.name)

    facts = _read_key_facts(job, disks, rotation)
    disk_plans.plan(disks, facts, rotation or Rotation())  # 2
    present = [disk for disk in disks if disk.volume["state"] == "luks2" and not disk.error]
    for disk in present:
        if disk.reason:
            _require_credential(job, disk, "a new disk key cannot be enrolled")
    _refuse_stale_vault(host, state, present)
    _enrol(job, state, [disk for disk in present if disk.reason and not disk.error])
    _remove_old_slots(job, state, present)
    _refuse_absent_keys(host, state, rotation or Rotation())
    if not (rotation and rotation.is_partial):
        state.exposed_ids = _find_exposed(host, state, rotation)
        notes = state.list_undeclared_notes()
        undeclared_disks.check(host.connection.call, host.required_vault, host.name, notes, host.check_mode)

    for disk in disks:
        disk_results.report_findings(state, disk)
    return disk_results.build(state, disks)


def validate(job: DiskEnrolment) -> None:
    """Raise OptionError for a mistake in the disks, or if their keys could not be archived."""
    declared_disks.validate(job.items)
    if job.host.vault is None or not job.settings["recovery_groups"]:
        remedy = offer("set keyops_vault and keyops_recovery_groups", "correct")
        raise OptionError("keyops_disks: a disk key exists only in the archive", remedy)


def _inspect(job: DiskEnrolment, volumes: object) -> HostDisks:
    host = job.host
    items = job.items
    inspected = declared_disks.list_to_inspect(items)
    devices = [item["device"] for item in inspected]
    notes = slot_notes.read(host.required_vault, [host.name])[host.name]
    if volumes is not None:
        state = HostDisks(items, slot_checks.read_volumes(volumes, devices), notes)
        if not state.has_unsaved_notes:
            return state
        # That report is older than the notes, so it may lack a slot that another run has just added.
    reply = host.connection.call(protocol.INSPECT, None, disks=inspected)
    return HostDisks(items, slot_checks.read_volumes(reply.relay, devices), notes)


def _select(state: HostDisks, rotation: Rotation | None) -> list[Disk]:
    """Return the disks to work on. In an incident, these are only those that have had a stolen key."""
    if not (rotation and rotation.compromised):
        return state.disks
    stolen = rotation.compromised
    return [disk for disk in state.disks if any(note.key_id in stolen for note in state.list_notes(disk))]


def _read_key_facts(job: DiskEnrolment, disks: Sequence[Disk], rotation: Rotation | None) -> KeyFacts:
    """Return what the vault has about the disks' current keys."""
    notes = [disk.previous for disk in disks if disk.previous]
    if not notes:
        return KeyFacts(archives={}, banned=(), released=())
    key_ids = [note.key_id for note in notes]
    rows = [disk_archives.describe_enrolled_key(note) for note in notes]
    prediction = _predict_archives(job, rows, on_refusal="skip")

    banned = standing.find_banned(job.host.vault, key_ids)
    released: list[str] = []
    if rotation and rotation.compromised:
        banned = banned.union(rotation.compromised)
    elif rotation:
        released = _find_due_releases(job.host, disks, key_ids)
    archives = dict(zip(key_ids, prediction.rows))
    return KeyFacts(archives, banned, released)


def _find_due_releases(host: ManagedHost, disks: Sequence[Disk], key_ids: Sequence[str]) -> list[str]:
    """Return the released keys whose requests are completed, or have expired on both clocks."""
    host_time = disks[0].volume.get("now", "")
    due = []
    for key_id, release in released_disk_keys.find_released(host.required_vault, key_ids).items():
        if release.is_open:
            continue
        if release.expires <= host_time:
            due.append(key_id)
        else:
            cause = (
                f"the released disk key {key_id[:16]} is kept until its request expires at {release.expires} for the "
                f"host too, whose clock shows {host_time}"
            )
            if times.now() - times.parse(release.expires) > _LONGEST_CLOCK_DISPUTE:
                messages.report(Message("released-disk-key-overdue", cause, key_id=key_id))
            else:
                messages.report(Message("released-disk-key-kept", cause, key_id=key_id))
    return due


def _refuse_absent_keys(host: ManagedHost, state: HostDisks, rotation: Rotation) -> None:
    """Fail the devices that show another volume than one whose key must be replaced now."""
    key_ids = [note.key_id for disk in state.disks for note in state.list_absent_notes(disk)]
    if key_ids:
        banned = {*standing.find_banned(host.vault, key_ids), *rotation.compromised}
        disk_plans.refuse_absent_keys(state, rotation.key_ids, banned)


def _find_exposed(host: ManagedHost, state: HostDisks, rotation: Rotation | None) -> set[str]:
    """Return the keys of unrecorded slots and absent volumes that are compromised or, for rotate, released."""
    marks: set[str] = set()
    for disk in state.disks:
        marks.update(slot["key_id"] for slot in state.list_unrecorded_slots(disk))
        marks.update(note.key_id for note in state.list_absent_notes(disk))
    key_ids = [mark for mark in marks if re.fullmatch("[0-9a-f]{64}", mark)]
    if not key_ids:
        return set()
    exposed = set(standing.find_banned(host.vault, key_ids))
    if rotation:
        exposed.update(released_disk_keys.find_released(host.required_vault, key_ids))
    return exposed


def _predict_archives(job: DiskEnrolment, rows: Sequence[FactsRow], on_refusal: str) -> Archived:
    """Return what archiving these disk keys would do."""
    log = replace(job.host.log, check_mode=True)
    host = replace(job.host, check_mode=True, log=log)
    return _archive(replace(job, host=host), rows, Sealer(host.connection), on_refusal)


def _archive(job: DiskEnrolment, rows: Sequence[FactsRow], sealer: Sealer, on_refusal: str = "fail") -> Archived:
    """Archive disk keys, and return the outcome or raise HostFailed."""
    items = [disk_archives.build_item(row) for row in rows]
    settings: ArchiveSettings = {**job.settings, "on_refusal": on_refusal}
    owners = None
    if on_refusal == "skip":  # with owners, archiving leaves it to its caller to report refusals
        owners = {str(row["key_id"]): settings["key_owner"] for row in rows}
    keys = archiving.Archiving(job.host, items, settings, Placement(), sealer, owners)
    outcome = archiving.archive(keys, disk_archives.build_report(rows))
    if outcome.failure:
        raise HostFailed(replace(outcome, rows=()).build_result())
    return outcome


def _require_credential(job: DiskEnrolment, disk: Disk, consequence: str) -> None:
    disk_credentials.require(disk, consequence, job.read_credential)


def _refuse_stale_vault(host: ManagedHost, state: HostDisks, disks: Sequence[Disk]) -> None:
    """Fail the disks that would lose a keyslot if the vault is stale, before any of them gets a new key."""
    affected = [disk for disk in disks if state.build_change(disk, keeps_current=not disk.reason)["obsolete"]]
    if not affected:
        return
    # Imported here: few runs remove a keyslot, and it would add about 100 ms to each.
    from ..removal import keyslot_removal

    keyslot_removal.refuse_stale_vault(host.required_vault, affected)


def _refuse_without_layer(job: DiskEnrolment, disks: Sequence[Disk]) -> Sequence[Disk]:
    """Fail the disks whose new shares would lack the agents' post-quantum layer, and return the others.

    A disk key has no public key from which a quantum computer could compute it, so the layer is what protects it.
    """
    if not disks:
        return disks
    _groups, _recipients, missing_layers = archiving.read_groups(job.settings)
    if not missing_layers:
        return disks
    for disk in disks:
        refusal = Message(
            "disk-key-without-layer",
            "no disk key is enrolled, because the controller cannot add the post-quantum layer to its shares",
            offer("Install cryptography 48 or later, with ML-KEM, on the controller.", "correct"),
            place=disk.item["device"],
        )
        if not messages.is_accepted(refusal):
            error = refusal.build_acceptable_error(PostQuantumLayerRefused)
            disk.fail(error.cause, type(error).__name__, error.remedy)
    return [disk for disk in disks if not disk.error]


def _enrol(job: DiskEnrolment, state: HostDisks, disks: Sequence[Disk]) -> None:
    """Give each of the disks a new key (steps 3 to 5)."""
    host = job.host
    disks = _refuse_without_layer(job, disks)
    if not disks:
        return
    planned = [disk_archives.describe_planned_key(disk.volume["uuid"]) for disk in disks]
    _predict_archives(job, planned, on_refusal="fail")
    if not host.check_mode:
        _require_writable_vault(host)

    call = partial(host.connection.call, recovery_groups=job.settings["recovery_groups"])
    ready = slot_changes.send(call, protocol.GENERATE, state, disks)  # 3
    if ready and not host.check_mode:
        _archive_and_add(job, state, ready)
    for disk in ready:
        if not disk.error:
            disk.action = "replaced" if disk.previous else "enrolled"


def _require_writable_vault(host: ManagedHost) -> None:
    if isinstance(host.vault, EmptyVault):
        remedy = offer(f"create it with {APPLY.playbook}", "run", playbook="apply")
        raise OptionError("keyops_disks: the vault does not exist", "Correct keyops_vault, or " + remedy)
    host.required_vault.require_writable()


def _archive_and_add(job: DiskEnrolment, state: HostDisks, disks: Sequence[Disk]) -> None:
    host = job.host
    keys = [disk.new_key for disk in disks if disk.new_key]
    sealer = disk_archives.DiskSealer(host.connection, keys, job.settings)
    with messages.hold():  # the prediction has reported what applies to these keys
        _archive(job, [disk_archives.describe_new_key(key) for key in keys], sealer)  # 4
    sealed_keys = {receipt["key_id"]: receipt["sealed_key"] for receipt in sealer.receipts}

    event_keys = []
    for disk in slot_changes.send(host.connection.call, protocol.ENROL, state, disks, sealer.receipts):  # 5
        if disk.new_key is None:
            disk.fail("the host has generated no key; run again")
            continue
        key_id = disk.new_key["key_id"]
        state.add_note(disk, key_id, sealed_keys[key_id])
        event_keys.append((key_id, f"enrolled: {disk.item['device']}, because {disk.reason}"))
    state.save(host.required_vault, host.name)
    if event_keys:
        host.log.write("provision", "success", event_keys)


def _remove_old_slots(job: DiskEnrolment, state: HostDisks, disks: Sequence[Disk]) -> None:
    """Remove the recorded slots of the disks' earlier keys (step 6)."""
    host = job.host
    obsolete = {}
    for disk in disks:
        change = state.build_change(disk, keeps_current=True)
        if change["kept"] and change["obsolete"]:
            _require_credential(job, disk, "the keyslot of its previous disk key cannot be removed")
            obsolete[disk.item["device"]] = change["obsolete"]
    pending = [disk for disk in disks if disk.item["device"] in obsolete]
    if not pending:
        return
    # Imported here: few runs remove a keyslot, and it would add about 100 ms to each.
    from ..removal import keyslot_removal

    if not host.check_mode:
        host.required_vault.require_writable()
    # In check mode, a disk that needs a new key has not got it yet.
    enrolled = [disk for disk in pending if not (host.check_mode and disk.reason)]
    keyslot_removal.refuse_unrecoverable(host, job.settings["recovery_groups"] or [], state, enrolled)

    event_keys = []
    for disk in slot_changes.send(host.connection.call, protocol.REMOVE, state, pending):
        if disk.action == "none":
            disk.action = "cleaned"
        for slot in obsolete[disk.item["device"]]:
            event_keys.append((slot["key_id"], f"keyslot {slot['number']} removed: {disk.item['device']}"))
    if event_keys and not host.check_mode:
        host.log.write("provision", "success", event_keys)
        state.save(host.required_vault, host.name)
