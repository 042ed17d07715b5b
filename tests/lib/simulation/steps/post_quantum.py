# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Operators move keys to post-quantum algorithms, whether or not the agents are ready."""

from __future__ import annotations

from simulation import hosts
from simulation.choices import Choices, NotApplicable
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("inventory", weight=3)
def migrate_key(simulation: Simulation, choices: Choices) -> None:
    """Change a key's algorithm to a post-quantum one, or back from it, and rotate."""
    host, name = inventory.choose_item(simulation, choices)
    if name not in hosts.KEY_NAMES:
        raise NotApplicable
    prepares_agents = choices.flag("prepare_agents", 0.7)
    manner = Manner.choose(choices)

    if prepares_agents:
        simulation.world.office.add_post_quantum_keys()
    item = host.items[name]
    hosts.set_algorithm(item, is_post_quantum=not item["algorithm"].startswith("ml-"))
    simulation.run(Run("rotate", limit=host.name), manner)
