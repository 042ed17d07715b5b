# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Compare the LUKS headers of the audited hosts with the recorded keyslots, and store the result for the status.

A host's report changes only its own notes. It changes none if the host is out of service, or if another run has changed
them since the scan, which may then lack a slot that was just added.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace

from ....module_utils._base.errors import VaultMoved, VaultReadOnly
from ..._custody.disks import keys_in_use, slot_checks, volume_reports
from ..._custody.disks.banned_slots import BannedSlots
from ..._custody.disks.host_disks import HostDisks
from ..._custody.disks.volume_reports import VolumeReport
from ..._state.ledger import slot_notes, standing
from ..._state.ledger.slot_notes import FORMER, SlotNote
from ..._state.log import event_log
from ..._state.vault.contract import Vault
from ..host_survey.survey import HostSurvey
from . import disk_findings
from .fleet_facts import ObservedVault

_NotesByHost = Mapping[str, Sequence[SlotNote]]


def check_fleet(vault: Vault, hosts: Sequence[HostSurvey], observed: ObservedVault) -> ObservedVault:
    """Return the vault's facts with the checked notes, the disk keys in use, and the findings about volumes."""
    notes_by_host = dict(observed.survey.slot_notes)
    reports = {}
    for host in hosts:
        if host.name in notes_by_host or (host.volumes and host.volumes.headers):
            reports[host.name] = host.volumes

    findings = list(observed.findings)
    banned_slots = BannedSlots(notes_by_host, observed.banned)
    states = standing.read_hosts(vault, reports) if reports else {}
    for name, report in reports.items():
        notes = notes_by_host.get(name, [])
        if states[name].is_out_of_service:
            findings.append(disk_findings.build_unchecked_host(name, f"the host is {states[name].state}"))
            continue
        if report is None:
            findings.append(disk_findings.build_unchecked_host(name, "the host has not reported them"))
        elif report.notes_digest != volume_reports.hash_notes(notes):
            findings.append(disk_findings.build_unchecked_host(name, "their notes have changed since the scan"))
        else:
            notes = _check_host(notes, report)
            notes_by_host[name] = notes
            findings += disk_findings.evaluate_headers(name, notes, report)
            findings += disk_findings.evaluate_slots(name, notes, report, banned_slots)
        findings += disk_findings.evaluate_notes(name, notes, observed)

    return replace(
        observed,
        survey=replace(observed.survey, slot_notes=notes_by_host),
        findings=tuple(findings),
        disk_keys_in_use=frozenset(keys_in_use.find(vault, notes_by_host)),
    )


def store(vault: Vault, before: _NotesByHost, after: _NotesByHost, check_mode: bool) -> tuple[bool, list[str]]:
    """Store the notes that the audit has changed. Return whether there are any, and a message if that is refused."""
    changed_hosts = [host for host in before if before[host] != after[host]]
    if check_mode or not changed_hosts:
        return bool(changed_hosts), []
    try:
        event_log.require_not_migrated(vault)
        for host in changed_hosts:
            slot_notes.update(vault, host, before[host], after[host])
    except (VaultMoved, VaultReadOnly) as error:
        return False, [f"the playbook status will not show this check of the keyslots: {error}"]
    return True, []


def _check_host(notes: Sequence[SlotNote], report: VolumeReport) -> list[SlotNote]:
    """Check the declared volumes as provision does, and then those that have only left ``keyops_disks``."""
    headers = report.list_declared_headers()
    checked = HostDisks(report.declared, list(report.headers.values()), notes).notes
    declared_devices = {header["device"] for header in headers}
    names: set[str] = set()
    for note in checked:
        if note.state != FORMER and note.device not in declared_devices:
            names.update((note.device, note.uuid))
    for device, header in report.headers.items():
        if device in names or header["uuid"] in names:
            headers.append(header)
    return slot_checks.check(checked, headers)
