# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts share the keys of one network HSM. The steps for all tokens, keys and hosts apply too."""

from __future__ import annotations

from simulation.choices import Choices, NotApplicable
from simulation.hosts import SERVED_TOKEN_KEYS, TOKEN_KEYS, Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import incidents, inventory, tokens
from simulation.steps.registry import step
from simulation.tokens import Token

_NEW_HOST = "new"


def _list_shared_items(host: Host) -> list[str]:
    return [name for name, item in host.list_present_items().items() if "shared_hsm" in item]


@step("tokens", weight=2)
def share_token(simulation: Simulation, choices: Choices) -> None:
    """Connect all hosts without a token to a new HSM, declare the same keys on each, and provision them together."""
    tokens.require_library()
    world = simulation.world
    hosts = [host for host in world.hosts if not host.is_out_of_service and host.token is None]
    if world.shared_token or not hosts:
        raise NotApplicable("there is an HSM already, or no host for it")
    only = choices.maybe("only", SERVED_TOKEN_KEYS, 0.3)
    unwraps = choices.flag("unwrap", 0.3)
    manner = tokens.choose_manner(choices, last_step=4)

    world.office.add_wrapping_keys()
    world.shared_token = Token(world.directory / "cluster.hsm", "cluster", is_shared=True)
    world.shared_token.unwraps = unwraps
    for host in hosts:
        host.add_token(world.shared_token)
        for name in [only] if only else SERVED_TOKEN_KEYS:
            host.add_item(name)
    simulation.run(Run("provision"), manner)


@step("tokens", weight=2)
def join_hsm(simulation: Simulation, choices: Choices) -> None:
    """Declare the shared keys of one host on another, which may be new, and provision it."""
    world = simulation.world
    in_service = [host for host in world.hosts if not host.is_out_of_service]
    source = choices.one("host", [host for host in in_service if _list_shared_items(host)])
    names = _list_shared_items(source)
    able = [host for host in in_service if host.token in (None, source.token)]
    targets = {host.name: host for host in able if host.items.keys().isdisjoint(names)}
    if len(world.hosts) < inventory.MAX_HOSTS:
        targets[_NEW_HOST] = None
    target = choices.one("to", targets)
    is_limited = choices.flag("alone", 0.6)
    manner = Manner.choose(choices)

    target = target or world.add_host()
    _declare_shared_keys(source, target)
    simulation.run(Run("provision", limit=target.name if is_limited else None), manner)


def _declare_shared_keys(source: Host, target: Host) -> None:
    if target.token is None:
        target.add_token(source.token)
    for name in _list_shared_items(source):
        target.share_token_key(source, name)


@step("tokens", weight=3)
def replace_sharers(simulation: Simulation, choices: Choices) -> None:
    """Declare the shared keys on a new host, perhaps after a rotation, and retire one or all of the former hosts.

    The new host's items may be provisioned only afterwards, so that the vault does not know them at the retirement.
    """
    world = simulation.world
    sharers = [host for host in world.hosts if _list_shared_items(host) and host.name not in simulation.unfinished]
    source = choices.one("host", sharers if len(world.hosts) <= inventory.MAX_HOSTS else [])
    is_for_all = choices.flag("all", 0.6)
    is_rotated = choices.flag("rotated", 0.5)
    has_own_key = choices.flag("own_key", 0.6)
    is_provisioned = choices.flag("provisioned", 0.5)
    manner = Manner.choose(choices)

    key_ids = [key.key_id for key in tokens.list_token_keys(simulation, source).values()]
    if is_rotated and key_ids:
        simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_ids}))
    new_host = world.add_host()
    if has_own_key:  # a host of which the vault knows nothing can make retire_host refuse
        new_host.add_item("api")
        simulation.run(Run("provision", limit=new_host.name))
    _declare_shared_keys(source, new_host)
    if is_provisioned:
        simulation.run(Run("provision", limit=new_host.name))
    for sharer in sharers:
        if is_for_all and sharer is not source:
            incidents.begin_retirement(simulation, sharer, Manner())
    incidents.begin_retirement(simulation, source, manner)
    simulation.run(Run("provision", limit=new_host.name))


@step("tokens", weight=2)
def rotate_without_sharers(simulation: Simulation, choices: Choices) -> None:
    """Let the certificates become due or expire, and run the scheduled rotation for only one host of the HSM."""
    host = choices.one("host", [host for host in simulation.world.hosts if _list_shared_items(host)])
    days = choices.one("days", [65, 85, 100])
    manner = Manner.choose(choices)
    simulation.world.clock.advance(days=days)
    simulation.run(Run("rotate", limit=host.name), manner)


@step("tokens", weight=1.5)
def leave_hsm(simulation: Simulation, choices: Choices) -> None:
    """Have one host give up its shared keys, or all hosts in one run. Delete the items once that has succeeded."""
    sharers = [host for host in simulation.world.hosts if _list_shared_items(host)]
    host = choices.one("host", sharers)
    is_for_all = choices.flag("all", 0.25)
    manner = Manner.choose(choices)

    leaving = sharers if is_for_all else [host]
    for sharer in leaving:
        for name in _list_shared_items(sharer):
            sharer.items[name]["state"] = "absent"
    if simulation.run(Run("provision", limit=None if is_for_all else host.name), manner).succeeded and not manner.fault:
        for sharer in leaving:
            sharer.items = {name: item for name, item in sharer.items.items() if name not in TOKEN_KEYS}
