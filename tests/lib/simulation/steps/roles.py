# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A team's role passes on a list of the inventory, and the collection's playbooks run before the team's own does."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("routine", weight=4)
def change_role_names(simulation: Simulation, choices: Choices) -> None:
    """Add a name to a role's item, and let the keys be renewed or provisioned before the role's play has run."""
    world = simulation.world
    host = choices.one("host", [host for host in world.hosts if _list_certified_role_items(simulation, host)])
    name = choices.one("item", _list_certified_role_items(simulation, host))
    then = choices.one("then", ["expiry", "rotate_all", "provision"])
    calls_role = choices.flag("call_role", 0.4)
    manner = Manner.choose(choices)

    inventory.add_name(simulation, host, name)
    if then == "expiry":
        world.clock.advance(days=70)
        simulation.run(Run("rotate"), manner)
    elif then == "rotate_all":
        simulation.run(Run("rotate", {"keyops_rotate_before": times.format_time(world.clock.now())}), manner)
    else:
        simulation.run(Run("provision", skips_roles=True), manner)
    if calls_role:
        simulation.run(Run("provision"))


@step("routine", weight=2)
def provision_without_role(simulation: Simulation, choices: Choices) -> None:
    """Run the collection's playbook ``provision`` instead of the team's."""
    if not simulation.world.key_layout:
        raise NotApplicable("the fleet has no role")
    simulation.run(Run("provision", skips_roles=True), Manner.choose(choices))


def _list_certified_role_items(simulation: Simulation, host: Host) -> list[str]:
    items = host.list_present_items().items()
    return [name for name, item in items if "request" in item and simulation.world.is_declared_by_role(item)]
