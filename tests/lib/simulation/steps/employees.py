# Copyright: keyops.lifecycle contributors
# GNU General Public License v3.0+ (see LICENSE or https://www.gnu.org/licenses/gpl-3.0.txt)
# SPDX-License-Identifier: GPL-3.0-or-later

"""Employees join with keys of their own, and leave. Their workstations go to other people."""

from __future__ import annotations

from simulation.choices import Choices, NotApplicable
from simulation.hosts import Host
from simulation.player.runs import Run
from simulation.runner import Manner, Simulation
from simulation.steps.registry import step

_NAMES = ("dora", "emil")
_RENAMED = "greta"
_NEXT_USER = "fritz@example.com"


@step("outside", weight=2)
def hire(simulation: Simulation, choices: Choices) -> None:
    """Declare a person's login key and decryption key on a host, and provision them."""
    name = choices.one("name", _NAMES)
    host = choices.one("host", [host for host in simulation.world.hosts if f"{name}-login" not in host.items])
    manner = Manner.choose(choices)
    _add_items(host, name)
    simulation.run(Run("provision", limit=host.name), manner)


def _add_items(host: Host, name: str) -> None:
    login = host.add_item(f"{name}-login")
    login["request"]["extended_key_usage"] = ["clientAuth"]
    files = host.add_item(f"{name}-files")
    for item in (login, files):
        item["key_owner"] = f"{name}@example.com"


@step("outside", weight=1.5)
def rename_owner(simulation: Simulation, choices: Choices) -> None:
    """Hire a person, and give their items a new ``key_owner``. ``former_owner`` may be set only after the refusal."""
    hosts = simulation.world.hosts
    if any(f"{_RENAMED}-files" in host.items for host in hosts):
        raise NotApplicable("the person has been renamed")
    host = choices.one("host", hosts)
    is_late = choices.flag("late", 0.5)
    playbook = choices.one("playbook", ("provision", "archive", "rotate"))
    manner = Manner.choose(choices)

    _add_items(host, _RENAMED)
    simulation.run(Run("provision", limit=host.name))
    items = [host.items[f"{_RENAMED}-{kind}"] for kind in ("login", "files")]
    for item in items:
        item["key_owner"] = f"{_RENAMED}.married@example.com"
    if is_late:
        simulation.run(Run(playbook, limit=host.name))
    for item in items:
        item["former_owner"] = f"{_RENAMED}@example.com"
    simulation.run(Run(playbook, limit=host.name), manner)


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


@step("outside", weight=2)
def reassign_workstation(simulation: Simulation, choices: Choices) -> None:
    """Give the items of a person who has left to the next user. If necessary, that person first joins and leaves."""
    name = choices.one("name", _NAMES)
    host = choices.one("host", simulation.world.hosts)
    has_rotated = choices.flag("rotated", 0.4)
    playbook = choices.one("playbook", ("provision", "archive", "rotate"))
    manner = Manner.choose(choices)

    owner = f"{name}@example.com"
    if f"{name}-files" not in host.items:
        _add_items(host, name)
        simulation.run(Run("provision", limit=host.name))
    items = [item for item in host.list_present_items().values() if item.get("key_owner") == owner]
    keys = filter(None, (simulation.state.find_key(item["key"]) for item in items))
    key_ids = [key.key_id for key in keys]
    if has_rotated and key_ids:
        simulation.run(Run("rotate", {"keyops_rotate_key_ids": key_ids}, limit=host.name))
    departure = Run("compromise", {"keyops_departed_owner": owner, "keyops_reason": "left"})
    if not simulation.run(departure).succeeded:
        return

    for item in items:
        item["key_owner"] = _NEXT_USER
    simulation.run(Run(playbook, limit=host.name), manner)
