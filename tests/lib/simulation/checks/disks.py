# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""The promises about LUKS volumes. cryptsetup decides what opens one."""

from __future__ import annotations

from collections.abc import Iterator

from luks import luks_images

from simulation import drill
from simulation.checks.transition import Transition, require


def check_volumes_stay_openable(step: Transition) -> Iterator[str]:
    """Require that the owner's passphrase works after every run that has changed a header, even a killed one."""
    changed = step.list_changed_files()
    for host in step.world.machines:
        if host.volume and str(host.volume.path) in changed:
            require(host.volume.opens(luks_images.PASSPHRASE), "1: locked volume", f"on {host.name}")
            require(step.run.playbook != "retire_host", "1: retired volume", f"{host.name} has other keyslots")
            yield "1: the passphrase opens a changed volume"


def check_success_means_protected(step: Transition) -> Iterator[str]:
    """Require that, after a successful run, the status names a key that opens the volume and can be recovered."""
    hosts = [host for host in step.list_hosts() if host.has_attached_volume()]
    if not hosts or not step.is_success_of("provision", "archive", "rotate"):
        return
    rows = {(row["host"], row["uuid"]): row for row in drill.read_status_file(step.world)["volumes"]}
    for host in hosts:
        row = rows[host.name, luks_images.read_uuid(host.volume.path)]
        expected = ("protected",) if step.run.playbook == "rotate" else ("protected", "released")
        require(row["state"] in (*expected, "not_recoverable"), "1: volume's status", str(row))
        key = step.ledger.keys[row["key_id"]]
        require(host.volume.opens(key.disk_key), "1: stale disk key", f"{key.name} of {host.name}")
        can_open = step.after.vault.can_open(key.key_id, step.world.office.list_current())
        require(can_open, "1: false success", f"today's agents cannot recover {key.name}")
        yield f"1: a volume is protected after {step.run.playbook} has succeeded"
        absent = rows.get((host.name, host.volume.read_off_site_uuid()))
        if absent:
            require(absent["state"] not in ("withdrawn", "protected"), "1: absent volume's status", str(absent))
            yield "1: a volume that is off site still counts"


def check_stolen_disk_keys(step: Transition) -> Iterator[str]:
    """Require that a stolen disk key opens no host's volume once ``compromise`` has succeeded."""
    if not step.is_success_of("compromise") or "keyops_compromised_keys" not in step.run.variables:
        return
    for host in step.world.hosts:
        if host.is_out_of_service or not host.has_attached_volume():
            continue
        for key in step.list_reported_keys():
            if key.disk_key and key.key_id in step.after.vault.records:
                require(not host.volume.opens(key.disk_key), "4: stolen disk key", f"{key.name} opens {host.name}")
                yield "4: a stolen disk key opens nothing"


def check_audit_finds_banned_disk_keys(step: Transition) -> Iterator[str]:
    """Require that no banned disk key opens an attached volume once the audit has succeeded."""
    if not step.is_success_of("audit"):
        return
    vault = step.after.vault
    banned = [key for key in step.ledger.keys.values() if key.disk_key and vault.has(f"freezes/ban/{key.key_id}")]
    for host in step.list_hosts():
        if host.is_reachable and host.has_attached_volume() and not vault.is_out_of_service(host.name):
            for key in banned:
                require(not host.volume.opens(key.disk_key), "4: banned disk key", f"{key.name} opens {host.name}")
                yield "4: no banned disk key opens an audited volume"
