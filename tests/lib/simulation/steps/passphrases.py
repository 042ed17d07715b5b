# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""An operator changes the passphrase of a key file."""

from __future__ import annotations

from pathlib import Path

from simulation import locations, services
from simulation.checks.passphrases import has_passphrase
from simulation.checks.transition import require
from simulation.choices import Choices
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

_PLAYBOOKS = ("provision", "rotate", "apply")


@step("routine", weight=2)
def change_passphrase(simulation: Simulation, choices: Choices) -> None:
    """Give a key another passphrase, and then its former one, which the other steps rely on."""
    host = choices.one("host", [host for host in simulation.world.hosts if _list_key_files(simulation, host)])
    item = host.items[choices.one("item", _list_key_files(simulation, host))]
    playbook = choices.one("playbook", _PLAYBOOKS)
    run = Run(playbook, limit=host.name, skips_roles=playbook == "apply")
    manner = Manner.choose(choices, max_kill=12)

    former = item.get("passphrase")
    item.update(passphrase=services.OTHER_PASSPHRASE, old_passphrase=former or "")
    simulation.run(run, manner)
    if manner.fault:
        simulation.run(run)

    item.update(passphrase=former, old_passphrase=services.OTHER_PASSPHRASE)
    if former is None:
        del item["passphrase"]
    simulation.run(run)
    del item["old_passphrase"]
    for path in _list_files(simulation, item):
        require(has_passphrase(simulation.state.files[path], former), "2: old passphrase", f"{path} has kept it")


def _list_key_files(simulation: Simulation, host: Host) -> list[str]:
    """Return the names of the items whose PEM files can all be rewritten, and are encrypted as declared."""
    if "encrypted_mail" in simulation.world.policy.rules:  # it forbids going back to no passphrase
        return []
    names = []
    for name, item in host.list_present_items().items():
        if locations.is_on_token(item["key"]) or "format" in item or item["usage"] == "certificate_signing":
            continue
        files = [Path(path) for path in _list_files(simulation, item)]
        are_as_declared = all(has_passphrase(file.read_bytes(), item.get("passphrase")) for file in files)
        if Path(item["key"]) in files and are_as_declared and all(file.stat().st_nlink == 1 for file in files):
            names.append(name)
    return names


def _list_files(simulation: Simulation, item: dict) -> list[str]:
    paths = [copy.path for copy in simulation.state.copies if locations.belongs_to(copy.path, item)]
    return [path for path in paths if Path(path).exists()]
