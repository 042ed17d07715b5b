# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Remedies for LUKS volumes."""

from __future__ import annotations

from luks import luks_images

from simulation.player.runs import Run
from simulation.remedies.registry import action
from simulation.runner import Simulation
from simulation.volumes import Volume


def _find_volume(simulation: Simulation, remedy: dict) -> Volume:
    volumes = {str(host.volume.path): host.volume for host in simulation.world.machines if host.volume}
    return volumes.get(remedy["device"]) or simulation.world.find_host(remedy["host"]).volume


def _is_attached(volume: Volume, remedy: dict) -> bool:
    """Return whether the device has the volume that a remedy means."""
    return volume.is_attached and remedy.get("uuid") in (None, luks_images.read_uuid(volume.path))


@action
def set_credential(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Put the owner's passphrase into the inventory."""
    _find_volume(simulation, remedy).item["passphrase"] = luks_images.PASSPHRASE


@action
def attach_disk(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Plug the volume in, or retire it if it was formatted or has moved to another host."""
    volume = _find_volume(simulation, remedy)
    volume.set_attached(True)
    if "uuid" not in remedy:
        volume.item["retired"] = not volume.is_attached
    elif remedy["uuid"] == volume.read_off_site_uuid():
        volume.swap()
    elif not _is_attached(volume, remedy):
        volume.retire(remedy["uuid"])


@action
def remove_slot(simulation: Simulation, remedy: dict, _failed: Run) -> None:
    """Remove the named keyslot, unless an earlier remedy has."""
    volume = _find_volume(simulation, remedy)
    if _is_attached(volume, remedy) and int(remedy["slot"]) in luks_images.list_slots(volume.path):
        luks_images.kill_slot(volume.path, remedy["slot"])
