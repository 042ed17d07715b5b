# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""A team's role declares keys: it passes on a list of the inventory, or has its own list."""

from __future__ import annotations

from ansible_collections.keyops.lifecycle.plugins.module_utils._base.formats import times
from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host, is_for_decryption
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import agents, inventory
from simulation.steps.registry import step
from simulation.world import KEY_LAYOUTS


@step("start", weight=0)
def move_list_into_role(simulation: Simulation, _choices: Choices) -> None:
    """Move the role's list out of the inventory, and run the team's play. In a fleet without a role, move all keys."""
    world = simulation.world
    world.key_layout = world.key_layout or KEY_LAYOUTS["all"]
    world.has_own_list = True
    simulation.run(Run("apply"))


@step("start", weight=0)
def lose_key_of_play(simulation: Simulation, choices: Choices) -> None:
    """Delete a decryption key of the team's play, request it, and try ``recover`` once the agents have approved."""
    host = choices.one("host", [host for host in simulation.world.hosts if _list_recoverable_items(simulation, host)])
    item = host.items[choices.one("item", _list_recoverable_items(simulation, host))]
    manner = Manner.choose(choices)

    host.delete_key(item["key"])
    variables = {"keyops_host": host.name, "keyops_reason": f"deleted at {simulation.world.clock.now()}"}
    if simulation.run(Run("request", variables)).succeeded:
        request_id = simulation.read_last_id("request_id")
        agents.exchange_letters(simulation, rounds=1)
        simulation.run(Run("recover", {**variables, "keyops_request_id": request_id}), manner)


def _list_recoverable_items(simulation: Simulation, host: Host) -> list[str]:
    items = host.list_present_items().items()
    names = [name for name, item in items if is_for_decryption(item) and simulation.world.belongs_to_play(item)]
    return [name for name in names if host.has_key(host.items[name]["key"])]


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
