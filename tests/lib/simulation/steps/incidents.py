# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Keys are stolen, and hosts are compromised or retired. Each procedure is repeated until it has succeeded."""

from __future__ import annotations

from simulation.choices import Choices
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps import inventory
from simulation.steps.registry import step


@step("incidents", weight=3)
def steal_key(simulation: Simulation, choices: Choices) -> None:
    """Report a stolen key: usually one in use, and sometimes any that has ever existed on a host.

    Whoever notices the theft may first delete the key's files.
    """
    known = simulation.list_declared_keys()
    if choices.flag("old", 0.25):
        told = {key_id for _directory, key_id in simulation.ledger.told.users}
        known = [key for key in simulation.ledger.keys.values() if key.key_id in told]
    key = choices.one("key", known)
    variables = {"keyops_compromised_keys": [key.key_id], "keyops_reason": f"{key.name} is in a public backup"}
    if choices.flag("revoke_first", 0.2):
        variables["keyops_revoke_first"] = True
    is_deleted = choices.flag("deleted", 0.2)
    manner = Manner.choose(choices)
    for copy in simulation.state.copies:
        if is_deleted and copy.key is key:
            copy.host.delete_key(copy.path)
    _begin(simulation, key.name, Run("compromise", variables), manner)


@step("incidents", weight=1)
def break_into_host(simulation: Simulation, choices: Choices) -> None:
    """Report a compromised host."""
    host = choices.one("host", [host for host in simulation.world.hosts if not host.is_out_of_service])
    manner = Manner.choose(choices)
    told = simulation.ledger.told
    on_host = {copy.key.key_id for copy in simulation.state.copies if copy.host is host}
    told.host_thefts[host.name] = [key_id for key_id in on_host if told.first_users.get(key_id) == host.name]
    for name in host.items:
        told.token_keys.pop((host.name, name), None)
    host.is_out_of_service = True
    variables = {"keyops_compromised_host": host.name, "keyops_reason": f"break-in at {simulation.world.clock.now()}"}
    _begin(simulation, host.name, Run("compromise", variables), manner)


@step("incidents", weight=3)
def rebuild_host(simulation: Simulation, choices: Choices) -> None:
    """Reinstall a compromised host, report that, and provision it."""
    hosts = [host for host in simulation.world.hosts if host.name in simulation.unfinished]
    host = choices.one("host", [host for host in hosts if simulation.unfinished[host.name].playbook == "compromise"])
    manner = Manner.choose(choices)
    if simulation.run(declare_rebuilt(simulation, host), manner).succeeded:
        simulation.run(Run("provision", limit=host.name))


def declare_rebuilt(simulation: Simulation, host: Host) -> Run:
    """Reinstall a compromised host unless that is done, and return the run that reports it."""
    if host.is_out_of_service:
        host.install()
        host.is_out_of_service = False
    begun = simulation.unfinished[host.name]
    simulation.unfinished[host.name] = Run("compromise", {**begun.variables, "keyops_rebuilt": True})
    return simulation.unfinished[host.name]


@step("hosts", weight=1.5)
def retire_host(simulation: Simulation, choices: Choices) -> None:
    """Retire a host, unless it is the last one in service."""
    retire_one_of(simulation, choices, simulation.world.hosts)


def retire_one_of(simulation: Simulation, choices: Choices, candidates: list[Host]) -> None:
    """Retire one of these hosts, unless it is the last one in service."""
    in_service = [host for host in simulation.world.hosts if host.name not in simulation.unfinished]
    host = choices.one("host", [host for host in in_service if host in candidates] if len(in_service) > 1 else [])
    variables = {"keyops_host": host.name, "keyops_reason": "replaced"}
    is_gone = choices.flag("gone", 0.25)
    manner = Manner.choose(choices)
    host.is_out_of_service = True
    if is_gone:
        variables["keyops_host_is_gone"] = True
        host.install()
        simulation.world.hosts.remove(host)
    _begin(simulation, host.name, Run("retire_host", variables), manner)


@step("hosts", weight=1)
def scale_in(simulation: Simulation, choices: Choices) -> None:
    """Give a host a twin with copies of its keys, provision that, and retire both in one run."""
    world = simulation.world
    in_service = [host for host in world.hosts if host.name not in simulation.unfinished]
    candidates = [host for host in in_service if host.list_copyable_keys()]
    first = choices.one("host", candidates if len(in_service) > 1 and len(world.hosts) < inventory.MAX_HOSTS else [])
    is_gone = choices.flag("gone", 0.25)
    is_twin_unreachable = choices.flag("unreachable", 0.25)
    manner = Manner.choose(choices)
    twin = _add_twin(simulation, first)
    if not simulation.run(Run("provision", limit=twin.name)).succeeded:
        return

    twin.is_reachable = not is_twin_unreachable
    variables = {"keyops_host": f"{first.name},{twin.name}", "keyops_reason": "fewer hosts"}
    if is_gone:
        variables["keyops_host_is_gone"] = True
    run = Run("retire_host", variables)
    for host in (first, twin):
        host.is_out_of_service = True
        simulation.unfinished[host.name] = run
        if is_gone:
            host.install()
            world.hosts.remove(host)
    simulation.run(run, manner)


def _add_twin(simulation: Simulation, host: Host) -> Host:
    """Add a host with copies of another's keys."""
    twin = simulation.world.add_host()
    for name in host.list_copyable_keys():
        twin.copy_key(host, name)
    return twin


@step("hosts", weight=1.5)
def replace_host(simulation: Simulation, choices: Choices) -> None:
    """Move a host's services to a new machine with copies of their keys, provision that, and retire the old host."""
    world = simulation.world
    candidates = [host for host in world.hosts if host.name not in simulation.unfinished and host.list_copyable_keys()]
    old_host = choices.one("host", candidates if len(world.hosts) < inventory.MAX_HOSTS else [])
    manner = Manner.choose(choices)
    new_host = _add_twin(simulation, old_host)
    if simulation.run(Run("provision", limit=new_host.name)).succeeded:
        begin_retirement(simulation, old_host, manner)


@step("hosts", weight=1)
def take_over_address(simulation: Simulation, choices: Choices) -> None:
    """Give a host's address to a new machine with the same items, and retire the old name, which now leads there.

    The new machine has its own keys, or a copy of one. If that retirement fails, the old host is retired as gone.
    """
    world = simulation.world
    in_service = [host for host in world.hosts if host.name not in simulation.unfinished and not host.token]
    old_host = choices.one("host", [host for host in in_service if host.list_copyable_keys()])
    names = old_host.list_copyable_keys()
    copied = choices.maybe("copied", names, 0.3)
    manner = Manner.choose(choices)
    new_host = world.add_host(*(name for name in names if name != copied))
    if copied:
        new_host.copy_key(old_host, copied)
    if not simulation.run(Run("provision", limit=new_host.name)).succeeded:
        return

    old_host.is_out_of_service = True
    world.hosts.remove(old_host)
    world.stale_entries[old_host.name] = new_host
    variables = {"keyops_host": old_host.name, "keyops_reason": "replaced"}
    outcome = simulation.run(Run("retire_host", variables), manner)
    del world.stale_entries[old_host.name]
    old_host.install()
    if not outcome.succeeded or manner.fault:
        _begin(simulation, old_host.name, Run("retire_host", {**variables, "keyops_host_is_gone": True}), Manner())


def begin_retirement(simulation: Simulation, host: Host, manner: Manner) -> None:
    """Run ``retire_host`` for a host that another has replaced."""
    host.is_out_of_service = True
    _begin(simulation, host.name, Run("retire_host", {"keyops_host": host.name, "keyops_reason": "replaced"}), manner)


@step("routine", weight=4)
def continue_procedure(simulation: Simulation, choices: Choices) -> None:
    """Repeat the playbook of an unfinished compromise or retirement."""
    simulation.run(choices.one("of", simulation.unfinished), Manner.choose(choices))


@step("incidents", weight=1)
def forget_theft(simulation: Simulation, choices: Choices) -> None:
    """Stop repeating the playbook for a stolen key, so that only the status and the audit recall it."""
    keys = [key for key in simulation.ledger.keys.values() if key.name in simulation.unfinished]
    banned = [key for key in keys if simulation.state.vault.has(f"freezes/ban/{key.key_id}")]
    del simulation.unfinished[choices.one("key", banned).name]


def _begin(simulation: Simulation, subject: str, run: Run, manner: Manner) -> None:
    simulation.unfinished[subject] = run
    simulation.run(run, manner)
