# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""LUKS volumes, and what happens to their keyslots."""

from __future__ import annotations

import shutil

from luks import luks_images

from simulation.checks.transition import require
from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import agents
from simulation.steps.registry import step


def _list_hosts_with_volumes(simulation: Simulation) -> list[Host]:
    return [host for host in simulation.world.hosts if host.has_attached_volume()]


@step("disks", weight=5)
def add_volume(simulation: Simulation, choices: Choices) -> None:
    """Give a host a new or cloned volume, and provision it."""
    if not shutil.which("cryptsetup", path="/usr/sbin:/sbin:/usr/bin"):
        raise NotApplicable("cryptsetup is not installed")
    hosts = [host for host in simulation.world.hosts if not (host.volume or host.is_out_of_service)]
    host = choices.one("host", hosts)
    source = choices.maybe("clone_of", _list_hosts_with_volumes(simulation), 0.4)
    manner = Manner.choose(choices)
    volume = host.add_volume()
    if source:
        shutil.copy(source.volume.path, volume.path)
    simulation.run(Run("provision"), manner)


@step("disks", weight=3)
def spoil_keyslot(simulation: Simulation, choices: Choices) -> None:
    """Remove or damage a slot other than the owner's, or format the volume again."""
    path = choices.one("host", _list_hosts_with_volumes(simulation)).volume.path
    slot = choices.one("slot", luks_images.list_slots(path)[1:])
    accident = choices.one("how", ["removed", "damaged", "formatted"])
    if accident == "removed":
        luks_images.kill_slot(path, slot)
    elif accident == "damaged":
        luks_images.damage_slot(path, slot)
    else:
        luks_images.create(path, slots=16)


@step("disks", weight=1.5)
def withhold_passphrase(simulation: Simulation, choices: Choices) -> None:
    """Take a volume's passphrase out of the inventory."""
    choices.one("host", _list_hosts_with_volumes(simulation)).volume.item.pop("passphrase", None)


@step("disks", weight=1)
def replug_volume(simulation: Simulation, choices: Choices) -> None:
    """Unplug a volume, or plug it in again."""
    volume = choices.one("host", [host for host in simulation.world.hosts if host.volume]).volume
    volume.set_attached(not volume.is_attached)


@step("disks", weight=3)
def swap_volume(simulation: Simulation, choices: Choices) -> None:
    """Let a second disk take its turn at a host's device, and provision it."""
    volume = choices.one("host", _list_hosts_with_volumes(simulation)).volume
    manner = Manner.choose(choices)
    volume.swap()
    simulation.run(Run("provision"), manner)


@step("disks", weight=3)
def move_volume(simulation: Simulation, choices: Choices) -> None:
    """Move a disk to another host, and provision it. The operator may forget to retire it on the first."""
    source = choices.one("host", _list_hosts_with_volumes(simulation)).volume
    target = choices.one("to", [host for host in simulation.world.hosts if not (host.volume or host.is_out_of_service)])
    is_retired = choices.one("retired", ["yes", "no"]) == "yes"
    manner = Manner.choose(choices)
    if is_retired:
        source.retire(luks_images.read_uuid(source.path))
    source.path.replace(target.add_volume().path)
    if source.read_off_site_uuid():
        source.bring_back()
    simulation.run(Run("provision"), manner)


@step("disks", weight=3)
def unlock_volume(simulation: Simulation, choices: Choices) -> None:
    """Recover a host's disk key to another host, and delete the file."""
    locked = choices.one("host", _list_hosts_with_volumes(simulation))
    rescue = choices.one("rescue", [host for host in simulation.world.hosts if host is not locked])
    manner = Manner.choose(choices)
    destination = rescue.directory / "unlock"
    variables = {
        "keyops_host": rescue.name,
        "keyops_request_disk": f"{locked.name}:{luks_images.read_uuid(locked.volume.path)}",
        "keyops_request_destination": str(destination),
        "keyops_reason": f"no boot at {simulation.world.clock.now()}",
    }
    if not simulation.run(Run("request", variables)).succeeded:
        return
    recovery = Run("recover", {"keyops_host": rescue.name, "keyops_request_id": simulation.read_last_id("request_id")})
    agents.exchange_letters(simulation, rounds=1)
    simulation.run(recovery, manner)
    if simulation.last.is_success_of("recover"):
        own_keys = [key.disk_key for key in simulation.ledger.list_disk_keys(simulation.state, locked)]
        require(destination.read_bytes() in own_keys, "1: wrong disk key", f"it is not one of {locked.name}")
        simulation.counts["1: a disk key is recovered"] += 1
    destination.unlink(missing_ok=True)


@step("disks", weight=1.5)
def steal_disk_key(simulation: Simulation, choices: Choices) -> None:
    """Report one of a host's disk keys as compromised."""
    host = choices.one("host", _list_hosts_with_volumes(simulation))
    key = choices.one("key", simulation.ledger.list_disk_keys(simulation.state, host))
    manner = Manner.choose(choices)
    run = Run("compromise", {"keyops_compromised_keys": [key.key_id], "keyops_reason": "it was photographed"})
    simulation.unfinished[f"theft-of-{key.name}"] = run
    simulation.run(run, manner)
