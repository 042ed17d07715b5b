# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Hosts share the keys of one network HSM. The steps for all tokens, keys and hosts apply too."""

from __future__ import annotations

from simulation.choices import Choices, NotApplicable
from simulation.hosts import SERVED_TOKEN_KEYS, TOKEN_KEYS, Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory, tokens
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
    if target.token is None:
        target.add_token(source.token)
    for name in names:
        target.share_token_key(source, name)
    simulation.run(Run("provision", limit=target.name if is_limited else None), manner)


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
