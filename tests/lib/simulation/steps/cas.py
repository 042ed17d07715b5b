# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts run CAs, whose keys are rotated and outlive them. The steps for all keys and hosts apply too."""

from __future__ import annotations

from simulation import token_reader
from simulation.choices import Choices, NotApplicable
from simulation.hosts import ROOT_KEY, TOKEN_CA_KEY
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import incidents
from simulation.steps.registry import step


@step("hosts", weight=2)
def add_root(simulation: Simulation, choices: Choices) -> None:
    """Declare a self-signed root in a file, and provision it."""
    hosts = [host for host in simulation.world.hosts if not host.is_out_of_service]
    host = choices.one("host", [host for host in hosts if ROOT_KEY not in host.items])
    manner = Manner.choose(choices)
    host.add_item(ROOT_KEY)
    simulation.run(Run("provision", limit=host.name), manner)


@step("hosts", weight=2)
def rotate_ca_key(simulation: Simulation, choices: Choices) -> None:
    """Replace the key of a host's CA by naming it."""
    key = choices.one("key", [key for key in simulation.list_declared_keys() if key.is_ca])
    simulation.run(Run("rotate", {"keyops_rotate_key_ids": [key.key_id]}), Manner.choose(choices))


@step("hosts", weight=3)
def retire_ca_host(simulation: Simulation, choices: Choices) -> None:
    """Retire a host that declares a CA's key, in a file or on a token."""
    hosts = [host for host in simulation.world.hosts if host.items.keys() & {ROOT_KEY, TOKEN_CA_KEY}]
    incidents.retire_one_of(simulation, choices, hosts)


@step("hosts", weight=2)
def replace_issuer_host(simulation: Simulation, choices: Choices) -> None:
    """Retire the host of the fleet's CA while it declares the CA's key, and move its disk and token to a new one.

    With the usage ``signature``, the item does not show that the key is a CA's.
    """
    world = simulation.world
    if world.is_ca_on_controller or world.authority.is_down:
        raise NotApplicable("the CA has no host that answers")
    item = {"key": str(world.authority.key_path), "usage": choices.one("usage", ["certificate_signing", "signature"])}
    manner = Manner.choose(choices)

    if world.ca_token:
        item.update(key=world.ca_token.locate("ca"), pin=token_reader.PIN)
    world.ca_items = [item]
    run = Run("retire_host", {"keyops_host": world.ca_host, "keyops_reason": "new hardware"})
    simulation.run(run, manner)
    if manner.fault:
        simulation.run(run)
    world.ca_items = []
    world.ca_host += "b"
