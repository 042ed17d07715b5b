# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Employees join with keys of their own, and leave."""

from __future__ import annotations

from simulation.choices import Choices
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

_NAMES = ("dora", "emil")


@step("outside", weight=2)
def hire(simulation: Simulation, choices: Choices) -> None:
    """Declare a person's login key and decryption key on a host, and provision them."""
    name = choices.one("name", _NAMES)
    host = choices.one("host", [host for host in simulation.world.hosts if f"{name}-login" not in host.items])
    manner = Manner.choose(choices)
    login = host.add_item(f"{name}-login")
    login["request"]["extended_key_usage"] = ["clientAuth"]
    files = host.add_item(f"{name}-files")
    for item in (login, files):
        item["key_owner"] = f"{name}@example.com"
    simulation.run(Run("provision", limit=host.name), manner)


@step("outside", weight=3)
def dismiss(simulation: Simulation, choices: Choices) -> None:
    """Report that a person has left. Their login key may have been taken out of the inventory first."""
    known_owners = simulation.ledger.told.owners.values()
    name = choices.one("name", [name for name in ("alice", *_NAMES) if f"{name}@example.com" in known_owners])
    is_undeclared = choices.flag("undeclared", 0.3)
    manner = Manner.choose(choices)
    if is_undeclared:
        for host in simulation.world.hosts:
            host.items.pop(f"{name}-login", None)
    simulation.run(Run("compromise", {"keyops_departed_owner": f"{name}@example.com", "keyops_reason": "left"}), manner)
